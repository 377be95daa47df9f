using System.Collections.Concurrent;
using Primacy.Repair.Routers;

namespace Primacy.Repair;

/// <summary>Determines which fences and recorders are available for a case, and caches that for pages.</summary>
internal sealed class AvailableActionsProvider(
    IReadOnlyList<IFence> fences,
    IBranchRecorder? recorder,
    RepairTimeouts timeouts,
    TimeProvider time
)
{
    /// <summary>Age from which a cached result is updated in the background.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Age up to which a result is reused on request. Every reader may request a plan, and each check is work for the
    /// servers.
    /// </summary>
    static readonly TimeSpan ShownAgeMax = TimeSpan.FromSeconds(2);

    readonly Lock _gate = new();

    /// <summary>One check at a time for each cluster, so that none waits for the servers of another.</summary>
    readonly ConcurrentDictionary<string, SemaphoreSlim> _queues = new();

    readonly Dictionary<string, CachedActions> _cache = [];

    /// <summary>Returns the fence with the name given in a plan.</summary>
    public IFence? FindFence(string? name) => fences.FirstOrDefault(fence => fence.Name == name);

    public IBranchRecorder? Recorder => recorder;

    /// <summary>The ways to rejoin, the preferred one first.</summary>
    public IReadOnlyList<IRejoiner> Rejoiners { get; init; } = [];

    /// <summary>Moves pgpool; null if no router can be moved.</summary>
    public PgpoolRouter? Router { get; init; }

    /// <summary>Returns a result that is at most seconds old, for requests that only show it.</summary>
    public async Task<AvailableActions> GetRecentAsync(RepairCase repairCase, CancellationToken cancellation)
    {
        var queue = _queues.GetOrAdd(repairCase.Loser.Cluster, _ => new SemaphoreSlim(1));
        await queue.WaitAsync(cancellation);
        try
        {
            CachedActions? cached;
            lock (_gate)
                cached = _cache.GetValueOrDefault(repairCase.Loser.Cluster);
            return
                cached is { Actions: { } actions, IsUpdating: false }
                && cached.IsFor(repairCase)
                && time.GetElapsedTime(cached.At) < ShownAgeMax
                ? actions
                : await QueryAsync(repairCase, cancellation);
        }
        finally
        {
            queue.Release();
        }
    }

    /// <summary>Checks all fences and the recorder now, in parallel.</summary>
    public async Task<AvailableActions> QueryAsync(RepairCase repairCase, CancellationToken cancellation)
    {
        var actions = await CheckAllAsync(
            (repairCase.Loser, repairCase.Keep),
            stop => recorder?.CheckAvailabilityAsync(repairCase.Loser, repairCase.Fork, stop),
            (fence, stop) => fence.CheckAvailabilityAsync(repairCase.Loser, stop),
            cancellation
        );
        lock (_gate)
            _cache[repairCase.Loser.Cluster] = new CachedActions(
                repairCase,
                actions,
                time.GetTimestamp(),
                IsUpdating: false
            );
        return actions;
    }

    /// <summary>
    /// Returns the last result without waiting; null if this server has not been checked yet. An old result is updated
    /// in the background.
    /// </summary>
    public AvailableActions? GetCached(RepairCase repairCase)
    {
        CachedActions? cached;
        lock (_gate)
        {
            cached =
                _cache.GetValueOrDefault(repairCase.Loser.Cluster) is { } one && one.IsFor(repairCase) ? one : null;
            if (cached is { IsUpdating: true } || (cached is not null && time.GetElapsedTime(cached.At) < AgeMax))
                return cached.Actions;
            _cache[repairCase.Loser.Cluster] = new CachedActions(
                repairCase,
                cached?.Actions,
                time.GetTimestamp(),
                IsUpdating: true
            );
        }
        _ = QueryAsync(repairCase, CancellationToken.None);
        return cached?.Actions;
    }

    /// <summary>Checks what could be done with a member of any role if it lost a split against another one.</summary>
    public Task<AvailableActions> QueryReadinessAsync(
        RepairTarget member,
        RepairTarget keep,
        CancellationToken cancellation
    ) =>
        CheckAllAsync(
            (member, keep),
            stop => recorder?.CheckReadinessAsync(member, stop),
            (fence, stop) => fence.CheckReadinessAsync(member, stop),
            cancellation
        );

    async Task<AvailableActions> CheckAllAsync(
        (RepairTarget Loser, RepairTarget Keep) servers,
        Func<CancellationToken, ValueTask<ActionAvailability>?> checkRecorder,
        Func<IFence, CancellationToken, ValueTask<ActionAvailability>> checkFence,
        CancellationToken cancellation
    )
    {
        var recording = CheckAsync(stop => checkRecorder(stop) ?? new(ActionAvailability.NotApplicable), cancellation);
        var fencing = Task.WhenAll(fences.Select(CheckFenceAsync));
        var rejoining = Task.WhenAll(Rejoiners.Select(CheckRejoinerAsync));
        var routing = CheckAsync(
            stop => Router?.CheckAvailabilityAsync(servers.Keep, stop) ?? new(ActionAvailability.NotApplicable),
            cancellation
        );
        return new AvailableActions(await recording, [.. await fencing])
        {
            Rejoins = [.. await rejoining],
            Router = await routing,
        };

        async Task<AvailableFence> CheckFenceAsync(IFence fence) =>
            new(fence.Name, fence.Effect, await CheckAsync(stop => checkFence(fence, stop), cancellation));

        async Task<AvailableRejoin> CheckRejoinerAsync(IRejoiner way) =>
            new(
                way.Name,
                way.Fence,
                await CheckAsync(stop => way.CheckAvailabilityAsync(servers.Loser, servers.Keep, stop), cancellation)
            )
            {
                IsLosslessOnly = way.IsLosslessOnly(servers.Loser.Cluster),
                IsManagersOwn = way.IsManagersOwn,
            };
    }

    async Task<ActionAvailability> CheckAsync(
        Func<CancellationToken, ValueTask<ActionAvailability>> check,
        CancellationToken cancellation
    )
    {
        using var deadline = new Deadline(timeouts.Availability, time, cancellation);
        try
        {
            return await check(deadline.Token);
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            throw;
        }
        // A timeout may surface as a connection error instead of a cancellation.
        catch (Exception) when (deadline.HasExpired)
        {
            return new ActionAvailability.Impossible(
                $"The check did not finish within {timeouts.Availability.TotalSeconds:F0} s.",
                "Request the plan again."
            );
        }
        // One that is broken must not hide the others: there is a split to end.
        catch (Exception error)
        {
            return new ActionAvailability.Impossible(
                $"The check failed: {error.Message}",
                "Request the plan again; if the error persists, stop the server by other means."
            );
        }
    }

    sealed record CachedActions(RepairCase Case, AvailableActions? Actions, long At, bool IsUpdating)
    {
        public bool IsFor(RepairCase other) => (Case.Loser, Case.Keep) == (other.Loser, other.Keep);
    }
}
