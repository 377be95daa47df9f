using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Describes a split in which Primacy cannot act, because it cannot write its journal.</summary>
internal static class SuspendedRepair
{
    const string EndWriters = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE backend_xid IS NOT NULL;";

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
        var fences = open.Where(one => one.Id != keep).Select(DescribeFence);
        return new(
            $"Primacy will not fence any server, because it cannot write that down. {fault}{objections}",
            $"{choice} {string.Join(' ', fences)} If a server rejects that, stop it.",
            RepairPhase.Suspended
        );
    }

    /// <summary>It has the mark of Primacy's own fence, so that Primacy can verify and lift it later.</summary>
    static string DescribeFence(Member loser)
    {
        // Lifting writes this value to postgresql.auto.conf, where it would override that of Patroni.
        var standbyNames = loser.State!.Managers.HasFlag(HaManagers.Patroni) ? "" : loser.State.SynchronousStandbyNames;
        var former = new FenceSettings(ReadOnly: null, standbyNames is "" ? null : standbyNames);
        return $"To fence {loser.Id} by hand, enter in psql there as a superuser: "
            + $"{string.Join("; ", former.SetStatements)}; SELECT pg_reload_conf(); {EndWriters}";
    }
}
