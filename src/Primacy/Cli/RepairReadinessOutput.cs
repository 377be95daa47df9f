using Primacy.Repair;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>Prints the readiness for repairs for a terminal.</summary>
internal static class RepairReadinessOutput
{
    public static void Write(ConsoleOutput screen, RepairReadinessReport report)
    {
        // A released service sends neither the gaps nor the protection.
        var gaps = report.Gaps ?? [];
        var state =
            report.Ready ? "ready"
            : report.Requirements.Any(one => one.State is "missing") || gaps.Any(one => one.State is "missing")
                ? "not ready"
            : "not known to be ready";
        var level = report.Protection?.Level == ProtectionLevel.Partly.Word ? ", and only partly protected" : "";
        screen.Line($"{ConsoleOutput.Sanitize(report.Cluster)}: {state} for a repair{level}");
        if (gaps.Count > 0)
            screen.Line("  for the whole cluster:");
        foreach (var one in gaps)
            WritePoint(screen, one.State, one.Name, one.Detail);
        foreach (var member in report.Requirements.GroupBy(one => one.Instance))
        {
            screen.Line($"  if {ConsoleOutput.Sanitize(member.Key)} becomes a second primary:");
            foreach (var one in member)
                WritePoint(screen, one.State, one.Name, one.Detail);
        }
        // A released service does not send the field.
        if (report.Automation is { Count: > 0 } kinds)
            WriteOutlook(screen, [.. kinds.Select(one => new SplitOutlook(one.Kind, one.Acts, one.Detail))]);
    }

    /// <summary>Prints what would happen in each kind of split, or one line if that is the same in all.</summary>
    public static void WriteOutlook(ConsoleOutput screen, IReadOnlyList<SplitOutlook> kinds)
    {
        screen.Line("If a second primary appears:");
        var outcomes = kinds.ToLookup(one => one.Detail, one => one.Kind);
        foreach (var outcome in outcomes)
        {
            if (outcomes.Count > 1)
                foreach (var kind in outcome)
                    screen.Line($"  when {Describe(kind)}:");
            screen.Sentences(ConsoleOutput.Sanitize(outcome.Key), "    ");
        }
    }

    static void WritePoint(ConsoleOutput screen, string state, string name, string detail) =>
        screen.Sentences(ConsoleOutput.Sanitize(detail), $"    {state, -8} {name, -10} ");

    static string Describe(string kind) =>
        kind switch
        {
            "passed-over" => "the HA manager names one of the two as its leader",
            "returned" => "the old primary returns after a failover",
            "unused-primary" => "clients write to only one of the two",
            "writes-on-both" => "clients write to both",
            _ => ConsoleOutput.Sanitize(kind),
        };
}
