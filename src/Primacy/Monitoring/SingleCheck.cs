using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Postgres;

namespace Primacy.Monitoring;

/// <summary>Checks a cluster once and completely, without a journal, as <c>primacy check</c> does.</summary>
internal sealed class SingleCheck
{
    /// <summary>First timeline histories, then WAL where they are not sufficient, and a last attempt.</summary>
    const int RoundsMax = 3;

    /// <summary>Shared by the clusters that are checked at the same time.</summary>
    readonly AdmissionControl _admission = new(TimeProvider.System);

    public async Task<ClusterSnapshot> RunAsync(
        ClusterOptions cluster,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var started = time.GetTimestamp();
        await using var observer = new ClusterObserver(LimitConnecting(cluster), _admission, time);

        // Every probe has a time limit of its own.
        var step = await observer.ObserveAsync(ClusterState.Initial, Timeout.InfiniteTimeSpan, cancellation);
        var timeout = 2 * cluster.Timeout;
        var isManaged = cluster.Managers != ManagerOptions.None;
        for (var round = 0; round < RoundsMax && ((isManaged && round == 0) || NeedsMoreEvidence(step)); round++)
            step = await observer.ReevaluateAsync(step.State, timeout, cancellation);
        return new ClusterSnapshot
        {
            Cluster = cluster.Name,
            At = time.GetUtcNow(),
            Cycle = 1,
            Duration = time.GetElapsedTime(started),
            View = step.View,
            Assessment = step.Assessment,
            Incidents = step.State.Incidents,
            IsComplete = observer.IsComplete,
        };
    }

    /// <summary>No later probe could use a connection that takes longer than this one's timeout.</summary>
    static ClusterOptions LimitConnecting(ClusterOptions cluster) =>
        cluster with
        {
            Instances =
            [
                .. cluster.Instances.Select(member =>
                    member.Connection.ConnectTimeout < cluster.Timeout
                        ? member
                        : member with
                        {
                            Connection = member.Connection with { ConnectTimeout = cluster.Timeout },
                        }
                ),
            ],
        };

    static bool NeedsMoreEvidence(ClusterStep step) =>
        step.EvidenceRequests.Count > 0 && step.Assessment.Headline.Severity is Severity.Critical;
}
