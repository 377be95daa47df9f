using System.Text.Json;
using Microsoft.Data.Sqlite;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Monitoring;
using Primacy.Notifications.Pipeline;
using Primacy.Timelines;
using Primacy.Topology;

namespace Primacy.Storage;

/// <summary>The journal in a SQLite file of the state directory. Thread-safe.</summary>
internal sealed class SqliteJournal(JournalFile file, TimeProvider time) : IJournal, ILossStore, IDisposable
{
    Routing _routing = Routing.None;
    long _prunedAt = long.MinValue;
    long _appends;

    public SqliteDeliveries Deliveries { get; } = new(file, time);

    /// <summary>Silences, acknowledgements, maintenance windows and the audit log.</summary>
    public SqliteMutes Mutes { get; } = new(file, time);

    public SqliteIncidentHistory History { get; } = new(file);

    public SqliteExpectedMembership ExpectedMembership { get; } = new(file);

    public SqliteRepairs Repairs { get; } = new(file);

    public SqliteDivergences Divergences { get; } = new(file);

    public JournalFile File => file;

    /// <summary>
    /// Selects the receivers of each event. Must be set before the first append and after each reload.
    /// </summary>
    public Routing Routing
    {
        get => Volatile.Read(ref _routing);
        set => Volatile.Write(ref _routing, value);
    }

    /// <inheritdoc cref="JournalFile.Open"/>
    public static SqliteJournal Open(string directory, TimeProvider time) => new(JournalFile.Open(directory), time);

    public ClusterState Load(string cluster) =>
        file.Read(connection => new ClusterState(
            LastKnownClusterRows.Read(connection, cluster),
            IncidentRows.Open(connection, cluster)
        ));

    public ClusterView? LoadView(string cluster) =>
        file.Read(connection => ClusterViewRows.At(connection, cluster, DateTimeOffset.MaxValue).View);

    public void Append(
        string cluster,
        LastKnownCluster lastKnown,
        EquatableArray<Incident> open,
        EquatableArray<IncidentEvent> events,
        ClusterView? view = null
    )
    {
        var now = time.GetUtcNow();
        var routing = Routing;
        var isPruning = IsPruningDue();
        file.Write(connection =>
        {
            LastKnownClusterRows.Write(connection, cluster, lastKnown, now);
            IncidentRows.Write(connection, cluster, open, events);
            if (view is not null)
                ClusterViewRows.Insert(connection, view);
            foreach (var incidentEvent in events)
                Insert(connection, incidentEvent, routing, now);
            if (isPruning)
                JournalRetention.Apply(connection, now);
            else if (++_appends % JournalRetention.AppendsBetweenViewDeletions == 0)
                JournalRetention.DeleteViews(connection, now, JournalRetention.ViewBytesMax);
        });
        if (routing.Receivers.Count > 0 && events.Any(e => e.IsNotified))
            Deliveries.Announce();
    }

    /// <summary>Writes an event that does not change the state of its incident, with its deliveries.</summary>
    public void Append(IncidentEvent incidentEvent)
    {
        var now = time.GetUtcNow();
        var routing = Routing;
        file.Write(connection =>
        {
            var id = EventRows.Insert(connection, incidentEvent);
            SqliteDeliveries.Insert(connection, id, incidentEvent, routing, now);
        });
        if (routing.Receivers.Count > 0)
            Deliveries.Announce();
    }

    public IReadOnlyList<Incident> LoadLosses() => file.Read(IncidentRows.Losses);

    public BranchTracker? LoadBranches(string cluster) =>
        file.Read(connection =>
            connection.Query($"SELECT body FROM branch WHERE cluster = {cluster}", row => row.GetString(0))
                is [var body]
                ? JsonSerializer.Deserialize(body, StorageJson.Default.StoredBranchTracker)?.ToTracker()
                : null
        );

    public void SaveBranches(string cluster, BranchTracker branches)
    {
        var body = JsonSerializer.Serialize(branches.ToStored(), StorageJson.Default.StoredBranchTracker);
        file.Write(connection =>
        {
            connection.Execute($"DELETE FROM branch WHERE cluster = {cluster}");
            if (!branches.IsDerivable)
                connection.Execute($"INSERT INTO branch (cluster, body) VALUES ({cluster}, {body})");
        });
    }

    public void Append(LossChange change)
    {
        file.Write(connection =>
        {
            IncidentRows.WriteLoss(connection, change.Incident);
            if (change.Event is { } incidentEvent)
                Insert(connection, incidentEvent, Routing, time.GetUtcNow());
        });
        if (change.Event is { IsNotified: true })
            Deliveries.Announce();
    }

    /// <summary>Returns the incidents that match a filter, newest first.</summary>
    public IReadOnlyList<Incident> Incidents(IncidentFilter filter, int limit, string? after = null) =>
        file.Read(connection => IncidentRows.Newest(connection, filter, limit, after));

    /// <summary>A loss does not count, because it stays until it is merged or dismissed.</summary>
    public IReadOnlyList<string> ClustersWithOpenIncidents() =>
        file.Read(connection =>
            connection.Query(
                $"SELECT DISTINCT cluster FROM incident WHERE open_position IS NOT NULL AND code <> 'lost-commits'",
                row => row.GetString(0)
            )
        );

    public Incident? Incident(string key) => file.Read(connection => IncidentRows.Find(connection, key));

    /// <summary>Returns the state of a cluster at a point in time.</summary>
    public HistoricalView ViewAt(string cluster, DateTimeOffset at) =>
        file.Read(connection => ClusterViewRows.At(connection, cluster, at));

    public void Dispose() => file.Dispose();

    void Insert(SqliteConnection connection, IncidentEvent incidentEvent, Routing routing, DateTimeOffset now)
    {
        if (file.HasHung && EventRows.Contains(connection, incidentEvent))
            return;
        var id = EventRows.Insert(connection, incidentEvent);
        if (incidentEvent.IsNotified)
            SqliteDeliveries.Insert(connection, id, incidentEvent, routing, now);
    }

    bool IsPruningDue()
    {
        var now = time.GetTimestamp();
        var last = Volatile.Read(ref _prunedAt);
        return (last == long.MinValue || time.GetElapsedTime(last, now) >= JournalRetention.Interval)
            && Interlocked.CompareExchange(ref _prunedAt, now, last) == last;
    }
}
