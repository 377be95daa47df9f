using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Rows.Reading;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Recovery;

/// <summary>The shell commands that fetch WAL from an encrypted or remote archive, with the user's tool.</summary>
internal static partial class FetchCommands
{
    const string SettingsSql = """
        SELECT concat_ws(' ', current_setting('archive_command'), current_setting('restore_command')),
               pg_size_bytes(current_setting('max_wal_size'))
        """;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>Checks for a URL, for HOST:PATH, and for the repository of a backup tool on another host.</summary>
    public static bool IsRemote(string missingPath) => RemotePath().IsMatch(missingPath);

    /// <param name="archive">The path that the user has named.</param>
    /// <param name="isForMerge">True for the WAL around the last fork, false for the newest WAL.</param>
    public static async Task<List<string>> ListAsync(
        string archive,
        bool isForMerge,
        ConnectionSettings primary,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        await using var server = new ComparedServer(new("the primary"), primary, Timeout, time);
        await server.IdentifyAsync(cancellation);
        if (server is not { Error: null, Info: { Timeline: { } current } info })
            throw new IOException(server.Error);
        var switches = await server.ReadSwitchesAsync(cancellation);
        await using var session = await MergeSession.OpenAsync(primary, time, cancellation);
        var settings = (await session.ListAsync(SettingsSql, row => row))[0];
        // Decoding begins at a checkpoint, and max_wal_size limits the distance of checkpoints.
        var wanted = isForMerge && switches is [.., var fork] ? fork.At : info.FlushedLsn;
        var start = wanted.Value - Math.Min(wanted.Value, ulong.Parse(settings[1], CultureInfo.InvariantCulture));
        List<string> lines = ["mkdir -p -m 700 wal", $"get() {{ {FormatTool(archive, settings[0])}; }}"];
        foreach (var (timeline, end) in switches.Select(one => (one.Parent, one.At)).Append((current, info.FlushedLsn)))
        {
            if (end.Value < start)
                continue;
            if (timeline.Value > 1)
                lines.Add($"get {HistoryFile.NameOf(timeline)}");
            lines.Add(FormatLoop(timeline, start, end.Value, info.SegmentBytes));
            start = end.Value;
        }
        // A switchover after the mistake has begun a timeline that is not in the restored primary's history.
        for (var left = (switches is [.., var last] ? last.Parent : current).Value + 1; left < current.Value; left++)
            lines.Add(FormatLeftTimeline(new(left), info.SegmentBytes));
        return lines;
    }

    /// <summary>Returns the command that fetches the file $1. Of the settings, it repeats only a name.</summary>
    public static string FormatTool(string archive, string settings)
    {
        const string Files = "\"$1\" \"$PWD/wal/$1\"";
        var hints = $"{settings} {archive}";
        return Tool().Match(hints).Value switch
        {
            "pgbackrest" => $"pgbackrest --stanza={Name(Stanza(), "STANZA")} --no-archive-async archive-get {Files}",
            "wal-g" => $"wal-g wal-fetch {Files}",
            "barman-cloud" => $"barman-cloud-wal-restore URL SERVER {Files}",
            "barman" when Path.Exists(archive) => $"barman get-wal --partial -o wal {Name(Server(), "SERVER")} \"$1\"",
            "barman" => $"barman-wal-restore --partial HOST {Name(Server(), "SERVER")} {Files}",
            _ => $"YOUR_RESTORE_COMMAND {Files}",
        };

        string Name(Regex pattern, string placeholder) =>
            pattern.Match(hints) is { Success: true } found ? found.Groups[1].Value : placeholder;
    }

    /// <summary>Files before the known end may have expired. After it, the first missing file ends the loop.</summary>
    static string FormatLoop(TimelineId timeline, ulong start, ulong end, ulong segmentBytes) =>
        $"n={Math.Max(1, start / segmentBytes)}; while get {FormatName(timeline, segmentBytes)} "
        + $"|| [ $n -lt {end / segmentBytes} ]; do n=$((n + 1)); done";

    /// <summary>The last line of its history has the position at which it begins.</summary>
    static string FormatLeftTimeline(TimelineId timeline, ulong segmentBytes) =>
        $"get {HistoryFile.NameOf(timeline)} && at=$(tail -n 1 wal/{HistoryFile.NameOf(timeline)} | cut -f 2) "
        + $"&& n=$(((0x${{at%/*}} << 32 | 0x${{at#*/}}) / {segmentBytes})) "
        + $"&& while get {FormatName(timeline, segmentBytes)}; do n=$((n + 1)); done";

    static string FormatName(TimelineId timeline, ulong segmentBytes)
    {
        var perGroup = (1UL << 32) / segmentBytes;
        return $"$(printf {timeline.Value:X8}%08X%08X $((n / {perGroup})) $((n % {perGroup})))";
    }

    [GeneratedRegex(@"^[\w@.+-]+:|/pgbackrest/|/barman/")]
    private static partial Regex RemotePath();

    [GeneratedRegex("pgbackrest|wal-g|barman-cloud|barman")]
    private static partial Regex Tool();

    [GeneratedRegex(@"(?:--stanza[= ][""']?|/archive/)(\w[\w.-]*)")]
    private static partial Regex Stanza();

    [GeneratedRegex(@"/barman/(\w[\w.-]*)")]
    private static partial Regex Server();
}
