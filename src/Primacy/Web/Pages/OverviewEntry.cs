using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Repair;

namespace Primacy.Web.Pages;

/// <summary>A cluster on the overview. The object stays the same until something about it changes.</summary>
internal sealed class OverviewEntry(
    string name,
    ClusterOptions? options,
    Severity severity,
    bool isOld,
    DateTimeOffset? awaitedSince
)
{
    PageFragment? _tile;

    public string Name => name;

    public ClusterOptions? Options => options;

    /// <summary>The protection; null if it is not known yet.</summary>
    public ProtectionLevel? Protection { get; init; }

    public Severity Severity => severity;

    public DataRisk Risk { get; init; }

    /// <summary>True if the newest check is too old to describe the current state.</summary>
    public bool IsStale => isOld;

    /// <summary>The time since when the first check is awaited; null after it.</summary>
    public DateTimeOffset? PendingSince => awaitedSince;

    /// <summary>True if the cluster needs attention. A cluster that just waits for its first check does not.</summary>
    public bool IsUnhealthy => isOld || (severity is not Severity.None && awaitedSince is null);

    /// <summary>The severity; at least a warning if the newest check is outdated.</summary>
    public Severity EffectiveSeverity => isOld && severity < Severity.Warning ? Severity.Warning : severity;

    public PageFragment Tile =>
        _tile ??= new PageFragment(
            name,
            () => Templates.Of(new ClusterTile(name, awaitedSince is not null, Protection))
        );

    public bool IsUnchanged(ClusterOptions? newOptions, Severity newSeverity, bool newIsOld, bool isAwaited) =>
        (severity, isOld, awaitedSince is not null) == (newSeverity, newIsOld, isAwaited)
        && ReferenceEquals(options, newOptions);

    /// <summary>Returns whether every word occurs in the name, in a label's value, or in "name=value".</summary>
    public bool Matches(IReadOnlyList<string> words) =>
        words.All(word =>
            name.Contains(word, StringComparison.OrdinalIgnoreCase)
            || (options?.Labels ?? []).Any(label => IsIn(label, word))
        );

    static bool IsIn(ClusterLabel label, string word) =>
        label.Value.Contains(word, StringComparison.OrdinalIgnoreCase)
        || $"{label.Name}={label.Value}".Contains(word, StringComparison.OrdinalIgnoreCase);
}

/// <summary>The danger to the commits of a cluster, which orders the clusters of one severity.</summary>
internal enum DataRisk
{
    None,

    /// <summary>Commits are missing on the primary, or are behind a fence.</summary>
    Lost,

    /// <summary>Clients can commit on a primary that may not be kept.</summary>
    Losing,
}
