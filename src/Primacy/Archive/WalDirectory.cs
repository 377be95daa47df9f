using Primacy.Evidence;
using Primacy.Export.Decoding;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Archive;

/// <summary>Saved WAL: a recording of the service, a copy of pg_wal, or an archive with several timelines.</summary>
internal sealed class WalDirectory(WalFiles files)
{
    /// <summary>The remedy for an archive that Primacy cannot read itself.</summary>
    public const string FetchAdvice =
        "Use --restore-command in place of that --from, with the restore_command of your backup tool.";

    static readonly Gap UnknownEnd = new(
        GapKind.UnknownEnd,
        CopyCatalog.UnnamedSide,
        "If the server committed more after the end of these WAL files, this copy lacks that."
    );

    static readonly InstanceId Primary = new("the primary");
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    public WalDirectory(string path)
        : this(new WalFiles([path])) { }

    /// <inheritdoc cref="RecordedBranch.Progress"/>
    public Action<double>? Progress { get; init; }

    /// <summary>Has the WAL before these files; null if there is no such source.</summary>
    public WalArchive? Archive { get; init; }

    public WalFiles Files => files;

    /// <summary>Its directories, for a message.</summary>
    public string Name => string.Join(" and ", files.Directories);

    /// <summary>Returns the WAL in and below these directories. Files of one history are joined.</summary>
    public static WalDirectory[] FindAll(IEnumerable<string> paths)
    {
        var directories = paths
            .SelectMany(path => FileTree.Find(path, "*"))
            .Select(file => file.Name == BranchManifest.FileName ? file.DirectoryName : WalFiles.FindDirectoryOf(file))
            .OfType<string>()
            .Distinct()
            .Order(StringComparer.Ordinal)
            .ToLookup(directory => File.Exists(Path.Combine(directory, BranchManifest.FileName)));
        return
        [
            .. directories[true].Select(recording => new WalDirectory(recording)),
            .. WalFiles.Join(directories[false]).Select(joined => new WalDirectory(joined)),
        ];
    }

    /// <summary>Writes the transactions that the primary lacks, separately for each timeline.</summary>
    /// <param name="nameTarget">Returns the path for a new directory.</param>
    public async Task<List<DecodedWal>> ExportAsync(
        ConnectionSettings primary,
        Func<string> nameTarget,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (BranchDirectory.ReadManifest(files.Directories[0]) is { } manifest)
        {
            var recording = new RecordingDecoder(files.Directories[0]).ToSource(
                (Primary, primary),
                null,
                time,
                cancellation
            );
            return [await DecodeAsync(new(manifest.Timeline), recording, new(nameTarget(), time), cancellation)];
        }
        List<DecodedWal> results =
        [
            .. from file in files.ListUnread()
            group file.Path by file.Timeline into names
            select new DecodedWal(names.Key, [DescribeUnread(names.Max())]),
        ];
        foreach (var timeline in files.Segments.GroupBy(file => file.Timeline))
        {
            try
            {
                if (files.FindLast(timeline.Key) is { } last)
                    results.Add(await ExportAsync(last, primary, nameTarget, time, cancellation));
                else if (FindDamage(timeline) is [_, ..] damage)
                    results.Add(new(timeline.Key, [.. damage.Select(gap => gap.Text)]));
            }
            catch (RecoveryException fault)
            {
                results.Add(new(timeline.Key, [$"{fault.Message}."]));
            }
        }
        return results is [] ? throw new RecoveryException($"{Name} has no valid segment of WAL") : results;
    }

    /// <summary>Returns the files of the primary's history; null if none is of its present timeline.</summary>
    public async Task<RecordedServer?> FindOwnAsync(
        ConnectionSettings primary,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (BranchDirectory.ReadManifest(files.Directories[0]) is not null)
            return null;
        await using var server = new ComparedServer(Primary, primary, Timeout, time);
        await server.IdentifyAsync(cancellation);
        if (server is not { Error: null, Info: { Timeline: { } current } info })
            throw new IOException(server.Error);
        return files.FindLast(current) is { } last && info.System == $"{last.System}"
            ? Describe(last, Lineage.Of(current, await server.ReadSwitchesAsync(cancellation)))
            : null;
    }

    static string DescribeUnread(string? file) =>
        $"Files such as {file} were not read: they may be encrypted, or in an unknown compression. {FetchAdvice}";

    /// <summary>In the last files, damage looks like the end of the WAL.</summary>
    static Gap[] FindDamage(IEnumerable<NamedSegment> segments) =>
        [
            .. from file in segments
            let name = Path.GetFileName(file.Path)
            let content = new ArchivedFile(file.Path)
            let text = content.HasUnknownFormat() ? DescribeUnread(name)
            : content.IsDamagedSegment(file.Name) ? $"The file {name} is damaged or cut off. Copy it again."
            : null
            where text is not null
            select new Gap(GapKind.UnreadWal, file.Name, text),
        ];

