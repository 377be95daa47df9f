using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>The commits of an abandoned branch, as they follow from its readings. It is never changed.</summary>
internal sealed record LossCount
{
    public static LossCount None { get; } = new();

    /// <summary>The transactions of clients; null if they were not counted.</summary>
    public long? Commits { get; private init; }

    /// <summary>Those of <see cref="Commits"/> that an export has shown to be the work of an HA manager.</summary>
    public long Bookkeeping { get; private init; }

    /// <summary>The end of the last commit record that was seen apart from the count; null if none is known.</summary>
    public Lsn? LastCommit { get; private init; }

    /// <summary>The times of the exported commits, for people; null if unknown.</summary>
    public CommitPeriod? Period { get; private init; }

    /// <summary>The tables with changed rows, for people. It may lack some.</summary>
    public EquatableArray<LostTable> Tables { get; private init; }

    /// <summary>The databases in which the counted commits changed something; empty unless all are known.</summary>
    public EquatableArray<string> Databases { get; private init; }

    /// <summary>
    /// The identifiers of the transactions that were prepared in the branch, and have not ended there. They are not
    /// among <see cref="Commits"/>, and no merge brings them back.
    /// </summary>
    public EquatableArray<string> Prepared { get; private init; }

    /// <summary>The position up to which <see cref="Commits"/> lacks none; null if unknown.</summary>
    public Lsn? To { get; private init; }

    /// <summary>True if <see cref="Commits"/> was counted up to the end of the branch.</summary>
    public bool ReachesEnd { get; private init; }

    /// <summary>True if the count of a split has found no commit of a client, and nothing else has.</summary>
    public bool IsSplitWithoutClients { get; private init; }

    /// <summary>Derives the count of a branch. See docs/design/losses.md, "Readings".</summary>
    /// <param name="readings">The result of <see cref="LossReading.Union"/>.</param>
    public static LossCount Of(EquatableArray<LossReading> readings, Lsn? fork)
    {
        if (readings is [])
            return None;
        var count = Combine([.. readings.Where(one => one.Content is ReadingContent.Any)], fork);
        var isSplitWithoutClients =
            readings.Any(one => one.Source is ReadingSource.Split)
            && count.Commits == 0
            && !count.HasCommitAfterCount(fork);
        var relevant = readings.Where(one => !(isSplitWithoutClients && IsExplained(one))).ToList();
        var all = Combine(relevant, fork);
        return all with { IsSplitWithoutClients = isSplitWithoutClients && all.Commits == 0 };

        bool IsExplained(LossReading one) =>
            one.Content is ReadingContent.NoOwnRows
            || (one.Content is ReadingContent.Merge && (count.ReachesEnd || one.To <= count.To));
    }

    public bool HasCommitAfterCount(Lsn? fork) => LastCommit > (To ?? fork);

    /// <summary>Takes the highest count, and extends its range by the readings that have no later commit.</summary>
    static LossCount Combine(List<LossReading> readings, Lsn? fork)
    {
        var all = readings.Select(one => Correct(one, readings, fork)).Where(HasEvidence).ToList();
        var commits = all.Max(one => one.Commits);
        var highest = all.FindAll(one => commits is not null && one.Commits == commits && !IsOutranked(one, all));
        // A count without a range is taken to include the lower ones.
        var hasRange = highest.TrueForAll(one => one.To is not null);
        var to = highest.Concat(all.Where(one => !hasRange && one.Commits < commits)).Max(one => one.To);
        var reachesEnd = highest.Exists(one => one.ReachesEnd);
        var others = all.Except(highest).OrderBy(one => one.To).ToList();
        foreach (var other in others)
        {
            if (!Continues(other, to ?? fork))
                continue;
            to = other.To;
            reachesEnd |= other.ReachesEnd && (hasRange || other.Source is ReadingSource.Wal);
        }
        return new()
        {
            Commits = commits,
            Bookkeeping = highest.Max(one => (long?)one.Bookkeeping) ?? 0,
            LastCommit = others
                .Where(one => (one.Commits is null || one.Bound is CountBound.Upper) && one.LastCommit > fork)
                .Max(one => one.LastCommit),
            Period = CommitPeriod.Covering(all.Select(one => one.Period)),
            Tables = SelectTables(all),
            Databases = [.. highest.SelectMany(one => one.Databases).Distinct()],
            Prepared =
            [
                .. readings
                    .Where(one => !readings.Exists(other => HasEndsOfPrepared(other, one, readings)))
                    .SelectMany(one => one.Prepared)
                    .Distinct(),
            ],
            To = to < fork ? fork : to,
            ReachesEnd = reachesEnd,
        };
    }

