using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>The state of a cluster at a time in the past, as stored in the journal.</summary>
/// <param name="View">The newest observation at or before that time; null if there is none.</param>
/// <param name="First">The time of the oldest stored observation; null if there is none.</param>
internal sealed record HistoricalView(ClusterView? View, DateTimeOffset? First, DateTimeOffset? Last)
{
    /// <summary>The time of the previous stored observation; null if there is none.</summary>
    public DateTimeOffset? Earlier { get; init; }

    /// <summary>The time of the next stored observation; null if the view is the newest.</summary>
    public DateTimeOffset? Later { get; init; }

    /// <summary>Explains why there is no view, and for which period there is one.</summary>
    public string ExplainMissing(string cluster, DateTimeOffset at) =>
        First is { } first
            ? $"There is no data on '{cluster}' for {HumanReadable.Utc(at)}: the first stored check was at "
                + $"{HumanReadable.Utc(first)}, the last at {HumanReadable.Utc(Last ?? first)}."
            : $"There is no stored check of a cluster '{cluster}'.";
}
