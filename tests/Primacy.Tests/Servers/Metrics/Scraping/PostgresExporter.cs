using System.Diagnostics;
using Primacy.Peers;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>A real postgres_exporter, installed by bench/peers, that scrapes the servers of a test.</summary>
internal sealed class PostgresExporter : IDisposable
{
    static readonly string[] Places =
    [
        "/var/cache/primacy/peers-forky",
        Path.Combine(
            Environment.GetFolderPath(Environment.SpecialFolder.UserProfile),
            ".cache",
            "primacy",
            "peers-forky"
        ),
    ];

    /// <summary>The application name of its sessions, by which comparisons exclude them.</summary>
    public const string ApplicationName = "the-other-exporter";

    readonly Process _process;
    readonly Uri _address;
    readonly HttpClient _http = new() { Timeout = TimeSpan.FromSeconds(30) };

    PostgresExporter(Process process, Uri address) => (_process, _address) = (process, address);

    static string? Program { get; } =
        Places
            .Select(place => Path.Combine(place, "root", "usr", "bin", "prometheus-postgres-exporter"))
            .FirstOrDefault(File.Exists);

    /// <summary>Skips the test if postgres_exporter is not installed.</summary>
    public static void Need() =>
        Assert.SkipWhen(Program is null, "postgres_exporter is not installed; ./test --peers installs it");

    /// <summary>
    /// Starts it with custom queries only, because its own collectors' names would collide with them.
    /// </summary>
    public static PostgresExporter Start(
        ConnectionSettings server,
        string queries,
        params ReadOnlySpan<string> arguments
    ) => Start(server, [$"--extend.query-path={queries}", .. NothingElse, .. arguments]);

    /// <summary>Starts it with a single collector, or with its defaults.</summary>
    public static PostgresExporter StartCollector(ConnectionSettings server, string? only) =>
        Start(server, only is null ? [] : [.. NothingElse, $"--collector.{only}", .. Options(only)]);

    /// <summary>Returns the flags that correspond to <see cref="CollectorLab.Statements"/>.</summary>
    static string[] Options(string collector) =>
        collector is "stat_statements"
            ?
            [
                "--collector.stat_statements.include_query",
                $"--collector.stat_statements.query_length={CollectorLab.Statements.TextLength}",
                $"--collector.stat_statements.limit={CollectorLab.Statements.Limit}",
                $"--collector.stat_statements.exclude_users={string.Join(',', CollectorLab.Statements.ExcludedUsers)}",
            ]
            : [];

    static PostgresExporter Start(ConnectionSettings server, string[] arguments)
    {
        var name =
            $"postgresql://{server.User}:{server.Password}@{server.Host}:{server.Port}"
            + $"/{server.Database}?sslmode=disable&application_name={ApplicationName}";
        return StartIn([("DATA_SOURCE_NAME", name)], arguments);
    }

    /// <summary>Starts it with nothing but environment variables and arguments.</summary>
    public static PostgresExporter StartIn(
        IEnumerable<(string Name, string Value)> environment,
        params IEnumerable<string> arguments
    )
    {
        var port = FreePort.Take();
        var start = new ProcessStartInfo(Program!, [$"--web.listen-address=127.0.0.1:{port}", .. arguments])
        {
            RedirectStandardError = true,
        };
        foreach (var (name, value) in environment)
            start.Environment[name] = value;
        var process = Process.Start(start)!;
        process.BeginErrorReadLine();
        return new PostgresExporter(process, new Uri($"http://127.0.0.1:{port}/metrics"));
    }

    /// <summary>Returns the series whose names have one of the prefixes.</summary>
    public Task<IReadOnlyList<Series>> ScrapeAsync(params string[] prefixes) => ScrapeAsync(_address, prefixes);

    /// <summary>Scrapes a target through its multi-target endpoint.</summary>
    public Task<IReadOnlyList<Series>> ProbeAsync(string target, string module, params string[] prefixes) =>
        ScrapeAsync(new Uri(_address, $"/probe?target={target}&auth_module={module}"), prefixes);

    async Task<IReadOnlyList<Series>> ScrapeAsync(Uri address, string[] prefixes)
    {
        string? page = null;
        await Eventually.Holds(
            async () =>
            {
                try
                {
                    page = await _http.GetStringAsync(address, TestContext.Current.CancellationToken);
                    return true;
                }
                catch (HttpRequestException e) when (e.StatusCode is null)
                {
                    return false;
                }
            },
            "postgres_exporter responds"
        );
        return
        [
            .. Series
                .Parse(page!)
                .Where(series => prefixes.Any(prefix => series.Name.StartsWith(prefix, StringComparison.Ordinal))),
        ];
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
        _http.Dispose();
    }

    /// <summary>The collectors that it enables by default.</summary>
    public static string[] OnByDefault { get; } =
    [
        "database",
        "locks",
        "replication",
        "replication_slot",
        "roles",
        "stat_bgwriter",
        "stat_database",
        "stat_progress_vacuum",
        "stat_user_tables",
        "statio_user_tables",
        "wal",
    ];

    static string[] NothingElse { get; } =
    [
        "--disable-default-metrics",
        "--disable-settings-metrics",
        .. OnByDefault.Select(collector => $"--no-collector.{collector}"),
    ];
}
