using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Web.Api;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>Creates the live pages of clusters.</summary>
internal sealed class ClusterPageFactory(
    SnapshotFeed feed,
    WatchedClusters watched,
    ActiveMutes mutes,
    RoleTimelineCache roles,
    DeliveryCache deliveries,
    RepairControlFragment repairControls,
    PlanFragment plan,
    FailoverFragment failover,
    TimeProvider time
)
{
    /// <summary>The region that contains all fragments of the page.</summary>
    public const string Region = "page";

    /// <summary>Mutes and notifications change without a new observation.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(1);

    /// <summary>Returns the renderer of a cluster's page, or null if there is no such cluster.</summary>
    public PageRenderer? CreateRenderer(string cluster, int hours)
    {
        if (!feed.Newest.ContainsKey(cluster) && OptionsOf(cluster) is null)
            return null;
        (ClusterSnapshot? Snapshot, Mutes Mutes, long At, PageContent Page)? last = null;
        return isLive =>
        {
            var (snapshot, current) = (feed.Newest.GetValueOrDefault(cluster), mutes.Mutes);
            if (
                last is { } known
                && isLive
                && (known.Snapshot, known.Mutes) == (snapshot, current)
                && time.GetElapsedTime(known.At) < AgeMax
            )
                return known.Page;
            var page = Show(cluster, snapshot, hours, isLive);
            last = (snapshot, current, time.GetTimestamp(), page);
            return page;
        };
    }

    PageContent Show(string cluster, ClusterSnapshot? snapshot, int hours, bool isLive)
    {
        var options = OptionsOf(cluster);
        var staleAfter = options is null ? TimeSpan.FromSeconds(30) : WatcherLiveness.StaleAfter(options);
        var policy = (options?.Policy ?? ClusterPolicy.Default).Incidents;
        var timeline = roles.Get(cluster, hours, staleAfter + WatcherLiveness.JournalInterval, snapshot);
        var history = new PageFragment("roles", () => Templates.Of(timeline));
        if (snapshot is null)
        {
            var unknown = VerdictSection.NotObserved(cluster, staleAfter);
            return new PageContent(
                Title(unknown),
                [new(Region, [new("verdict", () => Templates.Of(unknown)), history])]
            );
        }
        var verdict = VerdictSection.Of(snapshot, policy, staleAfter, (time.GetUtcNow(), isLive), plan.RunOf(cluster));
        var shown = isLive ? (DateTimeOffset?)null : time.GetUtcNow();
        return new PageContent(
            Title(verdict),
            [
                new(
                    Region,
                    [
                        new("verdict", () => Templates.Of(verdict)),
                        .. repairControls.Of(snapshot),
                        .. plan.Of(snapshot),
                        .. Diagrams(snapshot),
                        failover.Of(snapshot),
                        history,
                        .. Tables(snapshot, Incidents(snapshot, policy, shown), shown),
                    ]
                ),
            ]
        );
    }

    OpenIncidents Incidents(ClusterSnapshot snapshot, IncidentPolicy policy, DateTimeOffset? shown) =>
        new(
            snapshot.Cluster,
            [
                .. snapshot.Incidents.Select(incident =>
                    OpenIncidentLine.Of(incident, mutes.FindMute(incident, time.GetUtcNow()), shown) with
                    {
                        PendingReason = Advice.PendingReason(incident, policy),
                        Deliveries = deliveries.Get(incident.Key),
                    }
                ),
            ]
        );

    static IEnumerable<PageFragment> Diagrams(ClusterSnapshot snapshot)
    {
        if (ForkDiagram.Of(snapshot.Cluster, ForkBranch.Of(snapshot)) is { } fork)
            yield return new PageFragment("fork", () => Templates.Of(fork));
        var topology = TopologyDiagram.Of(snapshot);
        yield return new PageFragment("topology", () => Templates.Of(topology));
    }

    static IEnumerable<PageFragment> Tables(ClusterSnapshot snapshot, OpenIncidents incidents, DateTimeOffset? shown)
    {
        var table = InstanceTable.Of(snapshot.Cluster, InstanceRows.Of(snapshot, shown));
        yield return new PageFragment("instances", () => Templates.Of(table));
        if (snapshot.View.Evidence.ManagerReports.Count > 0)
        {
            var reports = ManagerReportTable.Of(snapshot.View);
            yield return new PageFragment("claims", () => Templates.Of(reports));
        }
        if (incidents.Lines.Count > 0)
            yield return new PageFragment("incidents", () => Templates.Of(incidents));
        var evidence = EvidenceSection.Create(
            snapshot.Assessment.Headline.Code.Slug,
            EvidenceGroup.Of(Explanation.Of(snapshot.View, snapshot.Assessment))
        );
        yield return new PageFragment("evidence", () => Templates.Of(evidence));
    }

    ClusterOptions? OptionsOf(string cluster) => watched().FirstOrDefault(one => one.Name == cluster);

    static string Title(VerdictSection verdict) => $"{verdict.Icon} {verdict.Name}: {verdict.Label} - Primacy";
}

