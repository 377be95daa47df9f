using System.Collections.Immutable;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Metrics.Exposition;
using Primacy.Monitoring;
using Primacy.Repair;

namespace Primacy.Metrics;

/// <summary>Exports the protection of each cluster, and the state of its hooks.</summary>
internal sealed class ProtectionMetrics(
    ExpositionWriter writer,
    ImmutableSortedDictionary<string, ClusterSnapshot> clusters
)
{
    public void Write()
    {
        writer.Gauge(
            "primacy_cluster_protection",
            "0 if the cluster is only watched, 1 if partly protected, 2 if protected."
        );
        foreach (var (cluster, snapshot) in clusters)
        {
            if (snapshot.Protection is { } protection)
                writer.Sample((int)protection.Level, ("cluster", cluster));
        }
        writer.Gauge(
            "primacy_cluster_protection_reduced",
            "1 while a requirement that was met before is no longer met."
        );
        foreach (var (cluster, snapshot) in clusters)
            writer.Sample(snapshot.Incidents.Any(IsWarning), ("cluster", cluster));
        writer.Gauge("primacy_cluster_hook_faults", "Members that should have the hook, and cannot use it.");
        foreach (var (cluster, snapshot) in clusters)
        {
            if (snapshot.Protection is not { } protection)
                continue;
            foreach (var hook in MemberHooks.Names)
            {
                var faults = protection.HookFaults.Where(one => one.Hook == hook).Sum(one => one.Members.Count);
                writer.Sample(faults, ("cluster", cluster), ("hook", hook));
            }
        }
    }

    static bool IsWarning(Incident incident) =>
        incident is { Code: VerdictCode.ProtectionReduced, Phase: IncidentPhase.Firing };
}
