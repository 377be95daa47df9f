using System.Net;
using System.Net.Sockets;
using Primacy.Configuration.Setup;
using Primacy.Evidence;
using Primacy.Lab.Servers;
using Primacy.Saving.CatchUp;
using Primacy.Topology;
using Xunit;
using static Primacy.Tests.Saving.CatchUp.CatchUpLab;

namespace Primacy.Tests.Saving.CatchUp;

public sealed class CatchUpTests
{
    /// <summary>The command claims to accept a file that is archived, but fails, so that a test notices one.</summary>
    const string Archiving = """
        archive_mode = on
        archive_command = 'test ! -f cut-off && test ! -f ../archive/%f && cp %p ../archive/%f # cmp'
        """;

    const string IsArchived = "SELECT count(*) = 0 FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'";

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Failover_WithACatchUp_IsReportedAndRestoresFromTheArchive(int? major)
    {
        await using var lab = await StartAsync(major, instances: 3, segmentMebibytes: 16);
        await lab.Host.ShellAsync("mkdir archive");
        // The stopped third server is the backup.
        await lab.DetachAsync(3);
        await lab.Servers.StopAsync(3, Cancellation);
        await lab.ConfigureAsync(1, Archiving);
        await lab.ConfigureAsync(2, Archiving);
        await lab.Host.SqlAsync(1, "CREATE TABLE streamed ()");
        // As with archive_timeout, the standby's last record is in the segment before its position.
        var last = await lab.Servers.QueryScalarAsync<string>(
            1,
            "SELECT pg_walfile_name(pg_switch_wal())",
            Cancellation
        );
        await lab.DetachAsync(2);
        await WriteSegmentAsync(lab);
        await Eventually.Holds(
            () => lab.FindRecorded(last!).Any(file => !SegmentFile.IsPartial(file)),
            "that segment is recorded"
        );
        var archived = (await lab.ReadEndAsync()).SegmentStart(16 << 20);
        await Eventually.Holds(
            async () => Lsn.Parse($"{(await lab.GetOfferAsync())["archivedTo"]}") == archived,
            "the service knows the archive"
        );
        await lab.Host.ShellAsync("touch node-1/cut-off");
        await WriteSegmentAsync(lab);
        await lab.WriteAsync(10);
        await lab.CrashAsync();

        await lab.AssertHookAsync(0, @"node-2 received 3\d transactions .* is not known to lack any");

        Assert.Equal(31, await lab.PromoteAsync());
        await lab.UntilApiHasAsync("failovers", "transactions from Primacy first.");
        await lab.UntilApiHasAsync("losses", "node-2 took over, and received 3");
        await lab.UntilApiHasAsync("audit", "from the saved WAL of node-1");
        await WriteSegmentAsync(lab);
        await lab.UntilAsync(2, IsArchived);
        await lab.Host.ShellAsync("""echo "restore_command = 'cp ../archive/%f %p'" >>node-3/postgresql.conf""");
        await lab.Servers.StartAsync(3, Cancellation);
        await lab.UntilAsync(3, "SELECT count(*) = 41 FROM orders");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Hook_WithoutTrustOrOnAStandbyThatStaysBehind_ChangesNothing()
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 1);
        await lab.DetachAsync(2);
        await lab.WriteAsync(5);
        await lab.AllowAsync("other");
        var credential = CatchUpCredential.Parse(lab.ReadCredential())!;
        var wrong = new string('0', 64);
        (string Token, string Options, string Result)[] denied =
        [
            ((credential with { Fingerprint = wrong }).Format(), "", "its certificate is not"),
            ((credential with { Secret = wrong }).Format(), "", "The credential is not"),
            (lab.ReadCredential("other"), "", "was not found"),
            (credential.Format(), $"--url {lab.Url}", "only over https"),
            (credential.Secret, $"--url {lab.Url}", "Unknown token"),
            (MuteToken, $"--url {lab.Url}", "may not approve"),
        ];
        foreach (var (token, options, result) in denied)
        {
            lab.WriteToken("token", token);
            await lab.AssertHookAsync(0, result, $"--refuse-incomplete --token-file token {options}");
        }
        await AssertServesNothingElseAsync(credential);

