using System.Text.Json.Nodes;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Lab;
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
        await AssertAppliesAsync(["the password of primacy."], "--set-passwords");
        var (_, back) = await InitAsync("--apply", "--repair", "observe");
        Assert.Equal(3, back["unneeded"]!.AsArray().Count);
        Assert.DoesNotContain(_receiver.Received, one => one.EndsWith(" firing", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Service_WithTheRoleOfObserve_ReportsASplitAndALoss_AndTriesNoSaving()
    {
        Assert.Equal(0, (await InitAsync("--apply", "--repair", "observe", "--webhook", $"{_receiver.Url}")).Exit);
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
        var (exit, again) = await InitAsync(["--apply", .. options]);
        Assert.True(exit == 0 && !(bool)again["changed"]! && (bool)again["ready"]!, $"{again}");
    }

    async Task AssertChangesAsync(string[] changes, params string[] options)
    {
        var (exit, report) = await InitAsync(options);
        Assert.True(exit == 0 && (bool)report["changed"]!, $"{report}");
        Assert.All(changes, one => Assert.Contains(one, $"{report["changes"]}", StringComparison.Ordinal));
    }

    async Task<(int Exit, JsonNode Report)> InitAsync(params string[] options)
    {
        var ports = string.Join(',', _lab.Instances.Select(one => one.Port));
        var login = $"host=127.0.0.1,127.0.0.1 port={ports} user=postgres password={_lab.Password}";
        var run = await CliRun.Of(["init", login, "--name", "orders", "--dir", _files.Path, "-o", "json", .. options]);
        Assert.True(run.Out is not "", run.Error);
        Assert.DoesNotContain("SCRAM-SHA-256", run.Out, StringComparison.Ordinal);
        return (run.Exit, JsonNode.Parse(run.Out)!);
    }

    Task RunAsync(string sql) => _lab.ExecuteAsync(1, sql, Cancellation);
}
