using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>Prints the readiness for repairs for a terminal.</summary>
internal static class RepairReadinessOutput
{
    public static void Write(ConsoleOutput screen, RepairReadinessReport report)
    {
        screen.Line($"{ConsoleOutput.Sanitize(report.Cluster)}: {(report.Ready ? "ready" : "not ready")} for a repair");
        foreach (var member in report.Requirements.GroupBy(one => one.Instance))
        {
            screen.Line($"  if {ConsoleOutput.Sanitize(member.Key)} loses:");
            foreach (var one in member)
                screen.Line($"    {one.State, -8} {one.Name, -10} {ConsoleOutput.Sanitize(one.Detail)}");
        }
        // A released service does not send the field.
        if (report.Automation is not { Count: > 0 } kinds)
            return;
        screen.Line("  automation, by the kind of split:");
        foreach (var same in kinds.GroupBy(one => (one.Acts, one.Detail)))
        {
            var names = string.Join(", ", same.Select(one => one.Kind));
            var detail = ConsoleOutput.Sanitize($"{names}: {same.Key.Detail}");
            screen.Line($"    {(same.Key.Acts ? "acts" : "no"), -8} {detail}");
        }
    }
}
