using System.Globalization;
using System.Net;
using Primacy.Postgres;
using Primacy.Topology;
using static Primacy.Monitoring.ProbeQuery;

namespace Primacy.Monitoring;

/// <summary>Converts the rows of <see cref="ProbeQuery"/> into a <see cref="ServerState"/>.</summary>
internal static class ServerStateReader
{
    const int TextLengthMax = 4096;
    const int TimelineDigits = 8;

    /// <summary>Reads the first columns.</summary>
    public static ServerPosition ReadPosition(ResultRow row)
    {
        var written = Lsn(row, Column.Written);
        var received = Lsn(row, Column.Received);
        var replayed = Lsn(row, Column.Replayed);
        var startedAt = Time(row, Column.StartedAt)!.Value;
        var isReadOnly = row.GetBoolean((int)Column.IsReadOnly);
        if (written is { } lsn)
            return new(ServerRole.Primary, TimelineOf(row.GetString((int)Column.WalFile)), lsn, startedAt, isReadOnly)
            {
                Received = received,
                ReadOnlySetting = Text(row, Column.ReadOnlySetting),
                EndedTransactions = row.GetInt64((int)Column.EndedTransactions),
                RecoveryEnd = replayed,
                LagSeconds = 0,
            };
        var timeline = Int32(row, Column.ReceivedTimeline);
        return new(
            ServerRole.Standby,
            timeline is { } tli ? new((uint)tli) : null,
            replayed ?? default,
            startedAt,
            isReadOnly
        )
        {
            Received = received,
            LagSeconds = Lag(row),
            Receiver = (Int32(row, Column.ReceiverProcess), Text(row, Column.ReceiverStatus)),
        };
    }

    /// <summary>Reads the columns of <see cref="Details"/> that follow the position.</summary>
    /// <param name="position">The position that was read from it.</param>
    /// <param name="reached">The address of the connection; null for a Unix socket.</param>
    public static ServerState ReadDetails(ResultRow row, ServerPosition position, IPEndPoint? reached) =>
        position.ApplyTo(
            new ServerState
            {
                Role = position.Role,
                StartedAt = position.StartedAt,
                System = new SystemIdentifier((ulong)row.GetInt64((int)Column.System)),
                Version = row.GetInt32((int)Column.Version),
                ClusterName = Text(row, Column.ClusterName) ?? "",
                Address = Text(row, Column.Address),
                IsBehindProxy = reached is { } && !IsAt(reached, Text(row, Column.Address), Int32(row, Column.Port)),
                HasArchive = position.Role is ServerRole.Standby && row.GetBoolean((int)Column.HasArchive),
                Upstream = ReadUpstream(row),
                SynchronousStandbyNames = Text(row, Column.SynchronousStandbyNames) ?? "",
                ReplayDelaySeconds = position.Role is ServerRole.Standby ? row.GetDouble((int)Column.ReplayDelay) : 0,
                IsReplayPaused = row.GetBoolean((int)Column.IsReplayPaused),
                RecoveryTarget = Text(row, Column.RecoveryTarget),
                HasPrimaryConninfo = row.GetBoolean((int)Column.HasPrimaryConninfo),
                CommitsWaitForStandbys = row.GetBoolean((int)Column.CommitsWaitForStandbys),
                Setup = ReadSetup(row),
                MissingPrivileges = Text(row, Column.BlindRole) is { } role
                    ?
                    [
                        new MissingPrivilege(
                            "the number of clients, its standbys and its upstream",
                            $"GRANT pg_monitor TO {role};"
                        ),
                    ]
                    : [],
            }
        );

    /// <summary>Returns the least difference between the clocks that explains the time in the row.</summary>
    public static TimeSpan ReadClockOffset(ResultRow row, DateTimeOffset sentAt, DateTimeOffset receivedAt)
    {
        var now = Time(row, Column.Now)!.Value;
        var offset =
            now < sentAt ? now - sentAt
            : now > receivedAt ? now - receivedAt
            : TimeSpan.Zero;
        return TimeSpan.FromMilliseconds((long)offset.TotalMilliseconds);
    }

