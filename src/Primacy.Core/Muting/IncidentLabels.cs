using Primacy.Analysis;
using Primacy.Incidents;

namespace Primacy.Muting;

/// <summary>
/// The labels that matchers are compared with: those of the Prometheus alert, the verdict's slug and the labels
/// configured for the cluster.
/// </summary>
internal static class IncidentLabels
{
    public const string Cluster = "cluster";

    public const string Verdict = "verdict";

    /// <summary>
    /// Returns the labels of an incident. They take precedence over labels of the cluster with the same name.
    /// </summary>
    public static EquatableArray<Label> Of(Incident incident, EquatableArray<Label> ofCluster = default) =>
        [
            new(Cluster, incident.Cluster),
            new(Verdict, incident.Code.Slug),
            new("alertname", incident.Code.AlertName),
            new("severity", incident.Verdict.SeverityLabel),
            .. ofCluster,
        ];

    /// <summary>Returns the value of a label; empty if it does not exist, as in Prometheus.</summary>
    public static string ValueOf(this EquatableArray<Label> labels, string name) =>
        labels.FirstOrDefault(label => label.Name == name)?.Value ?? "";
}

/// <summary>A label of an incident: cluster="orders".</summary>
internal sealed record Label(string Name, string Value);
