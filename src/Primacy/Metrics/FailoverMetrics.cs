using Primacy.Failovers;
using Primacy.Metrics.Exposition;
using Primacy.Monitoring;

namespace Primacy.Metrics;

/// <summary>Exports the failovers, their losses and the readiness for the next. Unknown values are absent.</summary>
internal static class FailoverMetrics
{
    public static void Write(ExpositionWriter writer, IEnumerable<ClusterSnapshot> snapshots)
    {
        List<(string Cluster, FailoverReadiness Readiness)> all = [];
        writer.Counter("primacy_failovers_total", "Changes of the primary since the process started.");
        foreach (var snapshot in snapshots)
        {
            writer.Sample(snapshot.Succession.Failovers, ("cluster", snapshot.Cluster));
            all.Add((snapshot.Cluster, FailoverReadiness.Of(snapshot.View)));
        }
        writer.Gauge("primacy_losses", "Losses of commits that are neither merged nor dismissed, also unknown ones.");
        foreach (var snapshot in snapshots)
            writer.Sample(snapshot.Losses.Count, ("cluster", snapshot.Cluster));
        writer.Gauge("primacy_lost_transactions", "Lower bound of the transactions in those losses.");
        foreach (var snapshot in snapshots)
            writer.Sample(snapshot.Losses.Sum(one => (double)(one.Loss?.Missing ?? 0)), ("cluster", snapshot.Cluster));
        writer.Gauge(
            "primacy_possible_losses",
            "Those of the losses in which no acknowledged commit is known to be missing."
        );
        foreach (var snapshot in snapshots)
            writer.Sample(snapshot.Losses.Count(one => one.Verdict.IsUnconfirmed), ("cluster", snapshot.Cluster));
        writer.Gauge("primacy_failover_ready", "1 if it is known that a standby can take over without obstacles.");
        foreach (var (cluster, readiness) in all)
            writer.Sample(readiness.Status is ReadinessStatus.Ready, ("cluster", cluster));
        writer.Gauge("primacy_failover_obstacle", "Always 1; the labels have an obstacle to a failover.");
        foreach (var (cluster, readiness) in all)
        {
            foreach (var obstacle in readiness.Obstacles.DistinctBy(one => (one.Instance, one.Code)))
                writer.Sample(1, ("cluster", cluster), ("server", obstacle.Instance.Name), ("obstacle", obstacle.Code));
        }
        writer.Gauge("primacy_failover_loss_bytes", "WAL that would be lost if the best standby took over now.");
        foreach (var (cluster, readiness) in all)
        {
            if (readiness.Candidates is [var best, ..])
                writer.Sample(best.LossBytes, ("cluster", cluster));
        }
        writer.Gauge("primacy_failover_loss_seconds", "Upper bound of the period whose commits would be lost.");
        foreach (var (cluster, readiness) in all)
        {
            if (readiness.Candidates is [{ LossSeconds: { } seconds }, ..])
                writer.Sample(seconds, ("cluster", cluster));
        }
        writer.Gauge("primacy_failover_slot_lag_bytes", "Lag of a standby's copy of a logical slot.");
        foreach (var (cluster, readiness) in all)
        {
            foreach (var candidate in readiness.Candidates)
            {
                foreach (var slot in candidate.Slots.Where(slot => slot.LagBytes is { }))
                    writer.Sample(
                        slot.LagBytes!.Value,
                        ("cluster", cluster),
                        ("server", candidate.Member.Id.Name),
                        ("slot", slot.Original.Name)
                    );
            }
        }
    }
}
