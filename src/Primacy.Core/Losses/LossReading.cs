using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>What one source has found in an abandoned branch. All of them give its <see cref="LossCount"/>.</summary>
/// <param name="Commits">The transactions of clients from the fork on; null if it has not counted them.</param>
internal sealed record LossReading(ReadingSource Source, long? Commits)
{
    static readonly Comparer<LossReading> ByText = Comparer<LossReading>.Create(
        (one, other) => string.CompareOrdinal(one.ToString(), other.ToString())
    );

    public CountBound Bound { get; init; }

    /// <summary>The start of WAL that was not counted; null for a count.</summary>
    public Lsn? From { get; init; }

    /// <summary>The position up to which it has missed no commit; null if unknown.</summary>
    public Lsn? To { get; init; }

    /// <summary>The position after which it has found no commit; null if unknown.</summary>
    public Lsn? LastCommit { get; init; }

    /// <summary>True if it has read the branch to its end.</summary>
    public bool ReachesEnd { get; init; }

    public ReadingContent Content { get; init; }

    /// <inheritdoc cref="LossCount.Bookkeeping"/>
    public long Bookkeeping { get; init; }

    /// <inheritdoc cref="LossCount.Period"/>
    public CommitPeriod? Period { get; init; }

    /// <inheritdoc cref="LossCount.Tables"/>
    public EquatableArray<LostTable> Tables { get; init; }

    /// <inheritdoc cref="LossCount.Databases"/>
    public EquatableArray<string> Databases { get; init; }

    /// <inheritdoc cref="LossCount.Prepared"/>
    public EquatableArray<string> Prepared { get; init; }

    /// <summary>Returns the reading of a commit record that was not counted.</summary>
    public static LossReading OfCommit(Lsn end) => new(ReadingSource.Wal, null) { LastCommit = end };

    /// <summary>
    /// Returns the readings that no other one supersedes, in a fixed order. So the result does not depend on the order
    /// of their arrival, and a source that reads again and again adds nothing to its size.
    /// </summary>
    public static EquatableArray<LossReading> Union(IReadOnlyList<LossReading> readings) =>
        [
            .. readings
                .Distinct()
                .Where(one => !readings.Any(other => other != one && other.Supersedes(one)))
                .OrderBy(one => (one.Source, one.Commits, one.To))
                .ThenBy(one => one, ByText),
        ];

    /// <summary>Ranks the lists of tables: more tables, or else more rows.</summary>
    public (int Tables, long Rows) MeasureTables() =>
        (Tables.Count, Tables.Sum(one => one.Inserted + one.Updated + one.Deleted));

    /// <summary>Checks for a reading of the same kind that has all of another one. It is a partial order.</summary>
    bool Supersedes(LossReading other) =>
        (Source, Bound, Content, From) == (other.Source, other.Bound, other.Content, other.From)
        && (To == other.To || To > other.To)
        && (LastCommit == other.LastCommit || LastCommit > other.LastCommit)
        && (ReachesEnd || !other.ReachesEnd)
        && (Prepared == other.Prepared || To > other.To)
        && CommitPeriod.Covering(Period, other.Period) == Period
        && (
            Commits == other.Commits
                ? HasDetailsOf(other)
                : Commits > other.Commits && (Tables is not [] || other.Tables is [])
        );

    bool HasDetailsOf(LossReading other) =>
        Databases == other.Databases
        && Bookkeeping >= other.Bookkeeping
        && (Tables == other.Tables || MeasureTables().CompareTo(other.MeasureTables()) > 0);
}

/// <summary>The sources of readings.</summary>
internal enum ReadingSource
{
    /// <summary>Saved or fetched WAL that was not decoded.</summary>
    Wal,

    /// <summary>The comparison of two primaries.</summary>
    Split,

    /// <summary>A running member, of which nothing was saved.</summary>
    Member,

    /// <summary>An export of the service or of a rescue.</summary>
    Export,

    /// <summary>The note that a merge has left about its export.</summary>
    Merge,
}

/// <summary>The relation of a count to the transactions of clients in the WAL that it has read.</summary>
internal enum CountBound
{
    /// <summary>It may have missed some.</summary>
    Lower,

    /// <summary>It includes each one that may be a client's, such as one that began before that WAL.</summary>
    Upper,

    /// <summary>It is that of a complete export.</summary>
    Exact,
}

/// <summary>
/// The work that a reading has counted. Only the count of a split recognises a merge, and the roles and definitions
/// that an operator writes on a new primary. But only an export can tell the options of a client from those of a fence,
/// and where a merge came from.
/// </summary>
internal enum ReadingContent
{
    /// <summary>It may have work of clients that the count of a split does not see.</summary>
    Any,

    /// <summary>It has no rows, or only those that were merged from the other side of its fork.</summary>
    NoOwnRows,

    /// <summary>It has the rows of a merge, and possibly others.</summary>
    Merge,
}
