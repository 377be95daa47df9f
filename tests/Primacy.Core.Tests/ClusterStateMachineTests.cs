using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy;

public sealed class ClusterStateMachineTests
{
    [Fact]
    public void Unconfirmed_step_returns_no_events()
    {
        var step = ShortScenario.At("a,b", "a primary tl=3; b primary tl=4");
        Assert.Equal("[a, b]", step.InstancesToConfirm.ToString());
        Assert.Empty(step.Events);
        Assert.Empty(step.State.Incidents);
    }

    [Theory]
    [InlineData("a primary tl=3; b primary tl=4", true)]
    [InlineData("a standby", false)]
    public void While_starting_only_conflicting_primaries_open_an_incident(string members, bool isOpened)
    {
        var view = ShortScenario.At("a,b,c", members).View;
        var observations = new ClusterObservations(
            [.. view.Members.Select(m => m.Newest).OfType<Observation>()],
            SupplementaryEvidence.None
        );

        var starting = Decide(ClusterState.Initial, isStarting: true);
        var started = Decide(ClusterState.Initial, isStarting: false);
        var restarting = Decide(started, isStarting: true);

        Assert.Equal(isOpened, starting.Incidents.Count > 0);
        Assert.NotEmpty(started.Incidents);
        Assert.Equal(started.Incidents.Select(one => one.Key), restarting.Incidents.Select(one => one.Key));

        ClusterState Decide(ClusterState state, bool isStarting) =>
            ClusterStateMachine
                .Confirm(
                    view.Cluster,
                    [.. view.Members.Select(m => m.Instance)],
                    state,
                    observations with
                    {
                        IsStarting = isStarting,
                    },
                    view.At,
                    ClusterPolicy.Default
                )
                .State;
    }

    [Fact]
    public void Healthy_cluster_requests_only_timeline_histories()
    {
        var step = ShortScenario.At("a,b", "a primary tl=3; b standby of=a");
        Assert.Empty(step.InstancesToConfirm);
        Assert.Empty(step.Events);
        Assert.All(step.EvidenceRequests, request => Assert.IsType<EvidenceRequest.ReadHistory>(request));
    }
}
