namespace Primacy.Kubernetes.Leadership;

/// <summary>The notification log of the Lease combined with local entries that have not been written yet.</summary>
internal sealed class NotificationLogCache
{
    readonly Lock _lock = new();
    readonly List<NotificationLogEntry> _proposed = [];
    readonly Dictionary<NotificationSubject, NotificationLogEntry> _unwritten = [];

    /// <summary>The time at which an entry of another replica was first seen, by the local clock.</summary>
    readonly Dictionary<NotificationSubject, (NotificationLogEntry Entry, DateTimeOffset At)> _seen = [];

    /// <summary>The entry in the Lease at the time a local entry was recorded.</summary>
    readonly Dictionary<NotificationSubject, NotificationLogEntry?> _bases = [];

    NotificationLogEntry[] _underway = [];
    NotificationLog _written = NotificationLog.Empty;

    /// <summary>Returns the latest entry. For entries of other replicas, the time is that of the local clock.</summary>
    public NotificationLogEntry? Find(NotificationSubject subject)
    {
        lock (_lock)
        {
            var written = _written.Find(subject);
            if (written is not null && _seen.TryGetValue(subject, out var seen) && seen.Entry == written)
                written = written with { At = seen.At };
            return _unwritten.GetValueOrDefault(subject) is { } recorded && !recorded.IsSupersededBy(written)
                ? recorded
                : written;
        }
    }

    public void Record(NotificationLogEntry entry)
    {
        lock (_lock)
        {
            _unwritten[entry.Subject] = entry;
            _bases[entry.Subject] = _written.Find(entry.Subject);
        }
    }

    /// <summary>
    /// Adds an entry to the next write only. A claim exists once the Lease contains it: one that was kept after a
    /// conflict would hide the claim of the replica that was first, and both would notify.
    /// </summary>
    public void Propose(NotificationLogEntry entry)
    {
        lock (_lock)
            _proposed.Add(entry);
    }

    /// <summary>Takes over the log from the Lease. Returns true if another replica has changed it.</summary>
    /// <param name="read">The log in the Lease.</param>
    /// <param name="now">The time of the response.</param>
    /// <param name="wasCurrent">
    /// Whether the Lease was also read shortly before, so that new entries were written just now. Otherwise their own
    /// time is used, unless it is in the future.
    /// </param>
    public bool ApplyRemote(NotificationLog read, DateTimeOffset now, bool wasCurrent)
    {
        lock (_lock)
        {
            NotificationLogEntry[] changed = [.. read.Entries.Values.Where(one => _written.Find(one.Subject) != one)];
            var hasChanged = changed.Length > 0 || read.Entries.Count != _written.Entries.Count;
            _written = read;
            foreach (var subject in _unwritten.Keys.Where(IsOutdated).ToArray())
                _unwritten.Remove(subject);
            foreach (var one in changed)
                _seen[one.Subject] = (one, wasCurrent || one.At > now ? now : one.At);
            foreach (var subject in _seen.Keys.Where(one => read.Find(one) is null).ToArray())
                _seen.Remove(subject);
            return hasChanged;
        }
    }

    /// <summary>
    /// Returns true if another replica has notified since a local entry was recorded whose write was delayed by a
    /// suspension or an outage. The local entry may belong to an incident that ended long ago, and would hide the
    /// current one. A leader that only takes over an entry has not notified.
    /// </summary>
    bool IsOutdated(NotificationSubject subject) =>
        _written.Find(subject) is { State: NotificationState.Delivered } delivered
        && !delivered.IsSameDelivery(_bases.GetValueOrDefault(subject))
        && delivered.By != _unwritten[subject].By;

    /// <summary>Returns the log to write; the log that was read if there is nothing to add.</summary>
    public NotificationLog Merge(DateTimeOffset now)
    {
        lock (_lock)
        {
            _underway = [.. _unwritten.Values];
            var merged = _written.With(_unwritten.Values.Concat(_proposed), now);
            _proposed.Clear();
            return merged;
        }
    }

    /// <summary>Removes the entries that were written. Entries recorded in the meantime remain.</summary>
    public void MarkWritten(NotificationLog log)
    {
        lock (_lock)
        {
            _written = log;
            foreach (var entry in _underway.Where(one => _unwritten.GetValueOrDefault(one.Subject) == one))
                _unwritten.Remove(entry.Subject);
        }
    }
}
