using System.Net;
using System.Net.Http.Json;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Hosting;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Lab;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Saving.CatchUp;

/// <summary>Servers with numbered orders, and a service that was set up by <c>hooks allow-catch-up</c>.</summary>
sealed class CatchUpLab(LabCluster lab) : IAsyncDisposable
{
    public const string AdminToken = "a-token-that-may-approve";
    public const string MuteToken = "a-token-that-may-only-mute";

    readonly IReadOnlyList<int> _ports = PortPicker.Pick(2, []);
    readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
    WatchProcess? _service;
    WatchHost? _host;

    public static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public LabCluster Servers => lab;

    public RejoinedServer Host { get; } = new(lab);

    public TemporaryDirectory Files { get; } = new();

    public WatchProcess Service => _service!;

    public string Url => $"http://127.0.0.1:{_ports[0]}";

    public int Primary { get; private set; } = 1;

    /// <summary>The standby that catches up.</summary>
    public int Standby => 3 - Primary;

    /// <summary>The number of the last acknowledged order.</summary>
    public long Orders { get; private set; }

    public static async Task<CatchUpLab> StartAsync(int? major, int instances, int segmentMebibytes)
    {
        var options = new LabOptions
        {
            Name = LabFixture.UniqueName(),
            Instances = instances,
            PostgresMajor = major,
            WalSegmentMebibytes = segmentMebibytes,
        };
        var started = new CatchUpLab(await LabCluster.StartAsync(options, cancellationToken: Cancellation));
        try
        {
            await started.SetUpAsync();
            return started;
        }
        catch
        {
            await started.DisposeAsync();
            throw;
        }
    }

    public async Task StartServiceAsync()
    {
        if (_service is not null)
            File.Delete(Files["state/primacy.token"]);
        _service?.Dispose();
        _service = TestService.StartProgram(password: null, "-c", Files["primacy.yaml"]);
        await Eventually.Holds(() => File.Exists(Files["state/primacy.token"]), "the service listens");
        await UntilApiHasAsync("clusters/orders", "node-1");
    }

    /// <inheritdoc cref="TestService.ForgetLagsAtOnce"/>
    public async Task ForgetLagsAtOnceAsync()
    {
        _service?.Dispose();
        _service = null;
        _host = await TestService.StartAsync(Files["primacy.yaml"], TestService.ForgetLagsAtOnce);
        await UntilApiHasAsync("clusters/orders", "node-1");
    }

    /// <param name="before">Statements of PL/pgSQL that run first, in the same session.</param>
    public async Task WriteAsync(int orders, string before = "")
    {
        await Host.SqlAsync(
            Primary,
            $"""
            DO $$ BEGIN {before} FOR n IN {Orders + 1}..{Orders + orders} LOOP
                INSERT INTO orders VALUES (n, repeat(md5(n::text), n % 50));
                COMMIT;
            END LOOP; END $$
            """
        );
        Orders += orders;
    }

    /// <summary>Returns the number of orders, after checking that they are the first ones and intact.</summary>
    public async Task<long> CountAsync(int number)
    {
        const string Sql = """
            SELECT CASE WHEN count(*) = max(id) AND bool_and(note = repeat(md5(id::text), id % 50))
                        THEN count(*) ELSE -1 END
              FROM orders
            """;
        var count = await lab.QueryScalarAsync<long>(number, Sql, Cancellation);
        Assert.InRange(count, 1, Orders);
        return count;
    }

    public async Task DetachAsync(int number)
    {
        await Host.WaitForReplayAsync(number, Primary);
        await lab.DetachAsync(number, Cancellation);
    }

    public async Task<Lsn> ReadEndAsync() =>
        Lsn.Parse(await lab.QueryScalarAsync<string>(Primary, "SELECT pg_current_wal_flush_lsn()::text", Cancellation));

