using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Repair.Readiness;
using Primacy.Saving.Exporting;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>Creates the fragments about repairs on a cluster's page.</summary>
internal sealed class RepairFragments(
    RepairCoordinator repairs,
    DivergenceMonitor divergences,
    ServerLookup lookup,
    RepairWorkers automation,
    RepairLog log,
    RepairReadinessMonitor readiness
)
{
    const int LinesMax = 24;

    public PlanSection PlanOf(ClusterSnapshot snapshot, RepairRun? run)
    {
        try
        {
            if (snapshot.FindSplit() is not null)
                return new(
                    snapshot.Cluster,
                    run,
                    repairs.GetCachedStatus(snapshot) is { } status ? automation.WithSuspension(status) : null,
                    divergences.GetForPlan(snapshot)
                )
                {
                    HasSavedRows = log.HasSavedRows(snapshot),
                };
        }
        // The page reports journal errors elsewhere.
        catch (JournalException) { }
        return new(snapshot.Cluster, run);
    }

    /// <summary>Returns fences, automation, the standing order and the readiness; null without repairs.</summary>
    public Fold? ControlsOf(ClusterSnapshot snapshot)
    {
        if (lookup.FindCluster(snapshot.Cluster) is not { Repair: not RepairMode.Observe } cluster)
            return null;
        var lines = FenceLines(snapshot)
            .Concat(AutomationLines(cluster))
            .Concat(OrderLines(snapshot))
            .Concat(ReadinessLines(cluster.Name));
        var section = new RepairControlSection(cluster.Name, [.. lines.Take(LinesMax)]);
        var note = readiness.GetLatest(cluster.Name) is { } result ? Summarize(result) : null;
        return new("repair", "Fences and automation", () => Templates.Of(section), note)
        {
            IsOpen = section.Lines.Any(line => line.Control is not null),
        };
    }

    /// <summary>This stands below the button for a fence, which needs neither readable tables nor a rejoin.</summary>
    public static string Summarize(RepairReadiness result)
    {
        var unmet = result
            .Members.SelectMany(member => member.Requirements)
            .Where(one => one is { IsMet: false, IsOptional: false, IsUnknown: false })
            .Select(one => one.Name)
            .Distinct()
            .ToArray();
        var names = string.Join(", ", unmet);
        return unmet is [] ? (result.IsReady ? "✓ Ready." : "⚠ Unknown: a check was too slow.")
            : unmet.All(name => name is "rows" or "retention" or "rejoin" or RejoinDryRun.Name or "rewind")
                ? $"⚠ Ready to fence. To correct: {names}."
            : $"✖ Not ready: {names}.";
    }

    static IEnumerable<RepairControlLine> FenceLines(ClusterSnapshot snapshot) =>
        from member in snapshot.View.Primaries
        where member.State!.IsFenced
        select new RepairControlLine(
            "Fence",
            $"{member.Id} {FenceDescription.Of(member.State!)}.",
            snapshot.View.Primaries.All(one => one.State!.IsFenced) ? "grave" : "doubtful",
            RepairControl.Reopen,
            member.Id.Name
        );

    IEnumerable<RepairControlLine> AutomationLines(ClusterOptions cluster)
    {
        if (automation.GetStatus(cluster) is not { } status)
            yield break;
        var (tone, control) = status.State switch
        {
            AutomationState.Waiting or AutomationState.Pending or AutomationState.Running => (
                "doubtful",
                RepairControl.Veto
            ),
            AutomationState.Disarmed => ("grave", RepairControl.Rearm),
            AutomationState.Blocked => ("plain", RepairControl.Rearm),
            _ => ("plain", null),
        };
        yield return new("Automation", status.Summary, tone, control);
    }

    IEnumerable<RepairControlLine> OrderLines(ClusterSnapshot snapshot)
    {
        try
        {
            if (log.InstructionsFor(snapshot.Cluster).Order is { } order)
                return [new("Standing order", order.Description, "doubtful", RepairControl.Withdraw)];
        }
        // The page reports journal errors elsewhere.
        catch (JournalException)
        {
            return [];
        }
        return from member in snapshot.View.Members
            where snapshot.View.Primaries.Count == 1 && member.State is null && snapshot.View.WasPrimary(member)
            select new RepairControlLine(
                member.Id.Name,
                "It may return as a primary.",
                "doubtful",
                RepairControl.Close,
                member.Id.Name
            );
    }

    IEnumerable<RepairControlLine> ReadinessLines(string cluster)
    {
        if (readiness.GetLatest(cluster) is not { } result)
            return [];
        var summary =
            $"{result.Members.Count(one => one.IsReady)} of {result.Members.Count} members meet all requirements of a repair, as of {result.At:HH:mm} UTC.";
        return
        [
            new("Readiness", summary, result.IsReady ? "good" : "doubtful"),
            .. from member in result.Members
            from one in member.Requirements
            where !one.IsMet && !one.IsOptional
            select new RepairControlLine($"{member.Instance}: {one.Name}", one.Detail, "doubtful"),
        ];
    }
}
