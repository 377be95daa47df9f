using System.Collections.Immutable;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Metrics.Exposition;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Metrics;

/// <summary>Exports metrics of each cluster.</summary>
internal sealed class ClusterMetrics(
    ExpositionWriter writer,
    ImmutableSortedDictionary<string, ClusterSnapshot> clusters
)
{
    public void Write()
    {
        writer.Gauge(
            "primacy_cluster_primaries",
            "Members that respond as a primary. Any value other than 1 needs attention."
        );
        Each(s => s.View.Primaries.Count);
        writer.Gauge("primacy_cluster_members", "Declared members.");
        Each(s => s.View.Members.Count);
        writer.Gauge(
            "primacy_cluster_members_unseen",
            "Members that neither respond nor are proven to be down. Their role is unknown."
        );
        Each(s => s.View.Unreachable.Count);
        Verdicts();
        Diverged();
        Incidents();
        new ProtectionMetrics(writer, clusters).Write();
        writer.Gauge("primacy_last_cycle_timestamp_seconds", "Unix time at which the last check of the cluster ended.");
        Each(s => (s.At - DateTimeOffset.UnixEpoch).TotalSeconds);
        writer.Gauge(
            "primacy_cycle_duration_seconds",
            "Duration of the last check, including the second read that confirms a split."
        );
        Each(s => s.Duration.TotalSeconds);
        writer.Gauge(
            "primacy_cluster_attention",
            "1 while the cluster is checked more often because of a recent change."
        );
        Each(s => s.AttentionInterval is null ? 0 : 1);
        writer.Counter("primacy_cycles_total", "Checks of the cluster since the process started.");
        Each(s => s.Cycle);
        writer.Gauge(
            "primacy_journal_healthy",
            "1 while the journal is writable. At 0, a restart loses the latest state."
        );
        writer.Sample(clusters.Values.All(s => s.JournalError is null));
    }

    void Verdicts()
    {
        writer.Gauge("primacy_cluster_verdict", "1 for each verdict that currently applies, 0 for all others.");
        foreach (var (cluster, snapshot) in clusters)
        {
            foreach (var code in VerdictCodes.All)
            {
                // The headline of a cluster may be a verdict that no detector reported, if nothing could be proven.
                var holds = snapshot.Assessment.Of(code) is Detection.Present found
                    ? !found.Verdict.IsUnconfirmed || snapshot.Incidents.Any(one => one.Code == code && one.IsOpenPage)
                    : snapshot.Assessment.Headline.Code == code;
                writer.Sample(holds, ("cluster", cluster), ("verdict", code.Slug));
            }
        }
    }

    void Diverged()
    {
        writer.Gauge(
            "primacy_cluster_diverged_bytes",
            "WAL that a primary wrote after the fork, which is lost if the other side is kept; absent if unknown."
        );
        foreach (var (cluster, snapshot) in clusters)
        {
            var sides = snapshot
                .Assessment.Headline.Divergences.Where(d => d.State is not DivergenceState.Unknown)
                .SelectMany(d =>
                    new[] { (Server: d.Older, Bytes: d.OlderBytes), (Server: d.Newer, Bytes: d.NewerBytes) }
                )
                .GroupBy(side => side.Server, side => side.Bytes);
            foreach (var side in sides)
                writer.Sample(side.Max(), ("cluster", cluster), ("server", side.Key.Name));
        }
    }

    void Incidents()
    {
        writer.Gauge("primacy_cluster_incidents", "Open incidents by phase, including losses.");
        foreach (var (cluster, snapshot) in clusters)
        {
            var firing = snapshot.Incidents.Count(i => i.Phase is IncidentPhase.Firing);
            var pending = snapshot.Incidents.Count - firing;
            writer.Sample(pending + snapshot.HeldLosses.Count, ("cluster", cluster), ("phase", "pending"));
            writer.Sample(firing + snapshot.Losses.Count, ("cluster", cluster), ("phase", "firing"));
        }
        writer.Gauge("primacy_incident_firing", "Always 1; Primacy's own alert about the verdict is open.");
        foreach (var (cluster, snapshot) in clusters)
        {
            foreach (var incident in snapshot.Incidents.Where(i => i.Phase is IncidentPhase.Firing))
                writer.Sample(1, ("cluster", cluster), ("verdict", incident.Code.Slug));
        }
    }

    void Each<T>(Func<ClusterSnapshot, T> value)
        where T : IUtf8SpanFormattable
    {
        foreach (var (cluster, snapshot) in clusters)
            writer.Sample(value(snapshot), ("cluster", cluster));
    }
}

