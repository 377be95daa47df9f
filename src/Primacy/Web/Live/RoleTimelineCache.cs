using System.Collections.Concurrent;
using Primacy.Monitoring;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>Caches diagrams of roles over the last hours for a few seconds, for all clients.</summary>
internal sealed class RoleTimelineCache(RoleHistory history, TimeProvider time)
{
    static readonly TimeSpan KeptFor = TimeSpan.FromSeconds(15);

    readonly RoleHistoryCache _past = new(history, time);
    readonly ConcurrentDictionary<(string Cluster, int Hours), CachedTimeline> _cached = new();

    /// <summary>Returns the diagram. A change in the newest observation invalidates the cache.</summary>
    public RoleTimeline Get(string cluster, int hours, TimeSpan gapMax, ClusterSnapshot? newest)
    {
        var seen = newest is null ? null : ClusterRoles.FromView(newest.View);
        foreach (var (key, old) in _cached.Where(one => time.GetElapsedTime(one.Value.At) >= KeptFor))
            _cached.TryRemove(new KeyValuePair<(string, int), CachedTimeline>(key, old));
        if (_cached.TryGetValue((cluster, hours), out var known) && known.Members == (seen?.Members ?? []))
            return known.Timeline;
        var now = time.GetUtcNow();
        var read = Read(cluster, now.AddHours(-hours));
        var past = read ?? new RecordedRoles([], IsTruncated: true);
        // The newest observation is shown even if the journal could not be written.
        if (seen is not null && (past.Observations is not [.., var last] || last.At < seen.At))
            past = past with { Observations = [.. past.Observations, seen] };
        var timeline = RoleTimeline.Of(cluster, past, hours, (now, gapMax));
        if (read is null)
            return timeline with { Note = "The history is being read for other pages; reload to see it." };
        _cached[(cluster, hours)] = new CachedTimeline(time.GetTimestamp(), seen?.Members ?? [], timeline);
        return timeline;
    }

    /// <summary>
    /// If the journal cannot be read, only the newest observation is drawn; the error is reported elsewhere.
    /// </summary>
    RecordedRoles? Read(string cluster, DateTimeOffset from)
    {
        try
        {
            return _past.Get(cluster, from);
        }
        catch (JournalException)
        {
            return new RecordedRoles([], IsTruncated: true);
        }
    }

    sealed record CachedTimeline(long At, EquatableArray<InstanceRole> Members, RoleTimeline Timeline);
}

/// <summary>
/// Caches the history of clusters whose pages are open. Reading a day takes half a second, so it is read once and then
/// only extended. One cluster is read at a time, so that many open pages queue up instead of overloading the disk.
/// </summary>
internal sealed class RoleHistoryCache(RoleHistory history, TimeProvider time)
{
    /// <summary>The time after which an unused history is dropped.</summary>
    static readonly TimeSpan KeptFor = TimeSpan.FromMinutes(2);

    /// <summary>
    /// The time after which everything is read again: if the clock was set back, new observations are older than known
    /// ones.
    /// </summary>
    static readonly TimeSpan ReadAgainAfter = TimeSpan.FromMinutes(10);

    /// <summary>The longest time that a page waits for its turn; after that it shows only the present.</summary>
    static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(2);

    readonly Lock _reading = new();
    readonly Dictionary<string, CachedHistory> _cached = [];

    /// <summary>
    /// Returns the observations since a given time, oldest first; null if other pages kept the history busy.
    /// </summary>
    public RecordedRoles? Get(string cluster, DateTimeOffset from)
    {
        if (!_reading.TryEnter(WaitMax))
            return null;
        try
        {
            Forget();
            var past = Read(cluster, from);
            return past with { Observations = [.. past.Observations.SkipWhile(observation => observation.At < from)] };
        }
        finally
        {
            _reading.Exit();
        }
    }

    RecordedRoles Read(string cluster, DateTimeOffset from)
    {
        var now = time.GetTimestamp();
        if (
            _cached.TryGetValue(cluster, out var known)
            && known.From <= from
            && known.Past.Observations is [.., var last]
            && time.GetElapsedTime(known.ReadAt, now) < ReadAgainAfter
        )
        {
            // The newest known observation may have been updated.
            var news = history(cluster, last.At);
            var observations = known
                .Past.Observations.SkipLast(1)
                .Concat(news.Observations)
                .TakeLast(RecordedRoles.ObservationsMax);
            var isTruncated =
                news.IsTruncated
                || known.Past.IsTruncated
                || known.Past.Observations.Count + news.Observations.Count > RecordedRoles.ObservationsMax;
            _cached[cluster] = known with
            {
                Past = new RecordedRoles(Shared(observations), isTruncated),
                AskedAt = now,
            };
        }
        else
        {
            var past = history(cluster, from);
            _cached[cluster] = new CachedHistory(from, new(Shared(past.Observations), past.IsTruncated), now, now);
        }
        return _cached[cluster].Past;
    }

    void Forget()
    {
        foreach (var (cluster, known) in _cached)
            if (time.GetElapsedTime(known.AskedAt) >= KeptFor)
                _cached.Remove(cluster);
    }

    /// <summary>Shares equal lists: most observations show the same as the one before.</summary>
    static List<ClusterRoles> Shared(IEnumerable<ClusterRoles> observations)
    {
        var shared = new List<ClusterRoles>();
        foreach (var observation in observations)
            shared.Add(
                shared is [.., var last] && last.Members == observation.Members
                    ? last with
                    {
                        At = observation.At,
                    }
                    : observation
            );
        return shared;
    }

    sealed record CachedHistory(DateTimeOffset From, RecordedRoles Past, long ReadAt, long AskedAt);
}

/// <summary>Returns the observed role of every instance of a cluster since a given time.</summary>
internal delegate RecordedRoles RoleHistory(string cluster, DateTimeOffset from);
