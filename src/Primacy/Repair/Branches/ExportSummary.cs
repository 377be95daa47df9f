using System.Text.Json;
using Primacy.Incidents;
using Primacy.RowComparison;

namespace Primacy.Repair.Branches;

/// <summary>Describes a saved export in a file next to its rows. Exports of earlier releases have none.</summary>
/// <param name="At">The time up to which it has the commits.</param>
/// <param name="Gaps">What it lacks, one sentence each.</param>
internal sealed record ExportSummary(DateTimeOffset At, SavedSide[] Sides, string[] Gaps)
{
    const string FileName = "saved.json";

    /// <summary>True once the kept primary has its transactions.</summary>
    public bool Merged { get; init; }

    public static ExportSummary Of(DataDivergence export) =>
        new(export.At, [.. export.Sides.Select(side => Describe(export, side))], [.. export.Gaps]);

    /// <summary>Returns the summary in a directory; null if it is missing or broken.</summary>
    public static ExportSummary? Read(string directory)
    {
        try
        {
            var content = File.ReadAllBytes(Path.Combine(directory, FileName));
            var summary = JsonSerializer.Deserialize(content, BranchJson.Default.ExportSummary);
            return summary is { Sides: not null, Gaps: not null } ? summary : null;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException or JsonException)
        {
            return null;
        }
    }

    public void Write(string directory) =>
        DurableFile.Write(
            Path.Combine(directory, FileName),
            JsonSerializer.SerializeToUtf8Bytes(this, BranchJson.Default.ExportSummary)
        );

    static SavedSide Describe(DataDivergence export, DivergedSide side)
    {
        var tables =
            from table in export.Tables
            from own in table.Sides
            where own.Instance == side.Instance && own.Inserted + own.Updated + own.Deleted > 0
            select new LostTable(
                table.Database,
                $"{table.Schema}.{table.Name}",
                own.Inserted,
                own.Updated,
                own.Deleted
            );
        return new(side.Instance.Name, side.Fork.ToString(), side.Commits, [.. tables]);
    }
}

/// <summary>The transactions of one server in an export.</summary>
internal sealed record SavedSide(string Instance, string Fork, long Commits, LostTable[] Tables)
{
    public bool IsSameBranch(SavedSide other) => (Instance, Fork) == (other.Instance, other.Fork);
}