/// <summary>Exports metrics of current splits. Unknown values are absent, never zero.</summary>
internal sealed class SplitMetrics(ExpositionWriter writer, ImmutableSortedDictionary<string, ClusterSnapshot> clusters)
{
    public void Write()
    {
        SubKinds();
        writer.Gauge("primacy_split_seconds", "Time since two primaries were first observed.");
        foreach (var (cluster, snapshot) in clusters)
        {
            if (snapshot.Assessment.Headline.Split is { } split)
                writer.Sample(Math.Max(0, (snapshot.View.At - split.Since).TotalSeconds), ("cluster", cluster));
        }
        writer.Gauge(
            "primacy_branch_bytes",
            "WAL that a primary wrote after the fork; a lower bound unless primacy_branch_exact is 1."
        );
        Each(side => side.Bytes);
        writer.Gauge("primacy_branch_exact", "1 if the position of the fork is exact, 0 if it is a bound.");
        Each<int>(side => side.Bytes is null ? null : (side.IsExact ? 1 : 0));
        writer.Gauge("primacy_branch_commits", "Transactions that a primary committed after the fork.");
        Each(side => side.Commits);
        writer.Gauge(
            "primacy_branch_client_commits",
            "Transactions of clients that a primary committed after the fork."
        );
        Each(side => side.ClientCommits);
        writer.Gauge(
            "primacy_branch_nothing_lost",
            "1 if it is proven that discarding this primary loses no transaction of a client."
        );
        Each<int>(side => side.NothingLost ? 1 : 0);
    }

    void SubKinds()
    {
        writer.Gauge(
            "primacy_cluster_sub_kind",
            "Always 1; the labels have the cause of a current verdict and whether it is proven."
        );
        foreach (var (cluster, snapshot) in clusters)
        {
            foreach (var verdict in snapshot.Assessment.Findings.Select(f => f.Detection).OfType<Detection.Present>())
            {
                if (verdict.Verdict is { SubKind: { } kind, Code: var code, Split: var split })
                    writer.Sample(
                        1,
                        ("cluster", cluster),
                        ("verdict", code.Slug),
                        ("sub_kind", kind.Slug),
                        ("proven", split is { IsProven: false } ? "false" : "true")
                    );
            }
        }
    }

    void Each<T>(Func<SplitSide, T?> value)
        where T : struct, IUtf8SpanFormattable
    {
        foreach (var (cluster, snapshot) in clusters)
        {
            foreach (var side in snapshot.Assessment.Headline.Split?.Sides ?? [])
            {
                if (value(side) is { } known)
                    writer.Sample(known, ("cluster", cluster), ("server", side.Instance.Name));
            }
        }
    }
}

/// <summary>
/// Exports metrics of the evidence beyond probes: the primary that each HA manager reports, and the age of all
/// evidence.
/// </summary>
internal sealed class EvidenceMetrics(
    ExpositionWriter writer,
    ImmutableSortedDictionary<string, ClusterSnapshot> clusters
)
{
    public void Write(DateTimeOffset now)
    {
        writer.Gauge(
            "primacy_address_writable",
            "1 if the application's address leads to a member that accepts writes. The label state says why not."
        );
        foreach (var (cluster, snapshot) in clusters)
        {
            foreach (var address in AddressStatus.OfAll(snapshot.View))
                writer.Sample(
                    address.State is AddressState.Works,
                    ("cluster", cluster),
                    ("address", address.Report.Address),
                    ("state", address.Slug),
                    ("server", address.Member?.Id.Name ?? "")
                );
        }
        writer.Gauge("primacy_manager_up", "1 if the HA manager responded to the latest request.");
        foreach (var (cluster, report) in Reports())
            writer.Sample(
                report.Error is null,
                ("cluster", cluster),
                ("manager", report.Manager),
                ("source", report.Source)
            );
        writer.Gauge(
            "primacy_manager_primary",
            "Always 1; the label server has the primary that the HA manager reports."
        );
        foreach (var (cluster, report) in Reports())
        {
            foreach (var member in report.Members.Where(m => m.Role is ServerRole.Primary))
                writer.Sample(
                    1,
                    ("cluster", cluster),
                    ("manager", report.Manager),
                    ("source", report.Source),
                    ("server", clusters[cluster].View.FindMember(member)?.Id.Name ?? member.Name)
                );
        }
        writer.Gauge("primacy_evidence_age_seconds", "Age of the evidence beyond probes.");
        foreach (var (cluster, snapshot) in clusters)
        {
            var evidence = snapshot.View.Evidence;
            foreach (var history in evidence.TimelineHistories)
                Age("lineage", history.Instance.Name, history.At);
            foreach (var pair in evidence.WalComparisons)
                Age("comparison", $"{pair.One},{pair.Other}", pair.At);
            foreach (var report in evidence.ManagerReports)
                Age("claim", report.Source, report.At);

            void Age(string kind, string about, DateTimeOffset at) =>
                writer.Sample(
                    Math.Max(0, (now - at).TotalSeconds),
                    ("cluster", cluster),
                    ("evidence", kind),
                    ("about", about)
                );
        }
    }

    IEnumerable<(string Cluster, ManagerReport Report)> Reports() =>
        clusters.SelectMany(pair => pair.Value.View.Evidence.ManagerReports.Select(report => (pair.Key, report)));
}
