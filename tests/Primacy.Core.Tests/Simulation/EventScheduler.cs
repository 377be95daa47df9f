namespace Primacy.Simulation;

/// <summary>
/// Runs actions in the order of a simulated clock; simultaneous ones in the order in which they were scheduled.
/// </summary>
sealed class EventScheduler(int seed)
{
    /// <summary>Time and order share one number, which is faster to compare than a pair.</summary>
    const int OrderBits = 24;

    readonly PriorityQueue<Action, long> _due = new();
    long _order;

    public Random Random { get; } = new(seed);

    public long NowMilliseconds { get; private set; }

    public void After(long milliseconds, Action action) =>
        _due.Enqueue(action, ((NowMilliseconds + milliseconds) << OrderBits) | _order++);

    /// <summary>Schedules an action at a random time within a range.</summary>
    public void Within(long fromMilliseconds, long toMilliseconds, Action action) =>
        After(Random.NextInt64(fromMilliseconds, toMilliseconds), action);

    /// <summary>Schedules an action periodically, starting after one period.</summary>
    public void Every(long milliseconds, Action action)
    {
        After(milliseconds, Again);

        void Again()
        {
            action();
            After(milliseconds, Again);
        }
    }

    public bool Chance(double probability) => Random.NextDouble() < probability;

    /// <summary>Returns a random item, or null if there is none.</summary>
    public T? Any<T>(IEnumerable<T> among)
        where T : class
    {
        T[] all = [.. among];
        return all.Length == 0 ? null : all[Random.Next(all.Length)];
    }

    public void Run(long untilMilliseconds, Func<bool>? isOver = null)
    {
        while (
            isOver?.Invoke() is not true
            && _due.TryDequeue(out var action, out var key)
            && key >> OrderBits <= untilMilliseconds
        )
        {
            NowMilliseconds = key >> OrderBits;
            action();
        }
    }
}
