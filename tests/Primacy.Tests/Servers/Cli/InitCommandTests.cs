using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Runtime.Versioning;
using System.Text.RegularExpressions;
using Microsoft.Extensions.DependencyInjection;
using Npgsql;
using Primacy.Cli;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Lab;
using Primacy.Repair;
using Primacy.Tests.Configuration;
using Primacy.Tests.Lab;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary>
/// <c>primacy init</c> on two real servers with SCRAM. Their pg_hba.conf admits only replication and the application,
/// and that of the primary also the superuser.
/// </summary>
[SupportedOSPlatform("linux")]
public sealed partial class InitCommandTests : IAsyncLifetime
{
    const string Roles = """
        SELECT string_agg(a::text, ' ' ORDER BY oid) || (SELECT count(*) FROM pg_auth_members) FROM pg_authid AS a
        """;

    readonly TemporaryDirectory _files = new();
    LabCluster _lab = null!;
    RecordingReceiver _receiver = null!;
    TcpListener _front = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>The primary under the port of its standby, as members of real clusters have the same port.</summary>
    string Primary => $"host=127.0.0.2 port={_lab.Instances[1].Port} user=postgres password={_lab.Password}";

    public async ValueTask InitializeAsync()
    {
        _lab = await LabCluster.StartAsync(new LabOptions { Name = LabFixture.UniqueName(), Instances = 2 });
        _receiver = await RecordingReceiver.Start();
        await _lab.CreateShopAsync(1, Cancellation);
        await _lab.ExecuteAsync(1, "DROP OWNED BY primacy; DROP ROLE primacy", Cancellation);
        await _lab.ExecuteAsync(1, "REVOKE CONNECT ON DATABASE shop FROM PUBLIC", Cancellation);
        await RunAsClientAsync(1, "CREATE TABLE sold (mark text)");
        const string Strict =
            "local all all trust\nhost replication replicator samenet scram-sha-256\nhost shop shop samenet scram-sha-256\n";
        await ChangeRulesAsync(1, _ => $"{Strict}host postgres postgres samenet scram-sha-256\n");
        await ChangeRulesAsync(2, _ => Strict);
        await LabPolling.UntilAsync(() => IsRejectedAsync(1));
        await LabPolling.UntilAsync(() => IsRejectedAsync(2));
        await Eventually.Holds(
            () => _lab.QueryScalarAsync<bool>(1, "SELECT count(replay_lsn) = 1 FROM pg_stat_replication", Cancellation),
            "the standby streams"
        );
        _front = new TcpListener(IPAddress.Parse("127.0.0.2"), _lab.Instances[1].Port);
        _front.Start();
        _ = ForwardAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _front.Dispose();
        await _receiver.DisposeAsync();
        await _lab.DisposeAsync();
        _files.Dispose();
    }

    [Fact]
    public async Task Init_WithItsPrintedSteps_ProtectsInTheFirstSplit()
    {
        _receiver.Answer = _ => Task.FromResult(_receiver.Bodies.Count == 1 ? 503 : 200);

        var first = await InitAsync(
            Primary,
            [$"{_receiver.Url}", "wrong", "protect", "", "", "no such: address", $"127.0.0.2:{_lab.Instances[1].Port}"],
            "--apply",
            "--name",
            "orders"
        );

        Assert.True(first.Exit == 0, $"{first}");
        Assert.Contains("node-1, node-2: Add this first in pg_hba.conf", first.Out, StringComparison.Ordinal);
        Assert.Contains("Warning: this host also runs ", first.Out, StringComparison.Ordinal);
        Assert.Matches(@"ok +address +127\.0\.0\.2:\d+ leads to node-1", first.Out);
        Assert.Contains(_receiver.Received.Skip(1), one => one.EndsWith(" firing", StringComparison.Ordinal));
        var (files, roles) = (ReadFiles(), await _lab.QueryScalarAsync<string>(1, Roles, Cancellation));
        Assert.Equal(4, files.Count);
        Assert.Contains(files, file => file.Value.Contains("sequenceGap: auto", StringComparison.Ordinal));
        Assert.All(files, file => Assert.DoesNotContain(file.Value.Trim(), first.Out, StringComparison.Ordinal));
        Assert.All(files, file => Assert.DoesNotContain(_lab.Password, file.Value, StringComparison.Ordinal));
        Assert.All(files, file => Assert.False(File.GetUnixFileMode(file.Key).HasFlag(UnixFileMode.OtherRead)));

        var alerts = _receiver.Received.Count;
        var second = await InitAsync(Primary, [], "--apply", "--repair", "protect");

        Assert.True(second.Exit == 0, $"{second}");
        Assert.Equal(files, ReadFiles());
        Assert.EndsWith(" resolved", Assert.Single(_receiver.Received.Skip(alerts)), StringComparison.Ordinal);
        Assert.DoesNotContain("SCRAM-SHA-256", first.Out + second.Out, StringComparison.Ordinal);
        var printed = await InitAsync(Primary, []);
        Assert.Matches("(?m)^  -- .* ALTER ROLE primacy PASSWORD 'SCRAM[^']+';$", printed.Out);
        Assert.Equal(roles, await _lab.QueryScalarAsync<string>(1, Roles, Cancellation));
        await AssertChecklistTriesReceiverAsync();
        await AssertProtectionAsync();
    }

