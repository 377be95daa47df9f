using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Text.Json;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>A real Prometheus server: the version of ./test --all and the newer one from bench/peers.</summary>
internal sealed class PrometheusServer : IDisposable
{
    static readonly string[] Places =
    [
        "/usr/bin/prometheus",
        "/var/cache/primacy/peers-forky/root/usr/bin/prometheus",
        Path.Combine(
            Environment.GetFolderPath(Environment.SpecialFolder.UserProfile),
            ".cache/primacy/peers-forky/root/usr/bin/prometheus"
        ),
    ];

    readonly Process _process;
    readonly HttpClient _http;

    PrometheusServer(Process process, Uri address)
    {
        _process = process;
        _http = new HttpClient { BaseAddress = address };
    }

    /// <summary>The executables available on this machine.</summary>
    public static IReadOnlyList<string> Programs { get; } = [.. Places.Where(File.Exists)];

    public Uri Address => _http.BaseAddress!;

    /// <summary>Starts a server that stores its data in the given directory.</summary>
    public static PrometheusServer Start(string program, string configuration, string directory)
    {
        var address = $"127.0.0.1:{FreePort.Take()}";
        var start = new ProcessStartInfo(
            program,
            [
                $"--config.file={configuration}",
                $"--storage.tsdb.path={directory}",
                $"--web.listen-address={address}",
                "--log.level=error",
            ]
        )
        {
            RedirectStandardError = true,
        };
        var process = Process.Start(start)!;
        process.BeginErrorReadLine();
        return new PrometheusServer(process, new Uri($"http://{address}"));
    }

    /// <summary>Waits until a query returns a result.</summary>
    public Task FindsAsync(string query) =>
        Eventually.Holds(
            async () =>
            {
                try
                {
                    return (await QueryAsync(query, TimeProvider.System.GetUtcNow())).Count > 0;
                }
                catch (HttpRequestException e) when (e.StatusCode is null or HttpStatusCode.ServiceUnavailable)
                {
                    return false;
                }
            },
            $"Prometheus finds {query}"
        );

    public async Task<IReadOnlyList<QueriedSeries>> QueryAsync(string query, DateTimeOffset at) =>
        QueriedSeries.Read(await GetAsync($"/api/v1/query?query={Uri.EscapeDataString(query)}&time={Unix(at)}"));

    /// <summary>Runs a range query with a resolution of one second, as a dashboard panel does.</summary>
    public async Task<IReadOnlyList<QueriedSeries>> QueryAsync(string query, DateTimeOffset from, DateTimeOffset to) =>
        QueriedSeries.Read(
            await GetAsync(
                $"/api/v1/query_range?query={Uri.EscapeDataString(query)}&start={Unix(from)}&end={Unix(to)}&step=1"
            )
        );

    /// <summary>Returns the "data" property of an API response; an error fails the test.</summary>
    public async Task<JsonElement> GetAsync(string path)
    {
        using var answer = await _http.GetAsync(new Uri(path, UriKind.Relative), TestContext.Current.CancellationToken);
        var body = await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
        if (answer.StatusCode is not HttpStatusCode.OK)
            throw new HttpRequestException($"{path}: {body}", null, answer.StatusCode);
        using var document = JsonDocument.Parse(body);
        return document.RootElement.GetProperty("data").Clone();
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
        _http.Dispose();
    }

    static string Unix(DateTimeOffset at) =>
        (at.ToUnixTimeMilliseconds() / 1000.0).ToString("F3", CultureInfo.InvariantCulture);
}

/// <summary>Runs promtool, which checks rules and metrics.</summary>
internal static class Promtool
{
    const string Program = "/usr/bin/promtool";

    /// <summary>Skips the test if promtool is not installed.</summary>
    public static void Need() =>
        Assert.SkipUnless(File.Exists(Program), $"{Program} is not installed (Debian: prometheus)");

    /// <summary>Runs promtool in a directory and returns its exit code and output.</summary>
    public static async Task<(int ExitCode, string Output)> RunAsync(
        string directory,
        IEnumerable<string> arguments,
        string input = ""
    )
    {
        var cancellation = TestContext.Current.CancellationToken;
        using var process = Process.Start(
            new ProcessStartInfo(Program, arguments)
            {
                WorkingDirectory = directory,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        var output = process.StandardOutput.ReadToEndAsync(cancellation);
        var errors = process.StandardError.ReadToEndAsync(cancellation);
        await process.StandardInput.WriteAsync(input.AsMemory(), cancellation);
        process.StandardInput.Close();
        await process.WaitForExitAsync(cancellation);
        return (process.ExitCode, await output + await errors);
    }
}

/// <summary>A time series from a query result, with its values ordered by time.</summary>
internal sealed record QueriedSeries(IReadOnlyDictionary<string, string> Labels, IReadOnlyList<double> Values)
{
    /// <summary>Reads an instant vector or a range matrix.</summary>
    public static IReadOnlyList<QueriedSeries> Read(JsonElement data) =>
        [
            .. data.GetProperty("result")
                .EnumerateArray()
                .Select(series => new QueriedSeries(
                    series
                        .GetProperty("metric")
                        .EnumerateObject()
                        .ToDictionary(label => label.Name, label => label.Value.GetString()!),
                    series.TryGetProperty("values", out var values)
                        ? [.. values.EnumerateArray().Select(Number)]
                        : [Number(series.GetProperty("value"))]
                )),
        ];

    public string Label(string name) => Labels.GetValueOrDefault(name, "");

    /// <summary>Parses the value of a sample, which is a string.</summary>
    static double Number(JsonElement pair) =>
        pair[1].GetString() switch
        {
            "+Inf" => double.PositiveInfinity,
            "-Inf" => double.NegativeInfinity,
            { } text => double.Parse(text, CultureInfo.InvariantCulture),
            null => double.NaN,
        };
}
