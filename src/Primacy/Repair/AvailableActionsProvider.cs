using System.Collections.Concurrent;
using Primacy.Postgres;
using Primacy.Repair.Routers;
using Primacy.Repair.Sequences;
using Primacy.Saving.Downloads;
using Primacy.Saving.Exporting;
using Primacy.Saving.Recording;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Determines which fences and recorders are available for a case, and caches that for pages.</summary>
internal sealed class AvailableActionsProvider(
    RepairTools tools,
    RepairTimeouts timeouts,
    TimeProvider time,
    ILogger<AvailableActionsProvider> logger
)
{
    /// <summary>The multiple of the usual time that the checks get when they are repeated.</summary>
    const int SlowFactor = 3;

    /// <summary>Age from which a cached result is updated in the background.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Age up to which a result is reused on request. Every reader may request a plan, and each check is work for the
    /// servers.
    /// </summary>
    static readonly TimeSpan ShownAgeMax = TimeSpan.FromSeconds(2);

    /// <summary>The time for which a result stands in for a slow check, while an operator reviews the plan.</summary>
    static readonly TimeSpan StandInAgeMax = TimeSpan.FromMinutes(10);

    readonly Lock _gate = new();

    /// <summary>One check at a time for each cluster, so that none waits for the servers of another.</summary>
    readonly ConcurrentDictionary<string, SemaphoreSlim> _queues = new();

    readonly Dictionary<string, CachedActions> _cache = [];

    public RepairTools Tools => tools;

    /// <summary>Returns a result that is at most seconds old, for requests that only show it.</summary>
    public async Task<AvailableActions> GetRecentAsync(RepairCase repairCase, CancellationToken cancellation)
    {
        var queue = _queues.GetOrAdd(repairCase.Loser.Cluster, _ => new SemaphoreSlim(1));
        await queue.WaitAsync(cancellation);
        try
        {
            var cached = FindCached(repairCase);
            return cached is { Known: { } actions } && time.GetElapsedTime(cached.ShownAt) < ShownAgeMax
                ? actions
                : await QueryAsync(repairCase, cancellation);
        }
        finally
        {
            queue.Release();
        }
    }

    /// <summary>Checks all fences and the recorder now. Earlier results stand in for slow checks.</summary>
    public async Task<AvailableActions> QueryAsync(RepairCase repairCase, CancellationToken cancellation)
    {
        var actions = await CheckAllAsync(repairCase.Loser, repairCase.Keep, repairCase.Fork, cancellation);
        var known = Cache(repairCase, actions, isFinal: !actions.NeedsMoreTime);
        return known.AwaitedCheck is null ? known : await RepeatAsync(repairCase, cancellation);
    }

    /// <summary>Returns <see cref="GetCached"/> for a plan that is shown, as <see cref="QueryAsync"/> would.</summary>
    public AvailableActions? GetShown(RepairCase repairCase) =>
        GetCached(repairCase) is null ? null : FindCached(repairCase)?.Known;

    /// <summary>
    /// Returns the last result without waiting; null if this server has not been checked yet. An old result is updated
    /// in the background. Nothing stands in for a slow check, because automation must wait for it.
    /// </summary>
    public AvailableActions? GetCached(RepairCase repairCase)
    {
        CachedActions? cached;
        lock (_gate)
        {
            cached = FindCached(repairCase);
            // After a partition, the rejoin has to come before probes restart the primary to keep.
            var isWaiting = cached?.Actions?.Rejoins.Any(way => way.WaitReason is not null) is true;
            var ageMax = isWaiting ? ShownAgeMax : AgeMax;
            if (cached is not null && (cached.IsUpdating || time.GetElapsedTime(cached.At) < ageMax))
                return cached.Actions;
            _cache[repairCase.Loser.Cluster] = (cached ?? new(repairCase)) with { IsUpdating = true };
        }
        _ = UpdateAsync(repairCase);
        return cached?.Actions;
    }

    /// <summary>Checks what can be done with a server that loses a split against another one.</summary>
    /// <param name="fork">The fork; null to check the readiness of a member of any role for a future split.</param>
    public Task<AvailableActions> CheckAllAsync(
        RepairTarget loser,
        RepairTarget keep,
        Lsn? fork,
        CancellationToken cancellation
    ) => CheckAllAsync(loser, keep, fork, timeouts.Availability, cancellation);

    /// <summary>Automation uses no earlier results, so they do not spare it the repetition.</summary>
    async Task UpdateAsync(RepairCase repairCase)
    {
        try
        {
            var actions = await CheckAllAsync(
                repairCase.Loser,
                repairCase.Keep,
                repairCase.Fork,
                CancellationToken.None
            );
            Cache(repairCase, actions, isFinal: !actions.NeedsMoreTime);
            if (actions.NeedsMoreTime)
                await RepeatAsync(repairCase, CancellationToken.None);
        }
        finally
        {
            lock (_gate)
            {
                if (FindCached(repairCase) is { } cached)
                    _cache[repairCase.Loser.Cluster] = cached with { IsUpdating = false };
            }
        }
    }

    async Task<AvailableActions> RepeatAsync(RepairCase repairCase, CancellationToken cancellation)
    {
        var limit = SlowFactor * timeouts.Availability;
        var actions = await CheckAllAsync(repairCase.Loser, repairCase.Keep, repairCase.Fork, limit, cancellation);
        return Cache(repairCase, actions, isFinal: true);
    }

    async Task<AvailableActions> CheckAllAsync(
        RepairTarget loser,
        RepairTarget keep,
        Lsn? fork,
        TimeSpan limit,
        CancellationToken cancellation
    )
    {
        var again = $"To check again, run: primacy plan {loser.Cluster} --readiness";
        var terms = fork is null
            ? new CheckTerms(limit, again, again)
            : new(
                limit,
                "Request the plan again.",
                "Request the plan again; if the error persists, stop the server by other means."
            );
        var recording = CheckAsync(
            stop => CheckRecorder(stop) ?? new(ActionAvailability.NotApplicable),
            terms,
            cancellation
        );
        var fencing = Task.WhenAll(tools.Fences.Select(CheckFenceAsync));
        var rejoining = Task.WhenAll(tools.Rejoiners.Select(CheckRejoinerAsync));
        var routing = CheckAsync(
            stop => tools.Router?.CheckAvailabilityAsync(keep, stop) ?? new(ActionAvailability.NotApplicable),
            terms,
            cancellation
        );
        return new AvailableActions(await recording, [.. await fencing])
        {
            Rejoins = [.. await rejoining],
            Router = await routing,
            MovesSequences = tools.Lookup?.OptionsOf(loser.Cluster).MovesSequences is true,
        };

        ValueTask<ActionAvailability>? CheckRecorder(CancellationToken stop) =>
            fork is { } at
                ? tools.Recorder?.CheckAvailabilityAsync(loser, at, stop)
                : tools.Recorder?.CheckReadinessAsync(loser, stop);

        async Task<AvailableFence> CheckFenceAsync(IFence fence)
        {
            var availability = await CheckAsync(
                stop =>
                    fork is null ? fence.CheckReadinessAsync(loser, stop) : fence.CheckAvailabilityAsync(loser, stop),
                terms,
                cancellation
            );
            return new(fence.Name, fence.Effect, availability);
        }

        async Task<AvailableRejoin> CheckRejoinerAsync(IRejoiner way)
        {
            ActionAvailability.Impossible? obstacle = null;
            var availability = await CheckAsync(
                async stop =>
                {
                    obstacle = fork is { } at ? await way.FindObstacleAsync(loser, keep, at, stop) : null;
                    return obstacle ?? await way.CheckAvailabilityAsync(loser, keep, stop);
                },
                terms,
                cancellation
            );
            return new(way.Name, way.Fence, availability)
            {
                Obstacle = obstacle,
                WaitReason =
                    fork is not null && availability is ActionAvailability.Possible
                        ? await way.FindWaitReasonAsync(loser, keep, cancellation)
                        : null,
                IsLosslessOnly = way.IsLosslessOnly(loser.Cluster),
                IsManagersOwn = way.IsManagersOwn,
                IsPassive = way.IsPassive,
                ReplacesPods = way.ReplacesPods,
            };
        }
    }

    async Task<ActionAvailability> CheckAsync(
        Func<CancellationToken, ValueTask<ActionAvailability>> check,
        CheckTerms terms,
        CancellationToken cancellation
    )
    {
        var started = time.GetTimestamp();
        using var deadline = new Deadline(terms.Limit, time, cancellation);
        try
        {
            var availability = await check(deadline.Token);
            // A check may report its own timeout as an obstacle.
            return availability is ActionAvailability.Impossible && IsOverdue() ? Unknown() : availability;
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            throw;
        }
        // A timeout may surface as a connection error instead of a cancellation.
        catch (Exception error) when (IsOverdue() || ConnectionErrors.IsTimeout(error))
        {
            return Unknown();
        }
        // One that is broken must not hide the others: there is a split to end.
        catch (Exception error)
        {
            logger.LogIfDefect("Checking an action of a repair", error);
            var reason = ConnectionErrors.IsExpected(error) ? ConnectionErrors.Describe(error) : error.Message;
            return new ActionAvailability.Impossible($"The check failed: {reason.TrimEnd('.')}.", terms.IfFailed);
        }

        bool IsOverdue() => deadline.HasExpired || time.GetElapsedTime(started) >= terms.Limit;

        ActionAvailability.Impossible Unknown() =>
            new($"The check did not finish within {terms.Limit.TotalSeconds:F0} s.", terms.IfSlow) { IsUnknown = true };
    }

    CachedActions? FindCached(RepairCase repairCase)
    {
        lock (_gate)
        {
            var cached = _cache.GetValueOrDefault(repairCase.Loser.Cluster);
            return (cached?.Case.Loser, cached?.Case.Keep) == (repairCase.Loser, repairCase.Keep) ? cached : null;
        }
    }

    /// <summary>Returns the result with the earlier ones that stand in for slow checks.</summary>
    /// <param name="isFinal">False if more time may give a better result. This one then hides no earlier one.</param>
    AvailableActions Cache(RepairCase repairCase, AvailableActions actions, bool isFinal)
    {
        lock (_gate)
        {
            var (before, now) = (FindCached(repairCase) ?? new(repairCase), time.GetTimestamp());
            var known =
                before.Known is { } earlier && time.GetElapsedTime(before.KnownAt) < StandInAgeMax
                    ? actions.OrEarlier(earlier)
                    : actions;
            var keepsLast = !isFinal && before.Actions is { } last && actions.OrEarlier(last) != actions;
            _cache[repairCase.Loser.Cluster] = before with
            {
                Actions = keepsLast ? before.Actions : actions,
                At = isFinal ? now : before.At,
                Known = known,
                ShownAt = now,
                KnownAt = known == actions ? now : before.KnownAt,
            };
            return known;
        }
    }

    /// <summary>The time limit of a check, and the remedies for one that exceeds it or fails.</summary>
    sealed record CheckTerms(TimeSpan Limit, string IfSlow, string IfFailed);

    sealed record CachedActions(RepairCase Case)
    {
        /// <summary>The result of the last check; null until the first one has ended.</summary>
        public AvailableActions? Actions { get; init; }

        /// <summary>The time of the last check that needed no repetition, or was one.</summary>
        public long At { get; init; }

        /// <summary>The time of <see cref="Known"/>.</summary>
        public long ShownAt { get; init; }

        /// <summary>The newest result, with the earlier ones that stand in for slow checks.</summary>
        public AvailableActions? Known { get; init; }

        /// <summary>The time of the last check that needed no earlier result.</summary>
        public long KnownAt { get; init; }

        public bool IsUpdating { get; init; }
    }
}

/// <summary>Everything that steps act with, the preferred first. A step does without a tool that is null.</summary>
internal sealed record RepairTools(
    IEnumerable<IFence> Fences,
    IEnumerable<IRejoiner> Rejoiners,
    IBranchRecorder? Recorder = null,
    PgpoolRouter? Router = null,
    DivergenceMonitor? Divergences = null,
    ServerExports? Rows = null,
    ServerLookup? Lookup = null,
    SavedData? Saved = null,
    SequenceMover? Sequences = null
)
{
    public ServerTurns Turns { get; } = new();

    public IFence? FindFence(string? name) => Fences.FirstOrDefault(fence => fence.Name == name);

    public IRejoiner RejoinerOf(PlanStep step) => Rejoiners.First(way => way.Name == step.Method);
}