    [Fact]
    public async Task Init_WithoutApplyOrWithWrongInput_ChangesNoServer()
    {
        var roles = await _lab.QueryScalarAsync<string>(1, Roles, Cancellation);
        var direct = $"host=127.0.0.1 port={_lab.Instances[0].Port} user=postgres password={_lab.Password}";

        await AssertErrorAsync("--webhook or use the defaults with --yes", Primary);
        await AssertErrorAsync("--rows must be yes", Primary, "--yes", "--repair", "protect", "--rows", "no");
        await AssertErrorAsync("shop is not a superuser", $"{Primary} user=shop dbname=shop");
        await AssertErrorAsync("list all members", direct);
        await AssertErrorAsync("host all postgres 127.0.0.1/32 scram-sha-256", $"{Primary} host=127.0.0.1");
        var both = $"{direct} host=127.0.0.1,127.0.0.1 port={_lab.Instances[1].Port},{_lab.Instances[0].Port}";
        var run = await InitAsync(both, null, "--yes", "--repair", "observe", "--webhook", $"{_receiver.Url}");

        Assert.Equal((1, ""), (run.Exit, run.Error));
        Assert.Contains("CREATE ROLE primacy LOGIN", run.Out, StringComparison.Ordinal);
        Assert.DoesNotMatch("pg_read_all_data|primacy_repair|GRANT CONNECT|REPLICATION|FUNCTION", run.Out);
        Assert.Empty(_receiver.Received);
        Assert.Equal(roles, await _lab.QueryScalarAsync<string>(1, Roles, Cancellation));

        async Task AssertErrorAsync(string message, string conninfo, params string[] arguments)
        {
            var failed = await InitAsync(conninfo, null, arguments);
            Assert.Equal(1, failed.Exit);
            Assert.Contains(message, failed.Error, StringComparison.Ordinal);
            Assert.Empty(ReadFiles());
        }
    }

    [Theory]
    [InlineData("observe")]
    [InlineData("propose")]
    public async Task Init_AfterAChangeOfTheMode_HasTheGapUnlessItWasDeclined(string first)
    {
        await InitAsync(Primary, null, "--yes", "--repair", first);
        await EditAsync($"mode: {first}", "mode: protect");

        var run = await InitAsync(Primary, null, "--yes", "--repair", "protect");

        Assert.Contains("After a failover, each sequence skips", run.Out, StringComparison.Ordinal);
        await EditAsync("sequenceGap: auto", "sequenceGap: 0");
        var declined = ReadFiles();
        run = await InitAsync(Primary, null, "--yes", "--repair", "protect");
        Assert.Contains("Sequences get no gap", run.Out, StringComparison.Ordinal);
        Assert.Equal(declined, ReadFiles());
    }

