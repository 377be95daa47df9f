using System.Globalization;
using Microsoft.Data.Sqlite;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Kubernetes.Leadership;
using Primacy.Losses;
using Primacy.Timelines;

namespace Primacy.Storage;

/// <summary>
/// Reads and writes the current state of incidents. Open incidents have a position, which is their order in the
/// cluster's state. Losses are not part of that state, and are written one by one.
/// </summary>
internal static class IncidentRows
{
    public static void Write(
        SqliteConnection connection,
        string cluster,
        EquatableArray<Incident> open,
        EquatableArray<IncidentEvent> events
    )
    {
        connection.Execute(
            $"""
            UPDATE incident SET open_position = NULL
            WHERE cluster = {cluster} AND open_position IS NOT NULL AND code <> 'lost-commits'
            """
        );
        foreach (var ended in events.Where(e => e.Incident.Phase is IncidentPhase.Resolved))
            Upsert(connection, ended.Incident, null);
        for (var position = 0; position < open.Count; position++)
            Upsert(connection, open[position], position);
    }

    /// <summary>Adds an open incident, in place of an earlier one of its kind whose end was not written.</summary>
    public static void AddIfMissing(SqliteConnection connection, Incident incident)
    {
        if (Find(connection, incident.Key) is not null)
            return;
        var others = Open(connection, incident.Cluster).Where(one => one.Code != incident.Code);
        Write(connection, incident.Cluster, [incident, .. others], []);
    }

    public static EquatableArray<Incident> Open(SqliteConnection connection, string cluster) =>
        connection
            .Query(
                $"""
                SELECT body FROM incident
                WHERE cluster = {cluster} AND open_position IS NOT NULL AND code <> 'lost-commits'
                ORDER BY open_position
                """,
                Read
            )
            .ToEquatableArray();

    public static void WriteLoss(SqliteConnection connection, Incident loss) =>
        Upsert(connection, loss, loss.Phase is IncidentPhase.Resolved ? null : 0);

    public static IReadOnlyList<Incident> Losses(SqliteConnection connection)
    {
        var rows = connection.Query(
            $"""
            SELECT body, instr(body, '"has_grown":') = 0 FROM incident WHERE code = 'lost-commits' ORDER BY since
            """,
            row => (Incident: Read(row), LacksGrowth: row.GetBoolean(1))
        );
        List<Incident> losses = [];
        foreach (var (incident, lacksGrowth) in rows)
            losses.Add(lacksGrowth ? WithGrowth(connection, incident, losses) : incident);
        return losses;
    }

    /// <summary>Versions up to 0.5 did not store whether a loss has grown. Its first alert shows that.</summary>
    static Incident WithGrowth(SqliteConnection connection, Incident incident, List<Incident> earlier)
    {
        if (incident.Loss is not { } loss)
            return incident;
        var isReopened = earlier.Exists(one =>
            one.Cluster == incident.Cluster
            && one.Loss is { Outcome.Kind: LossEnding.Accepted } dismissed
            && dismissed.IsSameBranch(loss)
        );
        var fired = connection.Query(
            $"SELECT body FROM event WHERE incident = {incident.Key} AND kind = {IncidentEventKind.Fired} ORDER BY id",
            Read
        );
        var exceedsAlert = fired is [{ Loss: { } notified } first, ..]
            ? loss.HasMoreCommitsThan(notified) || incident.Verdict.Severity > first.Verdict.Severity
            : incident.FiredAt is not null;
        return incident with { Loss = loss with { HasGrown = isReopened || exceedsAlert } };
    }

    /// <summary>
    /// Returns the newest incidents first. Incidents that were withdrawn before they fired are not included, nor are
    /// pending losses.
    /// </summary>
    public static IReadOnlyList<Incident> Newest(
        SqliteConnection connection,
        IncidentFilter filter,
        int limit,
        string? after
    )
    {
        var includesOpen = filter.State is not IncidentState.Resolved;
        var includesOver = filter.State is IncidentState.Resolved or IncidentState.All;
        var phase = PhaseOf(filter.State);
        return connection.Query(
            $"""
            SELECT body FROM incident
            WHERE (({includesOpen} AND open_position IS NOT NULL)
                    OR ({includesOver} AND open_position IS NULL AND fired_at IS NOT NULL))
                AND ({phase} IS NULL OR phase = {phase}) AND ({filter.Cluster} IS NULL OR cluster = {filter.Cluster})
                AND (code = 'failover') = {filter.IsForFailovers}
                AND (code <> 'lost-commits' OR fired_at IS NOT NULL)
                AND ({after} IS NULL
                    OR since < (SELECT since FROM incident WHERE key = {after})
                    OR (since = (SELECT since FROM incident WHERE key = {after}) AND key > {after}))
            ORDER BY since DESC, key LIMIT {limit}
            """,
            Read
        );
    }

    /// <summary>Returns the incident with a key, or the one to which another replica gave this key.</summary>
    public static Incident? Find(SqliteConnection connection, string key)
    {
        if (connection.Query($"SELECT body FROM incident WHERE key = {key}", Read) is [var found])
            return found;
        if (ParsedIncidentKey.Parse(key) is not { } other)
            return null;
        return other.Since is { } since ? FindNearest(connection, other, since) : FindLatest(connection, other);
    }

