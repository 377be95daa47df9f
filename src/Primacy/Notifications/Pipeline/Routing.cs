using System.IO.Enumeration;
using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Monitoring;

namespace Primacy.Notifications.Pipeline;

/// <summary>
/// Selects the receivers of each incident event: the first stage of the notification pipeline. Immutable; a reload of
/// the configuration creates a new instance.
/// </summary>
/// <param name="unnamed">Names of the receivers that get every notification because no route can refer to them.</param>
/// <param name="routes">Routing rules; without any, every receiver gets every notification.</param>
/// <param name="clusters">Monitored clusters with their labels.</param>
internal sealed class Routing(
    IReadOnlyList<Receiver> receivers,
    IEnumerable<string> unnamed,
    IReadOnlyList<AlertRoute> routes,
    IReadOnlyDictionary<string, EquatableArray<ClusterLabel>> clusters
)
{
    readonly HashSet<string> _unnamed = [.. unnamed];

    public static Routing None { get; } = new([], [], [], new Dictionary<string, EquatableArray<ClusterLabel>>());

    public IReadOnlyList<string> Receivers => [.. receivers.Select(receiver => receiver.Name)];

    /// <summary>Returns the names of the receivers to notify of an event.</summary>
    /// <param name="notified">
    /// Receivers that were notified of the incident before. They also get its end if a reload has changed the routes
    /// since.
    /// </param>
    public IReadOnlyList<string> ReceiversOf(IncidentEvent happened, IReadOnlySet<string> notified)
    {
        // A failover is not an alert: only routes that name it apply, unless a whole site was promoted.
        if (happened.Incident is { Code: VerdictCode.Failover } record)
        {
            var warned = FailoverRecord.IsOfSite(record.Verdict) ? ReceiversOf(AsWarning(happened), notified) : [];
            return [.. Receivers.Where(name => warned.Contains(name) || RoutesTo(name, record).Any())];
        }
        var isEnd = happened.Incident.Phase is IncidentPhase.Resolved;
        return
        [
            .. receivers
                .Where(receiver => receiver.SendsResolved || !isEnd)
                .Where(one => one.Verdicts.Count == 0 || one.Verdicts.Contains(happened.Incident.Code))
                .Select(receiver => receiver.Name)
                .Where(name => IsFor(name, happened.Incident) || (isEnd && notified.Contains(name))),
        ];
    }

    /// <summary>
    /// Returns the interval at which notifications of an incident are repeated; null for never. The end of an incident
    /// is repeated only for receivers that need resends.
    /// </summary>
    public TimeSpan? RepeatInterval(string receiver, TimeSpan? refresh, Incident incident)
    {
        if (incident.Phase is IncidentPhase.Resolved)
            return refresh;
        // The incident of a cluster that is no longer monitored would never resolve, and its repeats would never end.
        if (!clusters.ContainsKey(incident.Cluster))
            return null;
        TimeSpan?[] wishes = [refresh, .. RoutesTo(receiver, incident).Select(route => route.RepeatInterval)];
        return wishes.Min();
    }

    /// <summary>Returns the labels of a cluster; none if it is not monitored.</summary>
    public EquatableArray<ClusterLabel> LabelsOf(string cluster) => clusters.GetValueOrDefault(cluster);

    static IncidentEvent AsWarning(IncidentEvent promotion)
    {
        var warning = promotion.Incident.Verdict with { Code = VerdictCode.UnexpectedPrimary, IsUnconfirmed = true };
        return promotion with { Incident = promotion.Incident with { Verdict = warning } };
    }

    bool IsFor(string receiver, Incident incident) =>
        routes.Count == 0 || _unnamed.Contains(receiver) || RoutesTo(receiver, incident).Any();

    IEnumerable<AlertRoute> RoutesTo(string receiver, Incident incident) =>
        routes.Where(route =>
            route.Receivers.Contains(receiver)
            && route.Matches(incident.Verdict, incident.Cluster, LabelsOf(incident.Cluster))
        );
}

/// <summary>A routing rule. Conditions that are not set match everything.</summary>
internal sealed record AlertRoute
{
    /// <summary>Patterns for the cluster's name, one of which must match.</summary>
    public EquatableArray<Glob> Clusters { get; init; }

    /// <summary>Patterns for the cluster's labels, all of which must match.</summary>
    public EquatableArray<LabelPattern> Labels { get; init; }

    public Severity MinimumSeverity { get; init; } = Severity.Warning;

    public IReadOnlyList<VerdictCode> Verdicts { get; init; } = [];

    public required EquatableArray<string> Receivers { get; init; }

    /// <summary>Interval at which notifications of firing incidents are repeated; null for never.</summary>
    public TimeSpan? RepeatInterval { get; init; }

    public bool Matches(Verdict verdict, string cluster, EquatableArray<ClusterLabel> labels) =>
        (verdict.Code is VerdictCode.Failover ? Verdicts.Count > 0 : verdict.Severity >= MinimumSeverity)
        && (Verdicts.Count == 0 || Verdicts.Contains(verdict.Code))
        && (Clusters.Count == 0 || Clusters.Any(glob => glob.Matches(cluster)))
        && Labels.All(wanted => labels.Any(label => label.Name == wanted.Name && wanted.Value.Matches(label.Value)));
}

/// <summary>A case-sensitive pattern in which '*' matches any text and '?' any character.</summary>
internal sealed record Glob(string Pattern)
{
    public bool Matches(string text) => FileSystemName.MatchesSimpleExpression(Pattern, text, ignoreCase: false);
}

internal sealed record LabelPattern(string Name, Glob Value);
