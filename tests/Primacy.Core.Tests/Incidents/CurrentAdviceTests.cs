using Primacy.Analysis;
using Primacy.Muting;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Incidents;

/// <summary>The report "a is fenced, keep b" waits for its delivery while the cluster changes.</summary>
public sealed class CurrentAdviceTests
{
    const string Former = "a primary tl=1 lsn=0/5200";
    const string Kept = "b primary tl=2 lsn=0/5300 recovered=0/5000 streamed";

    readonly PollingSequence _cluster = new("a,b");
    readonly IncidentEvent _report;

    public CurrentAdviceTests()
    {
        var step = _cluster.Look($"{Former} fenced", Kept, "compare a b forked=0/5000 a=0/0 b=3/3");
        var split = step.State.Incidents.Single(one => one.IsFiringSplit);
        var text = $"Primacy has fenced a. {SplitDescription.Recommendation(split.Verdict.Recommendation!)}";
        _report = new(
            IncidentEventKind.Changed,
            _cluster.Now,
            split with
            {
                Repair = new(text, "Wait", RepairPhase.Fenced, "a"),
            }
        );
    }

    [Fact]
    public void LateEvent_WhoseStatementsHold_IsUnchanged() =>
        Assert.Same(_report.Incident, SentAfter("compare a b forked=0/5000 a=0/0 b=9/9"));

    [Theory]
    [InlineData("b refused", "a is fenced. b accepts no connections.", "Primacy has fenced a.")]
    [InlineData("b timed-out", "a is fenced. b does not answer.", "Primacy has fenced a.")]
    [InlineData($"b timed-out;{Former}", "a accepts writes. b does not answer.", null)]
    public void LateEvent_AfterTheKeptPrimaryHasFailed_DescribesThePresent(string poll, string headline, string? repair)
    {
        var sent = SentAfter(poll.Split(';'));

        Assert.Equal((headline, repair), (IncidentStatus.Of(sent).Headline, sent.Repair?.Summary));
        Assert.IsType<PrimaryRecommendation.Undecidable>(sent.Verdict.Recommendation);
    }

    [Fact]
    public void LateEvent_AfterTheFenceWasLifted_ReportsNoFence() =>
        Assert.Equal("Two primaries. Keep b.", IncidentStatus.Of(SentAfter(Former)).Headline);

    [Fact]
    public void LateEvent_AfterACommitOnTheLoser_NoLongerRulesOutALoss()
    {
        var sent = SentAfter("compare a b forked=0/5000 a=1/1 b=3/3");

        Assert.DoesNotContain(
            "nothing would be lost",
            sent.Verdict.Summary + sent.Repair!.Summary,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void KeptPrimary_FailsAndReturns_IsNotifiedOnceEach()
    {
        Assert.Empty(Changes("b timed-out"));
        var correction = Assert.Single(Changes("b refused"));
        Assert.Empty(Changes());
        var restored = Assert.Single(Changes(Kept));

        Assert.True(SplitNews.IsCorrection(correction, _report.Incident));
        Assert.True(SplitNews.IsNews(restored, [_report.Incident, correction]));
    }

    [Fact]
    public void UndeliveredAnnouncement_AfterItsVeto_IsDiscarded()
    {
        Assert.IsType<DeliveryDecision.Discard>(
            DeliveryDecisions.Decide(
                [Progress(new("", RepairProgress.VetoAdvice), 0), Progress(new("", "", RepairPhase.Declined), 9)],
                wasNotified: true,
                mute: null
            )
        );

        UndeliveredEvent Progress(RepairProgress progress, int second) =>
            new(
                new(
                    IncidentEventKind.Changed,
                    _report.At.AddSeconds(second),
                    _report.Incident with
                    {
                        Repair = progress,
                    }
                ),
                IsHeld: false
            );
    }

    [Fact]
    public void Announcement_WhileTheKeptPrimaryIsGone_IsConditionalAndKeepsItsVeto()
    {
        var announced = _report.Incident with { Repair = new("Primacy will rejoin a.", RepairProgress.VetoAdvice) };

        var sent = CurrentAdvice.Of(announced, _cluster.Look("b refused").View).Repair!;

        Assert.Equal(
            ("Only if b is recommended again: Primacy will rejoin a.", true),
            (sent.Summary, sent.IsAnnouncement)
        );
    }

    Incident[] Changes(params string[] poll) =>
        [.. _cluster.Look(poll).Events.Select(one => one.Incident).Where(one => one.IsFiringSplit)];

    Incident SentAfter(params string[] poll)
    {
        _cluster.Now += IncidentEvent.Delay;
        var step = _cluster.Look(poll);
        return CurrentAdvice.Restate(_report, step.State.Incidents, step.View).Incident;
    }
}
