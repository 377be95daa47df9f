using System.Collections.Concurrent;

namespace Primacy.Repair;

/// <summary>Passes the runs that are written down to the workers of their clusters.</summary>
internal sealed class ApprovedPlans
{
    readonly ConcurrentDictionary<string, PlanRun> _waiting = new();
    TaskCompletionSource _news = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The runs that no worker has taken yet.</summary>
    public IEnumerable<PlanRun> Waiting => _waiting.Values;

    public void Add(PlanRun run)
    {
        _waiting[run.Record.Cluster] = run;
        Signal();
    }

    /// <summary>Returns the run that the worker of a cluster has not taken yet; null if there is none.</summary>
    public PlanRun? Find(string cluster) => _waiting.GetValueOrDefault(cluster);

    public void Remove(PlanRun run) => _waiting.TryRemove(new(run.Record.Cluster, run));

    /// <summary>Completes when a run is added, or an effect of one has ended.</summary>
    public Task NextNews() => Volatile.Read(ref _news).Task;

    public void Signal() =>
        Interlocked.Exchange(ref _news, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
