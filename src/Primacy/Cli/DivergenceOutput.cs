using System.Globalization;
using Primacy.Analysis;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;

namespace Primacy.Cli;

/// <summary>Prints a divergence report for a terminal.</summary>
internal static class DivergenceOutput
{
    /// <summary>A report on more tables begins with their totals.</summary>
    const int TablesWithoutSummaryMax = 20;

    public static void Write(ConsoleOutput screen, RowComparisonReport report, DivergenceSource source)
    {
        var instances = report.Sides.Select(side => ConsoleOutput.Sanitize(side.Instance)).ToArray();
        if (instances.Length > 0)
            screen.Line(
                $"{report.Cluster}: {string.Join(" and ", instances)} have diverged since {report.Sides[0].Fork}"
            );
        else if (source is not DivergenceSource.Fetched || !report.Complete)
            screen.Line($"{report.Cluster}: {(report.Complete ? "no diverged servers" : "not compared")}");
        var committed = report.Complete ? "has committed" : "has committed at least";
        foreach (var side in report.Sides)
            screen.Line(
                $"  {ConsoleOutput.Sanitize(side.Instance)} {committed} "
                    + HumanReadable.Count(side.Commits, "transaction")
            );
        if (source is DivergenceSource.Record || (source is DivergenceSource.Service && instances.Length > 0))
            screen.Line($"  Counted at {report.At:yyyy-MM-dd HH:mm:ss} UTC. Later changes are not included.");
        if (report.Tables.Count > TablesWithoutSummaryMax)
            screen.Section("Summary:", [.. Summarize(report)]);
        if (report.Tables.Count > 0)
        {
            screen.Line();
            screen.Table(
                ["TABLE", .. instances, "CONFLICTS", "CLASHING KEYS"],
                report.Tables.Select(table => Row(table, report.Sides))
            );
        }
        else if (instances.Length > 0)
            screen.Line(report.Complete ? "No rows were changed." : "It is not known whether rows were changed.");
        if (report.Tables.Any(table => table.Conflicts > 0))
            screen.Line("Conflicts: rows that several sides have updated or deleted.");
        if (report.Tables.Any(table => table.ClashingKeys > 0))
            screen.Line("Clashing keys: new unique keys that the sides gave to different rows.");
        if (report.Sequences.Count > 0)
        {
            screen.Line();
            screen.Table(["SEQUENCE", .. instances], report.Sequences.Select(sequence => Row(sequence, report.Sides)));
        }
        screen.Section(
            "Definitions:",
            [.. (report.Definitions ?? []).Select(change => $"{change.Instance} {DivergenceSummary.Describe(change)}")]
        );
        var command = $"primacy divergence {ConsoleOutput.ShellQuoted(report.Cluster)}";
        if (report.Tables.Count > 0)
            screen.Commands("To get the rows:", ExportAdvice(source, command));
        screen.Section("The report is incomplete:", report.NotCovered);
        screen.Commands(
            "Other reports of this cluster, the newest first:",
            [.. (report.OtherReports ?? []).Select(key => $"{command} --at {ConsoleOutput.ShellQuoted(key)}")]
        );
    }

    static IEnumerable<string> Summarize(RowComparisonReport report)
    {
        foreach (var side in report.Tables.SelectMany(table => table.Sides).GroupBy(side => side.Instance))
        {
            var (inserted, updated) = (side.Sum(one => one.Inserted), side.Sum(one => one.Updated));
            var total = new DivergedTableSideReport(side.Key, null, inserted, updated, side.Sum(one => one.Deleted));
            var tables = side.Count(one => DivergenceSummary.Describe(one).Length > 0);
            yield return tables == 0
                ? $"{side.Key}: no changes"
                : $"{side.Key}: {Describe(total)} in {HumanReadable.Count(tables, "table")}";
        }
        yield return Total("Conflicts", [.. report.Tables.Select(table => table.Conflicts)]);
        yield return Total("Clashing keys", [.. report.Tables.Select(table => table.ClashingKeys)]);

        static string Total(string label, long?[] counts) =>
            counts.All(count => count is null)
                ? $"{label}: unknown"
                : $"{label}: {(counts.Contains(null) ? "at least " : "")}{counts.Sum()} in "
                    + HumanReadable.Count(counts.Count(count => count > 0), "table");
    }

    /// <summary>A connection string is not repeated, because it may contain a password.</summary>
    static string[] ExportAdvice(DivergenceSource source, string command) =>
        source switch
        {
            DivergenceSource.Service => [$"{command} --export DIR"],
            DivergenceSource.Servers => ["repeat this command with --export DIR"],
            _ => [],
        };

    static string[] Row(DivergedTableReport table, IReadOnlyList<DivergedSideReport> sides) =>
        [
            $"{table.Database}: {table.Schema}.{table.Table}",
            .. sides.Select(side => Describe(table.Sides.FirstOrDefault(one => one.Instance == side.Instance))),
            table.Conflicts is { } conflicts ? Number(conflicts) : "unknown",
            table.ClashingKeys is { } keys ? Number(keys) : "unknown",
        ];

    static string[] Row(DivergedSequenceReport sequence, IReadOnlyList<DivergedSideReport> sides) =>
        [
            $"{sequence.Database}: {sequence.Schema}.{sequence.Sequence}",
            .. sides.Select(side =>
                sequence.Sides.FirstOrDefault(one => one.Instance == side.Instance)?.Value is { } value
                    ? Number(value)
                    : "-"
            ),
        ];

    static string Describe(DivergedTableSideReport? side) =>
        side is { } && DivergenceSummary.Describe(side) is { Length: > 0 } text ? text : "-";

    static string Number(long number) => number.ToString(CultureInfo.InvariantCulture);
}

/// <summary>The way in which a report was obtained.</summary>
internal enum DivergenceSource
{
    /// <summary>A service has just read the servers.</summary>
    Service,

    /// <summary>A service has recorded it during an incident.</summary>
    Record,

    /// <summary>The command has read the servers.</summary>
    Servers,

    /// <summary>The command has read the servers, and exported their rows.</summary>
    Export,

    /// <summary>The service, whose saved data was downloaded.</summary>
    Fetched,
}
