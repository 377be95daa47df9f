using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Scenarios;
using Primacy.Topology;

namespace Primacy.Sites;

/// <summary>Polls the clusters of one service in turn, and passes each the newest views of the others.</summary>
sealed class SimulatedSites
{
    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    readonly List<SimulatedSite> _sites;
    readonly ScenarioCluster _servers;
    readonly EvidenceLines _evidence;
    DateTimeOffset _now = PollingSequence.Noon;

    /// <param name="sites">Each cluster with its members: "east=a,b".</param>
    public SimulatedSites(params string[] sites)
    {
        _sites = [.. sites.Select(site => site.Split('=')).Select(parts => new SimulatedSite(parts[0], parts[1]))];
        _servers = new([.. _sites.SelectMany(site => site.Declared)]);
        _evidence = new(_servers);
    }

    public List<SiteLink> Links { get; } = [];

    public EquatableArray<SiteSeparation> Separations { get; set; }

    /// <summary>The alerts that have fired at any site, as "cluster code".</summary>
    public string[] Fired => [.. _sites.SelectMany(site => site.Fired.Select(code => $"{site.Name} {code.Slug}"))];

    public SimulatedSite this[string name] => _sites.Single(site => site.Name == name);

    /// <summary>Applies member and evidence lines, and polls for some seconds.</summary>
    public void Run(double seconds, params string[] lines)
    {
        foreach (var line in lines.Where(line => !EvidenceLines.IsEvidence(line)))
            _servers.Apply(MemberLine.Parse(line));
        foreach (var line in lines.Where(EvidenceLines.IsEvidence))
            _evidence.Apply(line, _now);
        for (var end = _now.AddSeconds(seconds); _now < end; )
        {
            _now += Interval;
            foreach (var site in _sites.Where(site => site.IsPolled))
                Poll(site);
        }
    }

    public void Remove(string name) => _sites.Remove(this[name]);

    public void Restart() => _sites.ForEach(site => site.Restart());

    void Poll(SimulatedSite site)
    {
        var all = _evidence.At(_now);
        var evidence = all with
        {
            TimelineHistories = [.. all.TimelineHistories.Where(one => site.Has(one.Instance))],
            ManagerReports = site.IsManaged ? all.ManagerReports : [],
        };
        var answers = _servers.Observe(_now).Where(one => site.Has(one.Instance)).ToArray();
        var view = site.Step(new(answers, evidence) { Sites = FindOthers(site) }, _now);
        if (
            StandbyClusters.IsDeclared(view, new() { IsStandbyCluster = site.IsStandbyCluster })
            && SiteLink.Find(view, _sites.Select(one => one.Last?.View).OfType<ClusterView>()) is { } link
            && !Links.Contains(link)
        )
            Links.Add(link);
    }

    OtherSites? FindOthers(SimulatedSite site)
    {
        if (SiteLink.FindSites(site.Name, Links, []) is not [_, ..] all)
            return null;
        var related = SiteLink.FindSites(site.Name, Links, Separations);
        var others = _sites.Where(one => related.Contains(one.Name));
        return new([.. others.Select(one => new OtherSite(one.Name, one.Last?.View, one.Succession.Undisputed))])
        {
            Separate = [.. all.Except(related)],
            Writers = [.. site.Branches.Branches.Select(one => one.Instance)],
        };
    }
}

/// <summary>One cluster, with what the service keeps of it between polls.</summary>
sealed class SimulatedSite(string name, string members)
{
    ClusterState _state = ClusterState.Initial;

    public string Name => name;

    public EquatableArray<Instance> Declared { get; } = ScenarioSettings.Parse($"cluster instances={members}").Declared;

    public bool IsStandbyCluster { get; set; }

    /// <summary>True if the reports of HA managers are about this cluster.</summary>
    public bool IsManaged { get; set; }

    public bool IsPolled { get; set; } = true;

    public ClusterStep? Last { get; private set; }

    public Verdict Headline => Last!.Assessment.Headline;

    public IEnumerable<VerdictCode> Firing =>
        _state.Incidents.Where(one => one.Phase is IncidentPhase.Firing).Select(one => one.Code);

    public PrimarySuccession Succession { get; private set; } = PrimarySuccession.None;

    public BranchTracker Branches { get; private set; } = BranchTracker.None;

    public List<VerdictCode> Fired { get; } = [];

    public List<Loss> Abandoned { get; } = [];

    public List<string> Promotions { get; } = [];

    public bool Has(InstanceId member) => Declared.Any(one => one.Id == member);

    public void Restart()
    {
        _state = new(_state.LastKnown.AfterOutage(), _state.Incidents);
        (Last, Succession) = (null, PrimarySuccession.From(_state));
    }

    public ClusterView Step(ClusterObservations observations, DateTimeOffset now)
    {
        var policy = new ClusterPolicy { Analysis = new() { IsStandbyCluster = IsStandbyCluster } };
        var step = ClusterStateMachine.Confirm(name, Declared, _state, observations, now, policy);
        Succession = Succession.After(step).Next;
        var undisputed = SiteBranches.FindUndisputed(step, Succession.Undisputed);
        (Branches, var abandoned) = SiteBranches.After(Branches, _state.LastKnown, Last?.Sites?.View, step, undisputed);
        Abandoned.AddRange(abandoned);
        Promotions.AddRange(
            abandoned.Select(one => SiteBranches.FindPromotion(step, one)?.Incident.Verdict.Summary).OfType<string>()
        );
        Fired.AddRange(step.Events.Where(one => one.Kind is IncidentEventKind.Fired).Select(one => one.Incident.Code));
        (_state, Last) = (step.State, step);
        return step.View;
    }
}
