using System.Diagnostics.Metrics;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Repair.Readiness;

namespace Primacy.Hosting;

/// <summary>Exports the readiness for repairs and the state of automation.</summary>
internal sealed class RepairMetrics(
    ServerLookup lookup,
    RepairWorkers automation,
    RepairReadinessMonitor readiness,
    IMeterFactory meters
)
{
    public void Observe()
    {
        var meter = meters.Create("Primacy");
        meter.CreateObservableGauge(
            "primacy_repair_ready",
            MeasureReadiness,
            description: "1 if the instance could be repaired if it lost a split, else 0."
        );
        meter.CreateObservableGauge(
            "primacy_repair_disarmed",
            MeasureAutomation,
            description: "1 if automatic repair is off after a failure, until it is re-armed."
        );
        meter.CreateObservableGauge(
            "primacy_repair_objection",
            MeasureObjections,
            description: "1 for each reason why automatic repair does not act now."
        );
    }

    IEnumerable<Measurement<long>> MeasureReadiness() =>
        from cluster in lookup.Clusters
        where cluster.Repair is not RepairMode.Observe
        from member in readiness.GetLatest(cluster.Name)?.Members ?? []
        select new Measurement<long>(
            member.IsReady ? 1 : 0,
            Label("cluster", cluster.Name),
            Label("server", member.Instance.Name)
        );

    IEnumerable<Measurement<long>> MeasureAutomation() =>
        from cluster in lookup.Clusters
        let status = automation.GetStatus(cluster)
        where status is not null
        select new Measurement<long>(status.State is AutomationState.Disarmed ? 1 : 0, Label("cluster", cluster.Name));

    IEnumerable<Measurement<long>> MeasureObjections() =>
        from cluster in lookup.Clusters
        from code in (automation.GetStatus(cluster)?.Objections ?? []).Select(one => one.Code).Distinct()
        select new Measurement<long>(1, Label("cluster", cluster.Name), Label("code", code));

    static KeyValuePair<string, object?> Label(string name, string value) => new(name, value);
}
