using System.Text.Json;
using Microsoft.Data.Sqlite;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Notifications;
using Primacy.Notifications.Pipeline;

namespace Primacy.Storage;

/// <summary>Stores deliveries, which are created in the transaction of their event.</summary>
internal sealed class SqliteDeliveries(JournalFile file, TimeProvider time) : IDeliveryStore
{
    /// <summary>The number of earlier notifications with which a change of a split is compared.</summary>
    const int ComparedMax = 5;

    public event Action? Added;

    public static void Insert(
        SqliteConnection connection,
        long eventId,
        IncidentEvent incidentEvent,
        Routing routing,
        DateTimeOffset now
    )
    {
        var notified =
            incidentEvent.Kind is IncidentEventKind.Resolved ? ReceiversOf(connection, incidentEvent.Incident.Key) : [];
        foreach (var receiver in routing.ReceiversOf(incidentEvent, notified))
        {
            if (TryCompleteFence(connection, receiver, eventId, incidentEvent, now))
                continue;
            if (FindDueTime(connection, receiver, incidentEvent, now) is not { } due)
                continue;
            // Muted deliveries of this incident are evaluated again: a newer event replaces them, or the incident has
            // ended.
            connection.Execute(
                $"""
                UPDATE delivery SET next_attempt = {now}, muted_by = NULL
                WHERE receiver = {receiver} AND incident = {incidentEvent.Incident.Key} AND outcome IS NULL
                    AND held_by IS NOT NULL
                """
            );
            // A delayed notification is replaced by one that has the same findings or newer ones, and delays no other.
            var replaced = connection.Execute(
                $"""
                UPDATE delivery SET event = {eventId}, created_at = {now}
                WHERE id = (SELECT max(id) FROM delivery
                            WHERE receiver = {receiver} AND incident = {incidentEvent.Incident.Key})
                    AND outcome IS NULL AND attempts = 0 AND held_by IS NULL AND next_attempt > max(created_at, {now})
                    AND (SELECT at FROM event WHERE id = delivery.event) <= {incidentEvent.Incident.LastSeen}
                """
            );
            connection.Execute(
                $"""
                UPDATE delivery SET next_attempt = min(next_attempt, {due})
                WHERE receiver = {receiver} AND incident = {incidentEvent.Incident.Key} AND outcome IS NULL
                    AND attempts = 0
                """
            );
            if (replaced > 0)
                continue;
            connection.Execute(
                $"""
                INSERT INTO delivery (event, incident, receiver, created_at, next_attempt)
                VALUES ({eventId}, {incidentEvent.Incident.Key}, {receiver}, {now}, {due})
                """
            );
        }
    }

    public void Announce() => Added?.Invoke();

    /// <summary>A damaged delivery is abandoned, since it would hold up all others.</summary>
    public IReadOnlyList<Delivery> NextPerIncident(string receiver, int limit)
    {
        var damaged = new List<long>();
        var next = file.Query(
            $"""
            SELECT d.id, d.receiver, d.created_at, d.attempts, d.next_attempt, e.kind, e.at, e.body, d.held_by
            FROM delivery d JOIN event e ON e.id = d.event
            WHERE d.receiver = {receiver} AND d.outcome IS NULL AND NOT EXISTS (
                SELECT 1 FROM delivery earlier
                WHERE earlier.receiver = d.receiver AND earlier.incident = d.incident
                    AND earlier.outcome IS NULL AND earlier.id < d.id)
            ORDER BY d.next_attempt, d.id LIMIT {limit}
            """,
            row =>
            {
                try
                {
                    return ReadPending(row);
                }
                catch (Exception fault) when (fault is JsonException or FormatException)
                {
                    damaged.Add(row.GetInt64(0));
                    return null;
                }
            }
        );
        damaged.ForEach(id => Abandon(id, "was not notified, because the entry in the journal is damaged"));
        return damaged.Count == 0 ? [.. next.OfType<Delivery>()] : NextPerIncident(receiver, limit);
    }

    public DeliveryBacklog Pending(string receiver) =>
        file.Query(
            $"""
            SELECT count(*), min(created_at) FROM delivery
            WHERE receiver = {receiver} AND outcome IS NULL AND (held_by IS NULL OR next_attempt <= {time.GetUtcNow()})
            """,
            row => new DeliveryBacklog(row.GetInt32(0), row.TimeOrNull(1))
        )[0];

    /// <summary>Returns the records of deliveries, newest first.</summary>
    /// <param name="incident">The key of an incident; null for all.</param>
    /// <param name="before">Returns only records with a smaller ID; null to start with the newest.</param>
    public IReadOnlyList<DeliveryRecord> Records(string? incident, int limit, long? before = null) =>
        file.Read(connection => DeliveryRows.Newest(connection, incident, limit, before));