    [Fact]
    public async Task Init_FileThatRequiresTls_DoesNotLogInWithoutIt()
    {
        await InitAsync(Primary, null, "--yes");
        await EditAsync("user: primacy\n", "user: primacy\n    sslmode: require\n");

        var run = await InitAsync(Primary, null, "--yes", "--apply");

        Assert.Contains("TLS", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(
            "primacy",
            await _lab.QueryScalarAsync<string>(1, Roles, Cancellation),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Init_StandbyOfAnotherSiteInTheFile_IsNotAdded()
    {
        var (east, west) = (_lab.Instances[0].Port, _lab.Instances[1].Port);
        var sites = $$"""
            defaults: { user: primacy, password: secret }
            clusters:
              - name: west
                standbyCluster: true
                instances:
                  - { name: node-2, host: localhost, port: {{west}} }
              - name: east
                instances:
                  - { name: node-1, host: 127.0.0.1, port: {{east}} }

            """;
        await File.WriteAllTextAsync(_files["primacy.yaml"], sites, Cancellation);

        var both = $"host=127.0.0.1,127.0.0.1 port={east},{west} user=postgres password={_lab.Password}";
        var run = await InitAsync(both, null, "--yes");

        Assert.DoesNotContain("one cluster only", run.Error, StringComparison.Ordinal);
        Assert.Contains("east", run.Out, StringComparison.Ordinal);
        Assert.Equal(sites, ReadFiles()[_files["primacy.yaml"]]);
    }

    [Fact]
    public async Task Init_KeepsTheChecksOfItsLogin_AndSendsNoClearTextToADiscoveredStandby()
    {
        await _lab.ExecuteAsync(2, "ALTER SYSTEM SET log_connections = on", Cancellation);
        await ChangeRulesAsync(2, rules => $"host postgres postgres,shop samenet password\n{rules}");
        await LabPolling.UntilAsync(async () => !await IsRejectedAsync(2));

        var run = await InitAsync($"{Primary} require_auth=password,scram-sha-256", null, "--yes");

        Assert.Equal((1, ""), (run.Exit, run.Error));
        Assert.Contains(
            "require_auth=password,scram-sha-256",
            ReadFiles()[_files["primacy.yaml"]],
            StringComparison.Ordinal
        );
        var log = await File.ReadAllTextAsync(_lab.Instances[1].LogFile, Cancellation);
        Assert.Contains("authorized: user=shop", log, StringComparison.Ordinal);
        Assert.DoesNotMatch("(?m)authorized: user=postgres .*application_name=primacy$", log);
    }

    [Fact]
    public async Task Init_RoleThatAnOrdinaryRoleAdministers_GrantsNothing()
    {
        await _lab.ExecuteAsync(1, "CREATE ROLE primacy_repair LOGIN ADMIN shop", Cancellation);
        var roles = await _lab.QueryScalarAsync<string>(1, Roles, Cancellation);

        var run = await InitAsync(Primary, null, "--yes", "--apply");

        Assert.Equal(1, run.Exit);
        Assert.Contains("shop administers the existing role primacy_repair", run.Error, StringComparison.Ordinal);
        Assert.Equal(roles, await _lab.QueryScalarAsync<string>(1, Roles, Cancellation));
    }

    [Fact]
    public async Task PrintedSql_DatabaseOfAnOrdinaryRole_UsesNoneOfItsTypes()
    {
        const string Owner = """
            CREATE SCHEMA own AUTHORIZATION shop;
            CREATE DOMAIN own.bool AS pg_catalog.bool;
            """;
        const string ResultType = """
            SELECT typnamespace::regnamespace::text FROM pg_proc JOIN pg_type AS t ON t.oid = prorettype
             WHERE proname = 'terminate'
            """;
        await _lab.ExecuteAsync(1, Owner, Cancellation);

        var run = await InitAsync(Primary, null, "--yes");
        var script = run.Out.Split('\n').SkipWhile(line => !line.Contains(@"\connect", StringComparison.Ordinal));
        var statements = string.Join('\n', script.Skip(1).TakeWhile(line => line is not ""));
        await _lab.ExecuteAsync(1, $"SET search_path = own, pg_catalog; SET ROLE shop;\n{statements}", Cancellation);

        Assert.Equal("pg_catalog", await _lab.QueryScalarAsync<string>(1, ResultType, Cancellation));
    }

    async Task AssertChecklistTriesReceiverAsync()
    {
        var before = _receiver.Received.Count;
        _receiver.Answer = _ => Task.FromResult(403);

        var run = await CliRun.Of(["config", "check", "--connect", _files["primacy.yaml"]]);

        _receiver.Answer = _ => Task.FromResult(200);
        Assert.Equal(1, run.Exit);
        Assert.Matches("missing +alerts +on-call .*403", run.Out);
        Assert.EndsWith(" resolved", Assert.Single(_receiver.Received.Skip(before)), StringComparison.Ordinal);
    }

    /// <summary>Lets node-1 fail with a commit that node-2 lacks, and return after clients have used node-2.</summary>
    async Task AssertProtectionAsync()
    {
        var settings = new CommandLineSettings
        {
            ConfigFile = _files["primacy.yaml"],
            Listen = "none",
            State = _files["state"],
            Timeout = "20s",
        };
        await using var host = await TestService.StartAsync(
            settings,
            services => services.AddSingleton(new RepairTimeouts { Availability = TimeSpan.FromSeconds(30) })
        );
        await SeesAsync("node-1");
        await _lab.StopAsync(2, Cancellation);
        await RunAsClientAsync(1, "INSERT INTO sold VALUES ('stranded')");
        await _lab.KillAsync(1, Cancellation);
        await _lab.StartAsync(2, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);
        await RunAsClientAsync(2, "INSERT INTO sold VALUES ('kept')");
        await SeesAsync("node-2");
        await _lab.StartAsync(1, Cancellation);

        await Eventually.Holds(() => IsExported("stranded"), "the row is exported after the fence");
        await Eventually.Holds(
            () => _receiver.Received.Any(one => FiringSplit().IsMatch(one)),
            "the split is notified"
        );
        await Assert.ThrowsAsync<PostgresException>(() => RunAsClientAsync(1, "INSERT INTO sold VALUES ('late')"));
        await RunAsClientAsync(2, "INSERT INTO sold VALUES ('again')");
        await host.StopAsync();

        async Task SeesAsync(string primary)
        {
            await Eventually.Holds(
                () =>
                    host.Feed.Newest.GetValueOrDefault("orders")?.View.Primaries is [var one] && one.Id.Name == primary,
                $"{primary} is the primary"
            );
            var seen = host.Feed.Newest["orders"].Cycle;
            await Eventually.Holds(() => host.Feed.Newest["orders"].Cycle > seen + 3, "it is probed again");
        }
    }

    bool IsExported(string mark)
    {
        try
        {
            return Directory
                .GetFiles(_files["state/rows"], "public.sold.node-1.jsonl", SearchOption.AllDirectories)
                .Where(file => !file.Contains(".partial/", StringComparison.Ordinal))
                .Any(file => File.ReadAllText(file).Contains(mark, StringComparison.Ordinal));
        }
        catch (IOException)
        {
            // The export has not begun, or is being renamed.
            return false;
        }
    }

    /// <param name="answers">The answers of a user who then adds the printed rules; null for no terminal.</param>
    async Task<CliRun> InitAsync(string conninfo, string[]? answers, params string[] options)
    {
        using StringWriter output = new(),
            error = new();
        var (remaining, clock) = (new Queue<string>(answers ?? []), Stopwatch.StartNew());
        var services = CliServices.Create(reload: null) with
        {
            Environment = TestEnvironment.Nothing,
            ReadLine = answers is null ? null : () => remaining.TryDequeue(out var answer) ? answer : AddRules(),
        };
        string[] arguments = ["init", conninfo, "--dir", _files.Path, .. options];
        var exit = await CommandLine.RunAsync(CommandLine.Create(services), arguments, output, error);
        return new(exit, $"{output}", $"{error}");

        string AddRules()
        {
            foreach (Match step in RuleStep().Matches($"{output}"))
            foreach (var member in _lab.Instances.Where(one => step.Groups[1].Value.Contains(one.Name)))
                ChangeRulesAsync(member.Number, rules => $"{step.Groups[2].Value}\n{rules}").GetAwaiter().GetResult();
            return clock.Elapsed < TimeSpan.FromSeconds(90) ? "" : "q";
        }
    }

    Dictionary<string, string> ReadFiles() =>
        Directory.GetFiles(_files.Path).ToDictionary(one => one, File.ReadAllText);

    Task EditAsync(string before, string after) =>
        File.WriteAllTextAsync(
            _files["primacy.yaml"],
            ReadFiles()[_files["primacy.yaml"]].Replace(before, after, StringComparison.Ordinal),
            Cancellation
        );

    async Task ChangeRulesAsync(int number, Func<string, string> change)
    {
        var file = Path.Combine(_lab.Instances[number - 1].DataDirectory, "pg_hba.conf");
        await File.WriteAllTextAsync(file, change(await File.ReadAllTextAsync(file, Cancellation)), Cancellation);
        await _lab.ExecuteAsync(number, "SELECT pg_reload_conf()", Cancellation);
    }

    async Task<bool> IsRejectedAsync(int number) =>
        await Record.ExceptionAsync(() => RunAsClientAsync(number, "SELECT", "postgres"))
            is PostgresException { SqlState: PostgresErrorCodes.InvalidAuthorizationSpecification };

    async Task RunAsClientAsync(int number, string sql, string database = LabCluster.ShopDatabase)
    {
        await using var source = NpgsqlDataSource.Create(_lab.ConnectionString(number, LabCluster.ShopRole, database));
        await using var command = source.CreateCommand(sql);
        await command.ExecuteNonQueryAsync(Cancellation);
    }

    /// <summary>Ends with an exception when the listener is closed.</summary>
    async Task ForwardAsync()
    {
        while (true)
            _ = RelayAsync(await _front.AcceptTcpClientAsync(Cancellation));

        async Task RelayAsync(TcpClient client)
        {
            using TcpClient near = client,
                far = new() { NoDelay = true };
            near.NoDelay = true;
            await far.ConnectAsync(IPAddress.Loopback, _lab.Instances[0].Port, Cancellation);
            var (one, other) = (near.GetStream(), far.GetStream());
            await Task.WhenAny(one.CopyToAsync(other, Cancellation), other.CopyToAsync(one, Cancellation));
        }
    }

    [GeneratedRegex(@"login +([^:]+): Add this first in pg_hba.conf.*\n +(.+)")]
    private static partial Regex RuleStep();

    [GeneratedRegex("^orders/.*multiple-primaries.* firing$")]
    private static partial Regex FiringSplit();
}
