using Primacy.Analysis;
using Primacy.Muting;
using Primacy.Repair;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Incidents;

/// <summary>The report "a is fenced, keep b" waits for its delivery while the cluster changes.</summary>
public sealed class CurrentAdviceTests
{
    const string Former = "a primary tl=1 lsn=0/5200";
    const string Kept = "b primary tl=2 lsn=0/5300 recovered=0/5000 streamed";

    readonly PollingSequence _cluster = new("a,b");
    IncidentEvent _report;

    public CurrentAdviceTests()
    {
        var step = _cluster.Look($"{Former} fenced", Kept, "compare a b forked=0/5000 a=0/0 b=3/3");
        var split = step.State.Incidents.Single(one => one.IsFiringSplit);
        _report = new(
            IncidentEventKind.Changed,
            _cluster.Now,
            split with
            {
                Repair = new("Primacy has fenced a.", "Wait", RepairPhase.Fenced, "a"),
            }
        );
    }

    [Fact]
    public void LateEvent_WhoseStatementsHold_IsUnchanged() =>
        Assert.Same(_report.Incident, SentAfter("compare a b forked=0/5000 a=0/0 b=9/9"));

    [Theory]
    [InlineData("b refused", "a is fenced. b accepts no connections.", "Primacy has fenced a.")]
    [InlineData("b timed-out", "a is fenced. b does not respond.", "Primacy has fenced a.")]
    [InlineData("b authentication", "a is fenced. b rejected the login.", "Primacy has fenced a.")]
    [InlineData($"b timed-out;{Former}", "a accepts writes. b does not respond.", null)]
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

        IncidentEvent delayed = new(IncidentEventKind.Changed, _cluster.Now, correction) { IsDelayed = true };
        Assert.Equal(TimeSpan.Zero, SplitUpdates.FindDelay(delayed, [_report.Incident], _report.Incident));
        Assert.NotNull(PagingPolicy.Decide(Told.Of([_report.Incident, correction]), restored));
    }

    [Theory]
    [InlineData(nameof(RepairPhase.Announced), nameof(RepairPhase.Declined))]
    [InlineData(nameof(RepairPhase.Suspended), nameof(RepairPhase.None))]
    public void UndeliveredIntent_ThatALaterReportRefutes_IsDiscarded(string earlier, string later)
    {
        Assert.IsType<DeliveryDecision.Discard>(
            DeliveryDecisions.Decide(
                [
                    Progress(new("", "", Enum.Parse<RepairPhase>(earlier)), 0),
                    Progress(new("", "", Enum.Parse<RepairPhase>(later)), 9),
                ],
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
        var announced = _report.Incident with { Repair = new("Primacy will rejoin a.", "Veto", RepairPhase.Announced) };

        var sent = CurrentAdvice.Of(announced, _cluster.Look("b refused").View).Repair!;

        Assert.Equal(("Only if b is recommended again: Primacy will rejoin a.", "Veto"), (sent.Summary, sent.Next));
    }

    [Theory]
    [InlineData(nameof(RepairPhase.Lifted))]
    [InlineData(nameof(RepairPhase.Suspended))]
    public void LateReportOfAnOpenServer_AfterItsFence_ReportsTheFence(string phase)
    {
        var open = _cluster.Look(Former).State.Incidents.Single(one => one.IsFiringSplit);
        _report = _report with { Incident = open with { Repair = new("", "", Enum.Parse<RepairPhase>(phase), "a") } };
        Assert.NotNull(SentAfter().Repair);

        var sent = SentAfter($"{Former} fenced");

        Assert.Equal("a is fenced. No more writes are lost.", IncidentStatus.Of(sent).Headline);
    }

    [Fact]
    public void Reports_LeaveTheRecommendationToTheVerdict()
    {
        var view = _cluster.Look().View;
        var loser = RepairCaseFinder.TargetOnAnyTimeline(view, view.Members[0]);
        var fence = new RepairEffect(RepairAction.Fence, RepairAuthority.Automation, loser) { Reason = "Keep b." };

        var announced = RepairMessages.Announcement(
            "orders",
            new(fence, []),
            _report.Incident.Verdict,
            new(RepairMode.Protect, RepairOptions.Default),
            null
        );
        var fenced = RepairMessages.Outcome(new(fence, EffectStatus.Done, "Done."), null, view, null)!;

        Assert.Equal(
            (
                "Primacy will fence a in 30 s. A rejoin may follow without another announcement. "
                    + "The fence comes sooner if new evidence makes it urgent.",
                RepairPhase.Announced
            ),
            (announced.Report, announced.Phase)
        );
        Assert.Equal(
            ("Primacy has fenced a. Done.", "Primacy has fenced a. Keep b. Done."),
            (fenced.Report, fenced.Text)
        );
    }

    Incident[] Changes(params string[] poll) =>
        [.. _cluster.Look(poll).Events.Select(one => one.Incident).Where(one => one.IsFiringSplit)];

    Incident SentAfter(params string[] poll)
    {
        _cluster.Now += Delays.Update;
        var step = _cluster.Look(poll);
        return CurrentAdvice.Restate(_report, step.State.Incidents, step.View).Incident;
    }
}
