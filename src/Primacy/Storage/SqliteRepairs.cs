using System.Collections.Immutable;
using Microsoft.Data.Sqlite;
using Primacy.Incidents;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Storage;

/// <summary>Stores repair runs and their steps, in one transaction with the audit log entry.</summary>
internal sealed class SqliteRepairs(JournalFile file) : IRepairStore
{
    /// <summary>Runs of a cluster only overlap if the later one replaces the earlier one.</summary>
    const string SelectRuns = """
        SELECT id, cluster, incident, hash, keep, loser, actor, how, came_from, reason, started_at, ended_at, state,
            outcome, EXISTS (SELECT 1 FROM repair AS later WHERE later.cluster = repair.cluster
                AND later.started_at > repair.started_at AND later.started_at <= repair.ended_at)
        FROM repair
        """;

    public ReserveState Reserve => file.Reserve;

    public void Save(RepairRun run, AuditEntry entry) =>
        file.WriteDecision(connection =>
        {
            Write(connection, run);
            foreach (var (number, step) in run.Steps.Index())
                Write(connection, run.Id, number + 1, step);
            AuditRows.Insert(connection, entry);
        });

    public RepairRun? GetLatest(string cluster) =>
        Read($"WHERE cluster = {cluster} ORDER BY started_at DESC, id LIMIT 1").SingleOrDefault();

    public IReadOnlyList<RepairRun> GetUnfinished() => Read("WHERE ended_at IS NULL");

    public bool HasLaterSplit(Incident split) =>
        file.Read(connection => IncidentRows.NextDetectedAt(connection, split)) is not null;

    public IReadOnlyList<RepairRun> GetLatestAutomatic(string cluster, int count)
    {
        var how = RepairRun.Automation.AuthenticatedBy;
        return Read($"WHERE cluster = {cluster} AND how = {how} ORDER BY started_at DESC LIMIT {count}");
    }

    public void Save(AuditEntry entry, RepairInstructions? instructions, Incident? vetoed = null) =>
        file.WriteDecision(connection =>
        {
            if (vetoed is not null)
                IncidentRows.AddIfMissing(connection, vetoed);
            if (instructions is not null)
                Write(connection, instructions);
            AuditRows.Insert(connection, entry);
        });

    public void AddGapEnds(string cluster, GapOrigin origin, string database, IReadOnlyDictionary<long, long> ends) =>
        file.Write(connection =>
        {
            var (member, startedAt, recoveryEnd) = origin;
            var isNew =
                connection.Execute(
                    $"""
                    INSERT INTO gap (cluster, instance, started_at, recovery_end)
                    VALUES ({cluster}, {member}, {startedAt}, {recoveryEnd})
                    ON CONFLICT (cluster, instance) DO UPDATE
                    SET started_at = excluded.started_at, recovery_end = excluded.recovery_end
                    WHERE (started_at, recovery_end) <> (excluded.started_at, excluded.recovery_end)
                    """
                ) > 0;
            if (isNew)
                connection.Execute($"DELETE FROM gap_end WHERE cluster = {cluster} AND instance = {member}");
            // One statement, because the draws of thousands of sequences wait for it.
            var pairs = string.Join(',', ends.Select(one => FormattableString.Invariant($"[{one.Key},{one.Value}]")));
            var json = $"[{pairs}]";
            connection.Execute(
                $"""
                INSERT OR IGNORE INTO gap_end (cluster, instance, database_name, sequence_oid, last_number)
                SELECT {cluster}, {member}, {database}, json_extract(value, '$[0]'), json_extract(value, '$[1]')
                FROM json_each({json})
                """
            );
            connection.Execute($"INSERT OR IGNORE INTO repair_instruction (cluster) VALUES ({cluster})");
        });

    public GapProgress GetGap(string cluster, InstanceId member) =>
        new(
            [],
            file.Query(
                    $"""
                    SELECT database_name, sequence_oid, last_number FROM gap_end
                    WHERE cluster = {cluster} AND instance = {member}
                    """,
                    row => KeyValuePair.Create((row.GetString(0), row.GetInt64(1)), row.GetInt64(2))
                )
                .ToImmutableDictionary()
        );

