using Primacy.Topology;
using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The wait for a pgpool in a pod at the end of a repair. Reports are five seconds apart.</summary>
public sealed class RouterRecoveryTests
{
    static readonly ManagerReport Silent = Pgpool with { Members = [], Error = "cannot be queried" };

    [Fact]
    public void Router_HasRecovered_WhenItHasServedWithoutInterruption()
    {
        Assert.Equal("wait wait done", Follow([Pgpool, Pgpool, Pgpool]));
        Assert.Equal("wait wait wait wait done", Follow([Pgpool, Silent, Pgpool, Pgpool, Pgpool]));
        Assert.Equal("wait wait wait", Follow([Pgpool, Pgpool, Pgpool], isReady: false));
    }

    [Fact]
    public void Router_StuckWhenItsBackendReturns_IsRestartedAlthoughReady()
    {
        var missing = Pgpool with { MissesBackend = true };

        Assert.Equal(
            "wait wait wait wait restart",
            Follow([missing, missing, missing, Pgpool, Silent with { IsStuck = true }])
        );
    }

    [Fact]
    public void Router_WithAnotherPrimary_IsRestarted() => Assert.Equal("restart", Follow([Pgpool], keep: "b"));

    [Theory]
    [InlineData(true, "wait wait")]
    [InlineData(false, "wait restart")]
    public void Router_SilentForLong_IsRestartedUnlessReady(bool isReady, string end) =>
        Assert.EndsWith(end, Follow([.. Enumerable.Repeat(Silent, 10)], isReady), StringComparison.Ordinal);

    static string Follow(ManagerReport[] reports, bool isReady = true, string keep = "a")
    {
        var (recovery, at) = (new RouterRecovery(Noon), Noon);
        List<string> states = [];
        foreach (var report in reports)
        {
            at = at.AddSeconds(5);
            var evidence = new SupplementaryEvidence { ManagerReports = [report with { At = at }] };
            var view = new ClusterView("orders", at, new(7501), Returned.Members, evidence);
            recovery = recovery.Next(view, report.Source, isReady, new(keep));
            states.Add(
                recovery switch
                {
                    { NeedsRestart: true } => "restart",
                    { Missing: null } => "done",
                    _ => "wait",
                }
            );
        }
        return string.Join(' ', states);
    }
}
