using Microsoft.Extensions.Time.Testing;
using Primacy.Saving.CatchUp;
using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Saving.CatchUp;

public sealed class WalReservationTests
{
    [Fact]
    public async Task Slot_ThatIsRenewedWithoutAPromotion_IsDroppedInTheEnd()
    {
        const string Slots = "SELECT count(*) FROM pg_replication_slots WHERE slot_name ~ '^primacy_catch_up'";
        var cancellation = TestContext.Current.CancellationToken;
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        var (standby, time) = (WalEvidenceLab.Settings(servers.Lab, 2), new FakeTimeProvider());
        var reservation = await WalReservation.CreateAsync(standby, 0, () => true, TimeSpan.FromMinutes(1), time);
        Assert.NotNull(reservation);
        Assert.Equal(1, await servers.Lab.QueryScalarAsync<long>(2, Slots, cancellation));

        await Eventually.Holds(
            async () =>
            {
                reservation.Renew(isUsed: true);
                time.Advance(TimeSpan.FromMinutes(4));
                return await servers.Lab.QueryScalarAsync<long>(2, Slots, cancellation) == 0;
            },
            "the standby drops the slot"
        );
    }
}
