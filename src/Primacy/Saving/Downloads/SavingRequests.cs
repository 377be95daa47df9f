using System.Collections.Concurrent;

namespace Primacy.Saving.Downloads;

/// <summary>The downloads that wait until the copies of a cluster are fetched and decoded.</summary>
internal sealed class SavingRequests
{
    readonly ConcurrentQueue<(string Cluster, TaskCompletionSource Done)> _new = new();

    public Task AddAsync(string cluster)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _new.Enqueue((cluster, done));
        return done.Task;
    }

    public bool TryTake(out (string Cluster, TaskCompletionSource Done) request) => _new.TryDequeue(out request);
}
