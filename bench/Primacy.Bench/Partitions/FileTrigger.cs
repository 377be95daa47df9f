namespace Primacy.Bench.Partitions;

/// <summary>
/// Runs an action once: at a given change of postgresql.auto.conf or of Primacy's files in a data directory, or else
/// after a time. A kill at a random time would rarely fall between two steps of the guard.
/// </summary>
internal sealed class FileTrigger : IDisposable
{
    readonly TaskCompletionSource<string?> _fired = new(TaskCreationOptions.RunContinuationsAsynchronously);
    readonly Lock _lock = new();
    readonly FileSystemWatcher _watcher;
    readonly Action _action;
    int _left;

    public FileTrigger(string directory, int? changes, Action action)
    {
        (_left, _action) = (changes ?? int.MaxValue, action);
        _watcher = new(directory) { Filters = { "postgresql.auto.conf*", "*primacy*" } };
        _watcher.Created += Count;
        _watcher.Changed += Count;
        _watcher.Renamed += Count;
        _watcher.Deleted += Count;
        _watcher.EnableRaisingEvents = true;
    }

    /// <summary>Returns the change at which the action ran; null if it ran because the time was over.</summary>
    public async Task<string?> FireWithinAsync(double seconds)
    {
        await Task.WhenAny(_fired.Task, Task.Delay(TimeSpan.FromSeconds(seconds), TimeProvider.System));
        Fire(null);
        return await _fired.Task;
    }

    public void Dispose() => _watcher.Dispose();

    void Count(object sender, FileSystemEventArgs change)
    {
        if (Interlocked.Decrement(ref _left) == 0)
            Fire($"{change.ChangeType} {change.Name}");
    }

    void Fire(string? change)
    {
        lock (_lock)
        {
            if (_fired.Task.IsCompleted)
                return;
            _action();
            _fired.SetResult(change);
        }
    }
}
