namespace Primacy.Export.RowComparison;

/// <summary>Something that a comparison or an export lacks. Decisions read everything but its text.</summary>
/// <param name="Subject">The member, database and table that it concerns, as far as they apply, joined by "/".</param>
/// <param name="Text">The same for people, with the cause and the remedy.</param>
/// <param name="Amount">Grows with what is missing of the subject, such as its rows; 0 if that is not counted.</param>
internal sealed record Gap(GapKind Kind, string Subject, string Text, long Amount = 0)
{
    /// <summary>The size in bytes that the rows of <see cref="GapKind.LargeRows"/> exceed; otherwise null.</summary>
    public long? Limit { get; init; }

    /// <summary>Returns a gap of which only the sentence is known, as in the files of earlier releases.</summary>
    public static Gap Unknown(string text) => new(GapKind.Unknown, "", text);

    /// <summary>Checks that another result lacks all that these gaps do. An unknown gap may be anything.</summary>
    public static bool AreWithin(IEnumerable<Gap> gaps, IEnumerable<Gap> others)
    {
        var known = others.ToLookup(one => (one.Kind, one.Subject), one => one.Amount);
        return gaps.All(gap =>
            gap.Kind is not GapKind.Unknown && known[(gap.Kind, gap.Subject)].Any(amount => amount >= gap.Amount)
        );
    }

    /// <summary>Returns the sentences. Gaps of several sides or databases may share one.</summary>
    public static EquatableArray<string> Describe(IEnumerable<Gap> gaps) =>
        [.. gaps.Select(one => one.Text).Distinct()];

    public override string ToString() => Text;
}

/// <summary>The things that a comparison or an export can lack. Their names are stored.</summary>
internal enum GapKind
{
    Unknown,

    /// <summary>A server was not read at all.</summary>
    UnreadServer,

    /// <summary>Neither the WAL nor the timeline histories of the sides show their fork.</summary>
    UnprovenFork,

    /// <summary>A part of the WAL since the fork was removed, not recorded or damaged.</summary>
    MissingWal,

    /// <summary>Reading ended before the WAL did.</summary>
    UnreadWal,

    /// <summary>The server may have committed after the end of its saved WAL.</summary>
    UnknownEnd,

    /// <summary>Transactions may have begun before the oldest WAL.</summary>
    UnknownStart,

    /// <summary>Records of the WAL have an unknown layout, or belong to no table.</summary>
    UnknownChanges,

    /// <summary>A limit of memory or disk space was reached.</summary>
    NoRoom,
    NoScript,

    /// <summary>A database was created, moved or dropped.</summary>
    ChangedDatabase,
    UnreadDatabase,
    PartlyReadDatabase,

    /// <summary>Commits wait for a synchronous standby, so that queries do not show their rows.</summary>
    WaitingCommits,
    UnreadDefinitions,
    UnreadSequences,
    UncomparedKeys,
    UnloggedTable,

    /// <summary>A table has another file than at the fork.</summary>
    RewrittenTable,
    UnreadTable,
    PartlyReadTable,

    /// <summary>The file of a table's conflicts is incomplete.</summary>
    UnreadConflicts,

    /// <summary>Queries did not return rows that the WAL shows.</summary>
    MissingRows,
    LargeRows,
    UndecodedRows,

    /// <summary>The values of rows at the fork are unknown.</summary>
    UnknownOldValues,
}
