using System.Globalization;
using System.Text.RegularExpressions;
using Primacy.Evidence;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Archive;

/// <summary>The segments and timeline histories in some directories, such as an archive and a copy of pg_wal.</summary>
internal sealed partial class WalFiles(string[] directories)
{
    const int NameLength = 24;

    readonly Dictionary<string, string> _fullest = [];

    public string[] Directories => directories;

    /// <summary>A new primary archives its part of the fork's segment as partial, so that comes last.</summary>
    public NamedSegment[] Segments =>
        field ??= [
            .. from file in All
            where SegmentName().IsMatch(file.Name)
            let name = file.Name[..NameLength]
            orderby name, file.Name.Contains(WalSegmentWriter.PartialSuffix, StringComparison.Ordinal), file.Name
            select new NamedSegment(file.FullName, name),
        ];

    /// <summary>The reason why Primacy cannot read these files at all, as a clause; null if it can read some.</summary>
    public string? Obstacle =>
        Segments is [.., var last] ? FindObstacle(last.Path, Segments.Select(one => one.Path)) : null;

    FileInfo[] All =>
        field ??= [
            .. directories
                .Select(path => new DirectoryInfo(path))
                .SelectMany(root => root.GetDirectories().Where(IsPart).Prepend(root))
                .SelectMany(directory => directory.GetFiles())
                .Where(HasContent),
        ];

    ILookup<string, NamedSegment> ByName => field ??= Segments.ToLookup(file => file.Name);

    /// <summary>Returns why the segments with an unknown suffix cannot be read; null if there are none.</summary>
    public static string? DescribeUnknownFiles(IEnumerable<FileInfo> files) =>
        files
            .Where(file => HasContent(file) && SegmentStart().IsMatch(file.Name) && !SegmentName().IsMatch(file.Name))
            .MaxBy(file => file.Name, StringComparer.Ordinal)
            is { FullName: var last }
            ? FindObstacle(last, [last]) ?? $"files such as {last} have a suffix that Primacy does not know"
            : null;

    /// <summary>Returns the directory to which a segment belongs; null for any other file.</summary>
    public static string? FindDirectoryOf(FileInfo file) =>
        !SegmentName().IsMatch(file.Name) || !HasContent(file) ? null
        : file.Directory is { Parent: { } all } part && IsPart(part) ? all.FullName
        : file.DirectoryName;

    /// <summary>Joins the directories of one cluster, unless they have different branches of a timeline.</summary>
    public static List<WalFiles> Join(IEnumerable<string> directories)
    {
        List<WalFiles> joined = [];
        foreach (var directory in directories)
        {
            var files = new WalFiles([directory]);
            // A directory can close the gap between two others.
            while (joined.Find(files.Fits) is { } other)
            {
                joined.Remove(other);
                files = new([.. other.Directories, .. files.Directories]);
            }
            joined.Add(files);
        }
        return joined;
    }

    /// <summary>Skips unused and recycled files, whose header does not match their name.</summary>
    /// <param name="timeline">Null for any.</param>
    public ValidSegment? FindLast(TimelineId? timeline) =>
        FindValid(
            Segments
                .Where(file => timeline is null || file.Timeline == timeline)
                .OrderByDescending(file => file.Name, StringComparer.Ordinal)
        );

    /// <summary>Returns the copy of a file's segment whose valid records reach furthest.</summary>
    public string SelectFullest(string path)
    {
        var name = Path.GetFileName(path)[..NameLength];
        if (ByName[name].Count() == 1)
            return path;
        if (!_fullest.TryGetValue(name, out var fullest))
            _fullest[name] = fullest = ByName[name]
                .MaxBy(file => ValidSegment.Read(file)?.ReadRecords().Length ?? -1)!
                .Path;
        return fullest;
    }

    /// <summary>Returns the segments that exist only in an unknown form, with the names of their files.</summary>
    public IEnumerable<NamedSegment> ListUnread() =>
        All.Where(file => SegmentStart().IsMatch(file.Name))
            .Select(file => new NamedSegment(file.Name, file.Name[..NameLength]))
            .Where(file => !ByName.Contains(file.Name));

    /// <summary>Returns null if the history file is missing or damaged.</summary>
    public TimelineSwitch[]? ReadSwitches(TimelineId timeline)
    {
        if (timeline.Value == 1)
            return [];
        var histories = All.Where(file => file.Name.StartsWith(HistoryFile.NameOf(timeline), StringComparison.Ordinal));
        if (histories.MinBy(file => file.Name, StringComparer.Ordinal) is not { } history)
            return null;
        using var text = new StreamReader(new ArchivedFile(history.FullName).Open());
        return HistoryFile.Read(text.ReadToEnd()) is { Count: > 0 } switches ? [.. switches] : null;
    }

    /// <summary>Among files that can be read, one of an unknown format is reported with its timeline.</summary>
    static string? FindObstacle(string last, IEnumerable<string> all) =>
        new ArchivedFile(last).IsEncrypted() ? $"files such as {last} are encrypted"
        : all.All(path => new ArchivedFile(path).HasUnknownFormat())
            ? $"files such as {last} are probably encrypted, "
                + "or in a compression that Primacy does not know, such as brotli"
        : null;

