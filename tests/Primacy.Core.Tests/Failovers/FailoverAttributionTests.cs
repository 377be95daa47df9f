using Primacy.Incidents;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Failovers;

/// <summary>The cause of a failover from a to b at 12:02:01, two minutes after the first poll.</summary>
public sealed class FailoverAttributionTests
{
    static readonly string[] Failover = ["a refused", "b primary tl=4 lsn=0/5100 recovered=0/5000 streamed"];

    readonly PollingSequence _cluster = new("a,b");
    PrimarySuccession _succession = PrimarySuccession.None;

    public FailoverAttributionTests()
    {
        Poll(null, "a primary tl=3 lsn=0/5000", "b standby of=a", "claim M a=primary b=standby");
        _cluster.Now = At(120);
        Poll(null);
    }

    [Fact]
    public void LateCause_ChangesTheRecordWithoutNotification()
    {
        var record = Poll(null, Failover)!;
        Poll(new(PromotionCause.Command, "b", At(121)));
        var automatic = new ReportedPromotion(PromotionCause.AutomaticFailover, "b", At(122));

        var change = Poll(automatic)!;

        Assert.Equal(
            $"{record.Incident.Verdict.Summary} It was an automatic failover by M.",
            change.Incident.Verdict.Summary
        );
        Assert.Equal(record.Incident.Key, change.Incident.Key);
        Assert.True(record.IsNotified);
        Assert.False(change.IsNotified);
        Assert.Null(Poll(automatic));
        Assert.Null(Poll(null));
        Assert.Equal(1, _succession.Failovers);
    }

    [Theory]
    [InlineData("Switchover", "b", 121, "It was a switchover requested through M.")]
    [InlineData("Switchover", "a", 121, "last response.")]
    [InlineData("Switchover", "b", 119, "last response.")]
    [InlineData("ScheduledSwitchover", null, 119, "A switchover was scheduled in M for 12:01:59 UTC.")]
    [InlineData("ScheduledSwitchover", null, 30, "last response.")]
    [InlineData("ScheduledSwitchover", "b", 130, "last response.")]
    public void Cause_IsOnlyNamedIfTimeAndCandidateMatch(string cause, string? candidate, int second, string end)
    {
        var record = Poll(new(Enum.Parse<PromotionCause>(cause), candidate, At(second)), Failover)!;

        Assert.EndsWith(end, record.Incident.Verdict.Summary, StringComparison.Ordinal);
    }

    static DateTimeOffset At(int second) => PollingSequence.Noon.AddSeconds(second);

    IncidentEvent? Poll(ReportedPromotion? promotion, params string[] lines)
    {
        var step = _cluster.Look(lines);
        var view = step.View;
        var report = view.Evidence.ManagerReports[0] with { Promotion = promotion };
        view = new(view.Cluster, view.At, view.System, view.Members, view.Evidence with { ManagerReports = [report] });
        (_succession, var failover) = _succession.After(step with { View = view });
        return failover;
    }
}
