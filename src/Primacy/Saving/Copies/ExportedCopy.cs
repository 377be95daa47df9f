using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Saving.Copies;

/// <summary>The files with the transactions of one server in an export.</summary>
internal sealed record ExportedCopy(SavedCopy Saved, IReadOnlyList<FileInfo> Files)
{
    /// <summary>The files can be large, so they are read only for a comparison that needs them.</summary>
    readonly Lazy<ExportContent> _content = new(() =>
        new(
            Files.SelectMany(ReadCommits).ToHashSet(),
            Files.Sum(file => TransactionFile.CountApplicable(file.FullName))
        )
    );

    public string Directory => Saved.Path;

    /// <summary>The name of that server.</summary>
    public string Side => Saved.Instance.Name;

    /// <summary>The directories of WAL from which this recovery has decoded it; null for a saved export.</summary>
    public string[]? Wal { get; init; }

    /// <summary>The value of --side that selects it among the timelines of <see cref="Wal"/>.</summary>
    public string? Branch { get; init; }

    /// <summary>The reason why a download advises against this export; null if it does not.</summary>
    public string? Staleness => ReadStaleness(Directory);

    /// <summary>True if it was decoded from WAL, and a complete export has the same commits.</summary>
    public bool IsProvenComplete { get; private init; }

    public bool HasCommits => _content.Value.Commits.Count > 0;

    /// <summary>
    /// Checks for tied transactions, or for a gap within decoded WAL. An export keeps its rank if it has something that
    /// WAL lacks: the warning that it is stale, or columns to add up.
    /// </summary>
    public bool IsSecondChoice()
    {
        if (Wal is not null && Saved.Gaps.Any(gap => gap.Kind is not GapKind.UnknownEnd))
            return true;
        try
        {
            return Staleness is null
                && !Files.Any(file => TransactionFile.ReadSource(file.FullName).Added is not [])
                && Files.Any(file => TransactionFile.HasTiedTransactions(file.FullName));
        }
        // The merge of that file reports the cause.
        catch (InvalidDataException)
        {
            return false;
        }
    }

    /// <summary>Returns the best copy of each branch.</summary>
    public static List<ExportedCopy> SelectBest(IEnumerable<ExportedCopy> copies) =>
        CopyPolicy.SelectBest(copies, (one, other) => one.Covers(other));

    /// <summary>Only the commits of a decoded copy show whether it has more than an export that was merged.</summary>
    public ExportedCopy AsDecodedFrom(string[] wal, TimelineId timeline) =>
        this with
        {
            Saved = Saved with { IsUnidentified = true },
            Wal = wal,
            Branch = NameBranch(timeline),
        };

    /// <summary>Returns the value of --side for the WAL of a timeline.</summary>
    public static string NameBranch(TimelineId timeline) => $"timeline-{timeline}";

    /// <summary>WAL does not show where its branch ends, but an export beside it may.</summary>
    public ExportedCopy WithEndOf(IEnumerable<ExportedCopy> copies) =>
        this with
        {
            IsProvenComplete =
                this is { Wal: not null, Saved.Gaps: [{ Kind: GapKind.UnknownEnd }] }
                && copies.Any(one => one.Staleness is null && ReadGaps(one.Directory) is [] && one.Covers(this)),
        };

    /// <inheritdoc cref="CopyPolicy.Covers"/>
    public bool Covers(ExportedCopy other) => CopyPolicy.Covers(Saved, _content, other.Saved, other._content);

    /// <inheritdoc cref="CopyPolicy.FindAbler"/>
    public ExportedCopy? FindAbler(IEnumerable<ExportedCopy> copies)
    {
        var covered = copies.Where(one => one != this && one.Staleness is null && Covers(one)).ToList();
        var abler = covered is [] ? null : CopyPolicy.FindAbler(Counted, covered.Select(one => one.Counted));
        return covered.Find(one => one.Counted == abler);
    }

    SavedCopy Counted => Saved with { Applicable = Saved.Applicable ?? _content.Value.Applicable };

    /// <summary>The note of a recording, or of an export with three sides, is in the directory above.</summary>
    public static string? ReadStaleness(string export) =>
        ReadLines(export, CopyCatalog.StaleFile).FirstOrDefault()
        ?? ReadLines(Path.Combine(export, ".."), CopyCatalog.StaleFile).FirstOrDefault();

    /// <summary>Returns what an export lacks, one sentence each.</summary>
    public static string[] ReadGaps(string export) => ReadLines(export, ExportDirectory.GapsFile);

    /// <summary>Returns the changes of an export that are not rows.</summary>
    public static string[] ReadUnapplied(string export) => ReadLines(export, ExportDirectory.UnappliedFile);

    /// <summary>Returns those of this side, whose lines begin with its name.</summary>
    /// <param name="database">Limits them to this database and the cluster's shared objects; null for all.</param>
    public string[] ListUnapplied(string? database) =>
        Array.FindAll(
            ReadUnapplied(Directory),
            line =>
                line.StartsWith(
                    database is null ? $"{Side}, " : $"{Side}, database {database}: ",
                    StringComparison.Ordinal
                ) || line.StartsWith($"{Side}: ", StringComparison.Ordinal)
        );

    public IReadOnlyList<ExportedDatabase> ReadDatabases() =>
        [
            .. Files.Select(file => new ExportedDatabase(
                file.FullName,
                TransactionFile.ReadSource(file.FullName).Database
            )),
        ];

    /// <summary>A file that cannot be read has no commits; its merge reports the cause.</summary>
    static string[] ReadCommits(FileInfo file)
    {
        try
        {
            return [.. TransactionFile.ReadCommits(file.FullName)];
        }
        catch (InvalidDataException)
        {
            return [];
        }
    }

    static string[] ReadLines(string directory, string name)
    {
        var path = Path.Combine(directory, name);
        return File.Exists(path) ? File.ReadAllLines(path) : [];
    }
}

internal sealed record ExportedDatabase(string Path, string Database);