    /// <summary>Kills the primary when the service has observed and recorded all of its WAL.</summary>
    public async Task CrashAsync()
    {
        await UntilRecordedAsync();
        await lab.KillAsync(Primary, Cancellation);
    }

    /// <summary>A commit is acknowledged before the WAL sender has sent it. Returns the end of the WAL.</summary>
    public async Task<Lsn> UntilReceivedAsync()
    {
        var end = await ReadEndAsync();
        await UntilAsync(
            Primary,
            $"SELECT count(*) > 0 FROM pg_stat_replication WHERE flush_lsn IS NULL AND write_lsn >= '{end}'"
        );
        return end;
    }

    public async Task UntilRecordedAsync()
    {
        var end = await UntilReceivedAsync();
        await Eventually.Holds(
            async () =>
                JsonNode.Parse(await GetAsync("clusters/orders"))?["instances"]?[Primary - 1]?["lsn"] is { } seen
                && Lsn.Parse($"{seen}") >= end,
            "the service has observed the end"
        );
    }

    /// <summary>The timeout is long, because a part of it has to suffice on a busy machine.</summary>
    public CommandTask<BufferedCommandResult> StartHook(
        string options = "",
        string[]? entrance = null,
        string? data = null
    )
    {
        var token = options.Contains("--token-file", StringComparison.Ordinal) ? "" : "--token-file member.token";
        var timeout = options.Contains("--timeout", StringComparison.Ordinal) ? "" : "--timeout 10m";
        var words = $"hooks catch-up -D {data ?? Host.DirectoryOf(Standby)} {token} {timeout} {options}";
        return ServerAccount
            .Choose()
            .Command(
                TestedProgram.Path,
                words.Split(' ', StringSplitOptions.RemoveEmptyEntries),
                lab.Directory,
                entrance
            )
            .ExecuteBufferedAsync(Cancellation);
    }

    public Task AssertHookAsync(int exitCode, string pattern, string options = "") =>
        AssertHookAsync(exitCode, pattern, StartHook(options));

    public static async Task AssertHookAsync(int exitCode, string pattern, CommandTask<BufferedCommandResult> hook)
    {
        var result = await hook;
        var output = $"{result.ExitCode} {result.StandardOutput}{result.StandardError}";
        TestContext.Current.TestOutputHelper?.Write(output);
        Assert.Matches($@"^{exitCode} primacy: .*{pattern}.*\n\z", output);
    }

    /// <summary>Promotes the standby, checks its tables and indexes, and returns the number of its orders.</summary>
    public async Task<long> PromoteAsync()
    {
        await lab.PromoteAsync(Standby, Cancellation);
        Primary = Standby;
        await Host.SqlAsync(Primary, "SELECT bt_index_parent_check('orders_pkey', true)");
        // PostgreSQL 13 has no such program, and cannot check tables.
        var program = Array.Find(
            [$"{Host.Programs}/pg_amcheck", $"{PeerPrograms.PostgresDirectory}/pg_amcheck"],
            File.Exists
        );
        if (lab.PostgresMajor > 13)
            await Host.ShellAsync(
                $"{program} -h {lab.Directory} -p {lab.Instances[Primary - 1].RealPort} -U postgres postgres"
            );
        return Orders = await CountAsync(Primary);
    }

    /// <summary>Restarts a server with further settings.</summary>
    public async Task ConfigureAsync(int number, string settings)
    {
        await lab.StopAsync(number, Cancellation);
        await File.AppendAllTextAsync($"{Host.DirectoryOf(number)}/postgresql.conf", $"{settings}\n", Cancellation);
        await lab.StartAsync(number, Cancellation);
    }

    public Task UntilAsync(int number, string sql) =>
        Eventually.Holds(() => lab.QueryScalarAsync<bool>(number, sql, Cancellation), sql);

    public async Task UntilApiHasAsync(string path, string text)
    {
        if (!await Eventually.IsMetAsync(async () => (await GetAsync(path)).Contains(text, StringComparison.Ordinal)))
            Assert.Fail($"{path} lacks '{text}': {await GetAsync(path)}");
    }

