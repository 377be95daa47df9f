using Microsoft.Extensions.DependencyInjection;
using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Repair;
using Primacy.Tests.Evidence;
using Primacy.Tests.Mechanisms;
using Primacy.Tests.Merge;
using Primacy.Tests.Notifications;
using Primacy.Tests.Repair;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Failovers;

/// <summary>One service monitors the cluster east and its standby cluster west.</summary>
public sealed class TwoSitesTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Patroni_FirstSiteReturnsAfterThePromotion_AlertsFencesNothingAndRecoversEveryCommit()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        await using var sites = await PatroniSites.StartAsync(Cancellation);
        await RunAsync(0, "CREATE TABLE t (id serial PRIMARY KEY, mark text)");
        await using var service = await StartAsync(string.Join('\n', "clusters:", Site("east", 0), Site("west", 1)));
        var terminal = new Terminal(new() { ["PGPASSWORD"] = PeerEnvironment.Password });
        await RunAsync(0, "ALTER ROLE replicator NOLOGIN");
        await RunAsync(0, "SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE usename = 'replicator'");
        await Eventually.Holds(() => Check(service, "west").View.Members[0].State?.Upstream is null, "west is cut off");
        await CommitAsync(0, "before", 3);
        var written = await RunAsync(0, "SELECT pg_current_wal_lsn()::text");
        await Eventually.Holds(
            async () =>
                await RunAsync(0, $"SELECT max('sent') FROM pg_stat_replication WHERE sent_lsn >= '{written}'") is { },
            "the commits are recorded"
        );

        await sites.CrashAsync(0, Cancellation);
        await sites.PromoteAsync(1, Cancellation);
        await CommitAsync(1, "promoted", 2);
        await service.NotifiedAsync("The site west was promoted");
        await service.NotifiedAsync("3 transactions of east/db are missing on db");
        sites.Boot(0);
        await sites.WaitForPrimaryAsync(0, Cancellation);
        await CommitAsync(0, "returned", 4);
        await service.NotifiedAsync("are primaries at different sites");
        await WaitForBothAsync(service, IsInConflict);
        await service.RestartAsync();
        await WaitForBothAsync(service, IsInConflict);

        await CommitAsync(0, "unfenced east", 1);
        await CommitAsync(1, "unfenced west", 1);
        Expect(await terminal.RecoverAsync(Recover(service, "west")), 1, "more than one may accept writes");
        await sites.StopAsync(0, Cancellation);
        await Eventually.Holds(() => Check(service, "west").Branches.Undisputed is not null, "the conflict is over");
        // Patroni may have started the returned primary on a new timeline, which is a second loss.
        await service.PageShowsAsync("/api/v1/losses", "8 transactions of east/db are missing");
        var answers = $"{Path.GetDirectoryName(service.ConfigFile)}/answers.txt";
        await File.WriteAllTextAsync(answers, "sequence t.id default", Cancellation);
        var recovery = await terminal.RecoverAsync([.. Recover(service, "east"), "--decisions", answers]);
        Assert.Equal("11", await RunAsync(1, "SELECT count(*)::text FROM t"));
        Assert.Equal("11", await RunAsync(1, "SELECT count(DISTINCT mark)::text FROM t"));
        Assert.Contains("at its site west", recovery.Error, StringComparison.Ordinal);

        string Site(string name, int site) =>
            $$"""
                  - name: {{name}}
                    instances: [{ name: db, host: 127.0.0.1, port: {{sites.PortOf(site)}} }]
                    user: postgres
                    password: {{PeerEnvironment.Password}}
                    timeout: 20s
                    keepFiringFor: 1s
                    managers: { patroni: [{{sites.UrlOf(site)}}] }
                    repair: protect
                """;

        Task<string?> RunAsync(int site, string sql) =>
            PeerEnvironment.ScalarAsync<string>(sites.PortOf(site), sql, Cancellation);

        async Task CommitAsync(int site, string mark, int count)
        {
            for (var number = 0; number < count; number++)
                await RunAsync(site, $"INSERT INTO t (mark) VALUES ('{mark} {(char)('a' + number)}')");
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task PlannedSwitch_IsOnlyRecorded_AndALaterSeparationEndsTheAlertWithoutALoss()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        var lab = servers.Lab;
        await using var service = await StartAsync(Configure(standby: "west"));

        await lab.SwitchOverAsync(from: 1, to: 2);
        service.Load(Configure(standby: "east"));
        await service.NotifiedAsync("The site west was promoted");
        await WaitForHealthAsync(service);
        Assert.DoesNotContain(service.Receiver.Received, one => one.EndsWith("firing", StringComparison.Ordinal));

        await lab.PromoteAsync(1, Cancellation);
        await WaitForBothAsync(service, IsInConflict);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, "INSERT INTO t VALUES (2)");
        service.Load($"separateSites: [[east, west]]\n{Configure(standby: null)}");
        await WaitForHealthAsync(service);
        await service.RestartAsync();
        await WaitForHealthAsync(service);

        string Configure(string? standby) =>
            $$"""
                defaults: { user: primacy, password: "{{lab.Password}}", timeout: 20s, repair: protect }
                clusters:
                  - { name: east, host: "127.0.0.1:{{lab.Instances[0].Port}}", standbyCluster: {{Flag(
                    standby is "east"
                )}} }
                  - { name: west, host: "127.0.0.1:{{lab.Instances[1].Port}}", standbyCluster: {{Flag(
                    standby is "west"
                )}} }
                """;

        static string Flag(bool isSet) => isSet ? "true" : "false";
    }

    static async Task<ConfiguredRepairService> StartAsync(string configuration)
    {
        var service = new ConfiguredRepairService([], "", await RecordingReceiver.Start());
        service.Load(configuration);
        await service.RestartAsync();
        await WaitForHealthAsync(service);
        return service;
    }

    static string[] Recover(ConfiguredRepairService service, string cluster) =>
        [
            cluster,
            "--yes",
            "--url",
            $"{service.Address}",
            "--token-file",
            $"{Path.GetDirectoryName(service.ConfigFile)}/token",
        ];

    static SnapshotFeed FeedOf(ConfiguredRepairService service) => service.Services.GetRequiredService<SnapshotFeed>();

    static ClusterSnapshot Check(ConfiguredRepairService service, string cluster) => FeedOf(service).Newest[cluster];

    static async Task WaitForHealthAsync(ConfiguredRepairService service)
    {
        await WaitForBothAsync(service, IsHealthy);
        await Eventually.Holds(async () => await service.ReadMergedAsync() is [], "no loss is open");
    }

    static async Task WaitForBothAsync(ConfiguredRepairService service, Func<ClusterSnapshot, bool> condition) =>
        Assert.True(
            await Eventually.IsMetAsync(() => Task.FromResult(FeedOf(service).Newest.Values.Count(condition) == 2)),
            string.Join(
                '\n',
                FeedOf(service)
                    .Newest.Values.Select(site => $"{site.Assessment.Headline.Summary} {site.Protection?.Advice}")
            )
        );

    static bool IsHealthy(ClusterSnapshot site) =>
        site
            is {
                Sites: not null,
                Incidents: [],
                Assessment.Headline.Code: VerdictCode.Healthy,
                Branches: { Undisputed: not null, WaitingSince: null },
            };

    static bool IsInConflict(ClusterSnapshot site) =>
        site
            is {
                Assessment.Headline.Code: VerdictCode.UnexpectedPrimary,
                Protection: { Level: ProtectionLevel.Partly, Gaps: [{ Name: "sites" }, ..] },
            }
        && site.Incidents.Any(one => one is { Code: VerdictCode.UnexpectedPrimary, FiredAt: not null });
}
