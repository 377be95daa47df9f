using Primacy.Analysis;
using Primacy.Export.RowComparison;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Saving.Copies;

/// <summary>
/// The rows that each side of a split has changed, as the API returns it, <c>divergence --output json</c> prints it and
/// the journal stores it. It contains names and numbers only, and no values of rows.
/// </summary>
internal sealed record RowComparisonReport
{
    public required string Cluster { get; init; }

    /// <summary>The incident's key; null if there is none.</summary>
    public required string? Incident { get; init; }

    /// <summary>Time of reading.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>False if anything is listed in <see cref="NotCovered"/>.</summary>
    public required bool Complete { get; init; }

    /// <summary>The diverged servers; empty if there are none, or if they could not be compared.</summary>
    public required IReadOnlyList<DivergedSideReport> Sides { get; init; }

    public required IReadOnlyList<DivergedTableReport> Tables { get; init; }

    public required IReadOnlyList<DivergedSequenceReport> Sequences { get; init; }

    /// <summary>The objects that a side has created, altered or dropped; null if recorded without them.</summary>
    public IReadOnlyList<DefinitionChangeReport>? Definitions { get; init; }

    /// <summary>Everything that could not be read or compared, one sentence each.</summary>
    public required IReadOnlyList<string> NotCovered { get; init; }

    /// <summary>The gaps of the reading, with their codes. Not part of the API.</summary>
    internal EquatableArray<Gap> Gaps { get; init; }

    /// <summary>The keys of the cluster's other recorded reports, the newest first; null if not looked up.</summary>
    public IReadOnlyList<string>? OtherReports { get; init; }

    /// <summary>Checks whether a side has more than twice the commits that this report knows.</summary>
    public bool IsFarBehind(IEnumerable<SplitSide> now) =>
        Complete && now.Any(side => side.ClientCommits > 2 * CommitsOf(side));

    /// <summary>Checks whether a side has any commits that this report lacks.</summary>
    public bool IsBehind(IEnumerable<SplitSide> now) => now.Any(side => side.ClientCommits > CommitsOf(side));

    /// <summary>Returns the report as incomplete if it lacks most commits of a side.</summary>
    public RowComparisonReport ComparedWith(IEnumerable<SplitSide> now)
    {
        string[] counts =
        [
            .. from side in now
            where side.ClientCommits > 2 * CommitsOf(side)
            select $"{CommitsOf(side)} of the {side.ClientCommits} transactions of {side.Instance}",
        ];
        var note = $"It covers only {string.Join(", and ", counts)}. To count again: primacy divergence {Cluster}";
        return counts.Length == 0 ? this : this with { Complete = false, NotCovered = [note, .. NotCovered] };
    }

    long? CommitsOf(SplitSide side) => Sides.FirstOrDefault(one => one.Instance == side.Instance.Name)?.Commits;

    /// <summary>
    /// Returns the report for a cluster without diverged servers. Members that cannot be reached may have diverged.
    /// </summary>
    public static RowComparisonReport None(ClusterSnapshot snapshot) =>
        From(snapshot.Cluster, null, new DataDivergence { At = snapshot.At, Sides = [] }.WithGapsOf(snapshot.View));

    /// <summary>Returns the report with the reasons why there is no newer one.</summary>
    public RowComparisonReport AsOutdated(RowComparisonReport failed) =>
        this with
        {
            Complete = false,
            NotCovered =
            [
                $"This is the state of {At:yyyy-MM-dd HH:mm:ss} UTC. The servers cannot be compared now.",
                .. failed.NotCovered.Union(NotCovered),
            ],
        };

    public static RowComparisonReport From(string cluster, string? incident, DataDivergence divergence) =>
        new()
        {
            Cluster = cluster,
            Incident = incident,
            At = divergence.At,
            Complete = divergence.IsComplete,
            Sides = [.. divergence.Sides.Select(DivergedSideReport.From)],
            Tables = [.. divergence.Tables.Select(DivergedTableReport.From)],
            Sequences = [.. divergence.Sequences.Select(DivergedSequenceReport.From)],
            Definitions = [.. divergence.Definitions.Select(DefinitionChangeReport.From)],
            NotCovered = divergence.NotCovered,
            Gaps = divergence.Gaps,
        };
}

