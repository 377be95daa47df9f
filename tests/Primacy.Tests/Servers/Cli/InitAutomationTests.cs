using System.Text.Json.Nodes;
using Npgsql;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary><c>primacy init</c> as a program runs it, and the service with the role of the mode observe.</summary>
public sealed class InitAutomationTests : IAsyncLifetime
{
    const string Rights = """
        SELECT concat_ws(' ', string_agg(rolname, ' '), bool_or(rolreplication), count(m.member),
                         (SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'primacy%'))
          FROM pg_roles AS r LEFT JOIN pg_auth_members AS m ON m.member = r.oid WHERE rolname LIKE 'primacy%'
        """;

    readonly TemporaryDirectory _files = new();
    LabCluster _lab = null!;
    RecordingReceiver _receiver = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    string Configuration => _files["primacy.yaml"];

    string Both => $"host=127.0.0.1,127.0.0.1 port={string.Join(',', _lab.Instances.Select(one => one.Port))}";

    public async ValueTask InitializeAsync()
    {
        _lab = await LabCluster.StartAsync(new LabOptions { Name = LabFixture.UniqueName(), Instances = 2 });
        _receiver = await RecordingReceiver.Start();
        await RunAsync("DROP OWNED BY primacy; DROP ROLE primacy; CREATE TABLE sold (id serial)");
    }