        lab.Service.Freeze();
        await lab.AssertHookAsync(0, "failed", "--refuse-incomplete --timeout 5s");
        lab.Service.Resume();
        await lab.Host.SqlAsync(2, "SELECT pg_wal_replay_pause()");
        await lab.AssertHookAsync(2, "left alone, because its replay is paused", "--refuse-incomplete");
        await lab.ConfigureAsync(2, "recovery_min_apply_delay = 1h");
        await lab.AssertHookAsync(0, "left alone, because it is delayed");
        await lab.ConfigureAsync(2, "recovery_min_apply_delay = 0\nrecovery_target_name = 'never'");
        await lab.AssertHookAsync(0, "left alone, because it has a recovery target");
        await lab.ConfigureAsync(2, "recovery_target_name = ''");
        await lab.AssertHookAsync(0, "left alone, because it has not streamed since its start");
        Assert.Equal(1, await lab.CountAsync(2));

        lab.WriteToken("token", AdminToken);
        await lab.AssertHookAsync(0, @"received \d+ transactions", $"--restarted --token-file token --url {lab.Url}");
        Assert.Equal(6, await lab.PromoteAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Hook_WaitsForASlowAnswer_ButNotForAnUnreachableHost()
    {
        await using var lab = await StartAsync(null, instances: 2, segmentMebibytes: 1);
        await lab.DetachAsync(2);
        await lab.WriteAsync(5);
        await lab.CrashAsync();
        // Each new connection of the service takes more than a tenth of the timeout.
        await lab.Host.SqlAsync(2, "ALTER SYSTEM SET pre_auth_delay = 7", "SELECT pg_reload_conf()");

        await lab.AssertHookAsync(0, @"received \d+ transactions", "--timeout 1m");

        await lab.Host.ShellAsync("sed -i /pre_auth_delay/d node-2/postgresql.auto.conf");
        await lab.Host.ShellAsync($"{lab.Host.Programs}/pg_ctl reload -D node-2");
        // A listener with a full queue drops further packets.
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        using var queued = new TcpClient();
        listener.Start(backlog: 0);
        await queued.ConnectAsync((IPEndPoint)listener.LocalEndpoint, Cancellation);
        await lab.AssertHookAsync(
            0,
            "no connection within 3s",
            $"--timeout 30s --url https://{listener.LocalEndpoint}"
        );
        Assert.Equal(6, await lab.PromoteAsync());
    }

    [Theory]
    [InlineData("- name: a # note", "- repair: { catchUp: true }\n  name: a # note")]
    [InlineData("- { name: a, repair: protect }", "- { name: a, repair: { mode: protect, catchUp: true } }")]
    [InlineData("- { name: a, repair: { catchUp: no } }", "- { name: a, repair: { catchUp: true } }")]
    [InlineData("- name: a\r\n  repair:\r\n    user: b", "- name: a\r\n  repair:\r\n    catchUp: true\r\n    user: b")]
    [InlineData("- { name: a, repair: &both { user: b } }\n- { name: c, repair: *both }", null)]
    public void Allow_InAnyLayout_ChangesOnlyThatCluster(string before, string? after) =>
        Assert.Equal(after?.Insert(0, "clusters:\n"), CatchUpSettings.Allow($"clusters:\n{before}", "a"));

    static async Task WriteSegmentAsync(CatchUpLab lab)
    {
        await lab.WriteAsync(10);
        await lab.Host.SqlAsync(lab.Primary, "SELECT pg_switch_wal()");
    }

    static async Task AssertServesNothingElseAsync(CatchUpCredential credential)
    {
        using var handler = new SocketsHttpHandler { UseProxy = false };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, certificate, _, _) =>
            credential.Trusts(certificate);
        using var http = new HttpClient(handler);
        http.DefaultRequestHeaders.Authorization = new("Bearer", credential.Secret);
        foreach (var path in (string[])["", "metrics", "api/v1/clusters", "api/v1/clusters/orders/export"])
        {
            using var response = await http.GetAsync(new Uri(credential.Url, path), Cancellation);
            Assert.Equal(HttpStatusCode.NotFound, response.StatusCode);
        }
    }
}
