using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Repair.Readiness;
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

    /// <summary>Returns true if all configured servers answer, and the clusters that allow repairs are ready.</summary>
    public static async Task<bool> CheckAsync(
        ConsoleOutput screen,
        WatchOptions options,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        await using var services = RepairServices.CreateForChecks(options, time);
        var isReady = true;
        foreach (var cluster in options.Clusters)
        {
            var snapshot = await new SingleCheck().RunAsync(cluster, time, cancellation);
            var silent = snapshot.View.Members.Where(member => member.State is null).ToArray();
            screen.Line(
                $"{cluster.Name}: {cluster.Instances.Count - silent.Length} of {cluster.Instances.Count} servers answer"
            );
            foreach (var member in silent)
                screen.Line(ConsoleOutput.Sanitize($"  {member.Id} {member.NoAnswerReason}"));
            isReady &= silent.Length == 0;
            if (cluster.Repair is RepairMode.Observe)
                continue;
            var readiness = await services
                .GetRequiredService<RepairReadinessCheck>()
                .RunAsync(snapshot.View, cancellation);
            Write(screen, RepairReadinessReport.From(readiness));
            isReady &= readiness.IsReady;
        }
        return isReady;
    }
}
