using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The notifications of a split's loss that has fired before its rows were saved.</summary>
public sealed class SplitLossNotificationTests
{
    [Fact]
    public void Loss_SavedAfterItsAlert_NotifiesTheNewCommandOnce()
    {
        var unsaved = new Loss(new("a"), new("b"), new(1), null)
        {
            Branch = new() { Split = "split" },
            Readings = [TestReadings.Export(3)],
        };
        var opened = new LossLedger("orders", [], SplitFixture.Noon).Add(unsaved).Incidents[0];
        var firing = new LossLedger("orders", [opened with { Phase = IncidentPhase.Firing }], SplitFixture.Noon);

        var saved = firing
            .Update(
                opened.Key,
                loss => loss with { Copies = loss.Copies with { Exports = [new(null, "first", 3, [])] } }
            )
            .Update(
                opened.Key,
                loss =>
                    loss with
                    {
                        Readings = [TestReadings.Export(4)],
                        Copies = loss.Copies with { Exports = [new(null, "second", 4, [])] },
                    }
            );

        var sent = Assert.Single(saved.Changes, change => change.Kind is not null);
        Assert.Equal("primacy recover orders", IncidentStatus.Of(sent.Incident).Command);
    }
}
