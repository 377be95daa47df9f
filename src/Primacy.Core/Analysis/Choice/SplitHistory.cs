using Primacy.Topology;

namespace Primacy.Analysis.Choice;

/// <summary>The earlier decisions about a split, as input to <see cref="PrimaryChoice"/>.</summary>
internal sealed record SplitHistory
{
    /// <summary>For a view that is analyzed on its own, such as a stored one.</summary>
    public static SplitHistory None { get; } = new();

    /// <summary>The start of the open incident, after which a promotion is part of the split; null if none.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>The last recommendation of that incident; null if there is none.</summary>
    public EarlierRecommendation? Earlier { get; init; }

    /// <summary>
    /// The primaries whose fence an operator has approved. The approval is read from the fence, so it outlasts a
    /// restart and reaches other replicas.
    /// </summary>
    public EquatableArray<InstanceId> ApprovedFences { get; init; }
}

/// <summary>A recommendation, with the primaries that it was about and the time of its poll.</summary>
internal sealed record EarlierRecommendation(
    PrimaryRecommendation Recommendation,
    EquatableArray<InstanceId> Primaries,
    DateTimeOffset At
);
