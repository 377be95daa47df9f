using CsCheck;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Properties;

/// <summary>Properties of incidents for arbitrary observations in any order.</summary>
public sealed class IncidentProperties
{
    const int Iterations = 3_000;

    [Fact]
    public void Incident_fires_once_with_events_in_order() =>
        Generators.Histories.ForAll(
            history =>
            {
                var eventsByIncident = history.Run().SelectMany(step => step.Events).GroupBy(e => e.Incident.Key);
                foreach (var events in eventsByIncident)
                    Assert.Matches("^O?(F(C)*(R)?|W)?$", string.Concat(events.Select(Letter)));
            },
            iter: Iterations
        );

    [Fact]
    public void Split_does_not_resolve_while_a_primary_is_unreachable() =>
        (from history in Generators.Histories from failure in FailuresWithoutProof select (history, failure)).ForAll(
            pair =>
            {
                var (history, failure) = pair;
                var last = history.Run()[^1];
                if (!IsFiring(last.State))
                    return;
                var primaries = last.Assessment.Of(VerdictCode.MultiplePrimaries) is Detection.Present present
                    ? present.Verdict.Subjects
                    : [];
                foreach (var primary in primaries)
                {
                    var lost = history.WithFailure(history.Polls.Length - 1, primary, failure);
                    var after = history.Step(last.State, lost, last.View.At.AddHours(1));
                    Assert.True(IsFiring(after.State), $"resolved after {primary} failed with {failure}");
                }
            },
            iter: Iterations
        );

    [Fact]
    public void Same_observations_always_cause_the_same_events() =>
        Generators.Histories.ForAll(
            history =>
            {
                var (first, second) = (history.Run(), history.Run());
                Assert.Equal(first.SelectMany(s => s.Events), second.SelectMany(s => s.Events));
                Assert.Equal(first[^1].State, second[^1].State);
                Assert.Equal(first.Select(s => s.Assessment), second.Select(s => s.Assessment));
            },
            iter: Iterations / 4
        );

    [Fact]
    public void State_survives_serialization() =>
        Generators.Histories.ForAll(
            history => Assert.Equal(history.Run()[^1].State, JournalRoundTrip.Of(history.Run()[^1].State)),
            iter: Iterations / 10
        );

    [Fact]
    public void Multiple_primaries_never_fire_after_a_single_read() =>
        Generators.Histories.ForAll(
            history =>
            {
                var state = ClusterState.Initial;
                foreach (var poll in history.Polls)
                {
                    var step = ClusterStateMachine.Step(
                        "orders",
                        history.Declared,
                        state,
                        new ClusterObservations(poll, SupplementaryEvidence.None),
                        Generators.Noon,
                        ClusterPolicy.Default
                    );
                    Assert.DoesNotContain(
                        step.Events,
                        e => e is { Kind: IncidentEventKind.Fired, Incident.Code: VerdictCode.MultiplePrimaries }
                    );
                    state = step.State;
                }
            },
            iter: Iterations
        );

    /// <summary>All failures that do not prove that the server has no sessions.</summary>
    static Gen<ProbeFailure> FailuresWithoutProof =>
        Gen.Enum<ProbeFailure>()
            .Where(failure =>
                failure is not (ProbeFailure.Refused or ProbeFailure.StartingUp or ProbeFailure.HotStandbyOff)
            );

    static bool IsFiring(ClusterState state) =>
        state.Incidents.Any(i => i is { Code: VerdictCode.MultiplePrimaries, Phase: IncidentPhase.Firing });

    static char Letter(IncidentEvent incidentEvent) => incidentEvent.Kind.ToString()[0];
}
