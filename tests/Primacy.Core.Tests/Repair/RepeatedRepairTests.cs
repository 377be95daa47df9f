using Xunit;
using static Primacy.Repair.ProtectedSplits;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>The rejoin of a fenced server after earlier automatic repairs.</summary>
public sealed class RepeatedRepairTests
{
    [Theory]
    [InlineData(50_000, new[] { 70 }, RepairOptions.Unlimited)]
    [InlineData(1, new[] { 10 }, null)]
    [InlineData(0, new[] { 10 }, 0L)]
    [InlineData(0, new[] { 10, 20 }, 0L)]
    [InlineData(0, new[] { 10, 20, 30 }, null)]
    [InlineData(0, new[] { 10, 20, 70 }, 0L)]
    public void Rejoin_WithinTheHour_DiscardsNoCommitAndEndsALoop(int commits, int[] minutesAgo, long? lossLimit)
    {
        var cluster = Returned.With(Fenced(Returned.Members[0])) with
        {
            Comparisons = [Forked("a", "b", 0x5000, commits, 0x40)],
            Claims = [Quorum],
        };
        DateTimeOffset[] starts = [.. minutesAgo.Select(minutes => Noon.AddMinutes(-minutes))];
        var context = Protect with
        {
            Options = new() { MaxLostTransactions = RepairOptions.Unlimited },
            LastRun = new("an earlier split", starts[0], HasFailed: false) { EarlierRepairs = [.. starts[1..]] },
        };

        var decision = Decide(cluster, context);

        Assert.Equal(lossLimit, decision.Plan?.LossLimit);
        Assert.Equal(lossLimit is null ? "recent-repair" : "", Outcome(cluster, context));
        Assert.Empty(decision.Effect is { } effect ? RepairGate.Check(effect, context, cluster.View) : []);
    }
}