    /// <summary>Names the files between the fork and the last one that the directory lacks.</summary>
    Gap[] FindMissingFiles(ValidSegment last, Lineage lineage, Lsn fork)
    {
        var present = files.Segments.Select(file => file.Name).ToHashSet();
        List<string> missing = [];
        for (var start = fork.SegmentStart(last.Bytes); start < last.Start; start = new(start.Value + last.Bytes))
        {
            var name = WalSegmentWriter.GetFileNameIn(lineage, start, last.Bytes);
            if (!present.Contains(name))
                missing.Add(name);
        }
        if (missing is [])
            return [];
        var names = missing is [var only]
            ? $"the file {only}"
            : $"{missing.Count} files from {missing[0]} to {missing[^1]}";
        var text = $"The given WAL lacks {names}. Add the archive, or another copy, with a further --from.";
        return [new(GapKind.MissingWal, missing[0], text)];
    }

    /// <summary>
    /// A new primary archives its part of the fork's segment as NAME.partial, which lacks the lost commits. Some tools
    /// deliver that in place of the old primary's whole file, so any fetched file that ends at the fork may be one.
    /// </summary>
    Gap[] FindPartialFile(ValidSegment last, Lineage lineage, Lsn fork)
    {
        var name = WalSegmentWriter.GetFileNameIn(lineage, fork, last.Bytes);
        NamedSegment[] copies = [.. files.Segments.Where(file => file.Name == name)];
        if (
            copies is []
            || !copies.All(file => file.IsPartial || IsFetched(file))
            || ValidSegment.Read(new(files.SelectFullest(copies[0].Path), name))?.Scan() is not { } scan
            || scan.End > fork
        )
            return [];
        var isFetched = copies.Any(IsFetched);
        // A directory hides no file, and after a switchover, the partial one has all of the old primary's WAL.
        if (!isFetched && scan.EndsWithShutdown)
            return [];
        var text =
            $"The file {name} ends where the servers diverged, so it may be only the new primary's partial copy. "
            + (isFetched ? "If your command is barman-cloud-wal-restore, add --no-partial. Otherwise add" : "Add")
            + " the old primary's pg_wal with a further --from.";
        return [new(GapKind.MissingWal, name, text)];

        bool IsFetched(NamedSegment file) => Path.GetDirectoryName(file.Path) == Archive?.Files;
    }

    async Task<DecodedWal> ExportAsync(
        ValidSegment last,
        ConnectionSettings primary,
        Func<string> nameTarget,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var timeline = last.File.Timeline;
        var damage = FindDamage(
            files.Segments.Where(file =>
                file.Timeline == timeline && string.CompareOrdinal(file.Name, last.File.Name) >= 0
            )
        );
        RecordedServer server;
        Lsn fork;
        bool isLeftByRestore;
        bool isLeft;
        await using (var kept = new ComparedServer(Primary, primary, Timeout, time))
        {
            await kept.IdentifyAsync(cancellation);
            if (kept is not { Error: null, Info: { Timeline: { } current } info })
                throw new IOException(kept.Error);
            if (info.System != $"{last.System}")
                throw new RecoveryException($"It is of the database system {last.System}, and not of {info.System}");
            var switches = await kept.ReadSwitchesAsync(cancellation);
            var own = Lineage.Of(current, switches);
            var lineage =
                ReadLineage(timeline)
                ?? (timeline == current ? own : null)
                ?? throw new RecoveryException($"{HistoryFile.NameOf(timeline)} is missing or damaged");
            server = Describe(last, lineage);
            var found = await FindForkAsync(server, kept, lineage.FindFork(own), cancellation);
            if (found is null || found.Value.SegmentStart(last.Bytes) > last.Start)
                return new(timeline, [.. damage.Select(gap => gap.Text)]) { IsEmpty = damage is [] };
            fork = found.Value;
            isLeft = own.Switches.Any(one => one.At == fork && own.Before(one) == lineage);
            if (isLeft && FindPartialFile(last, lineage, fork) is [var partial])
            {
                damage = [partial, .. damage];
                if (partial.Subject == last.File.Name)
                    return new(timeline, [.. damage.Select(gap => gap.Text)]);
            }
            // An earlier attempt at the restore may have left the same timeline at the same target, or at a later one.
            isLeftByRestore =
                switches.LastOrDefault(one => one.IsAtTarget) is { } restore
                && restore.At == fork
                && !(files.ReadSwitches(timeline) ?? []).Any(one => one.IsAtTarget && one.At >= restore.At);
            server = server with { Start = server.Wal.FindDecodingStart(fork, cancellation) };
            damage = [.. FindMissingFiles(last, lineage, fork), .. damage];
        }
        var branch = new RecordedBranch(server, server.Start, time) { ProvenFork = fork, Progress = Progress };
        var source = new WalSource(branch, (Primary, primary)) { CutOff = UnknownEnd, Holes = [.. damage] };
        var decoded = await DecodeAsync(timeline, source, new(nameTarget(), time), cancellation);
        return decoded with
        {
            IsLeftByRestore = isLeftByRestore,
            Foreign = isLeft ? null : new(timeline, fork, files.ReadSwitches(timeline) ?? []),
        };
    }

