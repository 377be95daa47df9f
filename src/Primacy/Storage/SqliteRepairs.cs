using Microsoft.Data.Sqlite;
using Primacy.Notifications.Muting;
using Primacy.Repair;

namespace Primacy.Storage;

/// <summary>Stores repair runs and their steps, in one transaction with the audit log entry.</summary>
internal sealed class SqliteRepairs(JournalFile file) : IRepairStore
{
    /// <summary>Runs of a cluster only overlap if the later one replaces the earlier one.</summary>
    const string Columns = """
        id, cluster, incident, hash, keep, loser, actor, how, came_from, reason, started_at, ended_at, state, outcome,
        EXISTS (SELECT 1 FROM repair AS later WHERE later.cluster = repair.cluster
                AND later.started_at > repair.started_at AND later.started_at <= repair.ended_at)
        """;

    const string InstructionColumns =
        "cluster, vetoed_incident, vetoed_by, rearmed_after, order_loser, order_keep, order_timeline, order_by";

    public void Save(RepairRun run, AuditEntry entry) =>
        file.Write(connection =>
        {
            Write(connection, run);
            foreach (var (number, step) in run.Steps.Index())
                Write(connection, run.Id, number + 1, step);
            AuditRows.Insert(connection, entry);
        });

    public RepairRun? GetLatest(string cluster) =>
        file.Read(connection =>
            Read(
                    connection,
                    $"SELECT {Columns} FROM repair WHERE cluster = $cluster ORDER BY started_at DESC, id LIMIT 1",
                    ("$cluster", cluster)
                )
                .SingleOrDefault()
        );

    public IReadOnlyList<RepairRun> GetUnfinished() =>
        file.Read(connection => Read(connection, $"SELECT {Columns} FROM repair WHERE ended_at IS NULL"));

    public RepairRun? GetLatestAutomatic(string cluster) =>
        file.Read(connection =>
            Read(
                    connection,
                    $"SELECT {Columns} FROM repair WHERE cluster = $cluster AND how = $how ORDER BY started_at DESC LIMIT 1",
                    ("$cluster", cluster),
                    ("$how", RepairRun.Automation.AuthenticatedBy)
                )
                .SingleOrDefault()
        );

    public void Save(AuditEntry entry, RepairInstructions? instructions) =>
        file.Write(connection =>
        {
            if (instructions is not null)
                Write(connection, instructions);
            AuditRows.Insert(connection, entry);
        });

    public IReadOnlyList<RepairInstructions> GetInstructions() =>
        file.Read(connection =>
            connection.Query(
                $"SELECT {InstructionColumns} FROM repair_instruction",
                row => new RepairInstructions(row.GetString(0))
                {
                    VetoedIncident = row.Text(1),
                    VetoedBy = row.Text(2),
                    RearmedAfter = row.Text(3),
                    Order = row.Text(4) is { } loser
                        ? new StandingOrder(
                            new(loser),
                            new(row.GetString(5)),
                            new((uint)row.GetInt64(6)),
                            row.GetString(7)
                        )
                        : null,
                }
            )
        );

    static void Write(SqliteConnection connection, RepairInstructions instructions) =>
        connection.Execute(
            $"""
            INSERT OR REPLACE INTO repair_instruction ({InstructionColumns})
            VALUES ($cluster, $incident, $vetoed_by, $rearmed, $loser, $keep, $timeline, $by)
            """,
            ("$cluster", instructions.Cluster),
            ("$incident", instructions.VetoedIncident),
            ("$vetoed_by", instructions.VetoedBy),
            ("$rearmed", instructions.RearmedAfter),
            ("$loser", instructions.Order?.Loser.Name),
            ("$keep", instructions.Order?.Keep.Name),
            ("$timeline", (long?)instructions.Order?.Timeline.Value),
            ("$by", instructions.Order?.By)
        );

    static void Write(SqliteConnection connection, RepairRun run) =>
        connection.Execute(
            """
            INSERT INTO repair (id, cluster, incident, hash, keep, loser, actor, how, came_from, reason, started_at,
                ended_at, state, outcome)
            VALUES ($id, $cluster, $incident, $hash, $keep, $loser, $actor, $how, $from, $reason, $started_at,
                $ended_at, $state, $outcome)
            ON CONFLICT (id) DO UPDATE SET ended_at = excluded.ended_at, state = excluded.state,
                outcome = excluded.outcome
            """,
            ("$id", run.Id),
            ("$cluster", run.Cluster),
            ("$incident", run.Incident),
            ("$hash", run.Hash),
            ("$keep", run.Keep),
            ("$loser", run.Loser),
            ("$actor", run.Actor.Name),
            ("$how", run.Actor.AuthenticatedBy),
            ("$from", run.Actor.Address),
            ("$reason", run.Reason),
            ("$started_at", StoredTime.Write(run.StartedAt)),
            ("$ended_at", StoredTime.Write(run.EndedAt)),
            ("$state", run.State.ToString()),
            ("$outcome", run.Outcome)
        );

    static void Write(SqliteConnection connection, string run, int number, RepairRunStep step) =>
        connection.Execute(
            """
            INSERT INTO repair_step (repair, number, slug, means, action, state, begun_at, ended_at, outcome)
            VALUES ($repair, $number, $slug, $means, $action, $state, $begun_at, $ended_at, $outcome)
            ON CONFLICT (repair, number) DO UPDATE SET state = excluded.state, begun_at = excluded.begun_at,
                ended_at = excluded.ended_at, outcome = excluded.outcome
            """,
            ("$repair", run),
            ("$number", number),
            ("$slug", step.Slug),
            ("$means", step.Method),
            ("$action", step.Action),
            ("$state", step.State.ToString()),
            ("$begun_at", StoredTime.Write(step.BegunAt)),
            ("$ended_at", StoredTime.Write(step.EndedAt)),
            ("$outcome", step.Outcome)
        );

    static IReadOnlyList<RepairRun> Read(
        SqliteConnection connection,
        string sql,
        params ReadOnlySpan<(string, object?)> parameters
    ) =>
        [
            .. connection
                .Query(sql, ReadRun, parameters)
                .Select(run => run with { Steps = ReadSteps(connection, run.Id) }),
        ];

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
            StartedAt = StoredTime.Read(row.GetString(10)),
            EndedAt = StoredTime.ReadOrNull(row.Text(11)),
            State = Enum.Parse<RepairRunState>(row.GetString(12)),
            Outcome = row.Text(13),
            WasReplaced = row.GetBoolean(14),
            Steps = [],
        };

    static EquatableArray<RepairRunStep> ReadSteps(SqliteConnection connection, string run) =>
        [
            .. connection.Query(
                """
                SELECT slug, means, action, state, begun_at, ended_at, outcome FROM repair_step
                WHERE repair = $repair ORDER BY number
                """,
                row => new RepairRunStep(row.GetString(0), row.Text(1), row.GetString(2))
                {
                    State = Enum.Parse<RepairStepState>(row.GetString(3)),
                    BegunAt = StoredTime.ReadOrNull(row.Text(4)),
                    EndedAt = StoredTime.ReadOrNull(row.Text(5)),
                    Outcome = row.Text(6),
                },
                ("$repair", run)
            ),
        ];
}