    /// <summary>Asks for an offer as the standby would.</summary>
    public async Task<JsonNode> GetOfferAsync()
    {
        await Host.ShellAsync($"touch {Host.DirectoryOf(Standby)}/pg_wal/xlogtemp.test");
        var system = await lab.QueryScalarAsync<string>(
            Standby,
            "SELECT system_identifier::text FROM pg_control_system()",
            Cancellation
        );
        var body = new
        {
            system,
            marker = "xlogtemp.test",
            waitMilliseconds = 30_000,
        };
        using var response = await _http.PostAsJsonAsync($"{Url}/api/v1/catch-ups", body, Cancellation);
        return JsonNode.Parse(await response.Content.ReadAsStringAsync(Cancellation))!;
    }

    public async Task AllowAsync(string cluster)
    {
        string[] arguments =
        [
            "hooks",
            "allow-catch-up",
            cluster,
            "-c",
            Files["primacy.yaml"],
            "--listen",
            $"127.0.0.1:{_ports[1]}",
        ];
        var result = await ExternalProgram.Command(TestedProgram.Path, arguments).ExecuteBufferedAsync(Cancellation);
        Assert.True(
            result.StandardOutput.Contains("Reloaded", StringComparison.Ordinal),
            result.StandardOutput + result.StandardError
        );
        // A script goes on at once with the members.
        using var member = new TcpClient();
        await member.ConnectAsync(IPAddress.Loopback, _ports[1], Cancellation);
    }

    public string[] FindRecorded(string segment) =>
        Directory.GetFiles(Files["state"], $"{segment}*", SearchOption.AllDirectories);

    public string ReadCredential(string cluster = "orders") => File.ReadAllText(Files[$"{cluster}-catch-up.token"]);

    public void WriteToken(string name, string text) =>
        ServerAccount.Choose().WriteFile($"{lab.Directory}/{name}", text);

    public async ValueTask DisposeAsync()
    {
        if (_host is not null)
            await _host.DisposeAsync();
        _service?.Dispose();
        await lab.DisposeAsync();
        _http.Dispose();
        Files.Dispose();
    }

    async Task<string> GetAsync(string path)
    {
        try
        {
            return await _http.GetStringAsync($"{Url}/api/v1/{path}", Cancellation);
        }
        catch (HttpRequestException)
        {
            return "{}";
        }
    }

    async Task SetUpAsync()
    {
        await Host.SqlAsync(1, "CREATE TABLE orders (id int PRIMARY KEY, note text)", "CREATE EXTENSION amcheck");
        await WriteAsync(1);
        var instances = lab.Instances.Select(one => $"{{ name: {one.Name}, host: {one.Host}, port: {one.RealPort} }}");
        await File.WriteAllTextAsync(Files["admin"], AdminToken, Cancellation);
        await File.WriteAllTextAsync(Files["mute"], MuteToken, Cancellation);
        await File.WriteAllTextAsync(Files["password"], lab.Password, Cancellation);
        await File.WriteAllTextAsync(
            Files["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:{{_ports[0]}}
            state: state
            web: { tokens: [{ name: admin, file: admin }, { name: mute, file: mute, may: mute }] }
            defaults: { user: primacy, passwordFile: password, timeout: 20s }
            clusters:
              - name: orders
                instances: [{{string.Join(", ", instances)}}]
              - { name: other, interval: 1m, instances: [{ name: none, host: "{{Files.Path}}" }] }
            """,
            Cancellation
        );
        _http.DefaultRequestHeaders.Authorization = new("Bearer", AdminToken);
        await StartServiceAsync();
        await AllowAsync("orders");
        WriteToken("member.token", ReadCredential());
        await Eventually.Holds(async () => (await StartHook("--dry-run")).IsSuccess, "the listener answers");
    }
}