    /// <summary>Returns the nearest incidents of each code before and after one, also withdrawn ones.</summary>
    public static IReadOnlyList<Incident> Around(SqliteConnection connection, Incident incident, int limit) =>
        connection.Query(
            $"""
            SELECT body FROM incident JOIN (
                SELECT key, row_number() OVER (
                    PARTITION BY code, since > {incident.Since}
                    ORDER BY CASE WHEN since > {incident.Since} THEN since END, since DESC) AS distance
                FROM incident WHERE cluster = {incident.Cluster}) USING (key)
            WHERE distance <= {limit}
            """,
            Read
        );

    public static Incident Read(SqliteDataReader row) => StoredIncident.Read(row.GetString(0));

    /// <summary>
    /// Returns the time at which the next incident with the same verdict and cluster was detected; null if there is
    /// none.
    /// </summary>
    public static DateTimeOffset? NextDetectedAt(SqliteConnection connection, Incident incident) =>
        connection.Query(
            $"""
            SELECT min(since) FROM incident
            WHERE since > {incident.Since} AND cluster = {incident.Cluster} AND code = {incident.Code.Slug}
            """,
            row => row.TimeOrNull(0)
        )[0];

    static Incident? FindNearest(SqliteConnection connection, ParsedIncidentKey key, DateTimeOffset since) =>
        connection
            .Query(
                $"""
                SELECT body FROM incident
                WHERE since BETWEEN {since - ParsedIncidentKey.ClockTolerance}
                    AND {since + ParsedIncidentKey.ClockTolerance} AND cluster = {key.Cluster} AND code = {key.Code}
                """,
                Read
            )
            .MinBy(one => (one.Since - since).Duration());

    static Incident? FindLatest(SqliteConnection connection, ParsedIncidentKey key) =>
        connection
            .Query(
                $"""
                SELECT body FROM incident WHERE cluster = {key.Cluster} AND code = {key.Code}
                ORDER BY open_position IS NULL, since DESC LIMIT 1
                """,
                Read
            )
            .SingleOrDefault();

    static string? PhaseOf(IncidentState state) =>
        state switch
        {
            IncidentState.Pending => nameof(IncidentPhase.Pending),
            IncidentState.Firing => nameof(IncidentPhase.Firing),
            _ => null,
        };

    static void Upsert(SqliteConnection connection, Incident incident, int? position) =>
        connection.Execute(
            $"""
            INSERT INTO incident (key, cluster, code, phase, since,
                fired_at, resolved_at, open_position, body)
            VALUES ({incident.Key}, {incident.Cluster}, {incident.Code.Slug}, {incident.Phase}, {incident.Since},
                {incident.FiredAt}, {incident.ResolvedAt}, {position}, {StoredIncident.Write(incident)})
            ON CONFLICT (key) DO UPDATE SET phase = excluded.phase, since = excluded.since, fired_at = excluded.fired_at,
                resolved_at = excluded.resolved_at, open_position = excluded.open_position, body = excluded.body
            """
        );
}

/// <summary>
/// Reads and writes the events of incidents, from which deliveries are created. Events are never changed.
/// </summary>
internal static class EventRows
{
    public static long Insert(SqliteConnection connection, IncidentEvent incidentEvent)
    {
        connection.Execute(
            $"""
            INSERT INTO event (cluster, incident, kind,
                at, body)
            VALUES ({incidentEvent.Incident.Cluster}, {incidentEvent.Incident.Key}, {incidentEvent.Kind},
                {incidentEvent.At}, {StoredIncident.Write(incidentEvent.Incident)})
            """
        );
        return connection.LastId();
    }

    public static bool Contains(SqliteConnection connection, IncidentEvent one) =>
        connection
            .Query(
                $"SELECT 1 FROM event WHERE incident = {one.Incident.Key} AND kind = {one.Kind} AND at = {one.At}",
                _ => true
            )
            .Count > 0;

    /// <summary>Returns the events of an incident, in order.</summary>
    public static IReadOnlyList<IncidentEvent> ForIncident(SqliteConnection connection, string incident, int limit) =>
        connection.Query(
            $"SELECT kind, at, body FROM event WHERE incident = {incident} ORDER BY id LIMIT {limit}",
            row => Read(row, 0)
        );

    /// <summary>Reads an event from the columns kind, at and body, which start at <paramref name="column"/>.</summary>
    public static IncidentEvent Read(SqliteDataReader row, int column) =>
        new(ParseKind(row.GetString(column)), row.Time(column + 1), StoredIncident.Read(row.GetString(column + 2)));

    public static IncidentEventKind ParseKind(string text) =>
        Enum.TryParse<IncidentEventKind>(text, out var kind)
            ? kind
            : throw new FormatException($"'{text}' is not a kind of event");
}

/// <summary>
/// The parts of an incident key from another replica. Each replica creates keys from the time at which it detected the
/// incident, but a link in a notification must work at all of them.
/// </summary>
/// <param name="Since">The time of detection; null if the key has none.</param>
internal sealed record ParsedIncidentKey(string Cluster, string Code, DateTimeOffset? Since)
{
    /// <summary>
    /// The maximum difference between two replicas, which check at different times and with different clocks.
    /// </summary>
    public static readonly TimeSpan ClockTolerance = TimeSpan.FromMinutes(1);

    public static ParsedIncidentKey? Parse(string key)
    {
        if (key.Split('/') is not [.. { Length: > 0 } cluster, var code, var end])
            return null;
        var name = string.Join('/', cluster);
        if (end == LeaseReplicaCoordinator.WithoutLease)
            return new ParsedIncidentKey(name, code, null);
        return DateTimeOffset.TryParseExact(
            end,
            Incident.KeyTimeFormat,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var since
        )
            ? new ParsedIncidentKey(name, code, since)
            : null;
    }
}
