using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Evidence;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Losses.Copies;
using Primacy.Losses.Exporting;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Decoding;
using Primacy.Rows.Reading;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Recovery;

/// <summary>Saved WAL: a recording of the service, a copy of pg_wal, or an archive with several timelines.</summary>
internal sealed partial record WalDirectory(string Path)
{
    static readonly Gap UnknownEnd = new(
        GapKind.UnknownEnd,
        CopyCatalog.UnnamedSide,
        "If the server committed more after the end of these WAL files, this copy lacks that."
    );

    static readonly InstanceId Primary = new("the primary");
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <inheritdoc cref="RecordedBranch.Progress"/>
    public Action<double>? Progress { get; init; }

    /// <summary>Returns the directories with WAL in and below a directory.</summary>
    public static WalDirectory[] FindAll(string path) =>
        [
            .. FileTree
                .Find(path, "*")
                .Where(file => file.Name == BranchManifest.FileName || SegmentName().IsMatch(file.Name))
                .Select(file => file.Directory is { Parent: { } all } part && IsPart(part) ? all : file.Directory)
                .Select(directory => new WalDirectory(directory?.FullName ?? path))
                .Distinct()
                .OrderBy(directory => directory.Path, StringComparer.Ordinal),
        ];

    /// <summary>Writes the transactions that the primary lacks, separately for each timeline.</summary>
    /// <param name="nameTarget">Returns the path for a new directory.</param>
    public async Task<List<DecodedWal>> ExportAsync(
        ConnectionSettings primary,
        Func<string> nameTarget,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (BranchDirectory.ReadManifest(Path) is { } manifest)
        {
            var recording = new RecordingDecoder(Path).ToSource((Primary, primary), null, time, cancellation);
            return [await DecodeAsync(new(manifest.Timeline), recording, new(nameTarget(), time), cancellation)];
        }
        var files = ListSegments();
        List<DecodedWal> results = [.. FindUnread(files)];
        foreach (var timeline in files.GroupBy(file => file.Timeline))
        {
            try
            {
                if (FindLast(timeline) is { } last)
                    results.Add(await ExportAsync(files, last, primary, nameTarget, time, cancellation));
                else if (FindDamage(timeline) is [_, ..] damage)
                    results.Add(new(timeline.Key, [.. damage.Select(gap => gap.Text)]));
            }
            catch (RecoveryException fault)
            {
                results.Add(new(timeline.Key, [$"{fault.Message}."]));
            }
        }
        return results is [] ? throw new RecoveryException($"{Path} has no valid segment of WAL") : results;
    }

    /// <summary>Returns the files of the primary's history; null if none is of its present timeline.</summary>
    public async Task<RecordedServer?> FindOwnAsync(
        ConnectionSettings primary,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (BranchDirectory.ReadManifest(Path) is not null)
            return null;
        await using var server = new ComparedServer(Primary, primary, Timeout, time);
        await server.IdentifyAsync(cancellation);
        if (server is not { Error: null, Info: { Timeline: { } current } info })
            throw new IOException(server.Error);
        var files = ListSegments();
        return FindLast(files.Where(file => file.Timeline == current)) is { } last && info.System == $"{last.System}"
            ? Describe(files, last, Lineage.Of(current, await server.ReadSwitchesAsync(cancellation)))
            : null;
    }

    /// <summary>pgBackRest and Barman have a directory for each 4 GiB, beside the histories.</summary>
    static bool IsPart(DirectoryInfo directory) =>
        directory.Name.Length == 16 && directory.Name.All(char.IsAsciiHexDigitUpper);

    /// <summary>Skips unused and recycled files, whose header does not match their name.</summary>
    static Segment? FindLast(IEnumerable<NamedFile> timeline) =>
        timeline
            .OrderByDescending(file => file.Name, StringComparer.Ordinal)
            .Select(Segment.Read)
            .FirstOrDefault(segment => segment is not null);

    /// <summary>In the last files, damage looks like the end of the WAL.</summary>
    static Gap[] FindDamage(IEnumerable<NamedFile> files) =>
        [
            .. from file in files
            let name = System.IO.Path.GetFileName(file.Path)
            where new ArchivedFile(file.Path).IsDamagedSegment(file.Name)
            select new Gap(GapKind.UnreadWal, file.Name, $"The file {name} is damaged or cut off. Copy it again."),
        ];

    /// <summary>Names the files between the fork and the last one that the directory lacks.</summary>
    static Gap[] FindMissingFiles(NamedFile[] files, Segment last, Lineage lineage, Lsn fork)
    {
        var present = files.Select(file => file.Name).ToHashSet();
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
        var text = $"The directory lacks {names}. Complete it from the archive, or name the archive with --from.";
        return [new(GapKind.MissingWal, missing[0], text)];
    }

