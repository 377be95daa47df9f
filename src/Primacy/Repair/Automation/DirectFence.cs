using System.Collections.Concurrent;
using Primacy.Monitoring;
using Primacy.Repair.Fencing;
using Primacy.Repair.Routers;
using Primacy.Topology;

namespace Primacy.Repair.Automation;

/// <summary>
/// Fences a primary by SQL without a plan, and moves the router off it. Its branch is not recorded first, because this
/// destroys nothing and every moment adds transactions.
/// </summary>
internal sealed class DirectFence(
    SnapshotFeed feed,
    RepairLog log,
    RepairPolicy policy,
    SqlFence fence,
    PgpoolRouter router,
    RepairTimeouts timeouts,
    TimeProvider time
)
{
    static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(2);

    /// <summary>The last attempt for each member.</summary>
    readonly ConcurrentDictionary<(string Cluster, InstanceId Member), Attempt> _attempts = new();

    /// <summary>Completes when no attempt is in progress.</summary>
    public Task Idle => Task.WhenAll(_attempts.Values.Select(attempt => attempt.Result));

    public bool IsBusy(string cluster) =>
        _attempts.Any(one => one.Key.Cluster == cluster && !one.Value.Result.IsCompleted);

    /// <summary>Returns the servers of a cluster that the role for repairs could not fence.</summary>
    public EquatableArray<RepairTarget> FindUnavailable(string cluster) =>
        [
            .. from attempt in _attempts.Values
            where attempt.Loser.Cluster == cluster
            where
                attempt.Result
                    is { IsCompletedSuccessfully: true, Result.Result: FenceResult.Refused { IsUnavailable: true } }
            select attempt.Loser,
        ];

    /// <summary>Starts an attempt, unless one is in progress or has just ended.</summary>
    /// <exception cref="JournalException">It cannot be written down, so nothing is done.</exception>
    public void Start(ClusterSnapshot snapshot, DirectFenceRequest request, CancellationToken stop)
    {
        var key = (snapshot.Cluster, request.Loser.Instance);
        var last = _attempts.GetValueOrDefault(key) is { } one && one.Loser == request.Loser ? one.Result : null;
        if (
            last is { IsCompleted: false }
            || (last is { IsCompletedSuccessfully: true } && time.GetElapsedTime(last.Result.At) < RetryPause)
        )
            return;
        // Retries are not recorded or notified unless they succeed.
        var isRetry = last is { IsCompletedSuccessfully: true, Result.Result: not FenceResult.Fenced };
        if (!isRetry)
            log.Write(snapshot, request.Intent);
        _attempts[key] = new(request.Loser, Task.Run(() => AttemptAsync(snapshot, request, isRetry, stop), stop));
    }

    async Task<(FenceResult Result, long At)> AttemptAsync(
        ClusterSnapshot snapshot,
        DirectFenceRequest request,
        bool isRetry,
        CancellationToken stop
    )
    {
        var (result, outcome) = await FenceAsync(snapshot.View, request, stop);
        if (result is FenceResult.Fenced || !isRetry)
            request.Report(feed.NewestOf(snapshot), outcome);
        return (result, time.GetTimestamp());
    }

    async Task<(FenceResult Result, StepResult Outcome)> FenceAsync(
        ClusterView view,
        DirectFenceRequest request,
        CancellationToken stop
    )
    {
        ObjectionCheck objection = () => request.Objection() ?? FindObjection(request);
        ManagerReport[] routers = [.. view.Evidence.ManagerReports.Where(report => report.CanBeMoved)];
        if (
            routers.Any(report => view.IsNamedPrimary(report, request.Loser.Instance))
            && await router.FindObstacleAsync(view.Cluster, stop) is { } obstacle
        )
        {
            var refusal = new FenceResult.Refused($"pgpool sends clients there, and cannot be moved. {obstacle}");
            return (refusal, StepResult.Of(refusal));
        }
        var move = routers.Length == 0 ? null : router.PointToAsync(view, request.Keep.Instance, objection, stop);
        var result = await fence.FenceNowAsync(request.Loser, objection, stop);
        var outcome = StepResult.Of(result);
        if (move is not null)
            outcome = outcome with { Outcome = $"{outcome.Outcome} {(await move).Outcome}" };
        return (result, outcome);
    }

    string? FindObjection(DirectFenceRequest request)
    {
        var (cluster, keep, loser) = (request.Loser.Cluster, request.Keep, request.Loser.Instance);
        if (feed.Newest.GetValueOrDefault(cluster)?.View is not { } view || timeouts.IsOutdated(view, time))
            return $"{cluster} was not checked recently.";
        return policy.FindObjection(cluster)
            ?? PlanValidator.BeforeDirectFence(view, keep.Instance, keep.Timeline, loser);
    }

    sealed record Attempt(RepairTarget Loser, Task<(FenceResult Result, long At)> Result);
}

/// <summary>A request to fence a primary without a plan.</summary>
/// <param name="Keep">The primary that has to accept writes meanwhile.</param>
/// <param name="Intent">The entry for the journal before the first attempt.</param>
/// <param name="Objection">Returns why nothing may be done at the moment, in addition to the usual checks.</param>
/// <param name="Report">Records the result of the first attempt, and of the one that succeeds.</param>
internal sealed record DirectFenceRequest(
    RepairTarget Loser,
    RepairTarget Keep,
    RepairLogEntry Intent,
    ObjectionCheck Objection,
    Action<ClusterSnapshot, StepResult> Report
);
