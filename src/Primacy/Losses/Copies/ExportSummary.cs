using System.Text.Json;
using Primacy.Files;
using Primacy.Incidents;
using Primacy.RowComparison;
using Primacy.Topology;

namespace Primacy.Losses.Copies;

/// <summary>Describes a saved export in a file next to its rows. Exports of earlier releases have none.</summary>
/// <param name="At">The time up to which it has the commits.</param>
/// <param name="Gaps">What it lacks, one sentence each.</param>
internal sealed record ExportSummary(DateTimeOffset At, SavedSide[] Sides, string[] Gaps)
{
    const string FileName = "saved.json";

    /// <summary>True once the kept primary has its transactions.</summary>
    public bool Merged { get; init; }

    public static ExportSummary Of(DataDivergence export)
    {
        var report = RowComparisonReport.From("", null, export);
        return new(export.At, [.. report.Sides.Select(side => SavedSide.Of(report, side))], [.. export.Gaps]);
    }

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
}

/// <summary>The transactions of one server in an export.</summary>
internal sealed record SavedSide(string Instance, string Fork, long Commits, LostTable[] Tables)
{
    /// <summary>The databases in which it changed rows or definitions; null unless all are known.</summary>
    public string[]? Databases { get; init; }

    public static SavedSide Of(RowComparisonReport report, DivergedSideReport side)
    {
        var changes =
            from table in report.Tables
            from own in table.Sides
            where own.Instance == side.Instance
            let rows = new LostTable(
                table.Database,
                $"{table.Schema}.{table.Table}",
                own.Inserted,
                own.Updated,
                own.Deleted
            )
            select (Rows: rows, HasRows: own.Inserted + own.Updated + own.Deleted > 0, own.Change);
        var databases = changes
            .Where(table => table.HasRows || table.Change is not null)
            .Select(table => table.Rows.Database)
            .Union(
                (report.Definitions ?? [])
                    .Where(one => one.Instance == side.Instance)
                    .Select(one => one.Database)
                    .OfType<string>()
            );
        return new(
            side.Instance,
            side.Fork,
            side.Commits,
            [.. changes.Where(one => one.HasRows).Select(one => one.Rows)]
        )
        {
            Databases = report.Complete ? [.. databases] : null,
        };
    }

    public bool IsSameBranch(SavedSide other) => (Instance, Fork) == (other.Instance, other.Fork);
}
