using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>
/// The order of clusters on the overview, computed once for all clients: there may be thousands of clusters, but few of
/// them change their place.
/// </summary>
internal sealed class Overview(SnapshotFeed feed, WatchedClusters watched, TimeProvider time)
{
    /// <summary>The age up to which a state is reused for events.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromMilliseconds(100);

    readonly Lock _gate = new();
    Dictionary<string, OverviewEntry> _entries = [];
    OverviewState _state = new([], [], new HealthCount(0, 0));
    long _at = long.MinValue;

    /// <summary>Returns the current state.</summary>
    /// <param name="isLive">Whether a state from a moment ago is sufficient.</param>
    public OverviewState GetState(bool isLive)
    {
        lock (_gate)
        {
            if (isLive && _at != long.MinValue && time.GetElapsedTime(_at) < AgeMax)
                return _state;
            Refresh();
            _at = time.GetTimestamp();
            return _state;
        }
    }

    void Refresh()
    {
        var (newest, now) = (feed.Newest, time.GetUtcNow());
        var options = new Dictionary<string, ClusterOptions>();
        foreach (var cluster in watched())
            options[cluster.Name] = cluster;
        var entries = new Dictionary<string, OverviewEntry>(Math.Max(options.Count, newest.Count));
        var isSame = true;
        foreach (var (name, snapshot) in newest)
        {
            var known = options.GetValueOrDefault(name);
            var isOld = now - snapshot.At > WatcherLiveness.StaleAfter(known);
            var severity = LossSection.FindLeading(snapshot)?.Severity ?? snapshot.Assessment.Headline.Severity;
            Add(name, known, severity, isOld, null);
        }
        foreach (var (name, known) in options)
        {
            if (newest.ContainsKey(name))
                continue;
            var since = _entries.GetValueOrDefault(name)?.PendingSince ?? now;
            Add(name, known, VerdictSection.SeverityOfUnknown, now - since > WatcherLiveness.StaleAfter(known), since);
        }
        if (isSame && entries.Count == _entries.Count)
            return;
        _entries = entries;
        _state = Sorted([.. entries.Values]);

        void Add(string name, ClusterOptions? known, Severity severity, bool isOld, DateTimeOffset? awaitedSince)
        {
            var before = _entries.GetValueOrDefault(name);
            var protection = newest.GetValueOrDefault(name)?.Protection?.Level;
            var risk = RiskOf(newest.GetValueOrDefault(name));
            var isStill =
                before?.IsUnchanged(known, severity, isOld, awaitedSince is not null) == true
                && (before.Protection, before.Risk) == (protection, risk);
            isSame &= isStill;
            entries.Add(
                name,
                isStill
                    ? before!
                    : new OverviewEntry(name, known, severity, isOld, awaitedSince)
                    {
                        Protection = protection,
                        Risk = risk,
                    }
            );
        }
    }

    static DataRisk RiskOf(ClusterSnapshot? snapshot) =>
        snapshot?.Assessment.Headline switch
        {
            null => DataRisk.None,
            { Code: VerdictCode.MultiplePrimaries } split => IncidentStatus.Of(snapshot.Cluster, split).IsContained
                ? DataRisk.Lost
                : DataRisk.Losing,
            { Code: VerdictCode.OutdatedPrimary } => DataRisk.Losing,
            { Code: VerdictCode.StandbyOnLosingBranch } => DataRisk.Lost,
            _ => snapshot.ShownLosses.Count > 0 || snapshot.FindSplit() is not null ? DataRisk.Lost : DataRisk.None,
        };

    static OverviewState Sorted(OverviewEntry[] entries) =>
        new(
            [
                .. entries
                    .Where(entry => entry.IsUnhealthy)
                    .OrderByDescending(entry => entry.EffectiveSeverity)
                    .ThenByDescending(entry => entry.Risk)
                    .ThenBy(entry => entry.Name, StringComparer.Ordinal),
            ],
            [
                .. entries
                    .Where(entry => !entry.IsUnhealthy)
                    .OrderBy(entry => entry.PendingSince is null)
                    .ThenBy(entry => entry.Protection is not ProtectionLevel.Partly)
                    .ThenBy(entry => entry.Name, StringComparer.Ordinal),
            ],
            new HealthCount(entries.Length, entries.Count(entry => entry.EffectiveSeverity is not Severity.None))
        );
}

/// <summary>All clusters in the order of the overview. The object stays the same until one changes its place.</summary>
/// <param name="Unhealthy">Clusters that need attention, by severity and then by their risk.</param>
/// <param name="Healthy">All others: those without a first check, the partly protected ones, and the rest.</param>
internal sealed record OverviewState(
    IReadOnlyList<OverviewEntry> Unhealthy,
    IReadOnlyList<OverviewEntry> Healthy,
    HealthCount Health
);