    public IReadOnlyList<(Delivery, DateTimeOffset)> LastDelivered(string receiver) =>
        file.Query(
            $"""
            SELECT max(d.id), d.receiver, d.created_at, d.attempts, d.next_attempt, e.kind, e.at, i.body,
                d.settled_at
            FROM incident i JOIN delivery d ON d.incident = i.key JOIN event e ON e.id = d.event
            WHERE (i.open_position IS NOT NULL OR i.resolved_at > {time.GetUtcNow() - RepeatScheduler.ResolvedFor})
                AND d.receiver = {receiver} AND d.outcome = 'delivered'
            GROUP BY i.key
            """,
            row => (DeliveryRows.Delivery(row), row.Time(8))
        );

    public Delivery? Refresh(Delivery delivery)
    {
        var open = file.Query(
            $"SELECT body FROM incident WHERE key = {delivery.Event.Incident.Key} AND open_position IS NOT NULL",
            IncidentRows.Read
        );
        return open is [var incident] ? delivery with { Event = delivery.Event with { Incident = incident } } : null;
    }

    public IReadOnlyList<Delivery> Pending(string receiver, string incident) =>
        file.Query(
            $"""
            SELECT d.id, d.receiver, d.created_at, d.attempts, d.next_attempt, e.kind, e.at, e.body, d.held_by
            FROM delivery d JOIN event e ON e.id = d.event
            WHERE d.receiver = {receiver} AND d.incident = {incident} AND d.outcome IS NULL ORDER BY d.id
            """,
            ReadPending
        );

    public bool WasNotified(string receiver, string incident) =>
        file.Query(
            $"""
            SELECT 1 FROM event e JOIN delivery d ON d.event = e.id
            WHERE e.incident = {incident} AND e.kind IN ('Fired', 'Changed')
                AND d.receiver = {receiver} AND d.outcome = 'delivered' LIMIT 1
            """,
            _ => true
        )
            is [true];

    public IReadOnlyList<Incident> Delivered(string receiver, string incident) =>
        file.Query(
            $"""
            SELECT e.body FROM event e JOIN delivery d ON d.event = e.id
            WHERE e.incident = {incident} AND e.kind IN ('Fired', 'Changed')
                AND d.receiver = {receiver} AND d.outcome = 'delivered' ORDER BY d.id
            """,
            IncidentRows.Read
        );

    public void Hold(long id, DateTimeOffset until, string reason) =>
        file.Execute(
            $"""
            UPDATE delivery SET next_attempt = {until}, held_by = {reason}, muted_by = {reason}
            WHERE id = {id} AND NOT EXISTS (
                SELECT 1 FROM delivery newer
                WHERE newer.receiver = delivery.receiver AND newer.incident = delivery.incident
                    AND newer.outcome IS NULL AND newer.id > delivery.id)
            """
        );

    public void Release() => file.Write(connection => Release(connection, time.GetUtcNow()));

    /// <summary>
    /// Makes muted deliveries due again. Their held_by stays set, because of several held deliveries only the newest is
    /// worth sending.
    /// </summary>
    public static void Release(SqliteConnection connection, DateTimeOffset now) =>
        connection.Execute(
            $"""
            UPDATE delivery SET next_attempt = {now}, muted_by = NULL WHERE outcome IS NULL AND held_by IS NOT NULL
            """
        );

    public void MarkDelivered(long id) => Settle(id, "delivered", null);

    public void MarkDeliveredBy(long id, string by) => Settle(id, "delivered", $"sent by {by}");

    public void Abandon(long id, string reason) => Settle(id, "abandoned", reason);

    /// <summary>Does not count an attempt, because none was made.</summary>
    public void Mute(long id, string reason) =>
        file.Execute(
            $"""
            UPDATE delivery SET outcome = 'abandoned', settled_at = {time.GetUtcNow()}, muted_by = {reason}
            WHERE id = {id}
            """
        );

    public void ScheduleRetry(long id, DateTimeOffset until, string reason) =>
        file.Execute(
            $"""
            UPDATE delivery
            SET attempts = attempts + 1, next_attempt = {until}, fault = {reason}, muted_by = NULL
            WHERE id = {id}
            """
        );

    void Settle(long id, string outcome, string? reason)
    {
        var now = time.GetUtcNow();
        file.Execute(
            $"""
            UPDATE delivery
            SET outcome = {outcome}, settled_at = {now}, attempts = attempts + 1, fault = coalesce({reason}, fault),
                muted_by = NULL,
                told_at = CASE WHEN {outcome} = 'delivered' THEN coalesce(told_at, {now}) ELSE told_at END
            WHERE id = {id}
            """
        );
    }

