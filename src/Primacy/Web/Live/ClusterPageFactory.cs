using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Repair.Automation;
using Primacy.Web.Api;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>Creates the live pages of clusters.</summary>
internal sealed class ClusterPageFactory(
    ClusterLookup clusters,
    ActiveMutes mutes,
    RoleTimelineCache roles,
    DeliveryCache deliveries,
    RepairFragments repair,
    LossFragments losses,
    ClusterStatusReader states,
    FailoverFragment failover,
    TimeProvider time
)
{
    /// <summary>The region that contains all fragments of the page.</summary>
    public const string Region = "page";

    /// <summary>Mutes and notifications change without a new observation.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(1);

    public bool Exists(string cluster) => clusters.Find(cluster) is not null || clusters.OptionsOf(cluster) is not null;

    /// <summary>Returns the renderer of a cluster's page, or null if there is no such cluster.</summary>
    public PageRenderer? CreateRenderer(string cluster, int hours)
    {
        if (!Exists(cluster))
            return null;
        (ClusterSnapshot? Snapshot, Mutes Mutes, long At, PageContent Page)? last = null;
        return isLive =>
        {
            var (snapshot, current) = (clusters.Find(cluster), mutes.Mutes);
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
        var options = clusters.OptionsOf(cluster);
        var staleAfter = WatcherLiveness.StaleAfter(options);
        var policy = (options?.Policy ?? ClusterPolicy.Default).Incidents;
        var timeline = roles.Get(cluster, hours, staleAfter + WatcherLiveness.JournalInterval, snapshot);
        var period = hours == 1 ? "hour" : $"{hours} hours";
        var history = new Fold("roles", $"Roles in the last {period}", () => Templates.Of(timeline)) { IsOpen = true };
        var verdict = new VerdictSection(cluster, null, staleAfter, time.GetUtcNow(), isLive);
        IEnumerable<Fold> folds = [history];
        if (snapshot is not null)
        {
            var (status, split, run) = states.Read(snapshot);
            // A loss gets its card when its alert fires, because the card offers to acknowledge that alert.
            // Until then, the verdict's card shows the next step for the loss.
            var isLossWithoutCard = status.Action is NextAction.Recover && snapshot.Losses is [];
            if (split is null && !isLossWithoutCard)
            {
                var headline = snapshot.Assessment.Headline;
                status = GuardDescription.AddTo(IncidentStatus.Of(cluster, headline), snapshot.View, headline);
            }
            var state = new StateSection(snapshot, status, split, run) { Plan = repair.PlanOf(snapshot, run) };
            var incidents = Incidents(snapshot, policy, verdict.Shown);
            var line = incidents.Lines.FirstOrDefault(one => one.Key == state.Incident?.Key);
            verdict = verdict with
            {
                State = state,
                Muted = line?.Muted ?? (line?.PendingReason is { } wait ? $"Not notified yet: {wait}." : null),
            };
            // During a split, everything but the decision is one click away.
            folds = Folds(state, history, incidents, verdict.Shown)
                .Select(fold =>
                    state.Branches.Count > 0 && fold.Key != "topology" ? fold with { IsOpen = false } : fold
                );
        }
        var title = verdict.State is { Branches.Count: > 0 } known
            ? PageText.Name(known.Status.Headline)
            : verdict.Label;
        var icon = verdict.Icon;
        PageFragment[] cards = [new("verdict", () => Templates.Of(verdict)), .. losses.Of(cluster)];
        if (LossSection.FindLeading(snapshot) is { } loss)
        {
            (icon, title) = (VerdictLabels.IconOf(loss.Severity), loss.Label);
            cards = [.. cards[1..], cards[0]];
        }
        PageFragment[] fragments =
        [
            .. cards,
            .. folds.Select(fold => new PageFragment(fold.Key, () => Templates.Of(fold))),
        ];
        return new PageContent($"{icon} {cluster}: {title} - Primacy", [new(Region, fragments)]);
    }

    IEnumerable<Fold> Folds(StateSection state, Fold history, OpenIncidents incidents, DateTimeOffset? shown)
    {
        var (snapshot, isSplit) = (state.Snapshot, state.Snapshot.FindSplit() is not null);
        if (state.Plan is { } plan && (isSplit || plan.Run is not null))
            yield return new("plan", isSplit ? "Repair plan" : "Last repair", () => Templates.Of(plan));
        yield return new("topology", "Replication topology", () => Templates.Of(TopologyDiagram.Of(snapshot)))
        {
            IsOpen = true,
        };
        var table = InstanceTable.Of(snapshot.View, state.Verdict, shown);
        yield return new("instances", "Instances", () => Templates.Of(table)) { IsOpen = true };
        yield return history;
        if (incidents.Lines.Count > 0)
            yield return new("incidents", "Open incidents", () => Templates.Of(incidents)) { IsOpen = true };
        if (repair.ControlsOf(snapshot) is { } controls)
            yield return controls;
        if (snapshot.View.Evidence.Addresses.Count > 0)
            yield return new("addresses", "Addresses", () => Templates.Of(AddressTable.Of(snapshot.View)))
            {
                IsOpen = true,
            };
        yield return failover.Of(snapshot);
        if (snapshot.View.Evidence.ManagerReports.Count > 0)
            yield return new("claims", "HA managers", () => Templates.Of(ManagerReportTable.Of(snapshot.View)));
        var evidence = EvidenceSection.Create(
            state.Verdict.Code.Slug,
            EvidenceGroup.Of(Explanation.Of(snapshot.View, snapshot.Assessment))
        );
        yield return new("evidence", "Evidence", () => Templates.Of(evidence));
    }

    OpenIncidents Incidents(ClusterSnapshot snapshot, IncidentPolicy policy, DateTimeOffset? shown) =>
        new([
            .. snapshot
                .Incidents.Concat(snapshot.Losses)
                .Select(incident => new OpenIncidentLine(
                    incident,
                    policy,
                    new DisplayedTime(incident.Since, shown),
                    MuteRow.Describe(mutes.FindMute(incident, time.GetUtcNow())),
                    deliveries.Get(incident.Key)
                )),
        ]);
}

/// <summary>Caches the notifications of incidents for two seconds, for all clients.</summary>
internal sealed class DeliveryCache(DeliveryHistory history, TimeProvider time)
{
    const int RecordsMax = 200;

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
            return [.. DeliveryLine.Summarize(history(incident, RecordsMax))];
        }
        catch (JournalException fault)
        {
            return [new DeliveryLine("", "", "grave", $"The notifications cannot be read: {fault.Message}")];
        }
    }
}
