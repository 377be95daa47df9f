using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Primacy.Files;
using Primacy.Ledger;
using Primacy.Sites;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Keeps the links between the sites of each database. After a promotion no server shows them any more, so they are in
/// a file, which also outlasts a damaged journal. Thread-safe.
/// </summary>
/// <param name="mayBeDiscovered">Checks whether Kubernetes may have a cluster that is not monitored yet.</param>
internal sealed partial class SiteRegistry(
    string stateDirectory,
    Func<string, bool> mayBeDiscovered,
    SnapshotFeed feed,
    IServerLookup lookup,
    TimeProvider time,
    ILogger<SiteRegistry> logger
)
{
    /// <summary>A search reads the views of all clusters.</summary>
    static readonly TimeSpan SearchInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>The time after the start in which a site that is not monitored may still be discovered.</summary>
    static readonly TimeSpan DiscoveryTime = TimeSpan.FromMinutes(1);

    readonly string _file = Path.Combine(stateDirectory, "sites");
    readonly long _startedAt = time.GetTimestamp();
    readonly ConcurrentDictionary<string, long> _searchedAt = new();
    readonly Lock _gate = new();
    volatile ILookup<SystemIdentifier, SiteLink>? _links;
    volatile bool _isUnwritten;

    /// <summary>The pairs that the configuration declares to be separate.</summary>
    public EquatableArray<SiteSeparation> Separations { get; set; }

    ILookup<SystemIdentifier, SiteLink> Links => _links ?? Load();

    /// <summary>Returns the newest checks of the other sites of a cluster; null if it never had any.</summary>
    public OtherSites? Find(string cluster, SystemIdentifier? system, BranchTracker branches)
    {
        if (system is not { } own || !Links.Contains(own))
            return null;
        SiteLink[] links = [.. Links[own]];
        if (SiteLink.FindSites(cluster, links, []) is not [_, ..] all)
            return null;
        var related = SiteLink.FindSites(cluster, links, Separations);
        return new([.. related.Select(name => Read(name, own)).OfType<OtherSite>()])
        {
            Separate = [.. all.Except(related)],
            Writers = [.. branches.Branches.Select(one => one.Instance)],
        };
    }

    /// <summary>Links a declared standby cluster to the cluster that it follows, unless they are linked.</summary>
    public void Search(ClusterView follower)
    {
        if (_searchedAt.TryGetValue(follower.Cluster, out var last) && time.GetElapsedTime(last) < SearchInterval)
            return;
        _searchedAt[follower.Cluster] = time.GetTimestamp();
        var link = SiteLink.Find(follower, feed.Newest.Values.Select(one => one.View));
        if (link is not null && !Links[link.System].Contains(link))
            Add(link);
        else if (_isUnwritten)
            Write();
    }

    /// <summary>Returns null for a cluster that is no longer monitored, or is another database by now.</summary>
    OtherSite? Read(string name, SystemIdentifier system)
    {
        if (lookup.FindCluster(name) is null)
            return time.GetElapsedTime(_startedAt) < DiscoveryTime && mayBeDiscovered(name) ? new(name, null) : null;
        if (feed.Newest.GetValueOrDefault(name) is not { IsComplete: true } snapshot)
            return new(name, null);
        return (snapshot.View.System ?? system) == system
            ? new(name, snapshot.View, snapshot.Succession.Undisputed)
            : null;
    }

    void Add(SiteLink link)
    {
        lock (_gate)
            _links = Links.SelectMany(same => same).Append(link).ToLookup(one => one.System);
        LogLinked(link.Follower, link.Source);
        Write();
    }

    void Write()
    {
        lock (_gate)
        {
            try
            {
                var lines = Links.SelectMany(same => same).Select(one => $"{one.Follower} {one.Source} {one.System}\n");
                DurableFile.Write(_file, Encoding.UTF8.GetBytes(string.Concat(lines)));
                _isUnwritten = false;
            }
            catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
            {
                if (!_isUnwritten)
                    LogUnwritten(_file, fault.Message);
                _isUnwritten = true;
            }
        }
    }

    ILookup<SystemIdentifier, SiteLink> Load()
    {
        lock (_gate)
            return _links ??= ReadLines().Select(Parse).OfType<SiteLink>().ToLookup(one => one.System);
    }

    string[] ReadLines()
    {
        try
        {
            return File.Exists(_file) ? File.ReadAllLines(_file) : [];
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            LogUnread(_file, fault.Message);
            return [];
        }
    }

    SiteLink? Parse(string line)
    {
        if (
            line.Split(' ') is [var follower, var source, var number]
            && ulong.TryParse(number, CultureInfo.InvariantCulture, out var system)
        )
            return new(follower, source, new(system));
        LogUnread(_file, "a line is not 'FOLLOWER SOURCE SYSTEM_IDENTIFIER'");
        return null;
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: follows {Source}, so they are sites of one database"
    )]
    partial void LogLinked(string cluster, string source);

    [LoggerMessage(Level = LogLevel.Error, Message = "Writing the sites to {File} failed, will retry: {Reason}")]
    partial void LogUnwritten(string file, string reason);

    [LoggerMessage(Level = LogLevel.Error, Message = "Reading the sites from {File} failed: {Reason}")]
    partial void LogUnread(string file, string reason);
}