    public IReadOnlyList<RepairInstructions> GetInstructions()
    {
        var planned = file.Query(
                "SELECT cluster, instance, started_at, recovery_end FROM gap",
                row =>
                    (
                        Cluster: row.GetString(0),
                        Origin: new GapOrigin(new(row.GetString(1)), row.Time(2), Lsn.Parse(row.GetString(3)))
                    )
            )
            .ToLookup(one => one.Cluster, one => one.Origin);
        return file.Query(
            """
            SELECT cluster, vetoed_incident, vetoed_by, rearmed_after, order_loser, order_keep, order_timeline, order_by,
                gap_instance, gap_promoted_at
            FROM repair_instruction
            """,
            row => new RepairInstructions(row.GetString(0))
            {
                VetoedIncident = row.Text(1),
                VetoedBy = row.Text(2),
                RearmedAfter = row.Text(3),
                Order = row.Text(4) is { } loser
                    ? new StandingOrder(new(loser), new(row.GetString(5)), new((uint)row.GetInt64(6)), row.GetString(7))
                    : null,
                Gaps = new(
                    row.Text(8) is { } promoted ? new(new(promoted), row.Time(9)) : null,
                    [.. planned[row.GetString(0)]]
                ),
            }
        );
    }

    static void Write(SqliteConnection connection, RepairInstructions instructions) =>
        connection.Execute(
            $"""
            INSERT OR REPLACE INTO repair_instruction (cluster, vetoed_incident, vetoed_by,
                rearmed_after, order_loser, order_keep,
                order_timeline, order_by, gap_instance, gap_promoted_at)
            VALUES ({instructions.Cluster}, {instructions.VetoedIncident}, {instructions.VetoedBy},
                {instructions.RearmedAfter}, {instructions.Order?.Loser}, {instructions.Order?.Keep},
                {instructions.Order?.Timeline}, {instructions.Order?.By},
                {instructions.Gaps.Completed?.Instance}, {instructions.Gaps.Completed?.SeenAt})
            """
        );

    static void Write(SqliteConnection connection, RepairRun run) =>
        connection.Execute(
            $"""
            INSERT INTO repair (id, cluster, incident, hash, keep, loser, actor,
                how, came_from, reason, started_at, ended_at,
                state, outcome)
            VALUES ({run.Id}, {run.Cluster}, {run.Incident}, {run.Hash}, {run.Keep}, {run.Loser}, {run.Actor.Name},
                {run.Actor.AuthenticatedBy}, {run.Actor.Address}, {run.Reason}, {run.StartedAt}, {run.EndedAt},
                {run.State}, {run.Outcome})
            ON CONFLICT (id) DO UPDATE SET ended_at = excluded.ended_at, state = excluded.state,
                outcome = excluded.outcome
            """
        );

    static void Write(SqliteConnection connection, string run, int number, RepairRunStep step) =>
        connection.Execute(
            $"""
            INSERT INTO repair_step (repair, number, slug, means, action, state, begun_at,
                ended_at, outcome)
            VALUES ({run}, {number}, {step.Slug}, {step.Method}, {step.Action}, {step.State}, {step.BegunAt},
                {step.EndedAt}, {step.Outcome})
            ON CONFLICT (repair, number) DO UPDATE SET state = excluded.state, begun_at = excluded.begun_at,
                ended_at = excluded.ended_at, outcome = excluded.outcome
            """
        );

    RepairRun[] Read(Sql where) =>
        file.Read(connection =>
        {
            var runs = connection.Query(where.After(SelectRuns), ReadRun);
            return runs.Select(run => run with { Steps = ReadSteps(connection, run.Id) }).ToArray();
        });

    static RepairRun ReadRun(SqliteDataReader row) =>
        new()
        {
            Id = row.GetString(0),
            Cluster = row.GetString(1),
            Incident = row.GetString(2),
            Hash = row.GetString(3),
            Keep = row.GetString(4),
            Loser = row.GetString(5),
            Actor = new Actor(row.GetString(6), row.GetString(7), row.GetString(8)),
            Reason = row.GetString(9),
            StartedAt = row.Time(10),
            EndedAt = row.TimeOrNull(11),
            State = Enum.Parse<RepairRunState>(row.GetString(12)),
            Outcome = row.Text(13),
            WasReplaced = row.GetBoolean(14),
            Steps = [],
        };

    static EquatableArray<RepairRunStep> ReadSteps(SqliteConnection connection, string run) =>
        [
            .. connection.Query(
                $"""
                SELECT slug, means, action, state, begun_at, ended_at, outcome FROM repair_step
                WHERE repair = {run} ORDER BY number
                """,
                row => new RepairRunStep(row.GetString(0), row.Text(1), row.GetString(2))
                {
                    State = Enum.Parse<RepairStepState>(row.GetString(3)),
                    BegunAt = row.TimeOrNull(4),
                    EndedAt = row.TimeOrNull(5),
                    Outcome = row.Text(6),
                }
            ),
        ];
}
