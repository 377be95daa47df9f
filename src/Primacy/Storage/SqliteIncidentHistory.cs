using Microsoft.Data.Sqlite;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Timelines;
using Primacy.Topology;

namespace Primacy.Storage;

/// <summary>
/// Reads the history of incidents through separate connections, so that long reads do not delay monitoring: in WAL mode
/// readers and the writer do not block each other. See https://www.sqlite.org/wal.html.
/// </summary>
internal sealed class SqliteIncidentHistory(JournalFile file) : IIncidentHistory
{
    /// <summary>The maximum number of events, deliveries or actions in a timeline; newer ones are left out.</summary>
    const int RowsMax = 2000;

    /// <summary>
    /// The number of cluster views that are read at the beginning and at the end of an incident. Reading more takes
    /// longer than a second, so those in between are left out.
    /// </summary>
    const int ViewsAtEachEnd = 1000;

    /// <summary>The number of earlier and of later incidents of each code in which an event is searched.</summary>
    const int NeighboursMax = 100;

    public RecordedRoles Roles(string cluster, DateTimeOffset from) =>
        Read(connection => ClusterViewRows.Roles(connection, cluster, from));

    public IncidentRecord? FindIncident(string incident) =>
        Read(connection =>
            IncidentRows.Find(connection, incident) is { } found
                ? new IncidentRecord
                {
                    Incident = found,
                    NextIncidentSince = IncidentRows.NextDetectedAt(connection, found),
                    Events = EventRows.ForIncident(connection, found.Key, RowsMax),
                    Deliveries = [.. DeliveryRows.Newest(connection, found.Key, RowsMax).Reverse()],
                    AuditEntries = AuditRows.ForIncident(connection, found, RowsMax),
                }
                : null
        );

    public IncidentGroup FindGroup(Incident incident) =>
        IncidentGroup.Of(incident, Read(connection => IncidentRows.Around(connection, incident, NeighboursMax)));

    public ObservationRange ReadObservations(
        string cluster,
        DateTimeOffset from,
        DateTimeOffset until,
        Action<ClusterView> visit
    ) =>
        Read(connection =>
        {
            var times = ClusterViewRows.Times(connection, cluster, from, until);
            var omitted = Math.Max(0, times.Count - 2 * ViewsAtEachEnd);
            var selected = omitted == 0 ? times : times.Take(ViewsAtEachEnd).Concat(times.TakeLast(ViewsAtEachEnd));
            DateTimeOffset? first = null;
            foreach (var at in selected)
            {
                if (ClusterViewRows.ExactlyAt(connection, cluster, at) is not { } view)
                    continue;
                first ??= view.At;
                visit(view);
            }
            return new ObservationRange(first, omitted);
        });

    T Read<T>(Func<SqliteConnection, T> read)
    {
        file.ThrowIfUnavailable();
        return JournalReader.Read(file.Path, read);
    }
}
