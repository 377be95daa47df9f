using CsCheck;
using Primacy.Notifications;
using Primacy.Notifications.Pipeline;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class RetryPolicyTests
{
    static readonly DeliveryOutcome Failed = new DeliveryOutcome.Failed("no");

    [Fact]
    public void Retry_delay_doubles_up_to_a_minute()
    {
        Assert.Equal(RetryPolicy.InitialDelay / 2, RetryPolicy.DelayAfter(Failed, 0, 0));
        Assert.Equal(RetryPolicy.InitialDelay, RetryPolicy.DelayAfter(Failed, 1, 0));
        Assert.Equal(RetryPolicy.MaxDelay / 2, RetryPolicy.DelayAfter(Failed, 30, 0));
    }

    [Fact]
    public void Retry_delay_never_exceeds_a_minute() =>
        Gen.Select(Gen.Int[0, int.MaxValue], Gen.Double[0, 1])
            .ForAll(
                (attempts, draw) =>
                    Assert.InRange(
                        RetryPolicy.DelayAfter(Failed, attempts, draw),
                        RetryPolicy.InitialDelay / 2,
                        RetryPolicy.MaxDelay
                    )
            );

    [Fact]
    public void Retry_delay_follows_the_receivers_Retry_After_within_limits()
    {
        var asked = new DeliveryOutcome.Failed("busy", TimeSpan.FromSeconds(90));
        var greedy = new DeliveryOutcome.Failed("busy", TimeSpan.FromDays(9));

        Assert.Equal(TimeSpan.FromSeconds(90), RetryPolicy.DelayAfter(asked, 0, 0));
        Assert.Equal(RetryPolicy.MaxDelay * 5, RetryPolicy.DelayAfter(greedy, 0, 0));
    }

    [Fact]
    public void Rejection_is_retried_slowly_from_the_first_attempt() =>
        Assert.Equal(RetryPolicy.RejectedDelay / 2, RetryPolicy.DelayAfter(new DeliveryOutcome.Rejected("no"), 0, 0));
}
