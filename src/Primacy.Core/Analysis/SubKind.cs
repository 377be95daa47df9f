namespace Primacy.Analysis;

/// <summary>The cause of a verdict, as far as it can be determined.</summary>
internal enum SubKind
{
    /// <summary>multiple-primaries: a former primary came back after another server had been promoted.</summary>
    Returned,

    /// <summary>
    /// multiple-primaries: a standby was promoted while the primary kept running, because of a network partition or
    /// manually.
    /// </summary>
    Partition,

    /// <summary>multiple-primaries: two standbys were promoted, each to a timeline of its own.</summary>
    TwinPromotion,

    /// <summary>
    /// multiple-primaries: a copy was started without standby.signal and became a second primary on the same timeline.
    /// </summary>
    SameTimelineFork,

    /// <summary>foreign-primary, outdated-primary: the database system was just initialised.</summary>
    Empty,
}

/// <summary>Conversions of sub-kinds.</summary>
internal static class SubKinds
{
    public static IReadOnlyList<SubKind> All { get; } = Enum.GetValues<SubKind>();

    extension(SubKind kind)
    {
        /// <summary>The name in documentation, metrics and JSON: "twin-promotion".</summary>
        public string Slug =>
            kind switch
            {
                SubKind.Returned => "returned",
                SubKind.Partition => "partition",
                SubKind.TwinPromotion => "twin-promotion",
                SubKind.SameTimelineFork => "same-timeline-fork",
                SubKind.Empty => "empty",
                _ => throw new ArgumentOutOfRangeException(nameof(kind), kind, null),
            };
    }

    public static SubKind? FromSlug(string slug)
    {
        foreach (var kind in All)
        {
            if (kind.Slug == slug)
                return kind;
        }
        return null;
    }
}