    /// <summary>The tables of a smaller count than a merge's may lack a database that is still to be merged.</summary>
    static EquatableArray<LostTable> SelectTables(List<LossReading> all)
    {
        var merged = all.Where(one => one.Source is ReadingSource.Merge).Max(one => one.Commits) ?? 0;
        var listed = all.Where(one => one.Tables is not [] && one.Commits >= merged);
        return listed.MaxBy(one => (one.Commits, one.MeasureTables()))?.Tables ?? [];
    }

    /// <summary>
    /// Gives a reading the number that follows for its range. WAL without a commit has none. A complete export lowers
    /// an upper bound, and one without the work of a client also lowers a bare number: a count includes bookkeeping if
    /// it could not read the catalog, as when a fence has ended its session.
    /// </summary>
    static LossReading Correct(LossReading reading, List<LossReading> all, Lsn? fork)
    {
        if (reading.Commits is not { } commits)
            return reading.From <= fork && reading.LastCommit <= fork ? reading with { Commits = 0 } : reading;
        var last = reading.LastCommit ?? reading.To;
        if (all.Where(one => one.Bound is CountBound.Exact && one.To >= last).Min(one => one.Commits) is not { } exact)
            return reading;
        var isBareNumber =
            reading is { Source: ReadingSource.Split or ReadingSource.Member, Tables: [], Databases: [] };
        return reading.Bound is CountBound.Upper || (isBareNumber && exact == 0)
            ? reading with
            {
                Commits = Math.Min(commits, exact),
                Bound = CountBound.Exact,
                Bookkeeping = 0,
            }
            : reading;
    }

    /// <summary>
    /// Checks for a reading that has read further, and shows which transactions have stayed prepared. An export names
    /// them. The count of a split includes them, so none is left if its furthest reading has counted nothing.
    /// </summary>
    static bool HasEndsOfPrepared(LossReading later, LossReading earlier, List<LossReading> all) =>
        later switch
        {
            { Source: ReadingSource.Export } when later.To > earlier.To => later.Commits >= earlier.Commits,
            { Source: ReadingSource.Export } => later.ReachesEnd && later.Commits > earlier.Commits,
            { Source: ReadingSource.Split, Commits: 0 } => later.To > earlier.To
                && all.TrueForAll(one => one is not { Source: ReadingSource.Split, Commits: > 0 } || later.To > one.To),
            _ => false,
        };

    /// <summary>A reading that has failed before its first commit does not show that there is none.</summary>
    static bool HasEvidence(LossReading reading) => reading is not { Commits: 0, To: null, ReachesEnd: false };

    /// <summary>
    /// Checks for an upper bound whose last commit an equal count lacks. Their numbers do not show that, because an
    /// export also counts options and bookkeeping.
    /// </summary>
    static bool IsOutranked(LossReading reading, List<LossReading> all) =>
        reading.Bound is CountBound.Upper
        && all.Exists(one =>
            one.Bound is not CountBound.Upper && one.Commits == reading.Commits && one.To < reading.LastCommit
        );

    /// <summary>Checks for a reading that covers the end of a count, and has no commit after it.</summary>
    static bool Continues(LossReading reading, Lsn? counted) =>
        (reading.From is null || reading.From <= counted)
        && counted <= reading.To
        && (reading is { Source: ReadingSource.Split, Commits: 0 } || (reading.LastCommit ?? reading.To) <= counted);
}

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
