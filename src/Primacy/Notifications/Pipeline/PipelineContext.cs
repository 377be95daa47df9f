using Primacy.Notifications.Muting;

namespace Primacy.Notifications.Pipeline;

/// <summary>The state and the services that the stages of one receiver share.</summary>
/// <param name="Mutes">Mutes of users; null if there are none.</param>
/// <param name="Replicas">Coordinates several replicas; null if there is only one.</param>
internal sealed record PipelineContext(
    string Receiver,
    IReadOnlyList<IDeliveryStore> Stores,
    RepeatScheduler Repeats,
    ActiveMutes? Mutes,
    IReplicaCoordinator? Replicas,
    DeliveryMetrics Metrics,
    TimeProvider Time
)
{
    public DeliveryStatusWriter Status { get; } = new();

    public void Count(string outcome, long count = 1) => Metrics.Count(Receiver, outcome, count);
}
