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
/// <remarks>
/// A broken connection can look like a missing file. So a file counts as missing only if the archive afterwards
/// delivers a file that it had before, and then lacks the missing one again:
/// <code>
/// the connection                       first search   known file   second search   result
/// works                                A B, not C     A            not C           the WAL ends with B
/// breaks after A                       A, not B       fails                        an error
/// breaks after A, and comes back       A, not B       A            B, not C        the WAL ends with B
/// </code>
/// </remarks>
/// <param name="directory">An empty directory.</param>
internal sealed class WalArchive(string command, string directory)
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>The newest files may not be archived yet.</summary>
    const int UnarchivedMax = 16;

    /// <summary>Parallel uploads can leave this many files missing before a present one.</summary>
    const int GapMax = 8;

    /// <summary>The number of times that a missing file is asked for.</summary>
    const int Searches = 2;

    /// <summary>A foreign branch of up to this many files is fetched without --side, as it may have no rows.</summary>
    const int ForeignFilesMax = 16;

    /// <summary>The number of earlier promotions at which the archive is asked for abandoned WAL.</summary>
    const int EarlierSwitchesMax = 20;

    readonly RestoreCommand _command = new(command, CreateDirectory(directory, "pg_wal"));
    readonly string _earlier = CreateDirectory(directory, "earlier");

    /// <summary>The directory for files that are fetched only to see whether the archive delivers them.</summary>
    readonly string _probed = CreateDirectory(directory, "probed");

    /// <summary>The path of each file that was asked for; null if the archive lacks it.</summary>
    readonly Dictionary<string, string?> _asked = [];

    /// <summary>The names of the segments that belong to another database system. They are not kept.</summary>
    readonly HashSet<string> _ofOtherSystem = [];

    ulong _segmentBytes;
    string? _system;
    int _fetched;

    /// <summary>True if a file was missing since the archive has last shown that it responds.</summary>
    bool _hasUncheckedMiss;

    /// <summary>The directory with the fetched files.</summary>
    public string Files { get; } = CreateDirectory(directory, "wal");

    /// <summary>The number of segments so far. Any thread may read it.</summary>
    public int Fetched => Volatile.Read(ref _fetched);

    /// <summary>The value of --side, which may name a timeline that is not fetched otherwise.</summary>
    public string? Side { get; init; }

    /// <summary>
    /// The timelines that earlier promotions have left, whose WAL is in the archive but was not fetched.
    /// </summary>
    public SortedSet<TimelineId> Unfetched { get; } = [];

    /// <summary>The foreign branches that were not fetched. That of a test server could fill the disk.</summary>
    public List<ForeignBranch> LongBranches { get; } = [];

    /// <summary>A sentence about the first file of another database system; null if there was none.</summary>
    public string? OtherSystem { get; private set; }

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
        var history = Lineage.Of(own.Timeline, own.Switches);
        for (var search = 0; search < Searches; search++)
        {
            foreach (
                var (name, _) in _asked.Where(one => one.Value is null && !_ofOtherSystem.Contains(one.Key)).ToArray()
            )
                _asked.Remove(name);
            var oldest = await FetchBranchesAsync(own, cancellation);
            // The primary may have gone back without a new timeline, as from a snapshot.
            var isAhead = await IsAheadAsync(history, ReadEndAsync, cancellation);
            if (isAhead)
                await FetchFromAsync(history, end, cancellation);
            if (isAhead || listsMistakes)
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
                    $"--restore-command has found none of {_asked.Count} files. Check that it names this cluster's "
                        + $"archive, and that it works for this user. {OtherSystem ?? _command.LastRefusal}"
                );
            await RequireResponseAsync(cancellation);
        }

        async Task<Lsn> ReadEndAsync() => (await IdentifyAsync(primary, time, cancellation)).End;
    }

    /// <summary>Fetches the branches beside the primary's history.</summary>
    /// <returns>The position before which no mistake is searched.</returns>
    async Task<Lsn> FetchBranchesAsync(Lineage own, CancellationToken cancellation)
    {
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
        return oldest;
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
                if (await FindAsync(NameOf(history, start), _earlier, cancellation) is { } path)
                    return new RecordedWal(new() { [start] = path }, _segmentBytes).TryReadInto(reader, end);
                await RequireResponseAsync(cancellation);
                return false;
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
        (_segmentBytes, _system) = (info.SegmentBytes, info.System);
        return (new(current, [.. await server.ReadSwitchesAsync(cancellation)]), info.FlushedLsn);
    }

    /// <summary>
    /// Fetches the timelines that are not in the primary's history: that of a switchover between the mistake and the
    /// restore, and that of a second primary.
    /// </summary>
    async Task FetchOtherTimelinesAsync(Lineage own, TimelineId after, CancellationToken cancellation)
    {
        LongBranches.Clear();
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
            if (other.FindFork(own) is not { } fork)
                continue;
            var beyond = NameOf(other, new(fork.Value + ForeignFilesMax * _segmentBytes));
            if (Side != ExportedCopy.NameBranch(timeline) && await FindAsync(beyond, _probed, cancellation) is not null)
                LongBranches.Add(new(timeline, fork, [.. switches]));
            else
                await FetchFromAsync(other, fork, cancellation);
        }
    }

    /// <summary>Checks for a file that the primary has yet to complete, so that it cannot have archived it.</summary>
    /// <param name="readEnd">Returns the end of the primary's WAL, which moves on while a file is fetched.</param>
    async Task<bool> IsAheadAsync(Lineage own, Func<Task<Lsn>> readEnd, CancellationToken cancellation)
    {
        var current = (await readEnd()).SegmentStart(_segmentBytes);
        foreach (var start in (Lsn[])[current, new(current.Value + _segmentBytes)])
        {
            if (
                await TryFetchAsync(Path.Combine(_probed, NameOf(own, start)), cancellation)
                && (await readEnd()).SegmentStart(_segmentBytes) <= start
            )
                return true;
        }
        return false;
    }

    /// <summary>Fails unless the archive still delivers a file that it has delivered before.</summary>
    async Task RequireResponseAsync(CancellationToken cancellation)
    {
        if (!_hasUncheckedMiss)
            return;
        // Tools prefetch the files that follow a requested one, so only the first is surely not in their cache.
        var name = _asked.Where(one => one.Value is not null).Select(one => one.Key).Min(StringComparer.Ordinal)!;
        if (!await TryFetchAsync(Path.Combine(_probed, name), cancellation))
            throw new RecoveryException(
                $"--restore-command no longer finds {name}, so its connection may have broken before the end of the "
                    + $"WAL. {_command.LastRefusal.TrimEnd('.')}. Remove that cause, and run this again"
            );
        _hasUncheckedMiss = false;
    }

    /// <summary>Returns a position that a branch has not reached in the archive yet.</summary>
    /// <remarks>
    /// Its server may archive as fast as Primacy fetches. Doubling the distance outruns it: for 20 files, this asks at
    /// the distances 8, 16, 32 and 40, and returns 40. If 32 is only a gap, the fetch finds a file after it.
    /// </remarks>
    async Task<Lsn> FindLimitAsync(Lineage branch, Lsn from, CancellationToken cancellation)
    {
        var distance = (ulong)GapMax;
        while (await HasAsync(distance) || await HasAsync(distance + GapMax))
            distance *= 2;
        return At(distance + GapMax);

        Lsn At(ulong files) => new(from.Value + files * _segmentBytes);

        async Task<bool> HasAsync(ulong files)
        {
            var name = NameOf(branch, At(files));
            if (await FindAsync(name, Files, cancellation) is not null)
                return true;
            // It may be archived by the time that the fetch reaches it, and would then look like a gap.
            _asked.Remove(name);
            return false;
        }
    }

    /// <summary>Fetches a branch to its present end, and returns whether the archive has any of it.</summary>
    /// <remarks>It looks past missing files, so that a gap is reported instead of being taken for the end.</remarks>
    async Task<bool> FetchFromAsync(Lineage branch, Lsn from, CancellationToken cancellation)
    {
        var (hasAny, missing) = (false, 0);
        Lsn? limit = null;
        for (
            var position = from;
            missing <= (hasAny ? GapMax : 1) && position != limit;
            position = new(position.Value + _segmentBytes)
        )
        {
            var name = NameOf(branch, position);
            var isFound = await FindAsync(name, Files, cancellation) is not null;
            if (_ofOtherSystem.Contains(name))
                break;
            if (isFound)
                limit ??= await FindLimitAsync(branch, from, cancellation);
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
            var name = NameOf(own, new(number * _segmentBytes));
            if (await FindAsync(name, Files, cancellation) is not null)
                found++;
            else if (found > 0 || _ofOtherSystem.Contains(name) || ++unarchived > UnarchivedMax)
                return;
        }
    }

    string NameOf(Lineage history, Lsn position) => WalSegmentWriter.GetFileNameIn(history, position, _segmentBytes);

    /// <summary>Returns the path of a file, which it fetches once; null if the archive lacks it.</summary>
    async Task<string?> FindAsync(string name, string into, CancellationToken cancellation)
    {
        if (_asked.TryGetValue(name, out var known))
            return known;
        var path = Path.Combine(into, name);
        var isFound = await TryFetchAsync(path, cancellation);
        if (isFound && !Path.HasExtension(name))
            Interlocked.Increment(ref _fetched);
        return _asked[name] = isFound ? path : null;
    }

    /// <summary>Returns false if the archive lacks a file, or has that of another database system.</summary>
    async Task<bool> TryFetchAsync(string path, CancellationToken cancellation)
    {
        var (name, isSegment) = (Path.GetFileName(path), !Path.HasExtension(path));
        if (!await _command.TryFetchAsync(path, isSegment ? (long)_segmentBytes : null, cancellation))
        {
            _hasUncheckedMiss = true;
            return false;
        }
        if (!isSegment || ValidSegment.Read(new(path, name)) is not { System: var system } || $"{system}" == _system)
            return true;
        File.Delete(path);
        _ofOtherSystem.Add(name);
        OtherSystem ??= $"The file {name} is of the database system {system}, and not of {_system}.";
        return false;
    }
}