    bool Fits(WalFiles other)
    {
        try
        {
            return Obstacle is null
                && other.Obstacle is null
                && FindLast(null)?.System is { } system
                && other.FindLast(null)?.System == system
                && Segments.Select(file => file.Timeline).Distinct().All(timeline => Agrees(other, timeline));
        }
        // The directory is then decoded alone, which reports the cause.
        catch (Exception fault)
            when (fault is RecoveryException or IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return false;
        }
    }

    /// <summary>Two branches never have equal WAL again, so the last segment that both have decides.</summary>
    bool Agrees(WalFiles other, TimelineId timeline)
    {
        if (
            ReadSwitches(timeline) is { } own
            && other.ReadSwitches(timeline) is { } theirs
            && !own.SequenceEqual(theirs)
        )
            return false;
        foreach (var file in Segments.Where(one => one.Timeline == timeline).Reverse())
        {
            if (other.ReadFullest(file.Name) is [_, ..] first && ReadFullest(file.Name) is [_, ..] second)
                return first.AsSpan().CommonPrefixLength(second) == Math.Min(first.Length, second.Length);
        }
        // Across a gap, nothing shows that they are one branch, and the later one would hide the earlier one.
        return FindLast(timeline) is not { } last
            || other.FindLast(timeline) is not { } theirLast
            || (last.Start < theirLast.Start ? other.Continues(last) : Continues(theirLast));
    }

    bool Continues(ValidSegment last) =>
        ByName.Contains(
            WalSegmentWriter.GetFileName(last.File.Timeline, new(last.Start.Value + last.Bytes), last.Bytes)
        );

    byte[]? ReadFullest(string name) =>
        FindValid(ByName[name].Where(file => file.Path == SelectFullest(file.Path)))?.ReadRecords();

    static ValidSegment? FindValid(IEnumerable<NamedSegment> files) =>
        files.Select(ValidSegment.Read).FirstOrDefault(segment => segment is not null);

    /// <summary>An empty file is what Barman, or a redirection, leaves of a file that the archive lacks.</summary>
    static bool HasContent(FileInfo file) => file is { Exists: true, Length: > 0 };

    /// <summary>pgBackRest and Barman have a directory for each 4 GiB, beside the histories.</summary>
    static bool IsPart(DirectoryInfo directory) =>
        directory.Name.Length == 16 && directory.Name.All(char.IsAsciiHexDigitUpper);

    /// <summary>pgBackRest appends a checksum, and pg_receivewal puts ".partial" last.</summary>
    [GeneratedRegex(@"\A[0-9A-F]{24}(?:\.partial)?(?:-[0-9a-f]{40})?(?:\.(?:gz|zst|zstd|lz4|bz2|xz))?(?:\.partial)?\z")]
    private static partial Regex SegmentName();

    /// <summary>The label of a backup, and a summary of WAL, begin like the name of a segment, too.</summary>
    [GeneratedRegex(@"\A[0-9A-F]{24}(?![0-9A-F]|\.[0-9A-F]{8}\.backup)")]
    private static partial Regex SegmentStart();
}

/// <param name="Name">The name that PostgreSQL has given to the segment.</param>
internal sealed record NamedSegment(string Path, string Name)
{
    public TimelineId Timeline =>
        new(uint.Parse(Name.AsSpan(0, 8), NumberStyles.HexNumber, CultureInfo.InvariantCulture));

    public bool IsPartial =>
        System.IO.Path.GetFileName(Path).Contains(WalSegmentWriter.PartialSuffix, StringComparison.Ordinal);
}

/// <summary>A segment whose header matches its name.</summary>
internal sealed record ValidSegment(NamedSegment File, Lsn Start, ulong Bytes, SystemIdentifier System)
{
    public static ValidSegment? Read(NamedSegment file)
    {
        Span<byte> header = stackalloc byte[WalPageHeader.LongBytes];
        using var content = new ArchivedFile(file.Path).Open();
        content.ReadAtLeast(header, header.Length, throwOnEndOfStream: false);
        var (bytes, start) = (WalPageHeader.SegmentBytes(header), WalPageHeader.Read(header).Address);
        return bytes == 0 || start != WalSegmentWriter.ParseFileName(file.Name, bytes)
            ? null
            : new(file, start, bytes, WalPageHeader.System(header));
    }

    public BranchScan Scan()
    {
        using var content = new ArchivedFile(File.Path).Open();
        return SegmentDamage.Scan(content, Start, Bytes);
    }

    /// <summary>Returns its content up to the end of its valid records.</summary>
    public byte[] ReadRecords()
    {
        using var content = new ArchivedFile(File.Path).Open();
        var length = (long)SegmentDamage.Scan(content, Start, Bytes).End.BytesSince(Start);
        var records = new byte[Math.Min(length, content.Length)];
        content.Position = 0;
        content.ReadExactly(records);
        return records;
    }
}
