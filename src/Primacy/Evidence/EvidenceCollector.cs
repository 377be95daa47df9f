using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>
/// Collects the evidence that the analysis requests in addition to probes. Reading WAL takes longer than a check, so it
/// runs in the background, and results are used by a later check. Not thread-safe.
/// </summary>
internal sealed class EvidenceCollector(WalEvidenceReader reader, Limiter routineReads, TimeProvider time)
    : IAsyncDisposable
{
    /// <summary>Interval of comparisons, whose transaction counts grow while a split lasts.</summary>
    static readonly TaskPause ComparisonPause = new(TimeSpan.FromSeconds(1));

    /// <summary>The same while a fence may wait for it: a primary that has just returned had not written yet.</summary>
    static readonly TimeSpan AwaitedComparisonPause = TimeSpan.FromMilliseconds(100);

    /// <summary>Delay after a failed or incomplete attempt.</summary>
    static readonly TaskPause FailurePause = new(TimeSpan.FromSeconds(5), IsAfterFailure: true);

    /// <summary>
    /// Delay while a privilege is missing: an operator has to grant it, and each attempt leaves a line in the server's
    /// log.
    /// </summary>
    static readonly TaskPause MissingPrivilegePause = new(TimeSpan.FromMinutes(1));

    /// <summary>The WAL has the times of commits, so their reading can wait for more urgent logins.</summary>
    static readonly TaskPause CommitPausePause = new(TimeSpan.FromSeconds(4));

    readonly ThrottledBackgroundTask<CommitPause> _commitPause = new(_ => CommitPausePause, time);
    readonly Dictionary<InstanceId, ThrottledBackgroundTask<TimelineHistory>> _histories = [];
    readonly Dictionary<(InstanceId, InstanceId), ThrottledBackgroundTask<WalComparison>> _comparisons = [];
    readonly CancellationTokenSource _stop = new();
    (InstanceId, DateTimeOffset?)? _prepared;
    Task _preparation = Task.CompletedTask;
    CommitPauseReader? _pauseReader;

    public EquatableArray<TimelineHistory> Histories { get; private set; }

    public EquatableArray<WalComparison> Comparisons { get; private set; }

    public CommitPause? CommitPause => _commitPause.LatestResult;

    /// <summary>Completes when a comparison has a result that was not collected; null if none is under way.</summary>
    public Task? NextComparison =>
        _comparisons.Values.Where(task => task.IsPending).Select(task => task.Completion).ToArray() is [_, ..] pending
            ? Task.WhenAny(pending)
            : null;

    /// <summary>Collects the results since the last call; false if there are none.</summary>
    public bool TakeResults()
    {
        var (histories, comparisons) = (0, 0);
        foreach (var task in _histories.Values)
            histories += task.TryTakeResult() ? 1 : 0;
        foreach (var task in _comparisons.Values)
            comparisons += task.TryTakeResult() ? 1 : 0;
        if (histories > 0)
            Histories = _histories
                .Values.Select(task => task.LatestResult)
                .OfType<TimelineHistory>()
                .ToEquatableArray();
        if (comparisons > 0)
            Comparisons = _comparisons
                .Values.Select(task => task.LatestResult)
                .OfType<WalComparison>()
                .ToEquatableArray();
        return _commitPause.TryTakeResult() || histories + comparisons > 0;
    }

    /// <summary>
    /// Starts collecting the requested evidence, unless that is already in progress or due later. A server that was
    /// restarting is queried again as soon as it is back.
    /// </summary>
    public void Request(EquatableArray<EvidenceRequest> requests, bool isUrgent = true)
    {
        foreach (var evidence in requests)
        {
            if (evidence is EvidenceRequest.ReadHistory request)
                GetTask(_histories, request.Instance, PauseAfter)
                    .StartIfDue(
                        _ => reader.ReadHistoryAsync(request.Instance, _stop.Token),
                        isUrgent ? null : routineReads
                    );
            else if (evidence is EvidenceRequest.CompareWal comparison)
                Compare(comparison);
        }
        foreach (var task in _histories.Values)
            task.EndCycle();
        foreach (var task in _comparisons.Values)
            task.EndCycle();
    }

    /// <summary>Starts a comparison, unless it is already in progress or due later.</summary>
    public void Compare(EvidenceRequest.CompareWal pair) =>
        GetTask(_comparisons, (pair.One, pair.Other), PauseAfter)
            .StartIfDue(async earlier => await reader.CompareAsync(pair, earlier, _stop.Token));

    /// <summary>Prepares the comparison with a former primary that may return, once for each postmaster.</summary>
    public void Prepare(ClusterView view)
    {
        if (
            view.Primaries is not [var primary]
            || _prepared == (primary.Id, primary.KnownStart)
            || !_preparation.IsCompleted
            || view.Standbys.Count + 1 == view.Members.Count
            || !view.Members.Any(one => one.State is null && view.WasPrimary(one))
            || routineReads.TryEnter() is not { } permit
        )
            return;
        _prepared = (primary.Id, primary.KnownStart);
        _preparation = Task.Run(async () =>
        {
            using (permit)
                await reader.PrepareAsync(primary.Id, _stop.Token);
        });
    }

    /// <summary>Reads the new WAL of a promoted primary, until a client has committed there.</summary>
    /// <param name="isAwaited">True while an alert waits for that commit.</param>
    public void FollowPromotion(ClusterView view, bool isAwaited)
    {
        if (
            view.Primaries is not [{ LastKnown: { RoleChanged: true, RoleSince: var since }, State: { } state } primary]
            || view.At - since < CommitPausePause.Duration
            || (view.At - since > CommitPause.SearchTime && !isAwaited)
            || state is { IsFenced: true } or { Usage.Free: <= 0 }
            || view.HistoryOf(primary)?.Switches is not [.., var fork]
            || _commitPause.IsPending
        )
            return;
        if (_pauseReader?.Promotion != (primary.Id, fork.At))
            _pauseReader = reader.CreatePauseReader(primary.Id, fork.At);
        var isRead =
            CommitPause is { } last && (last.Instance, last.Fork) == (primary.Id, fork.At) && last.To >= state.Lsn;
        if (_pauseReader is { IsDone: false } next && !isRead)
            _commitPause.StartIfDue(_ => next.ReadAsync(_stop.Token), routineReads);
    }

    /// <summary>Shortens the delay after a comparison that has found no fork, because the pair has one now.</summary>
    public void Hurry(InstanceId one, InstanceId other)
    {
        if (
            _comparisons.GetValueOrDefault((one, other)) is
            { LatestResult: { Relation: WalRelation.Same, UnknownReason: null } } task
        )
            task.ReplacePause(AwaitedComparisonPause);
    }

    /// <summary>Waits until all requests have completed, up to a time limit.</summary>
    public async Task WaitUntilIdleAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        await Idle().WaitAsync(timeout, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Idle().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    Task Idle() =>
        Task.WhenAll([
            _preparation,
            _commitPause.Completion,
            .. _histories.Values.Select(task => task.Completion),
            .. _comparisons.Values.Select(task => task.Completion),
        ]);

    ThrottledBackgroundTask<T> GetTask<TKey, T>(
        Dictionary<TKey, ThrottledBackgroundTask<T>> tasks,
        TKey key,
        Func<T?, TaskPause> pause
    )
        where TKey : notnull
        where T : class
    {
        if (!tasks.TryGetValue(key, out var task))
            tasks[key] = task = new ThrottledBackgroundTask<T>(pause, time);
        return task;
    }

    /// <summary>A history that was read is only requested again after a change, and then without delay.</summary>
    static TaskPause PauseAfter(TimelineHistory? request) => request is null ? FailurePause : default;

    static TaskPause PauseAfter(WalComparison? comparison) =>
        comparison switch
        {
            null or { Relation: WalRelation.Unknown, MissingPrivileges.Count: 0 } => FailurePause,
            { MissingPrivileges.Count: > 0 } => MissingPrivilegePause,
            _ => ComparisonPause,
        };
}

/// <summary>
/// Runs a task repeatedly while it is requested, one run at a time and with a delay after each. Not thread-safe.
/// </summary>
/// <param name="pause">Returns the delay after a run with this result; null if it had none.</param>
internal sealed class ThrottledBackgroundTask<T>(Func<T?, TaskPause> pause, TimeProvider time)
    where T : class
{
    Task<T?>? _run;
    long _endedAt;
    TaskPause _pause;
    bool _isRequested;

    /// <summary>True if a cycle has passed without a request since the last run started.</summary>
    bool _wasInterrupted;

    /// <summary>The latest result that is not null.</summary>
    public T? LatestResult { get; private set; }

    /// <summary>True from the start of a run until its result is taken.</summary>
    public bool IsPending => _run is not null;

    /// <summary>Completes when no run is in progress.</summary>
    public Task Completion => _run ?? Task.CompletedTask;

    /// <summary>
    /// Starts a run, unless one is in progress, its result has not been taken, or the delay has not passed.
    /// </summary>
    /// <param name="run">The task, which receives the latest result and must not fail.</param>
    /// <param name="limiter">Limits the runs of many tasks. If no permit is free, a later call starts the run.</param>
    public void StartIfDue(Func<T?, Task<T?>> run, Limiter? limiter = null)
    {
        _isRequested = true;
        if (_run is not null || IsPausing)
            return;
        var permit = limiter?.TryEnter();
        if (limiter is not null && permit is null)
            return;
        (var earlier, _wasInterrupted) = (LatestResult, false);
        _run = Task.Run(async () =>
        {
            using (permit)
                return await run(earlier);
        });
    }

    /// <summary>
    /// Ends a cycle. If no run was requested in it, the next request belongs to a new situation, and a delay after a
    /// failure does not apply to it.
    /// </summary>
    public void EndCycle()
    {
        _wasInterrupted |= !_isRequested;
        _isRequested = false;
    }

    /// <summary>Changes the delay after the last run.</summary>
    public void ReplacePause(TimeSpan duration) => _pause = _pause with { Duration = duration };

    /// <summary>Takes the result of a completed run; false if there is none.</summary>
    public bool TryTakeResult()
    {
        if (_run is not { IsCompleted: true } ended)
            return false;
        var result = ended.GetAwaiter().GetResult();
        (_run, _endedAt, _pause) = (null, time.GetTimestamp(), pause(result));
        LatestResult = result ?? LatestResult;
        return result is not null;
    }

    bool IsPausing => !(_pause.IsAfterFailure && _wasInterrupted) && time.GetElapsedTime(_endedAt) < _pause.Duration;
}

/// <summary>The delay after a run of a <see cref="ThrottledBackgroundTask{T}"/>.</summary>
internal readonly record struct TaskPause(TimeSpan Duration, bool IsAfterFailure = false);
