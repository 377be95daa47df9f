using System.Collections.Concurrent;
using Primacy.Monitoring;

namespace Primacy.Storage;

/// <summary>
/// Accesses the state directory on a thread of its own, one call at a time. A call to a disk that hangs cannot be
/// cancelled, but its caller can stop waiting. Until it returns, all other calls fail at once.
/// </summary>
internal sealed class JournalThread : IDisposable
{
    /// <summary>Waits are counted instead of measured, so that a suspended process does not blame its disk.</summary>
    static readonly TimeSpan Step = TimeSpan.FromMilliseconds(100);

    readonly BlockingCollection<Task> _calls = [];
    readonly Lock _gate = new();
    readonly string _directory;
    volatile Task? _overdue;

    public JournalThread(string directory)
    {
        _directory = directory;
        new Thread(RunCalls) { IsBackground = true, Name = "journal" }.Start();
    }

    /// <summary>True if a call has ever been overdue, and so may have had an effect despite its error.</summary>
    public bool HasHung => _overdue is not null;

    /// <summary>Runs a call, and returns its result or throws its exception.</summary>
    /// <param name="timeout">The time after which the disk counts as hanging.</param>
    /// <param name="waitsForOutcome">True to wait beyond it, for a caller that must not act on a guess.</param>
    public T Run<T>(Func<T> call, TimeSpan timeout, bool waitsForOutcome = false)
    {
        do ThrowIfHanging();
        while (!_gate.TryEnter(Step));
        try
        {
            ThrowIfHanging();
            ObjectDisposedException.ThrowIf(_calls.IsAddingCompleted, this);
            var task = new Task<T>(call);
            _calls.Add(task);
            for (var waited = Step; Task.WaitAny([task], Step) < 0; waited += Step)
            {
                if (waited < timeout)
                    continue;
                _overdue = task;
                if (!waitsForOutcome)
                    ThrowIfHanging();
            }
            return task.GetAwaiter().GetResult();
        }
        finally
        {
            _gate.Exit();
        }
    }

    public void ThrowIfHanging()
    {
        if (_overdue is { IsCompleted: false })
            throw new JournalException($"The state directory {_directory} does not respond. Check its disk.");
    }

    public void Dispose() => _calls.CompleteAdding();

    void RunCalls()
    {
        foreach (var call in _calls.GetConsumingEnumerable())
            call.RunSynchronously(TaskScheduler.Default);
    }
}
