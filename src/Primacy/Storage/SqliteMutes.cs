using System.Text.Json;
using Microsoft.Data.Sqlite;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Notifications.Muting;

namespace Primacy.Storage;

/// <summary>
/// Stores silences, acknowledgements and maintenance windows, each in one transaction with its audit log entry and the
/// release of muted deliveries.
/// </summary>
internal sealed class SqliteMutes(JournalFile file, TimeProvider time) : IMuteStore
{
    public Mutes Load() => file.Read(MuteRows.Read);

    public void Merge(Mutes changes, IReadOnlyList<AuditEntry> entries) =>
        file.Write(connection =>
        {
            foreach (var silence in changes.Silences)
                MuteRows.Write(connection, silence);
            foreach (var acknowledgement in changes.Acknowledgements)
                MuteRows.Write(connection, acknowledgement);
            foreach (var window in changes.Windows)
                MuteRows.Write(connection, window);
            foreach (var entry in entries)
                AuditRows.Insert(connection, entry);
            SqliteDeliveries.Release(connection, time.GetUtcNow());
        });

    public void Save(AuditEntry entry) => file.Write(connection => AuditRows.Insert(connection, entry));

    public IReadOnlyList<AuditEntry> ReadAudit(long? before, int limit) =>
        file.Read(connection => AuditRows.Newest(connection, before, limit));
}

/// <summary>Reads and writes silences, acknowledgements and maintenance windows.</summary>
internal static class MuteRows
{
    public static void Write(SqliteConnection connection, Silence silence) =>
        connection.Execute(
            $"""
            INSERT INTO silence (id, starts_at, ends_at, created_at, created_by,
                comment, matchers)
            VALUES ({silence.Id}, {silence.StartsAt}, {silence.EndsAt}, {silence.CreatedAt}, {silence.CreatedBy},
                {silence.Comment}, {StoredMatcher.Write(silence.Matchers)})
            ON CONFLICT (id) DO UPDATE SET starts_at = excluded.starts_at, ends_at = excluded.ends_at
            """
        );

    public static void Write(SqliteConnection connection, Acknowledgement acknowledgement) =>
        connection.Execute(
            $"""
            INSERT INTO acknowledgement (incident, at, until,
                acknowledged_by, why, body)
            VALUES ({acknowledgement.Incident.Key}, {acknowledgement.At}, {acknowledgement.Until},
                {acknowledgement.By}, {acknowledgement.Reason}, {StoredIncident.Write(acknowledgement.Incident)})
            ON CONFLICT (incident) DO UPDATE SET at = excluded.at, until = excluded.until,
                acknowledged_by = excluded.acknowledged_by, why = excluded.why, body = excluded.body
            """
        );

    public static void Write(SqliteConnection connection, MaintenanceWindow window) =>
        connection.Execute(
            $"""
            INSERT INTO maintenance (id, cluster, from_at, until_at, planned_by, reason)
            VALUES ({window.Id}, {window.Cluster}, {window.From}, {window.Until}, {window.By}, {window.Reason})
            ON CONFLICT (id) DO UPDATE SET from_at = excluded.from_at, until_at = excluded.until_at
            """
        );

    public static Mutes Read(SqliteConnection connection) =>
        new()
        {
            Silences = connection
                .Query(
                    """
                    SELECT id, starts_at, ends_at, created_at, created_by, comment, matchers
                    FROM silence ORDER BY created_at, id
                    """,
                    ReadSilence
                )
                .ToEquatableArray(),
            Acknowledgements = connection
                .Query(
                    "SELECT body, acknowledged_by, why, at, until FROM acknowledgement ORDER BY at, incident",
                    ReadAcknowledgement
                )
                .ToEquatableArray(),
            Windows = connection
                .Query(
                    "SELECT id, cluster, from_at, until_at, planned_by, reason FROM maintenance ORDER BY from_at, id",
                    ReadWindow
                )
                .ToEquatableArray(),
        };

