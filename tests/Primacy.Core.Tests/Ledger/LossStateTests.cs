using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

public sealed class LossStateTests
{
    [Fact]
    public void UnknownEnd_AfterAMerge_NamesTheTimeOfItsFailover()
    {
        var at = new DateTimeOffset(2026, 1, 1, 12, 0, 1, TimeSpan.Zero);
        var loss = new Loss(new("a"), new("b"), new(3), new(0x5000))
        {
            Branch = new() { SeenAt = at },
            Readings = [TestReadings.Export(7)],
            Merges = [new("shop", at.AddHours(1), 7, 0, 7)],
        };

        var headline = Incidents.LossDescription.AmountOf(loss);

        Assert.EndsWith(
            "unsaved. It was the primary until 2026-01-01 12:00:01 UTC.",
            headline,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void State_FollowsTheEvidence_FromTheForkToTheMerge()
    {
        var possible = new Loss(new("a"), new("b"), new(3), new(0x5000));
        var unread = possible with { Branch = new() { Reached = new(0x5400) } };
        var recorded = unread with { Readings = [LossReading.OfCommit(new(0x5200))] };
        var counted = recorded.Counted(2, isExact: false, to: new(0x5200));
        var merged = counted.WithMerges([new("shop", default, Carried: 2, Held: 0, Exported: 2)]);
        var read = merged.Counted(2, isExact: false, to: new(0x5400));
        var prepared = read.WithReadings(TestReadings.Export(2) with { Prepared = ["transfer"] });
        Loss[] steps = [possible, unread, recorded, counted, merged, read, prepared, read.Counted(2, isExact: true)];

        Assert.Equal(Enum.GetValues<LossState>(), steps.Select(loss => loss.State));
    }
}
