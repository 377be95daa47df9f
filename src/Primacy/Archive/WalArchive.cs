using Primacy.Evidence;
using Primacy.Losses;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Archive;

/// <summary>
/// An archive that only a <see cref="RestoreCommand"/> can read. It cannot be listed, so the primary's history shows
/// which files to ask for.
/// </summary>
/// <param name="directory">An empty directory.</param>
internal sealed class WalArchive(string command, string directory)
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>The newest files may not be archived yet.</summary>
    const int UnarchivedMax = 16;

    /// <summary>Parallel uploads can leave this many files missing before a present one.</summary>
    const int GapMax = 8;

    /// <summary>The number of earlier promotions at which the archive is asked for abandoned WAL.</summary>
    const int EarlierSwitchesMax = 20;

    readonly RestoreCommand _command = new(command, CreateDirectory(directory, "pg_wal"));
    readonly string _earlier = CreateDirectory(directory, "earlier");

    /// <summary>The path of each file that was asked for; null if the archive lacks it.</summary>
    readonly Dictionary<string, string?> _asked = [];

    ulong _segmentBytes;
    int _fetched;

    /// <summary>The directory with the fetched files.</summary>
    public string Files { get; } = CreateDirectory(directory, "wal");

    /// <summary>The number of segments so far. Any thread may read it.</summary>
    public int Fetched => Volatile.Read(ref _fetched);

    /// <summary>The value of --side, which may name a timeline that an earlier promotion has left.</summary>
    public string? Side { get; init; }

    /// <summary>
    /// The timelines that earlier promotions have left, whose WAL is in the archive but was not fetched.
    /// </summary>
    public List<TimelineId> Unfetched { get; } = [];

    /// <inheritdoc cref="RestoreCommand.Doubt"/>
    public string? Doubt => _command.Doubt;

    /// <summary>True if only the limit has ended the search for the newest files.</summary>
    public bool MayHaveOlderFiles { get; private set; }

    /// <summary>
    /// A failure of the command during the decoding, which must not lead to the merge of a lesser copy.
    /// </summary>
    public string? Failure { get; private set; }

    /// <summary>Fetches the WAL that the primary's last promotion and its last restore have left.</summary>
    /// <param name="newest">The number of the primary's own newest files, in which a mistake may be.</param>
    /// <param name="listsMistakes">False to fetch those only if the archive has WAL beyond that of the primary.</param>
    /// <exception cref="RecoveryException">The command has failed, or has found no file.</exception>
    public async Task FetchAsync(
        ConnectionSettings primary,
        int newest,
        bool listsMistakes,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var (own, end) = await IdentifyAsync(primary, time, cancellation);
        var restore = own.Switches.LastOrDefault(one => one.IsAtTarget);
        var history = Lineage.Of(own.Timeline, own.Switches);
        TimelineSwitch[] leftBranches =
        [
            .. history.Switches.Where(one =>
                one == history.Switches[^1] || one.At == restore?.At || Side == ExportedCopy.NameBranch(one.Parent)
            ),
        ];
        var oldest = default(Lsn);
        foreach (var left in leftBranches)
        {
            // What a restore has undone is no longer a mistake to look for.
            if (await FetchFromAsync(history.Before(left), left.At, cancellation) && left.At == restore?.At)
                oldest = left.At;
        }
        await FetchOtherTimelinesAsync(
            history,
            leftBranches is [var earliest, ..] ? earliest.Parent : history.Timeline,
            cancellation
        );
        foreach (var earlier in history.Switches.Except(leftBranches).TakeLast(EarlierSwitchesMax))
        {
            if (await FindAsync(NameOf(history.Before(earlier), earlier.At), _earlier, cancellation) is not null)
                Unfetched.Add(earlier.Parent);
        }
        // The primary may have gone back without a new timeline, as from a snapshot.
        if (await FetchFromAsync(history, end, cancellation) || listsMistakes)
            await FetchNewestAsync(history, end, oldest, newest, cancellation);
        // Only a file that exists shows that the command works.
        if (Fetched == 0)
            await FetchNewestAsync(
                history,
                history.Switches is [.., var last] ? last.At : end,
                default,
                1,
                cancellation
            );
        if (Fetched == 0)
            throw new RecoveryException(
                $"--restore-command has found none of {_asked.Count} files. Check that it names this cluster's archive, "
                    + $"and that it works for this user. {_command.LastRefusal}"
            );
    }

    /// <summary>
    /// Returns the source of the WAL before a fork. The decoder asks for it only as far as it has to.
    /// </summary>
    public WalSupplier SupplyEarlierWal(Lineage history) =>
        async (reader, end, cancellation) =>
        {
            var start = reader.Position.SegmentStart(_segmentBytes);
            try
            {
                return await FindAsync(NameOf(history, start), _earlier, cancellation) is { } path
                    && new RecordedWal(new() { [start] = path }, _segmentBytes).TryReadInto(reader, end);
            }
            catch (RecoveryException fault)
            {
                Failure = fault.Message;
                throw;
            }
        };

    static string CreateDirectory(string parent, string name) =>
        Directory.CreateDirectory(Path.Combine(parent, name)).FullName;

    /// <summary>Returns the primary's history with the reasons of its switches, and the end of its WAL.</summary>
    async Task<(Lineage History, Lsn End)> IdentifyAsync(
        ConnectionSettings primary,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        await using var server = new ComparedServer(new("the primary"), primary, Timeout, time);
        await server.IdentifyAsync(cancellation);
        if (server is not { Error: null, Info: { Timeline: { } current } info })
            throw new IOException(server.Error);
        _segmentBytes = info.SegmentBytes;
        return (new(current, [.. await server.ReadSwitchesAsync(cancellation)]), info.FlushedLsn);
    }

    /// <summary>
    /// Fetches the timelines that are not in the primary's history: that of a switchover between the mistake and the
    /// restore, and that of a second primary.
    /// </summary>
    async Task FetchOtherTimelinesAsync(Lineage own, TimelineId after, CancellationToken cancellation)
    {
        for (var number = after.Value + 1; ; number++)
        {
            var timeline = new TimelineId(number);
            if (timeline == own.Timeline || own.Switches.Any(one => one.Parent == timeline))
                continue;
            var path = await FindAsync(HistoryFile.NameOf(timeline), Files, cancellation);
            if (path is null && number > own.Timeline.Value)
                return;
            if (path is null || HistoryFile.Read(await File.ReadAllTextAsync(path, cancellation)) is not { } switches)
                continue;
            var other = Lineage.Of(timeline, switches);
            if (other.FindFork(own) is { } fork)
                await FetchFromAsync(other, fork, cancellation);
        }
    }

    /// <summary>Fetches a branch to its end, and returns whether the archive has any of it.</summary>
    /// <remarks>It looks past missing files, so that a gap is reported instead of being taken for the end.</remarks>
    async Task<bool> FetchFromAsync(Lineage branch, Lsn from, CancellationToken cancellation)
    {
        var (hasAny, missing) = (false, 0);
        for (var position = from; missing <= (hasAny ? GapMax : 1); position = new(position.Value + _segmentBytes))
        {
            var isFound = await FindAsync(NameOf(branch, position), Files, cancellation) is not null;
            (hasAny, missing) = (hasAny || isFound, isFound ? 0 : missing + 1);
        }
        if (hasAny && branch.Timeline.Value > 1)
            await FindAsync(HistoryFile.NameOf(branch.Timeline), Files, cancellation);
        return hasAny;
    }

    async Task FetchNewestAsync(Lineage own, Lsn end, Lsn oldest, int countMax, CancellationToken cancellation)
    {
        var (found, unarchived) = (0, 0);
        // The first segment has the number 1.
        var lowest = Math.Max(1, oldest.Value / _segmentBytes);
        for (var number = end.Value / _segmentBytes; number >= lowest; number--)
        {
            MayHaveOlderFiles = found == countMax;
            if (MayHaveOlderFiles)
                return;
            if (await FindAsync(NameOf(own, new(number * _segmentBytes)), Files, cancellation) is not null)
                found++;
            else if (found > 0 || ++unarchived > UnarchivedMax)
                return;
        }
    }

    string NameOf(Lineage history, Lsn position) => WalSegmentWriter.GetFileNameIn(history, position, _segmentBytes);

    /// <summary>Returns the path of a file, which it fetches once; null if the archive lacks it.</summary>
    async Task<string?> FindAsync(string name, string into, CancellationToken cancellation)
    {
        if (_asked.TryGetValue(name, out var known))
            return known;
        var (path, isSegment) = (Path.Combine(into, name), !Path.HasExtension(name));
        var isFound = await _command.TryFetchAsync(path, isSegment ? (long)_segmentBytes : null, cancellation);
        if (isFound && isSegment)
            Interlocked.Increment(ref _fetched);
        return _asked[name] = isFound ? path : null;
    }
}
