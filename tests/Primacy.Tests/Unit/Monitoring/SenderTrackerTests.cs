using Microsoft.Extensions.Time.Testing;
using Primacy.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

public sealed class SenderTrackerTests
{
    readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(-45)]
    [InlineData(3600)]
    public void Silence_DoesNotDependOnClockOfStandby(int skewSeconds)
    {
        var senders = new SenderTracker(_time);
        var replied = _time.GetUtcNow().AddSeconds(skewSeconds);

        Assert.Equal([0, 30, 0], [Read(replied), Read(replied), Read(replied.AddSeconds(1))]);

        double Read(DateTimeOffset at)
        {
            _time.Advance(TimeSpan.FromSeconds(30));
            var silence = senders.Add(7, "sync", at);
            senders.Complete(default);
            return silence!.Value;
        }
    }

    [Fact]
    public void SynchronousSince_MovesWhenAnotherStandbyTakesThePlace()
    {
        var senders = new SenderTracker(_time);

        Assert.Equal([100UL, 100UL, 300UL], [Read(100, 7), Read(200, 7), Read(300, 8)]);

        ulong Read(ulong position, int synchronous)
        {
            foreach (var process in new[] { 7, 8 })
                senders.Add(process, process == synchronous ? "sync" : "potential", null);
            return senders.Complete(new Lsn(position)).Value;
        }
    }
}
