using System.Text;
using Microsoft.Data.Sqlite;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Storage;
using Primacy.Topology;

namespace Primacy.Bench.Commands;

/// <summary>
/// Writes the journal of a service that has run for a year, as far as <see cref="JournalRetention"/> keeps it.
/// </summary>
/// <remarks>
/// Each cluster has an incident a day. Two a week fire, go to two receivers and are acknowledged, and every fourth week
/// one of them is a split. Each cluster also has a silence and a maintenance window a week, and a view every 30
/// seconds. The configuration is reloaded daily.
/// </remarks>
internal sealed class JournalYear(ClusterView healthy, Verdict warning, Verdict split)
{
    const string Reason = "The storage of the second data centre is being replaced, see CHG-1234.";

    static readonly Actor Operator = new("alice", "token", "192.0.2.10");
    static readonly TimeSpan BetweenViews = TimeSpan.FromSeconds(30);
    static readonly TimeSpan Duration = TimeSpan.FromMinutes(20);

    readonly DateTimeOffset _now = TimeProvider.System.GetUtcNow();

    /// <summary>Returns the key of the newest incident of the first cluster, which is a split.</summary>
    public string Write(string directory, string[] clusters)
    {
        using var journal = SqliteJournal.Open(directory, TimeProvider.System);
        for (var day = 364; day >= 0; day--)
            journal.File.Write(connection => WriteDay(connection, day, clusters));
        journal.File.Execute(
            $"""
            INSERT INTO delivery
                (event, incident, receiver, created_at, attempts, next_attempt, outcome, settled_at, told_at)
            SELECT id, incident, receiver, at, 1, at, 'delivered', at, at
            FROM event, (SELECT 'pager' AS receiver UNION SELECT 'chat')
            WHERE kind IN ('Fired', 'Resolved') AND at > {_now - JournalRetention.Deliveries}
            """
        );
        WriteViews(journal.File, clusters);
        Console.Error.WriteLine(
            journal.File.Query(
                """
                SELECT printf('  journal: %d incidents, %d events, %d deliveries, %d views, %d audit entries',
                    (SELECT count(*) FROM incident), (SELECT count(*) FROM event), (SELECT count(*) FROM delivery),
                    (SELECT count(*) FROM look), (SELECT count(*) FROM audit))
                """,
                row => $"{row.GetString(0)}, {new FileInfo(journal.File.Path).Length >> 20} MiB"
            )[0]
        );
        return Incident.KeyOf(clusters[0], split.Code, TimeOf(0));
    }

    DateTimeOffset TimeOf(int day) => _now.AddDays(-day).AddHours(-6);

    void WriteDay(SqliteConnection connection, int day, string[] clusters)
    {
        var isKept = _now - TimeOf(day) < JournalRetention.History;
        AuditRows.Insert(connection, new(TimeOf(day), Operator, "configuration.reload", "primacy.yaml", null));
        foreach (var (index, cluster) in clusters.Index())
        {
            var (at, turn) = (TimeOf(day).AddSeconds(index), day + index);
            var verdict = turn % 28 == 0 ? split : warning;
            var incident = new Incident
            {
                Key = Incident.KeyOf(cluster, verdict.Code, at),
                Cluster = cluster,
                Verdict = verdict,
                Phase = IncidentPhase.Pending,
                Since = at,
                LastSeen = at,
            };
            var fires = turn % 7 is 0 or 3;
            if (isKept)
                WriteIncident(connection, incident, fires);
            if (fires)
                AuditRows.Insert(connection, new(at, Operator, "incident.acknowledge", incident.Key, Reason));
            if (turn % 7 != 5)
                continue;
            var id = $"{day:x8}{index:x8}";
            AuditRows.Insert(connection, new(at, Operator, "silence.add", id, Reason));
            AuditRows.Insert(connection, new(at, Operator, "maintenance.plan", id, Reason));
            if (isKept)
                WriteMutes(connection, id, cluster, at);
        }
    }

    static void WriteIncident(SqliteConnection connection, Incident pending, bool fires)
    {
        var (since, end) = (pending.Since, pending.Since + (fires ? Duration : TimeSpan.FromSeconds(2)));
        var firing = fires ? pending with { Phase = IncidentPhase.Firing, FiredAt = since } : pending;
        var ended = new IncidentEvent(
            fires ? IncidentEventKind.Resolved : IncidentEventKind.Withdrawn,
            end,
            firing with
            {
                Phase = IncidentPhase.Resolved,
                LastSeen = end,
                ResolvedAt = end,
            }
        );
        EventRows.Insert(connection, new(IncidentEventKind.Opened, since, pending));
        if (fires)
        {
            EventRows.Insert(connection, new(IncidentEventKind.Fired, since, firing));
            MuteRows.Write(
                connection,
                new Acknowledgement
                {
                    Incident = firing,
                    By = Operator.Name,
                    Reason = Reason,
                    At = since,
                    Until = end,
                }
            );
        }
        EventRows.Insert(connection, ended);
        IncidentRows.Write(connection, pending.Cluster, [], [ended]);
    }

    static void WriteMutes(SqliteConnection connection, string id, string cluster, DateTimeOffset at)
    {
        MuteRows.Write(
            connection,
            new Silence
            {
                Id = id,
                Matchers = [new Matcher("cluster", cluster)],
                StartsAt = at,
                EndsAt = at + Duration,
                CreatedBy = Operator.Name,
                Comment = Reason,
                CreatedAt = at,
            }
        );
        MuteRows.Write(
            connection,
            new MaintenanceWindow
            {
                Id = id,
                Cluster = cluster,
                From = at,
                Until = at + Duration,
                By = Operator.Name,
                Reason = Reason,
            }
        );
    }

    /// <summary>Writes views up to their limits of age and size. All have one body, which saves time.</summary>
    void WriteViews(JournalFile file, string[] clusters)
    {
        var body = StoredClusterView.Write(healthy);
        var bytes = Encoding.UTF8.GetByteCount(body);
        var count = (int)
            Math.Min(JournalRetention.Views / BetweenViews, JournalRetention.ViewBytesMax / bytes / clusters.Length);
        var views =
            from age in Enumerable.Range(1, count).Reverse()
            from cluster in clusters
            select (Cluster: cluster, At: _now - (age * BetweenViews));
        foreach (var batch in views.Chunk(10_000))
            file.Write(connection =>
            {
                foreach (var (cluster, at) in batch)
                    connection.Execute(
                        $"INSERT INTO look (cluster, at, bytes, body) VALUES ({cluster}, {at}, {bytes}, {body})"
                    );
            });
    }
}
