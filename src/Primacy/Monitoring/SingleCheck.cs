using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>Checks a cluster once and completely, without a journal, as <c>primacy check</c> does.</summary>
internal sealed class SingleCheck
{
    /// <summary>First timeline histories, then WAL where they are not sufficient, and a last attempt.</summary>
    const int RoundsMax = 3;

    /// <summary>The pauses between repeated probes grow from this to the last, and add up to 5.7 seconds.</summary>
    static readonly TimeSpan FirstPause = TimeSpan.FromMilliseconds(50);

    static readonly TimeSpan LastPause = TimeSpan.FromSeconds(2);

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
        var first = step.View;
        for (var pause = FirstPause; pause < LastPause && OpenQuestions.Remain(first, step.View); pause *= 1.5)
        {
            await Task.Delay(pause, time, cancellation);
            step = await observer.ObserveAgainAsync(step, cancellation);
        }
        var timeout = 2 * cluster.Timeout;
        var isManaged = cluster.Managers != ManagerOptions.None || cluster.WriteAddresses.Count > 0;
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
        step.EvidenceRequests.Count > 0
        && (
            step.Assessment.Headline.Severity is Severity.Critical
            || step.View.Standbys.Any(standby => IsOnOtherTimeline(step, standby))
        );

    /// <summary>Only the timeline histories show whether such a standby has diverged.</summary>
    static bool IsOnOtherTimeline(ClusterStep step, Member standby) =>
        step.View.Primaries is [{ State.Timeline: { Value: > 1 } timeline }] && standby.State!.Timeline != timeline;
}