/// <summary>A diverged server.</summary>
/// <param name="Fork">The last position that it has in common with another side.</param>
/// <param name="To">The position up to which its WAL was read.</param>
/// <param name="Commits">Number of transactions since the fork that changed rows, definitions or sequences.</param>
internal sealed record DivergedSideReport(string Instance, string Fork, string To, long Commits)
{
    /// <inheritdoc cref="DivergedSide.HasWorkWithoutRows"/>
    internal bool HasWorkWithoutRows { get; init; }

    /// <inheritdoc cref="DivergedSide.Prepared"/>
    internal EquatableArray<string> Prepared { get; init; }

    public static DivergedSideReport From(DivergedSide side) =>
        new(side.Instance.Name, side.Fork.ToString(), side.To.ToString(), side.Commits)
        {
            HasWorkWithoutRows = side.HasWorkWithoutRows,
            Prepared = side.Prepared,
        };
}

/// <summary>The changes of a table since the fork.</summary>
internal sealed record DivergedTableReport
{
    public required string Database { get; init; }

    public required string Schema { get; init; }

    public required string Table { get; init; }

    /// <summary>Number of rows that several sides have updated or deleted; null if WAL is missing.</summary>
    public required long? Conflicts { get; init; }

    /// <summary>Number of unique keys that several sides gave to different rows; null if not compared.</summary>
    public required long? ClashingKeys { get; init; }

    public required IReadOnlyList<DivergedTableSideReport> Sides { get; init; }

    public static DivergedTableReport From(DivergedTable table) =>
        new()
        {
            Database = table.Database,
            Schema = table.Schema,
            Table = table.Name,
            Conflicts = table.Conflicts,
            ClashingKeys = table.ClashingKeys,
            Sides = [.. table.Sides.Select(DivergedTableSideReport.From)],
        };
}

/// <summary>The changes of a table on one side.</summary>
/// <param name="Change">created, dropped, truncated or rewritten; null if only rows were changed.</param>
/// <param name="Inserted">Number of new rows.</param>
/// <param name="Updated">Number of rows of the fork that were updated.</param>
/// <param name="Deleted">Number of rows of the fork that were deleted, without those that TRUNCATE removed.</param>
internal sealed record DivergedTableSideReport(
    string Instance,
    string? Change,
    long Inserted,
    long Updated,
    long Deleted
)
{
    public static DivergedTableSideReport From(DivergedTableSide side) =>
        new(side.Instance.Name, Word(side.Kind), side.Inserted, side.Updated, side.Deleted);

    static string? Word(TableChangeKind kind) =>
        kind is TableChangeKind.Kept ? null : kind.ToString().ToLowerInvariant();
}

/// <summary>A sequence whose last value differs.</summary>
internal sealed record DivergedSequenceReport
{
    public required string Database { get; init; }

    public required string Schema { get; init; }

    public required string Sequence { get; init; }

    public required IReadOnlyList<SequenceValueReport> Sides { get; init; }

    public static DivergedSequenceReport From(DivergedSequence sequence) =>
        new()
        {
            Database = sequence.Database,
            Schema = sequence.Schema,
            Sequence = sequence.Name,
            Sides = [.. sequence.Sides.Select(side => new SequenceValueReport(side.Instance.Name, side.Value))],
        };
}

/// <summary>The last value of a sequence on one side.</summary>
/// <param name="Value">The value; null if the sequence was not used yet or does not exist.</param>
internal sealed record SequenceValueReport(string Instance, long? Value);

/// <summary>An object that one side has created, altered or dropped since the fork.</summary>
/// <param name="Database">The name of its database; null if it belongs to all, as a role does.</param>
/// <param name="Change">created, altered or dropped.</param>
/// <param name="Type">Its type, in the words of pg_identify_object, such as "table column".</param>
/// <param name="Name">Its qualified name.</param>
internal sealed record DefinitionChangeReport(
    string Instance,
    string? Database,
    string Change,
    string Type,
    string Name
)
{
    public static DefinitionChangeReport From(DefinitionChange change) =>
        new(change.Instance.Name, change.Database, change.Kind.ToString().ToLowerInvariant(), change.Type, change.Name);
}