    static Delivery ReadPending(SqliteDataReader row) => DeliveryRows.Delivery(row) with { HeldBy = row.Text(8) };

    /// <summary>Replaces the delayed report of the same fence; false if none is waiting.</summary>
    static bool TryCompleteFence(
        SqliteConnection connection,
        string receiver,
        long eventId,
        IncidentEvent change,
        DateTimeOffset now
    )
    {
        if (!SplitUpdates.AppliesTo(change) || change.Incident.Repair is not { Phase: RepairPhase.Fenced })
            return false;
        var waiting = connection.Query(
            $"""
            SELECT d.id, e.body FROM delivery d JOIN event e ON e.id = d.event
            WHERE d.receiver = {receiver} AND d.incident = {change.Incident.Key} AND d.outcome IS NULL
                AND d.attempts = 0 AND d.held_by IS NULL AND d.next_attempt > max(d.created_at, {now})
            """,
            row => (Id: row.GetInt64(0), Split: StoredIncident.Read(row.GetString(1)))
        );
        if (waiting is not [var (id, split)] || !SplitUpdates.Completes(change, split))
            return false;
        var due = now + change.Delay;
        connection.Execute(
            $"UPDATE delivery SET event = {eventId}, created_at = {now}, next_attempt = {due} WHERE id = {id}"
        );
        return true;
    }

    /// <summary>Returns when a receiver gets an event; null if it has no news.</summary>
    static DateTimeOffset? FindDueTime(
        SqliteConnection connection,
        string receiver,
        IncidentEvent change,
        DateTimeOffset now
    )
    {
        var due = now + change.Delay;
        if (!SplitUpdates.AppliesTo(change))
            return due;
        var split = change.Incident;
        try
        {
            var earlier = connection.Query(
                $"""
                SELECT e.body, d.outcome IS NULL AND d.attempts = 0 AND d.next_attempt > max(d.created_at, {now})
                FROM delivery d JOIN event e ON e.id = d.event
                WHERE d.receiver = {receiver} AND d.incident = {split.Key} ORDER BY d.id DESC LIMIT {ComparedMax}
                """,
                row => (Split: StoredIncident.Read(row.GetString(0)), IsWaiting: row.GetBoolean(1))
            );
            var sent = earlier.Where(one => !one.IsWaiting).Select(one => one.Split).FirstOrDefault();
            return now + SplitUpdates.FindDelay(change, earlier.Select(one => one.Split).Reverse(), sent);
        }
        catch (Exception fault) when (fault is JsonException or FormatException)
        {
            // A superfluous notification is better than a missing one.
            return due;
        }
    }

    static HashSet<string> ReceiversOf(SqliteConnection connection, string key) =>
        [
            .. connection.Query(
                $"SELECT DISTINCT receiver FROM delivery WHERE incident = {key}",
                row => row.GetString(0)
            ),
        ];
}

internal static class DeliveryRows
{
    public static Delivery Delivery(SqliteDataReader row) =>
        new()
        {
            Id = row.GetInt64(0),
            Receiver = row.GetString(1),
            CreatedAt = row.Time(2),
            Attempts = row.GetInt32(3),
            NextAttempt = row.Time(4),
            Event = EventRows.Read(row, 5),
        };

    /// <summary>Returns the records of deliveries, newest first.</summary>
    public static IReadOnlyList<DeliveryRecord> Newest(
        SqliteConnection connection,
        string? incident,
        int limit,
        long? before = null
    ) =>
        connection.Query(
            $"""
            SELECT d.id, e.cluster, d.incident, e.kind, d.receiver, d.created_at, d.attempts, d.fault,
                d.next_attempt, d.outcome, d.settled_at, d.muted_by, d.told_at
            FROM delivery d JOIN event e ON e.id = d.event
            WHERE ({incident} IS NULL OR d.incident = {incident}) AND ({before} IS NULL OR d.id < {before})
            ORDER BY d.id DESC LIMIT {limit}
            """,
            Record
        );

    static DeliveryRecord Record(SqliteDataReader row)
    {
        var outcome = row.Text(9);
        return new DeliveryRecord
        {
            Id = row.GetInt64(0),
            Cluster = row.GetString(1),
            Incident = row.GetString(2),
            Kind = EventRows.ParseKind(row.GetString(3)),
            Receiver = row.GetString(4),
            CreatedAt = row.Time(5),
            Attempts = row.GetInt32(6),
            LastError = row.Text(7),
            NextAttempt = outcome is null ? row.Time(8) : null,
            IsDelivered = outcome is null ? null : outcome == "delivered",
            SettledAt = row.TimeOrNull(10),
            MutedBy = row.Text(11),
            DeliveredAt = row.TimeOrNull(12),
        };
    }
}
