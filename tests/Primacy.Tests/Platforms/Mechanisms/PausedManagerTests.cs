using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Peers;
using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>
/// A second primary appears while the HA manager is paused. pgpool cannot be paused, and paused Kubernetes operators
/// are not tested.
/// </summary>
[Trait("Category", "Mechanisms")]
public sealed class PausedManagerTests
{
    [Theory]
    [MemberData(nameof(MechanismVersions.UnderPatroni), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Long")]
    public async Task M8_Paused_Patroni_does_not_decide_after_a_promotion(int major)
    {
        Primacy.Tests.Evidence.ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        await using var patroni = await PatroniCluster.StartAsync(MonitoredCluster.Cancellation, major);
        await using var cluster = await StartAsync("M8 pg_promote while Patroni is paused", patroni, major);
        await patroni.ControlAsync(["pause", "--wait"], MonitoredCluster.Cancellation);
        await cluster.Service.WaitForReportAsync(report => report.IsPaused, "Patroni is paused");

        await cluster.Service.BreakAsync(async () =>
        {
            await patroni.PromoteWithoutManagerAsync(2, MonitoredCluster.Cancellation);
            await cluster.InsertOrdersAsync(1);
            await cluster.InsertOrdersAsync(2);
        });

        await cluster.Service.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Partition,
                Keep = "node-1",
                Evidence =
                [
                    "node-3 votes for node-1: it follows node-1.",
                    $"Patroni ({patroni.Urls[0]}) votes for node-1: it names node-1, but is paused.",
                ],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.UnderPatroni), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Long")]
    public async Task M8_Former_leader_started_while_Patroni_is_paused_is_not_recommended(int major)
    {
        Primacy.Tests.Evidence.ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        await using var patroni = await PatroniCluster.StartAsync(MonitoredCluster.Cancellation, major);
        await using var cluster = await StartAsync("M8 old leader started while Patroni is paused", patroni, major);
        await patroni.ControlAsync(["pause", "--wait"], MonitoredCluster.Cancellation);
        await patroni.CrashAsync(1, MonitoredCluster.Cancellation);
        await patroni.PromoteWithoutManagerAsync(2, MonitoredCluster.Cancellation);
        await cluster.Service.WaitForReportAsync(
            report =>
                report.IsPaused
                && Primacy.Tests.Evidence.ReportedPrimaries.Primaries(report).Any(member => member.Name is "node-2"),
            "Patroni, which is paused, names node-2"
        );
        await patroni.WaitUntilFollowingAsync(3, of: 2, MonitoredCluster.Cancellation);
        await cluster.Service.WaitForPrimaryAsync("node-2");
        await cluster.InsertOrdersAsync(2);

        await cluster.Service.WaitUntilUnreachableAsync("node-1");
        await cluster.Service.BreakAsync(() => patroni.StartWithoutManagerAsync(1, MonitoredCluster.Cancellation));

        await cluster.Service.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Returned,
                Keep = "node-2",
                Evidence =
                [
                    "node-3 votes for node-2: it follows node-2.",
                    $"Patroni ({patroni.Urls[1]}) votes for node-2: it names node-2, but is paused.",
                ],
            }
        );
    }

    [Fact]
    [Trait("Category", "Repetition")]
    public async Task M8_Former_primary_started_while_repmgr_is_paused_is_not_recommended()
    {
        Primacy.Tests.Evidence.ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
        await using var repmgr = await RepmgrCluster.StartAsync(MonitoredCluster.Cancellation);
        await using var cluster = await MonitoredManagedCluster.StartAsync(
            "M8 old primary returns while repmgr is paused",
            repmgr,
            new ManagerOptions { Repmgr = new RepmgrOptions(RepmgrCluster.Database) }
        );
        await repmgr.RepmgrAsync(1, ["service", "pause"], MonitoredCluster.Cancellation);
        await repmgr.StopWithoutManagerAsync(1, MonitoredCluster.Cancellation);
        await repmgr.RepmgrAsync(2, ["standby", "promote"], MonitoredCluster.Cancellation);
        await repmgr.RepmgrAsync(3, ["standby", "follow", "--upstream-node-id=2"], MonitoredCluster.Cancellation);
        await cluster.Service.WaitForPrimaryAsync("node-2");
        await cluster.InsertOrdersAsync(2);

        await cluster.Service.WaitUntilUnreachableAsync("node-1");
        await cluster.Service.BreakAsync(() => repmgr.StartWithoutManagerAsync(1, MonitoredCluster.Cancellation));

        await cluster.Service.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Returned,
                Keep = "node-2",
                Evidence =
                [
                    "node-3 votes for node-2: it follows node-2.",
                    "repmgr (node-1) votes for node-1: it names node-1, but is paused.",
                    "repmgr (node-2) votes for node-2: it names node-2, but is paused.",
                ],
            }
        );
    }

    static Task<MonitoredManagedCluster> StartAsync(string mechanism, PatroniCluster patroni, int major) =>
        MonitoredManagedCluster.StartAsync(
            mechanism,
            patroni,
            new ManagerOptions { Patroni = new PatroniOptions { Urls = [.. patroni.Urls] } },
            major
        );
}
