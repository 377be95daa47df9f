using Primacy.Topology;

namespace Primacy.Export.RowComparison;

/// <summary>The rows that were changed on each side of a split since the fork.</summary>
internal sealed record DataDivergence
{
    /// <summary>Time of reading.</summary>
    public required DateTimeOffset At { get; init; }

    public required EquatableArray<DivergedSide> Sides { get; init; }

    /// <summary>The tables that differ, by name.</summary>
    public EquatableArray<DivergedTable> Tables { get; init; }

    /// <summary>The sequences that differ, by name.</summary>
    public EquatableArray<DivergedSequence> Sequences { get; init; }

    /// <summary>The objects that each side has created, altered or dropped, by side and name.</summary>
    public EquatableArray<DefinitionChange> Definitions { get; init; }

    /// <summary>The changes that no merge applies. Only an export lists them.</summary>
    public EquatableArray<UnappliedChange> Unapplied { get; init; }

    /// <summary>Everything that could not be read or compared.</summary>
    public EquatableArray<Gap> Gaps { get; init; }

    /// <summary>The gaps for people.</summary>
    public EquatableArray<string> NotCovered => Gap.Describe(Gaps);

    public bool IsComplete => Gaps.Count == 0;

    /// <summary>Adds the members that could not be compared. They may have rows that no other one has.</summary>
    public DataDivergence WithGapsOf(ClusterView view) =>
        this with
        {
            Gaps = [.. DivergedServers.FindGaps(view), .. Gaps],
        };

    /// <summary>
    /// Combines the results of all pairs of more than two sides. Each side has the counts since its earliest fork.
    /// </summary>
    public static DataDivergence Combine(IReadOnlyList<DataDivergence> pairs) =>
        pairs is [var only]
            ? only
            : new DataDivergence
            {
                At = pairs.Max(pair => pair.At),
                Sides =
                [
                    .. pairs.SelectMany(pair => pair.Sides).GroupBy(side => side.Instance).Select(DivergedSide.Longest),
                ],
                Tables =
                [
                    .. pairs
                        .SelectMany(pair => pair.Tables)
                        .GroupBy(table => (table.Database, table.Schema, table.Name))
                        .OrderBy(group => group.Key)
                        .Select(DivergedTable.Combine),
                ],
                Sequences =
                [
                    .. pairs
                        .SelectMany(pair => pair.Sequences)
                        .GroupBy(sequence => (sequence.Database, sequence.Schema, sequence.Name))
                        .OrderBy(group => group.Key)
                        .Select(DivergedSequence.Combine),
                ],
                Definitions = DefinitionChange.Sort(pairs.SelectMany(pair => pair.Definitions).Distinct()),
                Unapplied = [.. pairs.SelectMany(pair => pair.Unapplied).Distinct()],
                Gaps = [.. pairs.SelectMany(pair => pair.Gaps).Distinct()],
            };
}

/// <summary>A change of a definition, a role or a large object, or a truncation. A person has to repeat it.</summary>
/// <param name="Database">Null if the object belongs to all databases, as a role does.</param>
/// <param name="Text">What was done, such as "truncated table public.orders".</param>
internal sealed record UnappliedChange(InstanceId Instance, string? Database, DdlKind Kind, string Text)
{
    /// <summary>Null for messages and for options of roles and databases, whose writers are not followed.</summary>
    public uint? Transaction { get; init; }

    public string Description => Transaction is { } id ? $"{Text} (transaction {id})" : Text;

    public override string ToString() =>
        Database is null ? $"{Instance}: {Description}" : $"{Instance}, database {Database}: {Description}";
}

/// <summary>One side of a split.</summary>
/// <param name="Fork">The last common position with another side.</param>
/// <param name="To">The position up to which its WAL was read.</param>
/// <param name="Commits">Number of transactions since the fork that changed rows, definitions or sequences.</param>
internal sealed record DivergedSide(InstanceId Instance, Lsn Fork, Lsn To, long Commits)
{
    /// <summary>True if a transaction has only moved a sequence, changed an option or sent a message.</summary>
    public bool HasWorkWithoutRows { get; init; }

    /// <summary>The identifiers of the transactions that were prepared after the fork, and have not ended.</summary>
    public EquatableArray<string> Prepared { get; init; }

    public static DivergedSide Longest(IEnumerable<DivergedSide> same) => same.MinBy(side => side.Fork.Value)!;
}

/// <summary>The changes of a table on each side.</summary>
internal sealed record DivergedTable
{
    public required string Database { get; init; }

    public required string Schema { get; init; }

    public required string Name { get; init; }

    /// <summary>
    /// Number of rows that existed at the fork and were updated or deleted on several sides; null if WAL is missing.
    /// </summary>
    public required long? Conflicts { get; init; }

    /// <summary>
    /// Number of unique keys that different rows got on several sides; null if they could not be compared.
    /// </summary>
    public long? ClashingKeys { get; init; }

    public required EquatableArray<DivergedTableSide> Sides { get; init; }

    public static DivergedTable Combine(IEnumerable<DivergedTable> pairs)
    {
        var tables = pairs.ToArray();
        return tables[0] with
        {
            Conflicts = tables.All(table => table.Conflicts is { }) ? tables.Sum(table => table.Conflicts) : null,
            ClashingKeys = tables.All(table => table.ClashingKeys is { })
                ? tables.Sum(table => table.ClashingKeys)
                : null,
            Sides =
            [
                .. tables
                    .SelectMany(table => table.Sides)
                    .GroupBy(side => side.Instance)
                    .Select(same => same.MaxBy(side => side.Inserted + side.Updated + side.Deleted)!),
            ],
        };
    }
}

/// <summary>
/// The changes of a table on one side. Rows that were inserted and deleted since the fork do not count.
/// </summary>
internal sealed record DivergedTableSide(
    InstanceId Instance,
    TableChangeKind Kind,
    long Inserted,
    long Updated,
    long Deleted
);

/// <summary>The last value of a sequence on each side.</summary>
internal sealed record DivergedSequence(
    string Database,
    string Schema,
    string Name,
    EquatableArray<SequenceValue> Sides
)
{
    public static DivergedSequence Combine(IEnumerable<DivergedSequence> pairs)
    {
        var sequences = pairs.ToArray();
        return sequences[0] with
        {
            Sides = [.. sequences.SelectMany(sequence => sequence.Sides).DistinctBy(side => side.Instance)],
        };
    }
}

/// <summary>The last value of a sequence; null if it was not used or does not exist.</summary>
internal sealed record SequenceValue(InstanceId Instance, long? Value);
