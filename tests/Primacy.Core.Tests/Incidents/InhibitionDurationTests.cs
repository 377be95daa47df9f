using Primacy.Analysis;
using Xunit;
using static Primacy.Incidents.SplitFixture;

namespace Primacy.Incidents;

/// <summary>Durations of incidents that are held back, and verdicts that concern more members than the split.</summary>
public sealed class InhibitionDurationTests
{
    static readonly Verdict Broken = new()
    {
        Code = VerdictCode.ReplicationBroken,
        Summary = "trouble",
        Subjects = [new("b")],
    };

    [Fact]
    public void Broken_replication_of_another_member_is_not_held_back()
    {
        var both = Broken with { Subjects = [new("b"), new("c")] };
        var hasty = new IncidentPolicy { ForOverrides = [new(Broken.Code, TimeSpan.Zero)] };
        var open = Step([], TimeSpan.FromSeconds(1), Noon, hasty, Present(TwoPrimaries), Present(both));
        Assert.Equal([IncidentPhase.Firing, IncidentPhase.Firing], open.Select(i => i.Phase));
    }

    [Fact]
    public void Long_polling_interval_does_not_release_held_incidents()
    {
        var policy = ClusterPolicy.Default.ForPolling(TimeSpan.FromMinutes(1), TimeSpan.FromSeconds(5)).Incidents;
        EquatableArray<Incident> open = [];
        for (var minute = 0; minute < 3; minute++)
            open = Step(
                open,
                TimeSpan.FromMinutes(1),
                Noon.AddMinutes(minute),
                policy,
                Present(TwoPrimaries),
                Present(Broken)
            );
        Assert.Equal([IncidentPhase.Firing, IncidentPhase.Pending], open.Select(i => i.Phase));
    }

    [Fact]
    public void Firing_incident_resolves_during_the_split()
    {
        var policy = new IncidentPolicy { KeepFiringFor = TimeSpan.FromSeconds(5) };
        EquatableArray<Incident> open = [Firing(TwoPrimaries), Firing(Broken)];
        var counts = new List<int>();
        for (var second = 2; second <= 6; second += 2)
        {
            var gone = new Finding(Broken.Code, Detection.None);
            open = Step(open, TimeSpan.FromSeconds(2), Noon.AddSeconds(second), policy, Present(TwoPrimaries), gone);
            counts.Add(open.Count);
        }
        Assert.Equal([2, 2, 1], counts);
    }

    [Fact]
    public void Undetermined_incident_is_held_back_by_its_last_verdict()
    {
        EquatableArray<Incident> open =
        [
            Firing(TwoPrimaries),
            Firing(Broken) with
            {
                Phase = IncidentPhase.Pending,
                ObservedFor = TimeSpan.FromSeconds(3),
            },
        ];
        var undetermined = new Finding(Broken.Code, new Detection.Undetermined("unseen"));
        open = Step(open, TimeSpan.FromSeconds(2), Noon.AddSeconds(2), new(), Present(TwoPrimaries), undetermined);
        Assert.Equal(TimeSpan.Zero, open[1].ObservedFor);
    }

    [Fact]
    public void Incident_that_extends_to_another_member_is_released()
    {
        var hasty = new IncidentPolicy { ForOverrides = [new(Broken.Code, TimeSpan.Zero)] };
        EquatableArray<Incident> open = [Firing(TwoPrimaries), Firing(Broken) with { Phase = IncidentPhase.Pending }];
        var both = Broken with { Subjects = [new("b"), new("c")] };
        open = Step(open, TimeSpan.Zero, Noon.AddSeconds(2), hasty, Present(TwoPrimaries), Present(both));
        Assert.Equal(IncidentPhase.Firing, open[1].Phase);
    }

    static Incident Firing(Verdict verdict) =>
        new()
        {
            Key = verdict.Code.Slug,
            Cluster = "orders",
            Verdict = verdict,
            Phase = IncidentPhase.Firing,
            Since = Noon,
            LastSeen = Noon,
        };

    static Finding Present(Verdict verdict) => new(verdict.Code, new Detection.Present(verdict));

    static EquatableArray<Incident> Step(
        EquatableArray<Incident> open,
        TimeSpan since,
        DateTimeOffset now,
        IncidentPolicy policy,
        params Finding[] findings
    )
    {
        var assessment = new Assessment(TwoPrimaries, findings.ToEquatableArray());
        return IncidentTracker
            .Step(open, "orders", assessment, Settled(assessment, policy), now - since, now, policy)
            .Open;
    }
}