    static Silence ReadSilence(SqliteDataReader row) =>
        new()
        {
            Id = row.GetString(0),
            StartsAt = row.Time(1),
            EndsAt = row.Time(2),
            CreatedAt = row.Time(3),
            CreatedBy = row.GetString(4),
            Comment = row.GetString(5),
            Matchers = StoredMatcher.Read(row.GetString(6)),
        };

    static Acknowledgement ReadAcknowledgement(SqliteDataReader row) =>
        new()
        {
            Incident = StoredIncident.Read(row.GetString(0)),
            By = row.GetString(1),
            Reason = row.GetString(2),
            At = row.Time(3),
            Until = row.Time(4),
        };

    static MaintenanceWindow ReadWindow(SqliteDataReader row) =>
        new()
        {
            Id = row.GetString(0),
            Cluster = row.GetString(1),
            From = row.Time(2),
            Until = row.Time(3),
            By = row.GetString(4),
            Reason = row.GetString(5),
        };
}

/// <summary>
/// Reads and writes the audit log. An entry is written in the transaction of its action and never changed.
/// </summary>
internal static class AuditRows
{
    public static void Insert(SqliteConnection connection, AuditEntry entry) =>
        connection.Execute(
            $"""
            INSERT INTO audit (at, actor, how, came_from,
                act, target, why)
            VALUES ({entry.At}, {entry.Actor.Name}, {entry.Actor.AuthenticatedBy}, {entry.Actor.Address},
                {entry.Action}, {entry.Target}, {entry.Reason})
            """
        );

    /// <summary>Returns the newest entries first.</summary>
    public static IReadOnlyList<AuditEntry> Newest(SqliteConnection connection, long? before, int limit) =>
        connection.Query(
            $"""
            SELECT id, at, actor, how, came_from, act, target, why FROM audit
            WHERE id < {before ?? long.MaxValue} ORDER BY id DESC LIMIT {limit}
            """,
            Read
        );

    /// <summary>
    /// Returns the actions on an incident and the reloads and the reports of hooks while it was open, in order.
    /// Repairs may end after the incident, because they are verified afterwards, and an undo follows the end of a
    /// loss.
    /// </summary>
    public static IReadOnlyList<AuditEntry> ForIncident(SqliteConnection connection, Incident incident, int limit) =>
        connection.Query(
            $"""
            SELECT id, at, actor, how, came_from, act, target, why FROM audit
            WHERE at >= {incident.Since}
                AND ({incident.ResolvedAt} IS NULL OR at <= {incident.ResolvedAt} OR act GLOB 'repair.*'
                    OR act GLOB 'merge.*' OR act GLOB 'loss.*')
                AND (target = {incident.Key} OR act = 'configuration.reload'
                    OR (target = {incident.Cluster}
                        AND act IN ({AuditEntry.RescueAction}, {AuditEntry.CatchUpAction}, {AuditEntry.HoldAction})
                        AND ({incident.ResolvedAt} IS NULL OR at <= {incident.ResolvedAt})))
            ORDER BY id LIMIT {limit}
            """,
            Read
        );

    static AuditEntry Read(SqliteDataReader row) =>
        new(
            row.Time(1),
            new Actor(row.GetString(2), row.GetString(3), row.GetString(4)),
            row.GetString(5),
            row.GetString(6),
            row.Text(7)
        )
        {
            Id = row.GetInt64(0),
        };
}

internal sealed record StoredMatcher(string Name, string Value, bool IsRegex, bool IsEqual)
{
    public static string Write(EquatableArray<Matcher> matchers) =>
        JsonSerializer.Serialize(matchers.ToStored(), StorageJson.Default.IReadOnlyListStoredMatcher);

    public static EquatableArray<Matcher> Read(string json) =>
        JsonSerializer.Deserialize(json, StorageJson.Default.IReadOnlyListStoredMatcher)?.ToMatchers()
        ?? throw new FormatException("the matchers of a silence are null");
}
