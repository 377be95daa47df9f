using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Short forms of the readings that tests give to a loss.</summary>
static class TestReadings
{
    /// <summary>Returns the reading of an export that may be incomplete.</summary>
    public static LossReading Export(long commits, bool reachesEnd = false, Lsn? to = null) =>
        new(ReadingSource.Export, commits) { ReachesEnd = reachesEnd, To = to };

    /// <summary>Adds the reading of an export, which is complete if it knows its databases.</summary>
    public static Loss Counted(
        this Loss loss,
        long commits,
        bool isExact,
        EquatableArray<LostTable> tables = default,
        EquatableArray<string> databases = default,
        Lsn? to = null
    ) =>
        loss.WithReadings(
            Export(commits, isExact, to) with
            {
                Bound = databases is [] ? CountBound.Lower : CountBound.Exact,
                Tables = tables,
                Databases = databases,
            }
        );

    /// <summary>Adds the reading of a split.</summary>
    public static Loss Compared(this Loss loss, long commits, Lsn? lastCommit, bool isExact, Lsn? to) =>
        loss.WithReadings(
            new LossReading(ReadingSource.Split, commits)
            {
                Bound = lastCommit is null ? CountBound.Lower : CountBound.Upper,
                LastCommit = lastCommit,
                ReachesEnd = isExact,
                To = to,
            }
        );

    public static Loss WithCommitAt(this Loss loss, Lsn end) => loss.WithReadings(LossReading.OfCommit(end));
}
