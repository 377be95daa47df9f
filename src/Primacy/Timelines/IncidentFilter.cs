namespace Primacy.Timelines;

/// <summary>Filter for lists of incidents.</summary>
/// <param name="Cluster">Name of the cluster; null for all.</param>
internal sealed record IncidentFilter(IncidentState State, string? Cluster = null)
{
    /// <summary>True to list the records of failovers, which are left out otherwise.</summary>
    public bool IsForFailovers { get; private init; }

    public static IncidentFilter FailoversOf(string? cluster) =>
        new(IncidentState.Resolved, cluster) { IsForFailovers = true };
}

/// <summary>States by which incidents are listed. Incidents that ended while pending belong to none.</summary>
internal enum IncidentState
{
    /// <summary>Pending or firing.</summary>
    Open,

    Pending,

    Firing,

    /// <summary>Fired and resolved since.</summary>
    Resolved,

    /// <summary>Open or resolved.</summary>
    All,
}

/// <summary>Names of incident states in URLs of the API and the web interface.</summary>
internal static class IncidentStateNames
{
    public static IReadOnlyList<(IncidentState State, string Word)> All { get; } =
    [
        (IncidentState.Open, "open"),
        (IncidentState.Pending, "pending"),
        (IncidentState.Firing, "firing"),
        (IncidentState.Resolved, "over"),
        (IncidentState.All, "all"),
    ];

    /// <summary>All names, separated by commas.</summary>
    public static string Names { get; } = string.Join(", ", All.Select(one => one.Word));

    /// <summary>Returns the state with the name; null if there is none.</summary>
    public static IncidentState? Parse(string word) =>
        All.Where(one => one.Word == word).Select(one => (IncidentState?)one.State).FirstOrDefault();
}
