using Primacy.Incidents;
using Primacy.Kubernetes.Api;

namespace Primacy.Kubernetes.Discovery;

/// <summary>The switchovers and restarts that CloudNativePG announces by the phase of a Cluster.</summary>
/// <param name="Until">Their end, or their time limit while they last; null if none was seen or one has failed.</param>
internal readonly record struct PlannedRestarts(string? Phase, DateTimeOffset? Until)
{
    const string Healthy = "Cluster in healthy state";
    const string Waiting = "Waiting for the instances to become active";

    /// <summary>A reconciliation that began before a switchover may call the cluster healthy during it.</summary>
    public static string? PhaseOf(CnpgCluster? cluster) =>
        cluster is { Phase: Healthy } && cluster.TargetPrimary != cluster.CurrentPrimary ? Waiting : cluster?.Phase;

    /// <summary>Returns the state after a phase was read. The names are in the operator's cluster_types.go.</summary>
    public PlannedRestarts After(string? phase, DateTimeOffset now) =>
        phase switch
        {
            _ when phase == Phase => this,
            "Switchover in progress"
            or "Upgrading cluster"
            or "Upgrading Postgres major version"
            or "Primary instance is being restarted in-place"
            or "Primary instance is being restarted without a switchover" => new(
                phase,
                now + RoutineChanges.StartTimeMax
            ),
            Waiting or "Applying configuration" => new(phase, Until),
            Healthy => new(phase, Until > now ? now : Until),
            _ => new(phase, null),
        };
}