    /// <summary>Reads the standby in this row; null if the server has none.</summary>
    public static StandbyLink? ReadStandby(ResultRow row, SenderTracker senders) =>
        Text(row, Column.StandbyState) is { } state
            ? new StandbyLink(
                Text(row, Column.StandbyName) ?? "",
                Text(row, Column.StandbyAddress),
                state,
                Text(row, Column.SyncState) ?? "",
                Lsn(row, Column.StandbyReplayed),
                senders.Add(
                    row.GetInt32((int)Column.SenderProcess),
                    Text(row, Column.SyncState),
                    Time(row, Column.StandbyRepliedAt)
                )
            )
            {
                IsLogical = !row.IsNull((int)Column.IsLogical) && row.GetBoolean((int)Column.IsLogical),
            }
            : null;

    static ServerSetup ReadSetup(ResultRow row)
    {
        // A physical slot is only listed if it is lost, and only by its name.
        var slots = (row.IsNull((int)Column.Slots) ? [] : row.GetString((int)Column.Slots).Split(' '))
            .Order(StringComparer.Ordinal)
            .ToLookup(slot => slot.Contains(',', StringComparison.Ordinal));
        return new()
        {
            Limits =
            [
                .. row.GetString((int)Column.Limits)
                    .Split(',')
                    .Select(text => int.Parse(text, CultureInfo.InvariantCulture)),
            ],
            IsRewindable = row.GetBoolean((int)Column.IsRewindable),
            IsDelayed = row.GetBoolean((int)Column.IsDelayed),
            SynchronizedStandbySlots = Text(row, Column.SynchronizedStandbySlots) ?? "",
            Archiver = Text(row, Column.ArchiveMode) is { } mode
                ? new(mode == "always", Int32(row, Column.ArchiveCommandHash), Text(row, Column.FailingArchiveFile))
                : null,
            LogicalSlots = [.. slots[true].Select(ParseSlot)],
            LostSlots = [.. slots[false]],
            PrimarySlotName = Text(row, Column.PrimarySlotName),
        };
    }

    /// <summary>The name of a slot consists of letters, digits and underscores, so it contains no separator.</summary>
    static LogicalSlot ParseSlot(string text) =>
        text.Split(',') is [var name, var confirmed, var failover, var synced, var invalid]
            ? new(
                name,
                Topology.Lsn.TryParse(confirmed, out var lsn) ? lsn : null,
                failover == "t",
                synced == "t",
                invalid == "t"
            )
            : throw new FormatException("the server returned an invalid list of replication slots");

    static bool IsAt(IPEndPoint reached, string? address, int? port) =>
        reached.Port == port
        && IPAddress.TryParse(address, out var own)
        && own.MapToIPv6().Equals(reached.Address.MapToIPv6());

    static UpstreamLink? ReadUpstream(ResultRow row) =>
        Text(row, Column.ReceiverStatus) is { } status
            ? new UpstreamLink(
                status,
                Text(row, Column.SenderHost),
                Int32(row, Column.SenderPort),
                Text(row, Column.Conninfo) is { } conninfo ? Conninfo.ApplicationName(conninfo) : null,
                Text(row, Column.SlotName),
                Seconds(row, Column.SilentSeconds)
            )
            : null;

    static TimelineId TimelineOf(string walFile) =>
        new(uint.Parse(walFile.AsSpan(0, TimelineDigits), NumberStyles.HexNumber, CultureInfo.InvariantCulture));

    static double? Lag(ResultRow row) =>
        Time(row, Column.ReplayedCommitAt) is { } replayed
            ? Math.Max(0, (Time(row, Column.Now)!.Value - replayed).TotalSeconds)
            : null;

    static string? Text(ResultRow row, Column column)
    {
        if (row.IsNull((int)column))
            return null;
        var text = row.GetString((int)column);
        return text.Length > TextLengthMax ? text[..TextLengthMax] : text;
    }

    static DateTimeOffset? Time(ResultRow row, Column column) =>
        row.IsNull((int)column) ? null : row.GetTime((int)column);

    static Lsn? Lsn(ResultRow row, Column column) =>
        row.IsNull((int)column) ? null : Topology.Lsn.Parse(row.GetString((int)column));

    static double? Seconds(ResultRow row, Column column) =>
        row.IsNull((int)column) ? null : Math.Max(0, row.GetDouble((int)column));

    static int? Int32(ResultRow row, Column column) => row.IsNull((int)column) ? null : row.GetInt32((int)column);
}
