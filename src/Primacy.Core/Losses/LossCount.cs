using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>The commits that were found in an abandoned branch.</summary>
internal sealed record LossCount
{
    /// <summary>The transactions of clients; null if they were not counted.</summary>
    public long? Commits { get; init; }

    /// <summary>Those of <see cref="Commits"/> that an export has shown to be the work of an HA manager.</summary>
    public long Bookkeeping { get; init; }

    /// <summary>Set while <see cref="Commits"/> may include transactions that have changed no row.</summary>
    public LossEstimate? Estimate { get; init; }

    /// <summary>The position up to which a complete export has found no work of a client; null if none has.</summary>
    public Lsn? WithoutClientsTo { get; init; }

    /// <summary>The end of the last commit record in its recordings; null if none is known.</summary>
    public Lsn? LastCommit { get; init; }

    /// <summary>The times of the exported commits, for people; null if unknown.</summary>
    public CommitPeriod? Period { get; init; }

    /// <summary>The tables with changed rows, for people. It may lack some.</summary>
    public EquatableArray<LostTable> Tables { get; init; }

    /// <summary>The databases in which the counted commits changed something; empty unless all are known.</summary>
    public EquatableArray<string> Databases { get; init; }

    /// <summary>The position up to which <see cref="Commits"/> lacks none; null if unknown.</summary>
    public Lsn? To { get; init; }

    /// <summary>True if <see cref="Commits"/> was counted up to the end of the branch.</summary>
    public bool ReachesEnd { get; init; }
}

/// <summary>
/// The count of a split errs upwards: it has each transaction that may be a client's, such as one that began before
/// the WAL that was read. A complete export that covers its WAL replaces it.
/// </summary>
/// <param name="LastCommit">The end of the last commit in that count.</param>
/// <param name="Confirmed">The highest count from another source, which no export lowers.</param>
internal sealed record LossEstimate(Lsn LastCommit, long Confirmed);

/// <summary>The times of the first and the last commit, by the clock of their server.</summary>
internal sealed record CommitPeriod(DateTimeOffset First, DateTimeOffset Last)
{
    /// <summary>Returns the period that covers all of these; null if none is known.</summary>
    public static CommitPeriod? Covering(params IEnumerable<CommitPeriod?> periods) =>
        periods.OfType<CommitPeriod>().ToList() is [_, ..] known
            ? new(known.Min(one => one.First), known.Max(one => one.Last))
            : null;
}

/// <summary>The rows that an abandoned branch has changed in a table.</summary>
/// <param name="Name">The schema and name of the table.</param>
internal sealed record LostTable(string Database, string Name, long Inserted, long Updated, long Deleted);
