using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;
using Xunit;
using static Primacy.Incidents.IncidentGroupTests;

namespace Primacy.Ledger;

public sealed class MergedStandbyTests
{
    [Theory]
    [InlineData(100, true, "The rows of db1 are merged, so ")]
    // The merge was that of another branch.
    [InlineData(200, true, "Save the standby's rows")]
    [InlineData(100, false, "Save the standby's rows")]
    public void DivergedStandby_IsOnlyRebuiltAfterTheMergeOfItsWholeBranch(ulong fork, bool isExact, string next)
    {
        var incident = LossOf(0, "db1", timeline: 1);
        var loss = incident.Loss!.Counted(7, isExact).WithMerges([new("shop", At(1), 7, Held: 0, Exported: 7)]);
        var branch = new DivergedMember
        {
            Instance = new("db1"),
            BranchPrimary = new("db1"),
            OtherPrimary = new("db3"),
            Timeline = new(1),
            Fork = new(fork),
            ReachedLsn = new(1000),
            At = At(0),
        };
        var view = new ClusterView("shop", At(2), null, [], SupplementaryEvidence.None, [branch]);
        var headline = Of(VerdictCode.StandbyOnLosingBranch, 0, 2).Verdict;

        var status = MergedStandby.Apply(
            IncidentStatus.Of("shop", headline),
            view,
            headline,
            [incident with { Loss = loss with { Outcome = new(LossEnding.Merged, "") } }]
        );

        Assert.StartsWith(next, status.Next, StringComparison.Ordinal);
    }
}
