using Primacy.Losses.Copies;
using Primacy.Losses.Downloads;
using Primacy.Rows.Exporting;
using Primacy.Rows.Merging;

namespace Primacy.Recovery;

/// <summary>The merge scripts of one server in an export.</summary>
/// <param name="Side">The name of that server.</param>
internal sealed record ExportedCopy(string Directory, string Side, IReadOnlyList<FileInfo> Files)
{
    SavedSide? Summary => ExportSummary.Read(Directory)?.Sides.FirstOrDefault(side => side.Instance == Side);

    /// <summary>The directory of WAL from which this recovery has decoded it; null for a saved export.</summary>
    public string? Wal { get; init; }

    /// <summary>The value of --side that selects it among the timelines of <see cref="Wal"/>.</summary>
    public string? Branch { get; init; }

    /// <summary>The reason why a download advises against this export; null if it does not.</summary>
    public string? Staleness =>
        ReadLines(Directory, SavedData.StaleFile).FirstOrDefault()
        ?? ReadLines(Path.Combine(Directory, ".."), SavedData.StaleFile).FirstOrDefault();

    /// <summary>Returns the fullest copy of each branch below a directory, or the copy that one script is.</summary>
    public static IReadOnlyList<ExportedCopy> FindAll(string path)
    {
        var scripts = File.Exists(path) ? [new FileInfo(path)] : MergeScript.FindAll(new(path));
        var copies =
            from script in scripts
            let export = script.Directory?.Parent?.FullName ?? path
            where Path.GetExtension(export) != ".partial"
            orderby script.FullName
            group script by (Export: export, Side: SideOf(script)) into files
            select new ExportedCopy(files.Key.Export, files.Key.Side, [.. files]);
        // Without a summary, or from two rescues, two copies are not known to be of the same branch.
        return
        [
            .. copies
                .OrderBy(copy => copy.Staleness is not null)
                .ThenByDescending(copy => copy.Summary?.Commits)
                .ThenByDescending(copy => copy.Summary?.Applicable)
                .ThenBy(copy => ReadGaps(copy.Directory).Length)
                .DistinctBy(copy => (copy.Side, (copy.Side is "loser" ? null : copy.Summary?.Fork) ?? copy.Directory)),
        ];
    }

    /// <summary>Returns what an export lacks, one sentence each.</summary>
    public static string[] ReadGaps(string export) => ReadLines(export, ExportDirectory.GapsFile);

    /// <summary>Returns the changes of an export that are not rows.</summary>
    public static string[] ReadUnapplied(string export) => ReadLines(export, ExportDirectory.UnappliedFile);

    /// <summary>Returns those of this side, whose lines begin with its name.</summary>
    public string[] ReadUnapplied() =>
        Array.FindAll(
            ReadUnapplied(Directory),
            line =>
                line.StartsWith($"{Side}, ", StringComparison.Ordinal)
                || line.StartsWith($"{Side}: ", StringComparison.Ordinal)
        );

    public IReadOnlyList<SavedScript> ReadScripts() =>
        [.. Files.Select(file => new SavedScript(file.FullName, MergeStatements.DatabaseOf(file.FullName)))];

    /// <summary>Returns its commits. A script that cannot be read has none; its merge reports the cause.</summary>
    public HashSet<string> ReadCommits() => [.. Files.SelectMany(ReadCommits)];

    static string[] ReadCommits(FileInfo script)
    {
        try
        {
            return [.. MergeScriptReader.ReadCommits(script.FullName)];
        }
        catch (InvalidDataException)
        {
            return [];
        }
    }

    public static string SideOf(FileInfo script) =>
        Uri.UnescapeDataString(Path.GetFileNameWithoutExtension(script.Name).Split('.', 2)[^1]);

    static string[] ReadLines(string directory, string name)
    {
        var path = Path.Combine(directory, name);
        return File.Exists(path) ? File.ReadAllLines(path) : [];
    }
}

internal sealed record SavedScript(string Path, string Database);
