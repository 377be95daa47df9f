using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Saving.Copies;
using Primacy.Saving.Downloads;
using Primacy.Saving.Exporting;
using Primacy.Saving.Recording;

namespace Primacy.Saving;

/// <summary>
/// The loop around <see cref="SavingStateMachine"/>. Jobs run beside it, so that a server or a decoder delays neither a
/// recording nor an alert.
/// </summary>
internal sealed class SavingWorker(
    SnapshotFeed feed,
    LossRegistry losses,
    SavingFactsReader reader,
    SavingExecutor executor,
    WalRecorder recorder,
    SavingRequests requests,
    StoreUpkeep upkeep,
    TimeProvider time
)
{
    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    /// <summary>Applies where rows may be exported: a crash costs all commits before a recording has begun.</summary>
    static readonly TimeSpan ShortInterval = TimeSpan.FromMilliseconds(100);

    readonly Dictionary<string, SavingState> _states = [];
    readonly List<RunningJob> _jobs = [];
    readonly List<(string Cluster, TaskCompletionSource Done)> _waiting = [];
    (bool IsFetching, bool IsDecoding) _load;
    TimeSpan _sharedAt;

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            upkeep.RunIfDue();
            var clock = time.GetElapsedTime(0);
            await CollectAsync(clock);
            var isUrgent = false;
            foreach (var snapshot in feed.Newest.Values)
                isUrgent |= Step(snapshot, clock, stop);
            recorder.ReportDisplaced();
            await Task.Delay(isUrgent ? ShortInterval : Interval, time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        await Task.WhenAll(_jobs.Select(one => one.Result));
        _jobs.ForEach(one => one.Cancellation.Dispose());
    }

    /// <summary>
    /// Takes in what has happened since the last steps: results, requests, and the other replicas' losses.
    /// </summary>
    async Task CollectAsync(TimeSpan clock)
    {
        var ended = _jobs.Where(one => one.Result.IsCompleted).ToHashSet();
        _jobs.RemoveAll(ended.Contains);
        foreach (var (cluster, job, cancellation, run) in ended)
        {
            cancellation.Dispose();
            var result = run.IsCompletedSuccessfully ? await run : new(JobOutcome.Failed);
            _states[cluster] = SavingStateMachine.End(_states[cluster], job, result, clock);
        }
        _load = default;
        _jobs.ForEach(one => AddLoad(one.Job));
        while (requests.TryTake(out var request))
        {
            _waiting.Add(request);
            _states[request.Cluster] = SavingStateMachine.Hurry(StateOf(request.Cluster));
        }
        if (clock - _sharedAt < Interval - ShortInterval)
            return;
        _sharedAt = clock;
        losses.Synchronize();
        losses.AddShared();
        foreach (var cluster in _states.Keys.Except(feed.Newest.Keys).ToList())
            await RemoveAsync(cluster);
    }

    /// <summary>Returns true if the cluster needs its next step soon.</summary>
    bool Step(ClusterSnapshot site, TimeSpan clock, CancellationToken stop)
    {
        var (cluster, state) = (site.Cluster, StateOf(site.Cluster));
        var isAwaited = _waiting.Exists(one => one.Cluster == cluster);
        var isIdle =
            state.IsIdle
            && !CopyJobs.HasNewHistory(state, site.View, site.Branches)
            && !RevertJobs.AwaitsVerification(state, site.View, site.Branches)
            && !RestartJobs.IsDue(state, site.View, site.Branches)
            && !EarlierCopyJobs.IsDue(state, site.View, site.Branches);
        if (isIdle && !isAwaited && reader.IsQuiet(site))
            return false;
        var facts = reader.Read(site, clock) with { IsFetching = _load.IsFetching, IsDecoding = _load.IsDecoding };
        var step = SavingStateMachine.Step(state, facts);
        if (step.ReportsToLedger)
            losses.Change(cluster, ledger => SavingStateMachine.Report(step.State, facts with { Ledger = ledger }));
        _states[cluster] = step.State;
        var snapshot = site.AcrossSites();
        foreach (var job in step.Started)
            Start(job, step, snapshot, stop);
        // Its callbacks may end a recording, which takes too long for the loop.
        foreach (var job in step.Stopped)
            _ = _jobs.First(one => one.Cluster == cluster && one.Job == job).Cancellation.CancelAsync();
        recorder.Steer(step.State, snapshot);
        if (isAwaited && !SavingStateMachine.IsPending(step.State, facts))
            Answer(cluster);
        return step.Started.Count > 0 || (facts.Policy.RecordsUnreplicatedWal && facts.View.Members.Count > 1);
    }

    void Start(SavingJob job, SavingStep step, ClusterSnapshot snapshot, CancellationToken stop)
    {
        var cancellation = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var run = Task.Run(
            () => executor.RunAsync(job, step, snapshot, cancellation.Token, stop),
            CancellationToken.None
        );
        _jobs.Add(new(snapshot.Cluster, job, cancellation, run));
        AddLoad(job);
    }

    void AddLoad(SavingJob job)
    {
        _load.IsFetching |= job is SavingJob.Fetch or SavingJob.Search;
        _load.IsDecoding |= job is SavingJob.Advance { Step: RecordingStep.Decode };
    }

    /// <summary>Stops the jobs of a cluster that is no longer monitored, and forgets it once they have ended.</summary>
    async Task RemoveAsync(string cluster)
    {
        Answer(cluster);
        var running = _jobs.FindAll(one => one.Cluster == cluster);
        if (running is [])
            _states.Remove(cluster);
        await Task.WhenAll(running.Select(one => one.Cancellation.CancelAsync()));
    }

    void Answer(string cluster) => _waiting.RemoveAll(one => one.Cluster == cluster && one.Done.TrySetResult());

    SavingState StateOf(string cluster) => _states.GetValueOrDefault(cluster, SavingState.Initial);

    sealed record RunningJob(
        string Cluster,
        SavingJob Job,
        CancellationTokenSource Cancellation,
        Task<JobResult> Result
    );
}

/// <summary>Collects the <see cref="SavingFacts"/> of a cluster from memory.</summary>
internal sealed class SavingFactsReader(
    LossRegistry losses,
    FindSavingPolicy saving,
    Func<bool> isLeader,
    PlanTakeovers plans,
    DivergenceMonitor divergences
)
{
    /// <summary>Checks for a cluster that gives no reason to save anything, as thousands may.</summary>
    public bool IsQuiet(ClusterSnapshot site) =>
        site.Incidents is [] && losses.Of(site.Cluster) is [] && !saving(site.Cluster).RecordsUnreplicatedWal;

    public SavingFacts Read(ClusterSnapshot site, TimeSpan clock)
    {
        var all = site.AcrossSites();
        return new(all.View, all.Branches, losses.LedgerOf(all.Cluster), saving(all.Cluster), clock)
        {
            IsComplete = all.IsComplete,
            Site = site.Sites is null ? null : (site.View, site.IsComplete),
            IsLeader = isLeader(),
            Split = all.FindSplit(),
            Hooks = all.Protection?.Hooks ?? [],
            TakenOver = plans.Of(all.Cluster),
            Sides = divergences.DescribeReadings(site),
        };
    }
}
