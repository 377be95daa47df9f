using Primacy.Losses;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The primary a crashes and is replaced. Then it is promoted again, and stopped.</summary>
public sealed class ContinuedBranchTests
{
    static readonly Lsn Fork = Lsn.Parse("0/5000");

    [Theory]
    [InlineData("a", "1@0/5200 2", true, 8)]
    [InlineData("a", "1@0/5200 2", false, 13)]
    [InlineData("a", "1@0/5100 2", true, 13)]
    [InlineData("c", "1@0/5200 2", true, 8)]
    public void FirstLoss_IsOnlyClosed_IfTheLaterExportHasAllOfIt(string member, string history, bool isWhole, int open)
    {
        var cluster = new PolledLedger();
        cluster.Poll("a refused", "b primary tl=2 lsn=0/5100", "c refused");
        SavedCopy[] copies = [Export("a", "1", "0/5200", 5, true), Export(member, history, "0/5400", 8, isWhole)];
        var known = copies.Aggregate(cluster.Ledger, (next, copy) => next.Add(LossOf(copy)));

        var leader = known.WithCopies(copies, cluster.View, cluster.Branches);
        var follower = leader
            .Losses.Aggregate(known, (next, loss) => next.AddShared(loss.AsSharedBy("leader")))
            .WithCopies([], cluster.View, cluster.Branches);

        Assert.Equal((open, open), (CountMissing(leader), CountMissing(follower)));
    }

    static long CountMissing(LossLedger ledger) =>
        ledger.Losses.Where(one => one.Outcome is null).Sum(one => one.Missing);

    /// <summary>The last probe was before the last commits.</summary>
    static Loss LossOf(SavedCopy copy) =>
        new(copy.Instance, new("b"), copy.Timeline, Fork)
        {
            Branch = new() { Lineage = copy.Lineage, Reached = Lsn.Parse("0/5080") },
        };

    static SavedCopy Export(string member, string history, string end, int commits, bool isWhole) =>
        new(CopyKind.Export, new(member), history, Fork)
        {
            Timeline = Lineage.Parse(history).Timeline,
            Lineage = Lineage.Parse(history),
            To = Lsn.Parse(end),
            Commits = commits,
            Databases = isWhole ? ["shop"] : [],
        };
}