    public async ValueTask DisposeAsync()
    {
        await _receiver.DisposeAsync();
        await _lab.DisposeAsync();
        _files.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Init_FromObserveToProtect_ReportsEachChangeOnce()
    {
        await RunAsync("CREATE DATABASE early");
        await AssertChangesAsync(["the role primacy_repair"], "--dry-run", "--repair", "protect");
        Assert.Empty(Directory.GetFiles(_files.Path));
        var other = $$"""
            receivers: [{ name: on-call, webhook: "{{_receiver.Url}}" }]
            clusters:
              - { name: other, host: 127.0.0.1, port: 1, repair: protect }  # stays
            """;
        await File.WriteAllTextAsync(Configuration, $"{other}\nsplits: {{ exportRows: true }}\n", Cancellation);

        await AssertAppliesAsync(["the cluster orders"], "--repair", "observe");
        Assert.Equal("primacy f 1 0", await _lab.QueryScalarAsync<string>(1, Rights, Cancellation));
        var observing = await File.ReadAllTextAsync(Configuration, Cancellation);
        var (code, pending) = await InitAsync("--repair", "protect");
        Assert.Equal(1, code);
        Assert.Contains("pending: Set", $"{pending["missing"]}", StringComparison.Ordinal);
        await using (var source = NpgsqlDataSource.Create(_lab.ConnectionString(1, "postgres", "postgres")))
        await using (var session = await source.OpenConnectionAsync(Cancellation))
        {
            await WalEvidenceLab.RunAsync(session, "BEGIN; ALTER ROLE primacy CONNECTION LIMIT 99");
            var blocked = await RunInitAsync(Both, "--apply", "--repair", "protect");
            Assert.Contains("lock timeout", blocked.Error, StringComparison.Ordinal);
        }
        Assert.Equal(observing, await File.ReadAllTextAsync(Configuration, Cancellation));
        await AssertAppliesAsync(["mode: protect"], "--repair", "protect");

        var text = await File.ReadAllTextAsync(Configuration, Cancellation);
        Assert.StartsWith(other, text, StringComparison.Ordinal);
        Assert.Contains("sequenceGap: auto", text, StringComparison.Ordinal);
        await RunAsync("CREATE DATABASE later");
        await RunAsync(
            """
            REVOKE pg_signal_backend FROM primacy_repair;
            ALTER FUNCTION primacy_wal.stopping SECURITY INVOKER;
            CREATE ROLE tenant; CREATE SCHEMA AUTHORIZATION tenant; SET LOCAL ROLE tenant;
            DO $$BEGIN FOR n IN 1..1001 LOOP EXECUTE 'CREATE SEQUENCE tenant.s' || n; END LOOP; END$$
            """
        );
        await AssertAppliesAsync([
            "pg_signal_backend",
            "primacy_wal",
            "database later",
            "sequences in the database postgres",
        ]);
        await File.WriteAllTextAsync(_files["orders.password"], "another one", Cancellation);
        var (exit, stale) = await InitAsync("--apply");
        Assert.Equal((1, false, false), (exit, (bool)stale["changed"]!, (bool)stale["ready"]!));
        Assert.Contains("login", $"{stale["missing"]}", StringComparison.Ordinal);
        Assert.Equal(1, (await InitAsync("--dry-run")).Exit);
        await AssertAppliesAsync(["the password of primacy."], "--set-passwords");
        var (_, back) = await InitAsync("--apply", "--repair", "observe");
        Assert.Equal(3, back["unneeded"]!.AsArray().Count);
        Assert.DoesNotContain(_receiver.Received, one => one.EndsWith(" firing", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Init_AppliedAfterItHasPrintedTheSql_FiresTheTestAlertOnce()
    {
        await RunInitAsync(Both, "--repair", "observe", "--webhook", $"{_receiver.Url}");
        Assert.Empty(_receiver.Received);

        await RunInitAsync(Both, "--apply");
        await RunInitAsync(Both, "--apply");

        Assert.Single(_receiver.Received, one => one.EndsWith(" firing", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Init_NewPasswordWhileAMemberIsDown_IsRefused()
    {
        const string Verifier = "SELECT rolpassword FROM pg_authid WHERE rolname = 'primacy'";
        await RunInitAsync(Both, "--repair", "observe", "--webhook", $"{_receiver.Url}", "--apply");
        var before = await _lab.QueryScalarAsync<string>(1, Verifier, Cancellation);
        await _lab.StopAsync(2, Cancellation);
        await File.WriteAllTextAsync(_files["orders.password"], "another one", Cancellation);

        var refused = await RunInitAsync(Both, "--apply", "--set-passwords");

        Assert.Equal(1, refused.Exit);
        Assert.Contains("would keep the former passwords", refused.Error, StringComparison.Ordinal);
        Assert.Equal(before, await _lab.QueryScalarAsync<string>(1, Verifier, Cancellation));
    }

    [Fact]
    public async Task Init_StandbyOutsideOfTheCluster_IsNotCounted_AndAStandbyClusterGetsNoSql()
    {
        await Eventually.Holds(
            () => _lab.QueryScalarAsync<bool>(1, "SELECT count(replay_lsn) = 1 FROM pg_stat_replication", Cancellation),
            "the standby streams"
        );
        var (east, west) = (_lab.Instances[0].Port, _lab.Instances[1].Port);
        var (primary, standby) = ($"host=127.0.0.1 port={east}", $"host=127.0.0.1 port={west}");
        var orders = $"name: orders, instances: [{{ name: node-1, host: 127.0.0.1, port: {east} }}]";
        await WriteAsync($"{{ {orders} }}");
        Assert.Contains("list all members", (await RunInitAsync(primary)).Error, StringComparison.Ordinal);
        await WriteAsync($"{{ {orders}, otherStandbys: [node-2] }}");
        Assert.Contains("CREATE ROLE primacy", (await RunInitAsync(primary)).Out, StringComparison.Ordinal);
        var refused = await RunInitAsync(primary, "--apply", "--set-passwords");
        Assert.Contains("no password for the role primacy", refused.Error, StringComparison.Ordinal);
        await WriteAsync(
            $"{{ {orders}, passwordFile: both.password }}, "
                + "{ name: west, standbyCluster: true, passwordFile: both.password, "
                + $"instances: [{{ name: node-2, host: 127.0.0.1, port: {west} }}] }}"
        );

        var first = await RunInitAsync(primary, "--apply");
        var second = await CliRun.Of(["init", LoginAt(standby), "--name", "west", "--dir", _files.Path, "--apply"]);

        Assert.Contains("orders: 1 of 1 servers respond", $"{first.Out}{first.Error}", StringComparison.Ordinal);
        Assert.True(second.Exit == 0, $"{second}");
        Assert.Contains("west is a standby cluster", second.Out, StringComparison.Ordinal);
        Assert.DoesNotContain(_receiver.Received, one => one.EndsWith(" firing", StringComparison.Ordinal));

        Task WriteAsync(string clusters) =>
            File.WriteAllTextAsync(
                Configuration,
                $"receivers: [{{ name: on-call, webhook: '{_receiver.Url}' }}]\n"
                    + $"defaults: {{ user: primacy, repair: observe }}\nclusters: [{clusters}]",
                Cancellation
            );
    }

    [Fact]
    public async Task Service_WithTheRoleOfObserve_ReportsASplitAndALoss_AndTriesNoSaving()
    {
        Assert.Equal(0, (await InitAsync("--apply", "--repair", "observe", "--webhook", $"{_receiver.Url}")).Exit);
        Assert.EndsWith(" resolved", Assert.Single(_receiver.Received), StringComparison.Ordinal);
        var settings = new CommandLineSettings
        {
            ConfigFile = Configuration,
            Listen = "none",
            State = _files["state"],
            Timeout = "20s",
        };
        await using var host = await TestService.StartAsync(settings);
        await SeesAsync(VerdictCode.Healthy);

        await _lab.PromoteAsync(2, Cancellation);
        await RunAsync("INSERT INTO sold DEFAULT VALUES");
        await _lab.ExecuteAsync(2, "INSERT INTO sold DEFAULT VALUES", Cancellation);
        await NotifiesAsync("multiple-primaries");
        const string Slots = "SELECT count(*) FROM pg_replication_slots WHERE temporary";
        Assert.Equal(0, await _lab.QueryScalarAsync<long>(2, Slots, Cancellation));
        await _lab.KillAsync(1, Cancellation);
        await _lab.RejoinAsync(1, 2, Cancellation);
        await NotifiesAsync("lost-commits");

        await host.StopAsync();
        Assert.All(_receiver.Bodies, body => Assert.DoesNotMatch("is not saved, so|primacy init", $"{body}"));

        Task SeesAsync(VerdictCode code) =>
            Eventually.Holds(
                () => host.Feed.Newest.GetValueOrDefault("orders")?.Assessment.Headline.Code == code,
                $"{code}"
            );

        Task NotifiesAsync(string code) =>
            Eventually.Holds(
                () =>
                    _receiver.Received.Any(one =>
                        one.StartsWith("orders/", StringComparison.Ordinal)
                        && one.Contains(code, StringComparison.Ordinal)
                    ),
                code
            );
    }

    /// <summary>A dry run and the first run report the change, and the second run reports none.</summary>
    async Task AssertAppliesAsync(string[] changes, params string[] options)
    {
        var sent = _receiver.Received.Count;
        await AssertChangesAsync(changes, ["--dry-run", .. options]);
        Assert.Equal(sent, _receiver.Received.Count);
        await AssertChangesAsync(changes, ["--apply", .. options]);
        sent = _receiver.Received.Count;
        var (exit, again) = await InitAsync(["--apply", .. options]);
        Assert.Equal(sent, _receiver.Received.Count);
        Assert.True(exit == 0 && !(bool)again["changed"]! && (bool)again["ready"]!, $"{again}");
    }

    [Fact]
    public async Task Init_BesideASuperusersApplicationInPostgres_LetsAFenceCloseThatDatabase()
    {
        await RunAsync("INSERT INTO sold DEFAULT VALUES; CREATE SEQUENCE ring CYCLE");
        const string IsCounted = "SELECT pg_stat_get_tuples_inserted('sold'::regclass) > 0";
        await LabPolling.UntilAsync(() => _lab.QueryScalarAsync<bool>(1, IsCounted, Cancellation));

        await AssertAppliesAsync(["Create the database primacy"], "--repair", "protect");

        var own = await RunInitAsync(Both, "--apply");
        Assert.Contains("postgres.public.ring: the numbers cycle.", own.Out, StringComparison.Ordinal);
        Assert.Contains("Nothing is missing", own.Out, StringComparison.Ordinal);
        var lines = await File.ReadAllLinesAsync(Configuration, Cancellation);
        await File.WriteAllLinesAsync(
            Configuration,
            lines.Where(line => !line.Contains("database: primacy", StringComparison.Ordinal)),
            Cancellation
        );
        var shared = await RunInitAsync(Both, "--apply");
        Assert.Matches("(?s)advice +closing .*only partly protected", shared.Out);
    }

    async Task AssertChangesAsync(string[] changes, params string[] options)
    {
        var (exit, report) = await InitAsync(options);
        Assert.True(exit == 0 && (bool)report["changed"]!, $"{report}");
        Assert.All(changes, one => Assert.Contains(one, $"{report["changes"]}", StringComparison.Ordinal));
    }

    async Task<(int Exit, JsonNode Report)> InitAsync(params string[] options)
    {
        var run = await RunInitAsync(Both, ["-o", "json", .. options]);
        Assert.True(run.Out is not "", run.Error);
        Assert.DoesNotContain("SCRAM-SHA-256", run.Out, StringComparison.Ordinal);
        return (run.Exit, JsonNode.Parse(run.Out)!);
    }

    Task<CliRun> RunInitAsync(string servers, params string[] options) =>
        CliRun.Of(["init", LoginAt(servers), "--name", "orders", "--dir", _files.Path, "--yes", .. options]);

    string LoginAt(string servers) => $"{servers} user=postgres password={_lab.Password}";

    Task RunAsync(string sql) => _lab.ExecuteAsync(1, sql, Cancellation);
}
