using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Follows the WAL senders of a server from one reading to the next. The time of a reply is from the standby's clock,
/// so only its changes count.
/// </summary>
internal sealed class SenderTracker(TimeProvider time)
{
    Dictionary<int, Sender> _previous = [];
    Dictionary<int, Sender> _current = [];
    Lsn? _synchronousSince;

    /// <summary>Adds a sender to the reading, and returns the seconds for which its reply has not changed.</summary>
    public double? Add(int process, string? syncState, DateTimeOffset? repliedAt)
    {
        var isSilent = _previous.TryGetValue(process, out var known) && known.RepliedAt == repliedAt;
        var seenAt = isSilent ? known.SeenAt : time.GetTimestamp();
        _current[process] = new(syncState is "sync" or "quorum", repliedAt, seenAt);
        // Rounded, so that a link that has not changed otherwise stays equal.
        return repliedAt is null ? null : Math.Floor(time.GetElapsedTime(seenAt).TotalSeconds / 5) * 5;
    }

    /// <summary>Ends a reading, and returns <see cref="ServerSetup.SynchronousSince"/>.</summary>
    public Lsn Complete(Lsn position)
    {
        if (!Synchronous(_current).Any())
            _synchronousSince = null;
        else if (!Synchronous(_current).SequenceEqual(Synchronous(_previous)))
            _synchronousSince = position;
        (_previous, _current) = (_current, _previous);
        _current.Clear();
        return _synchronousSince ?? default;
    }

    static IEnumerable<int> Synchronous(Dictionary<int, Sender> senders) =>
        senders.Where(sender => sender.Value.IsSynchronous).Select(sender => sender.Key).Order();

    readonly record struct Sender(bool IsSynchronous, DateTimeOffset? RepliedAt, long SeenAt);
}
