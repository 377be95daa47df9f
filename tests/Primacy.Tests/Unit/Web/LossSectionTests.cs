using Primacy.Analysis;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Web.Pages;
using Xunit;

namespace Primacy.Tests.Web;

public sealed class LossSectionTests
{
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Dismissal_IsOfferedOnlyWithoutACopy(bool hasCopy)
    {
        var loss = new Loss(new("a"), new("b"), new(3), null)
        {
            Copies = new() { Recording = hasCopy ? new(null, "wal", null) : null },
        };

        var section = LossSection.Of(new LossLedger("orders", [], DateTimeOffset.UnixEpoch).Add(loss).Incidents[0]);

        Assert.Equal(!hasCopy, section?.OffersDismissal);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void MergedLoss_IsShownAsASuccess_OnlyIfItsCountWasExact(bool isExact)
    {
        var now = DateTimeOffset.UnixEpoch;
        var merged = new Loss(new("a"), new("b"), new(3), null)
            .Counted(7, isExact)
            .WithMerges([new("shop", now, Carried: 7, Held: 0, Exported: 7)]);

        var section = LossSection.Of(new LossLedger("orders", [], now).Add(merged).Incidents[0]);

        Assert.Equal(isExact ? Severity.None : Severity.Warning, section?.Severity);
    }
}