    /// <summary>Returns null if the primary has all of the files.</summary>
    /// <param name="stated">The fork in the timeline histories. A start without a promotion may precede it.</param>
    static async Task<Lsn?> FindForkAsync(
        RecordedServer server,
        ComparedServer kept,
        Lsn? stated,
        CancellationToken cancellation
    )
    {
        if (stated is { } limit)
        {
            var common = server with
            {
                Info = server.Info with { FlushedLsn = Lsn.Min(limit, server.Info.FlushedLsn) },
            };
            var compared = await ComparedFork.FindAsync(common, kept, cancellation);
            if (compared.DiffersBy is not { } differing || differing > limit)
                return limit;
            return compared.At
                ?? throw new RecoveryException(
                    $"Its WAL differs from that of the primary before their timelines part at {limit}, as that of a "
                        + "clone does. To see where it forked, add the earlier files with --from"
                );
        }
        return await ComparedFork.FindAsync(server, kept, cancellation) switch
        {
            { At: { } at } => at,
            { IsContained: true } => null,
            { IsAhead: true } => throw new RecoveryException(
                "It continues where the WAL of the primary ends. If the primary was started from an earlier copy, run "
                    + "CHECKPOINT there, so that their fork shows, and repeat this"
            ),
            _ => throw new RecoveryException(
                "The timeline histories show no fork, and the primary has no WAL to compare it with"
            ),
        };
    }

    static async Task<DecodedWal> DecodeAsync(
        TimelineId timeline,
        WalSource source,
        Exporter exporter,
        CancellationToken cancellation
    )
    {
        var export = await exporter.ExportAsync(source, cancellation);
        return new(timeline, export.NotCovered)
        {
            Path = exporter.Path,
            Export = export,
            IsEmpty = source.IsEmpty,
        };
    }

    Lineage? ReadLineage(TimelineId timeline) =>
        files.ReadSwitches(timeline) is { } switches ? Lineage.Of(timeline, switches) : null;

    /// <summary>Derives from the files of one history what a manifest would state.</summary>
    RecordedServer Describe(ValidSegment last, Lineage lineage)
    {
        var segments = new Dictionary<Lsn, string> { [last.Start] = last.File.Path };
        foreach (var file in files.Segments)
        {
            if (
                WalSegmentWriter.ParseFileName(file.Name, last.Bytes) is { } start
                && start < last.Start
                && file.Timeline
                    == WalRange.First(lineage.Timeline, lineage.Switches, last.Bytes, start, start).Timeline
            )
                segments.TryAdd(start, file.Path);
        }
        var info = new WalServerInfo
        {
            StartedAt = DateTimeOffset.UnixEpoch,
            SegmentBytes = last.Bytes,
            System = last.System.ToString(),
            Timeline = lineage.Timeline,
            // An invalid record is the end of the WAL only in the last segment. Earlier, it is reported as damage.
            FlushedLsn = last.Start,
        };
        var wal = new RecordedWal(segments, last.Bytes)
        {
            Prepare = path => new ArchivedFile(files.SelectFullest(path)).Open,
        };
        return new(new(CopyCatalog.UnnamedSide), info, lineage.Switches, wal, segments.Keys.Min())
        {
            HasEarlierWal = true,
            EarlierWal = Archive?.SupplyEarlierWal(lineage),
        };
    }
}

/// <summary>The result of decoding one timeline of saved WAL.</summary>
/// <param name="Gaps">What it lacks, or why it was not decoded, one sentence each.</param>
internal sealed record DecodedWal(TimelineId Timeline, IReadOnlyList<string> Gaps)
{
    /// <summary>The directory of the export; null if none was written.</summary>
    public string? Path { get; init; }

    public DataDivergence? Export { get; init; }

    /// <summary>True if it is proven that the primary has all commits in these files.</summary>
    public bool IsEmpty { get; init; }

    /// <summary>True if the last restore in the primary's history has left this branch.</summary>
    public bool IsLeftByRestore { get; init; }

    /// <summary>Null if the primary has left this branch, or the service has recorded it from a member.</summary>
    public ForeignBranch? Foreign { get; init; }
}
