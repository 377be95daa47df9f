using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>Identity and WAL position of a server, queried before its WAL is read.</summary>
internal sealed record WalServerInfo
{
    /// <summary>Text values, as the replication protocol returns them; times in microseconds since 1970.</summary>
    const string PostmasterSql = """
        SELECT (EXTRACT(EPOCH FROM pg_postmaster_start_time()) * 1000000)::int8::text,
               (SELECT setting FROM pg_settings WHERE name = 'wal_segment_size')
        """;

    /// <summary>On one timeline, the names of segments sort like their positions.</summary>
    const string WalFilesSql = """
        SELECT (EXTRACT(EPOCH FROM clock_timestamp()) * 1000000)::int8::text,
               (EXTRACT(EPOCH FROM min(modification)) * 1000000)::int8::text,
               min(right(name, 16)) FILTER (WHERE name ~ '^[0-9A-F]{24}$')
          FROM pg_ls_waldir()
        """;

    const string TimelineSql = """
        WITH recovery AS MATERIALIZED (SELECT pg_is_in_recovery() AS standby)
        SELECT CASE WHEN standby THEN (SELECT received_tli FROM pg_stat_wal_receiver
                                        WHERE status <> 'waiting' OR current_setting('restore_command') = '')::text
                    ELSE ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::int8::text END
          FROM recovery
        """;

    public required DateTimeOffset StartedAt { get; init; }

    public required ulong SegmentBytes { get; init; }

    public string? System { get; init; }

    public TimelineId? Timeline { get; init; }

    /// <summary>End of the WAL that the server would send.</summary>
    public Lsn FlushedLsn { get; init; }

    /// <summary>Queries what every role may see.</summary>
    public static async Task<WalServerInfo> ReadAsync(PostgresConnection server)
    {
        var row = await server.QueryRowAsync(PostmasterSql);
        return new WalServerInfo
        {
            StartedAt = Time(row[0]),
            SegmentBytes = ulong.Parse(row[1] ?? "", NumberStyles.None, CultureInfo.InvariantCulture),
        };
    }

    /// <summary>
    /// Also queries what requires REPLICATION. The timeline is correct immediately after a promotion.
    /// </summary>
    public static async Task<WalServerInfo> IdentifyAsync(PostgresConnection server)
    {
        var postmaster = ReadAsync(server);
        var system = server.QueryRowAsync("IDENTIFY_SYSTEM");
        await QueryQueue.WhenAllAsync(postmaster, system);
        var (info, row) = (await postmaster, await system);
        return info with
        {
            System = row[0],
            Timeline = new TimelineId(uint.Parse(row[1] ?? "", NumberStyles.None, CultureInfo.InvariantCulture)),
            FlushedLsn = Lsn.Parse(row[2]),
        };
    }

    /// <summary>Queries the timeline as an ordinary role; null on a standby if no WAL receiver shows it.</summary>
    public static async Task<TimelineId?> ReadTimelineAsync(PostgresConnection server)
    {
        var row = await server.QueryRowAsync(TimelineSql);
        return row[0] is { } text
            ? new TimelineId(uint.Parse(text, NumberStyles.None, CultureInfo.InvariantCulture))
            : null;
    }

    /// <summary>Queries the ancestors of a timeline. Timeline 1 has none, and no history file.</summary>
    public static async Task<EquatableArray<TimelineSwitch>> ReadSwitchesAsync(
        PostgresConnection server,
        TimelineId timeline
    )
    {
        if (timeline.Value == 1)
            return [];
        var row = await server.QueryRowAsync($"TIMELINE_HISTORY {timeline}");
        return HistoryFile.Read(row[1] ?? "")
            ?? throw new InvalidDataException($"the history file of timeline {timeline} is malformed");
    }

    /// <summary>Queries when the timeline's history file was last written; null if there is none.</summary>
    public static async Task<DateTimeOffset?> ReadHistoryFileTimeAsync(PostgresConnection server, TimelineId timeline)
    {
        var row = await server.QueryRowAsync(
            $"""
            SELECT (SELECT (EXTRACT(EPOCH FROM modification) * 1000000)::int8::text
                      FROM pg_ls_waldir() WHERE name = '{HistoryFile.NameOf(timeline)}')
            """
        );
        return row[0] is { } text ? Time(text) : null;
    }

    /// <summary>
    /// Queries the oldest file and the first segment in pg_wal; null if it contains no segment. The name of a segment
    /// ends with the upper half of its position and its number within that half.
    /// </summary>
    public static async Task<WalDirectoryState?> ReadWalFilesAsync(PostgresConnection server, ulong segmentBytes)
    {
        var row = await server.QueryRowAsync(WalFilesSql);
        return row[2] is { } name
            ? new WalDirectoryState(
                Time(row[0]),
                Time(row[1]),
                new Lsn((Hex(name[..8]) << 32) + Hex(name[8..]) * segmentBytes),
                segmentBytes
            )
            : null;

        static ulong Hex(string digits) =>
            ulong.Parse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
    }

    static DateTimeOffset Time(string? microseconds) =>
        DateTimeOffset.UnixEpoch.AddMicroseconds(
            long.Parse(microseconds ?? "", NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture)
        );
}
