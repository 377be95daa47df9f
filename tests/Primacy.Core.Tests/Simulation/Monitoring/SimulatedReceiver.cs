using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Simulation.Checks;
using Primacy.Simulation.Model;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Monitoring;

/// <summary>
/// The person on call, who gets each notification at once. No open page may contradict the view for long, and an event
/// may page only a few times.
/// </summary>
sealed class SimulatedReceiver(EventScheduler scheduler, SimulatedCluster cluster)
{
    /// <summary>The third page of an event is that about its lost commits, which only the ledger sends.</summary>
    const int PagesMax = 2;

    /// <summary>Five seconds, and the poll that ends them.</summary>
    const int ContradictionMilliseconds = 5000 + SimulatedWatcher.IntervalMilliseconds + 200;

    readonly Dictionary<string, List<Incident>> _open = [];
    readonly List<string> _pages = [];
    Dictionary<(string Incident, string Claim), long> _contradictedSince = [];

    public IEnumerable<Incident> OpenPages => _open.Values.Select(sent => sent[^1]).Where(one => one.IsOpenPage);

    public int Pages => _pages.Count;

    /// <summary>Nothing is sent while Primacy is down, and its waiting times begin again.</summary>
    public void Restarted() => _contradictedSince.Clear();

    public void Receive(IncidentEvent change)
    {
        var incident = change.Incident;
        if (change.Kind is IncidentEventKind.Resolved)
            Require(_open.Remove(incident.Key), $"pages: {incident.Key} is resolved, but has never fired");
        if (!change.IsNotified || incident.Phase is not IncidentPhase.Firing)
            return;
        if (!_open.TryGetValue(incident.Key, out var sent))
            _open[incident.Key] = sent = [];
        if (SplitUpdates.AppliesTo(change) && SplitUpdates.FindDelay(change, sent, sent.LastOrDefault()) is null)
            return;
        sent.Add(incident);
        if (
            Notice.Classify(sent)[^1] is { IsPage: true } page
            && !ReportsFaultOfRepair(incident)
            && !ReversesAdvice(sent)
        )
            _pages.Add($"{incident.Code} {page.Reason} at {scheduler.NowMilliseconds} ms");
        Require(
            _pages.Count <= PagesMax * cluster.Events,
            $"pages: {cluster.Events} events have paged with {string.Join(", ", _pages)}: {incident.Verdict.Summary}"
        );
    }

    public void Check(ClusterStep step)
    {
        foreach (var change in step.Events)
            Receive(change);
        if (_open.Count == 0 && _contradictedSince.Count == 0)
            return;
        var now = scheduler.NowMilliseconds;
        _contradictedSince = OpenPages
            .SelectMany(page => PageClaims.ListRefuted(page.Verdict, step).Select(claim => (page.Key, claim)))
            .ToDictionary(one => one, one => _contradictedSince.GetValueOrDefault(one, now));
        foreach (var ((incident, claim), since) in _contradictedSince)
            Require(
                now - since <= ContradictionMilliseconds,
                $"pages: since {since} ms, {incident} wrongly says {claim}"
            );
    }

    /// <summary>A person who follows the earlier advice would stop the wrong server, so no limit applies.</summary>
    static bool ReversesAdvice(List<Incident> sent) =>
        sent
            is [
                ..,
                { Verdict.Recommendation: PrimaryRecommendation.Keep before },
                { Verdict.Recommendation: PrimaryRecommendation.Keep now },
            ]
        && before.Instance != now.Instance;

    /// <summary>A step that fails and a fence that leaks are events of their own.</summary>
    static bool ReportsFaultOfRepair(Incident incident) =>
        incident.Repair is { Phase: RepairPhase.Failed or RepairPhase.ByHand or RepairPhase.Lifted }
        || (
            incident.Code is VerdictCode.MultiplePrimaries && incident.Verdict.Subjects.Any(incident.Verdict.IsLeaking)
        );
}
