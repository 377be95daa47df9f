using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Describes a split in which Primacy cannot act, because it cannot write its journal.</summary>
internal static class SuspendedRepair
{
    /// <summary>The correction for receivers that were asked to fence by hand.</summary>
    public static RepairProgress Resumed(string cluster) =>
        new(
            "Primacy can write its journal again, so it can carry out repairs.",
            $"Review the plan: primacy plan {cluster}"
        );

    /// <summary>Returns the fault and the fence by hand; null unless several primaries accept writes.</summary>
    /// <param name="decision">That of automation. Unless it would act, the operator has to choose.</param>
    public static RepairProgress? Describe(string fault, ClusterView view, Verdict? split, AutomationDecision? decision)
    {
        if (split is null or { Recommendation.IsPending: true })
            return null;
        Member[] open = [.. view.Primaries.Where(one => split.Subjects.Contains(one.Id) && !one.State!.IsFenced)];
        if (open.Length < 2)
            return null;
        var keep = decision?.Effect?.Keep?.Instance;
        var objections = decision is { Objections.Count: > 0 } ? $" {RepairMessages.Reasons(decision)}" : "";
        var isDecided = open.Any(one => one.Id == keep);
        var choice = isDecided
            ? $"Send all clients to {keep}."
            : "Choose the primary to keep, send all clients there, and fence only the others.";
        var losers = isDecided ? HumanReadable.List(open.Select(one => one.Id).Where(id => id != keep)) : "a server";
        return new(
            $"Primacy will not fence any server, because it cannot write that down. {fault}{objections}",
            $"{choice} {DescribeFence(losers)}",
            RepairPhase.Suspended
        );
    }

    /// <summary>Nothing may follow this text: psql would take it for an argument.</summary>
    public static string DescribeFence(string servers) =>
        $"To fence {servers} by hand, stop it, or enter in psql there as a superuser: {FenceSettings.SetScript}";
}
