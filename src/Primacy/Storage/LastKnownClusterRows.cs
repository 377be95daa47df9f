using Microsoft.Data.Sqlite;
using Primacy.Topology;

namespace Primacy.Storage;

internal static class LastKnownClusterRows
{
    public static void Write(
        SqliteConnection connection,
        string cluster,
        LastKnownCluster lastKnown,
        DateTimeOffset now
    )
    {
        connection.Execute(
            $"""
            INSERT INTO cluster (name, system, written_at)
            VALUES ({cluster}, {lastKnown.System?.ToString()}, {now})
            ON CONFLICT (name) DO UPDATE SET system = excluded.system, written_at = excluded.written_at
            """
        );
        connection.Execute($"DELETE FROM remembered WHERE cluster = {cluster}");
        for (var position = 0; position < lastKnown.Instances.Count; position++)
            Insert(connection, cluster, position, lastKnown.Instances[position]);
        DivergedMemberRows.Write(connection, cluster, lastKnown.DivergedMembers);
    }

    public static LastKnownCluster Read(SqliteConnection connection, string cluster)
    {
        var systems = connection.Query($"SELECT system FROM cluster WHERE name = {cluster}", row => row.Text(0));
        var instances = connection.Query(
            $"""
            SELECT instance, role, system, timeline, lsn, lsn_advanced_at, role_since, role_changed, seen_at,
                started_at, followed, address, replicates_as, standby_timeline, answers_since, answered_until,
                is_streaming, start_seen_at, former_seen_at, other_role_seen_at, is_outdated, fence_chosen_after
            FROM remembered WHERE cluster = {cluster} ORDER BY position
            """,
            ReadState
        );
        return new LastKnownCluster(
            systems is [{ } system] ? new SystemIdentifier(StoredNumber.Read(system)) : null,
            instances.ToEquatableArray()
        )
        {
            DivergedMembers = DivergedMemberRows.Read(connection, cluster),
        };
    }

    static void Insert(SqliteConnection connection, string cluster, int position, LastKnownState state) =>
        connection.Execute(
            $"""
            INSERT INTO remembered (cluster, position, instance, role, system,
                timeline, lsn, lsn_advanced_at, role_since, role_changed,
                seen_at, started_at, followed, address, replicates_as,
                standby_timeline, answers_since, answered_until,
                is_streaming, start_seen_at, former_seen_at,
                other_role_seen_at, is_outdated, fence_chosen_after)
            VALUES ({cluster}, {position}, {state.Instance}, {state.Role}, {StoredNumber.Write(state.System.Value)},
                {state.Timeline}, {state.Lsn}, {state.LsnAdvancedAt}, {state.RoleSince}, {state.RoleChanged},
                {state.SeenAt}, {state.StartedAt}, {state.FollowedPrimary}, {state.Address}, {state.ApplicationName},
                {state.StandbyTimeline}, {state.ReachableSince}, {state.PreviouslyReachableUntil},
                {state.IsStreaming}, {state.StartObservedAt}, {state.PreviousPostmasterSeenAt},
                {state.OtherRoleSeenAt}, {state.IsOutdated}, {state.FenceChosenAfter})
            """
        );

    static LastKnownState ReadState(SqliteDataReader row) =>
        new()
        {
            Instance = new InstanceId(row.GetString(0)),
            Role = ParseRole(row.GetString(1)),
            System = new SystemIdentifier(StoredNumber.Read(row.GetString(2))),
            Timeline = row.Timeline(3),
            Lsn = Lsn.Parse(row.GetString(4)),
            LsnAdvancedAt = row.Time(5),
            RoleSince = row.Time(6),
            RoleChanged = row.GetInt64(7) != 0,
            SeenAt = row.Time(8),
            StartedAt = row.TimeOrNull(9),
            FollowedPrimary = row.Text(10) is { } followed ? new InstanceId(followed) : null,
            Address = row.Text(11),
            ApplicationName = row.Text(12),
            StandbyTimeline = row.Timeline(13),
            ReachableSince = row.TimeOrNull(14),
            PreviouslyReachableUntil = row.TimeOrNull(15),
            IsStreaming = row.GetInt64(16) != 0,
            StartObservedAt = row.TimeOrNull(17),
            PreviousPostmasterSeenAt = row.TimeOrNull(18),
            OtherRoleSeenAt = row.TimeOrNull(19),
            IsOutdated = row.GetInt64(20) != 0,
            FenceChosenAfter = row.TimeOrNull(21),
        };

    static ServerRole ParseRole(string text) =>
        text switch
        {
            nameof(ServerRole.Primary) => ServerRole.Primary,
            nameof(ServerRole.Standby) => ServerRole.Standby,
            _ => throw new FormatException($"'{text}' is not a role"),
        };
}

/// <summary>Reads and writes the diverged members of a cluster, one row for each branch that lacks their WAL.</summary>
internal static class DivergedMemberRows
{
    public static void Write(SqliteConnection connection, string cluster, EquatableArray<DivergedMember> members)
    {
        connection.Execute($"DELETE FROM stray WHERE cluster = {cluster}");
        for (var position = 0; position < members.Count; position++)
            Insert(connection, cluster, position, members[position]);
    }

    public static EquatableArray<DivergedMember> Read(SqliteConnection connection, string cluster) =>
        connection
            .Query(
                $"""
                SELECT instance, head, against, timeline, against_timeline, fork, reached, at, started_at,
                    history_written_at, trail_started_at, trail_seen_at, trail_former_seen_at
                FROM stray WHERE cluster = {cluster} ORDER BY position
                """,
                ReadMember
            )
            .ToEquatableArray();

    static void Insert(SqliteConnection connection, string cluster, int position, DivergedMember diverged) =>
        connection.Execute(
            $"""
            INSERT INTO stray (cluster, position, instance, head, against,
                timeline, against_timeline, fork, reached, at,
                started_at, history_written_at, trail_started_at,
                trail_seen_at, trail_former_seen_at)
            VALUES ({cluster}, {position}, {diverged.Instance}, {diverged.BranchPrimary}, {diverged.OtherPrimary},
                {diverged.Timeline}, {diverged.OtherTimeline}, {diverged.Fork}, {diverged.ReachedLsn}, {diverged.At},
                {diverged.StartedAt}, {diverged.HistoryWrittenAt}, {diverged.Postmasters?.StartedAt},
                {diverged.Postmasters?.SeenAt}, {diverged.Postmasters?.PreviousSeenAt})
            """
        );

    static DivergedMember ReadMember(SqliteDataReader row) =>
        new()
        {
            Instance = new InstanceId(row.GetString(0)),
            BranchPrimary = new InstanceId(row.GetString(1)),
            OtherPrimary = new InstanceId(row.GetString(2)),
            Timeline = row.Timeline(3),
            OtherTimeline = row.Timeline(4),
            Fork = row.Text(5) is { } fork ? Lsn.Parse(fork) : null,
            ReachedLsn = Lsn.Parse(row.GetString(6)),
            At = row.Time(7),
            StartedAt = row.TimeOrNull(8),
            HistoryWrittenAt = row.TimeOrNull(9),
            Postmasters = row.TimeOrNull(10) is { } started
                ? new(started, row.TimeOrNull(11), row.TimeOrNull(12))
                : null,
        };
}