    async Task<DecodedWal> ExportAsync(
        NamedFile[] files,
        Segment last,
        ConnectionSettings primary,
        Func<string> nameTarget,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var timeline = last.File.Timeline;
        var damage = FindDamage(
            files.Where(file => file.Timeline == timeline && string.CompareOrdinal(file.Name, last.File.Name) >= 0)
        );
        RecordedServer server;
        Lsn fork;
        bool isLeftByRestore;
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
            server = Describe(files, last, lineage);
            var found = await FindForkAsync(server, kept, lineage.FindFork(own), cancellation);
            if (found is null || found.Value.SegmentStart(last.Bytes) > last.Start)
                return new(timeline, [.. damage.Select(gap => gap.Text)]) { IsEmpty = damage is [] };
            fork = found.Value;
            // An earlier attempt at the restore may have left the same timeline at the same target, or at a later one.
            isLeftByRestore =
                switches.LastOrDefault(one => one.IsAtTarget) is { } restore
                && restore.At == fork
                && !(ReadSwitches(timeline) ?? []).Any(one => one.IsAtTarget && one.At >= restore.At);
            server = server with { Start = server.Wal.FindDecodingStart(fork, cancellation) };
            damage = [.. FindMissingFiles(files, last, lineage, fork), .. damage];
        }
        var branch = new RecordedBranch(server, server.Start, time) { ProvenFork = fork, Progress = Progress };
        var source = new WalSource(branch, (Primary, primary)) { CutOff = UnknownEnd, Holes = [.. damage] };
        var decoded = await DecodeAsync(timeline, source, new(nameTarget(), time), cancellation);
        return decoded with { IsLeftByRestore = isLeftByRestore };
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
            return compared.DiffersBy <= limit ? compared.At : limit;
        }
        return await ComparedFork.FindAsync(server, kept, cancellation) switch
        {
            { At: { } at } => at,
            { IsContained: true } => null,
            { IsAhead: true } => throw new RecoveryException(
                "It goes on where the WAL of the primary ends. If the primary was started from an earlier copy, run "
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

    /// <summary>Names the segments that exist only in an unknown form, such as an encrypted one.</summary>
    IEnumerable<DecodedWal> FindUnread(NamedFile[] known) =>
        ListFiles()
            .Where(file => SegmentStart().IsMatch(file.Name))
            .Select(file => new NamedFile(file.Name, file.Name[..24]))
            .ExceptBy(known.Select(file => file.Name), file => file.Name)
            .GroupBy(file => file.Timeline)
            .Select(files => new DecodedWal(
                files.Key,
                [$"Files such as {files.Max(file => file.Path)} were not read. Unpack or decrypt them."]
            ));

    IEnumerable<FileInfo> ListFiles()
    {
        var root = new DirectoryInfo(Path);
        return root.GetDirectories().Where(IsPart).Prepend(root).SelectMany(directory => directory.GetFiles());
    }

    /// <summary>A new primary archives its part of the fork's segment as partial, so that comes last.</summary>
    NamedFile[] ListSegments() =>
        [
            .. from file in ListFiles()
            where SegmentName().IsMatch(file.Name)
            let name = file.Name[..24]
            orderby name, file.Name.Contains(WalSegmentWriter.PartialSuffix, StringComparison.Ordinal), file.Name
            select new NamedFile(file.FullName, name),
        ];

    Lineage? ReadLineage(TimelineId timeline) =>
        ReadSwitches(timeline) is { } switches ? Lineage.Of(timeline, switches) : null;

    TimelineSwitch[]? ReadSwitches(TimelineId timeline)
    {
        if (timeline.Value == 1)
            return [];
        if (Directory.GetFiles(Path, $"{HistoryFile.NameOf(timeline)}*").Min(StringComparer.Ordinal) is not { } path)
            return null;
        using var text = new StreamReader(new ArchivedFile(path).Open());
        return HistoryFile.Read(text.ReadToEnd()) is { Count: > 0 } switches ? [.. switches] : null;
    }

    /// <summary>Derives from the files of one history what a manifest would state.</summary>
    static RecordedServer Describe(NamedFile[] files, Segment last, Lineage lineage)
    {
        var segments = new Dictionary<Lsn, string> { [last.Start] = last.File.Path };
        foreach (var file in files)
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
        var wal = new RecordedWal(segments, last.Bytes) { Prepare = path => new ArchivedFile(path).Open };
        return new(new(CopyCatalog.UnnamedSide), info, lineage.Switches, wal, segments.Keys.Min())
        {
            HasEarlierWal = true,
        };
    }

    /// <summary>pgBackRest appends a checksum, and pg_receivewal puts ".partial" last.</summary>
    [GeneratedRegex(@"\A[0-9A-F]{24}(?:\.partial)?(?:-[0-9a-f]{40})?(?:\.(?:gz|zst|zstd|lz4|bz2|xz))?(?:\.partial)?\z")]
    private static partial Regex SegmentName();

    /// <summary>The label of a backup begins with the name of a segment, too.</summary>
    [GeneratedRegex(@"\A[0-9A-F]{24}(?!\.[0-9A-F]{8}\.backup)")]
    private static partial Regex SegmentStart();

    /// <param name="Name">The name that PostgreSQL has given to the segment.</param>
    sealed record NamedFile(string Path, string Name)
    {
        public TimelineId Timeline =>
            new(uint.Parse(Name.AsSpan(0, 8), NumberStyles.HexNumber, CultureInfo.InvariantCulture));
    }

    sealed record Segment(NamedFile File, Lsn Start, ulong Bytes, SystemIdentifier System)
    {
        public static Segment? Read(NamedFile file)
        {
            Span<byte> header = stackalloc byte[WalPageHeader.LongBytes];
            using var content = new ArchivedFile(file.Path).Open();
            content.ReadAtLeast(header, header.Length, throwOnEndOfStream: false);
            var (bytes, start) = (WalPageHeader.SegmentBytes(header), WalPageHeader.Read(header).Address);
            return bytes == 0 || start != WalSegmentWriter.ParseFileName(file.Name, bytes)
                ? null
                : new(file, start, bytes, WalPageHeader.System(header));
        }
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
}
