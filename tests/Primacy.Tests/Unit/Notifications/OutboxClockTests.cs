using Primacy.Notifications;
using Primacy.Notifications.Webhook;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>A system clock that jumps, as after a power failure.</summary>
public sealed class OutboxClockTests
{
    [Theory]
    [InlineData(2)]
    [InlineData(-4 * 24)]
    public async Task Delivery_ClockIsCorrected_IsStillRetried(int hoursAhead)
    {
        await using var receiver = await RecordingReceiver.Start();
        receiver.Answer = _ => Task.FromResult(503);
        var clock = new AdjustableClock(TimeSpan.FromHours(hoursAhead));
        await using var harness = new OutboxHarness(clock);
        harness.Run(new Receiver("hook", new WebhookOptions(receiver.Url)));
        harness.Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));
        await Eventually.Holds(() => harness.Records is [{ Attempts: > 0 }], "an attempt fails");

        clock.SetRight();
        var attempts = harness.Records[0].Attempts;
        await Eventually.Holds(() => harness.Records[0].Attempts > attempts + 1, "further attempts fail");
        receiver.Answer = _ => Task.FromResult(200);

        await Eventually.Holds(() => harness.Records is [{ State: "delivered" }], "it is delivered");
    }
}

/// <summary>A system clock that is ahead until it is corrected; timers are not affected.</summary>
sealed class AdjustableClock(TimeSpan ahead) : TimeProvider
{
    long _ahead = ahead.Ticks;

    public void SetRight() => SetAhead(TimeSpan.Zero);

    public void SetAhead(TimeSpan time) => Volatile.Write(ref _ahead, time.Ticks);

    public override DateTimeOffset GetUtcNow() => System.GetUtcNow() + TimeSpan.FromTicks(Volatile.Read(ref _ahead));
}
