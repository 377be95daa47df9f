using Primacy.Analysis;
using Xunit;
using static Primacy.Incidents.SplitFixture;

namespace Primacy.Incidents;

/// <summary>Consequences of a split are held back while it is firing.</summary>
public sealed class InhibitionTests
{
    /// <summary>All durations are zero, so incidents only stay pending if they are held back.</summary>
    static readonly IncidentPolicy Immediate = new()
    {
        KeepFiringFor = TimeSpan.Zero,
        ForOverrides = [.. VerdictCodes.All.Select(code => new VerdictDuration(code, TimeSpan.Zero))],
    };

    [Theory]
    [InlineData(nameof(VerdictCode.StandbyOnLosingBranch), "c", nameof(IncidentPhase.Pending))]
    [InlineData(nameof(VerdictCode.ManagerDisagrees), "c", nameof(IncidentPhase.Pending))]
    [InlineData(nameof(VerdictCode.ReplicationBroken), "b", nameof(IncidentPhase.Pending))]
    [InlineData(nameof(VerdictCode.ReplicationBroken), "c", nameof(IncidentPhase.Firing))]
    [InlineData(nameof(VerdictCode.ForeignPrimary), "b", nameof(IncidentPhase.Firing))]
    [InlineData(nameof(VerdictCode.IsolatedPrimarySuspected), "b", nameof(IncidentPhase.Pending))]
    [InlineData(nameof(VerdictCode.IsolatedPrimarySuspected), "c", nameof(IncidentPhase.Firing))]
    [InlineData(nameof(VerdictCode.NoPrimary), "b", nameof(IncidentPhase.Firing))]
    [InlineData(nameof(VerdictCode.PrimaryUnreachable), "b", nameof(IncidentPhase.Firing))]
    [InlineData(nameof(VerdictCode.Blind), "b", nameof(IncidentPhase.Firing))]
    public void Consequences_of_a_split_stay_pending(string code, string about, string phase)
    {
        var open = Step([], Noon, TwoPrimaries, Of(Enum.Parse<VerdictCode>(code), about));
        Assert.Equal([IncidentPhase.Firing, Enum.Parse<IncidentPhase>(phase)], open.Select(i => i.Phase));
    }

    [Fact]
    public void Held_incident_restarts_its_duration_after_the_split()
    {
        var policy = new IncidentPolicy { KeepFiringFor = TimeSpan.Zero };
        var late = Of(VerdictCode.StandbyOnLosingBranch, "c");
        var open = Step([], Noon, policy, late);
        for (var second = 2; second < 30; second += 2)
            open = Step(open, Noon.AddSeconds(second), policy, TwoPrimaries, late);
        Assert.Equal(TimeSpan.Zero, open.Single(i => i.Code == late.Code).ObservedFor);

        var seconds = 30;
        for (; open is not [{ Phase: IncidentPhase.Firing }]; seconds += 2)
        {
            Assert.True(seconds < 60, "it never fires");
            open = Step(open, Noon.AddSeconds(seconds), policy, late);
        }
        Assert.Equal((38, Noon), (seconds - 2, open[0].Since));
    }

    [Fact]
    public void Firing_incident_keeps_firing_and_resolves()
    {
        var late = Of(VerdictCode.StandbyOnLosingBranch, "c");
        var open = Step([], Noon, late);
        open = Step(open, Noon.AddSeconds(1), TwoPrimaries, late);
        Assert.All(open, incident => Assert.Equal(IncidentPhase.Firing, incident.Phase));
        Assert.Equal(TwoPrimaries.Code, Assert.Single(Step(open, Noon.AddSeconds(2), TwoPrimaries)).Code);
    }

    [Fact]
    public void Held_incident_is_withdrawn_during_the_split()
    {
        var open = Step([], Noon, TwoPrimaries, Of(VerdictCode.ManagerDisagrees, "a"));
        Assert.Equal(TwoPrimaries.Code, Assert.Single(Step(open, Noon.AddSeconds(1), TwoPrimaries)).Code);
    }

    [Fact]
    public void Pending_split_holds_nothing_back()
    {
        var policy = Immediate with
        {
            ForOverrides = [new(TwoPrimaries.Code, TimeSpan.FromSeconds(9)), .. Immediate.ForOverrides],
        };
        var open = Step([], Noon, policy, TwoPrimaries, Of(VerdictCode.ManagerDisagrees, "a"));
        Assert.Equal([IncidentPhase.Pending, IncidentPhase.Firing], open.Select(i => i.Phase));
    }

    static Verdict Of(VerdictCode code, string about) =>
        new()
        {
            Code = code,
            Summary = "trouble",
            Subjects = [new(about)],
        };

    static EquatableArray<Incident> Step(EquatableArray<Incident> open, DateTimeOffset now, params Verdict[] present) =>
        Step(open, now, Immediate, present);

    static EquatableArray<Incident> Step(
        EquatableArray<Incident> open,
        DateTimeOffset now,
        IncidentPolicy policy,
        params Verdict[] present
    )
    {
        var findings = VerdictCodes
            .ByImportance.Select(code =>
                present.FirstOrDefault(v => v.Code == code) is { } verdict
                    ? new Finding(code, new Detection.Present(verdict))
                    : new Finding(code, Detection.None)
            )
            .ToEquatableArray();
        var assessment = new Assessment(present[0], findings);
        return IncidentTracker
            .Step(open, "orders", assessment, Settled(assessment, policy), now.AddSeconds(-2), now, policy)
            .Open;
    }
}
