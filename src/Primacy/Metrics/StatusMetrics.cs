using System.Text.Json;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Metrics.Exposition;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Metrics;

/// <summary>Returns what <c>primacy status</c> says about a cluster; null if its snapshot is too old.</summary>
internal delegate IncidentStatus? CurrentStatus(ClusterSnapshot snapshot);

/// <summary>Exports what <c>primacy status</c> shows, from the same state.</summary>
internal sealed class StatusMetrics(ExpositionWriter writer, IEnumerable<ClusterSnapshot> snapshots, CurrentStatus read)
{
    /// <summary>The state of a cluster that is no longer checked.</summary>
    public const string Unknown = "unknown";

    const int RankOfUnknown = 3;

    readonly (ClusterSnapshot Snapshot, IncidentStatus? Status)[] _all = [.. snapshots.Select(one => (one, read(one)))];

    IEnumerable<(ClusterSnapshot Snapshot, IncidentStatus Status)> Current =>
        _all.Where(one => one.Status is not null).Select(one => (one.Snapshot, one.Status!));

    public void Write()
    {
        States();
        writer.Gauge("primacy_cluster_missing_commits", "Lower bound of the transactions that the primary lacks.");
        foreach (var (snapshot, status) in Current)
        {
            if (CountMissing(snapshot, status) is { } missing)
                writer.Sample(missing, ("cluster", snapshot.Cluster));
        }
        writer.Gauge("primacy_instance_fenced", "1 if a fence keeps clients from writing to the instance.");
        foreach (var (snapshot, status) in Current)
        {
            foreach (var member in snapshot.View.Members.Where(one => one.State is not null))
                writer.Sample(
                    IsFenced(snapshot, status, member),
                    ("cluster", snapshot.Cluster),
                    ("server", member.Id.Name)
                );
        }
        writer.Gauge("primacy_split_writable_primaries", "Primaries of a split that have no working fence.");
        foreach (var (snapshot, status) in Current.Where(one => one.Snapshot.Assessment.Split is not null))
        {
            var writable = snapshot.View.Primaries.Count(primary => !IsFenced(snapshot, status, primary));
            writer.Sample(writable, ("cluster", snapshot.Cluster));
        }
    }

    /// <summary>Returns the value by which a dashboard puts the worst state first.</summary>
    public static int RankOf(ShownState state) =>
        state.Severity switch
        {
            Severity.None => 0,
            Severity.Info => 1,
            Severity.Warning => 2,
            _ => state == ShownState.ContainedSplit ? RankOfUnknown + 1 : RankOfUnknown + 2,
        };

    void States()
    {
        writer.Gauge(
            "primacy_cluster_status",
            "The labels have the cluster's line in 'primacy status'. The value is 0 if it is healthy, and higher if worse."
        );
        foreach (var (snapshot, status) in _all)
        {
            var state = status is null ? null : ShownState.Of(snapshot.Assessment.Headline, status);
            writer.Sample(
                state is null ? RankOfUnknown : RankOf(state),
                ("cluster", snapshot.Cluster),
                ("state", state?.Name ?? Unknown),
                ("primary", status is null ? Unknown : ListPrimaries(snapshot, status)),
                ("protection", status is null ? Unknown : Describe(snapshot.Protection))
            );
        }
    }

    static string Describe(ProtectionState? protection) =>
        protection is null ? Unknown : JsonNamingPolicy.KebabCaseLower.ConvertName($"{protection.Level}");

    static string ListPrimaries(ClusterSnapshot snapshot, IncidentStatus status)
    {
        var names = snapshot.Assessment.Headline.Primaries.Select(primary =>
            snapshot.View[primary] is { } member && IsFenced(snapshot, status, member)
                ? $"{primary} (fenced)"
                : primary.Name
        );
        return string.Join(", ", names.DefaultIfEmpty("none"));
    }

    static bool IsFenced(ClusterSnapshot snapshot, IncidentStatus status, Member member) =>
        member.State is { IsFenced: true } && !status.IsStillOpen(member.Id, snapshot.Assessment.Headline);

    /// <summary>Returns null if commits may be missing, but none is counted.</summary>
    static long? CountMissing(ClusterSnapshot snapshot, IncidentStatus status)
    {
        // The ledger may have the commits behind a fence before their split is over.
        var split = snapshot.FindSplit();
        var losses = snapshot.ShownLosses.Select(one => one.Loss!).ToLookup(one => one.Branch.Split == split?.Key);
        var missing =
            losses[false].Sum(one => one.Missing) + Math.Max(losses[true].Sum(one => one.Missing), status.Missing);
        var isSettled =
            split is null
            && losses.Count == 0
            && status.Awaited is null
            && snapshot.View.Primaries.Count == 1
            && snapshot.Assessment.Headline is { Severity: < Severity.Critical } or { Code: VerdictCode.WritesBlocked };
        return missing > 0 || isSettled ? missing : null;
    }
}