/// <summary>Creates the fragment with the repair plan of a split, and with the last repair.</summary>
internal sealed class PlanFragment(RepairCoordinator repairs, DivergenceMonitor divergences, TimeProvider time)
{
    /// <summary>The period during which a finished run is shown.</summary>
    static readonly TimeSpan RunKept = TimeSpan.FromHours(12);

    public IEnumerable<PageFragment> Of(ClusterSnapshot snapshot)
    {
        var run = RunOf(snapshot.Cluster);
        var isSplit = snapshot.Incidents.Any(incident => incident.Code is VerdictCode.MultiplePrimaries);
        if (!isSplit && run is null)
            return [];
        var model = isSplit
            ? PlanSection.Of(
                StatusOf(snapshot),
                snapshot.Cluster,
                PlanSection.NamesOfPrimaries(snapshot),
                run,
                divergences.GetLatest(snapshot)
            )
            : new PlanSection { Cluster = snapshot.Cluster, Run = run is null ? null : RepairRunSummary.Of(run) };
        return [new PageFragment("plan", () => Templates.Of(model))];
    }

    /// <summary>Returns the current or last repair; null if there was none recently.</summary>
    public RepairRun? RunOf(string cluster)
    {
        try
        {
            return repairs.GetLatestRun(cluster) is { } run && !(time.GetUtcNow() - run.EndedAt > RunKept) ? run : null;
        }
        // The page reports journal errors elsewhere.
        catch (JournalException)
        {
            return null;
        }
    }

    RepairStatus? StatusOf(ClusterSnapshot snapshot)
    {
        try
        {
            return repairs.GetCachedStatus(snapshot);
        }
        catch (JournalException)
        {
            return null;
        }
    }
}

/// <summary>Caches the notifications of incidents for two seconds, for all clients.</summary>
internal sealed class DeliveryCache(DeliveryHistory history, TimeProvider time)
{
    const int LinesMax = 12;

    static readonly TimeSpan Kept = TimeSpan.FromSeconds(2);

    readonly ConcurrentDictionary<string, (long At, IReadOnlyList<DeliveryLine> Lines)> _known = new();

    public IReadOnlyList<DeliveryLine> Get(string incident)
    {
        foreach (var (key, old) in _known)
        {
            if (time.GetElapsedTime(old.At) >= Kept)
                _known.TryRemove(key, out _);
        }
        return _known.GetOrAdd(incident, key => (time.GetTimestamp(), Read(key))).Lines;
    }

    IReadOnlyList<DeliveryLine> Read(string incident)
    {
        try
        {
            return [.. history(incident, LinesMax).Select(DeliveryLine.Of)];
        }
        catch (JournalException fault)
        {
            return [new DeliveryLine("", "", "grave", $"The notifications cannot be read: {fault.Message}")];
        }
    }
}
