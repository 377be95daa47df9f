using System.Text.Json.Nodes;

namespace Primacy.Merge.Review;

/// <summary>What Cases.sql lists. Its values still contain secrets.</summary>
/// <param name="Rows">The changes by their transaction.</param>
/// <param name="Conflicts">The disputed values by the number of their change.</param>
/// <param name="Links">The groups that depend on each group.</param>
/// <param name="Asked">The transactions by the subject of their question.</param>
internal sealed record WaitingWork(
    Dictionary<long, WaitingTransaction> Transactions,
    ILookup<long, WaitingRow> Rows,
    ILookup<string, DisputedValue> Conflicts,
    ILookup<string, (string Group, bool IsCertain)> Links,
    ILookup<string, long> Asked,
    ILookup<long, Touch> Touches
)
{
    readonly ILookup<string, long> _members = Transactions.Values.ToLookup(one => one.Group, one => one.Id);

    public IEnumerable<WaitingRow> ListRows(IEnumerable<long> ids) => ids.SelectMany(id => Rows[id]);

    /// <param name="onlyCertain">True to leave out those that only may refer to their rows.</param>
    public long[] ListDependents(IReadOnlyList<long> ids, bool onlyCertain = false)
    {
        HashSet<string> reached = [.. ids.Select(id => Transactions[id].Group)];
        Queue<string> next = new(reached);
        while (next.TryDequeue(out var group))
        {
            foreach (var (dependent, isCertain) in Links[group])
            {
                if ((isCertain || !onlyCertain) && reached.Add(dependent))
                    next.Enqueue(dependent);
            }
        }
        return [.. reached.SelectMany(group => _members[group]).Except(ids).Order()];
    }
}

/// <param name="Anchor">The time of its commit, as a word of a decision.</param>
/// <param name="Table">The table that holds it back; empty if none does.</param>
internal sealed record WaitingTransaction(
    long Id,
    string Group,
    string Anchor,
    string Reason,
    string Code,
    string Table,
    bool IsFollower
);

/// <summary>A lost change.</summary>
/// <param name="Net">The same for all changes of one row.</param>
/// <param name="Step">The name by which a decision finds a disputed row.</param>
internal sealed record WaitingRow(string Table, long Transaction, string Number, string Net, string Step)
{
    /// <summary>True if the case is about this row. The others show what else the work does.</summary>
    public bool IsCause { get; init; }

    /// <summary>Null for an insert.</summary>
    public JsonObject? Before { get; init; }

    /// <summary>The values that it sets; null for a deletion.</summary>
    public JsonObject? Lost { get; init; }

    /// <summary>The key of the primary's row that is shown beside it.</summary>
    public JsonObject? Key { get; init; }

    /// <summary>True if another row of the primary has one of its unique keys.</summary>
    public bool Clashes { get; init; }

    /// <summary>The values of a twin that has no key.</summary>
    public JsonObject? Twin { get; init; }
}

/// <param name="Total">The result of adding both changes; empty if they cannot be added.</param>
internal sealed record DisputedValue(string Column, string? Before, string? Lost, bool MayTake, string Total);

/// <summary>A row of the view merge_case_touches: a newer change for which a lost one waits.</summary>
/// <param name="Number">That of the lost change.</param>
/// <param name="Name">The table, followed by the column if that is known.</param>
/// <param name="Newer">The masked values of the primary's row.</param>
internal sealed record Touch(
    string Number,
    bool IsSameRow,
    string Table,
    string Column,
    string Name,
    string Reason,
    string Newer,
    string Hash
);

/// <summary>A row of the view merge_case_columns.</summary>
internal sealed record CaseColumn(string Name, bool IsIncidental, bool IsBusy, bool IsReference);

/// <summary>A case before the primary's rows are read.</summary>
/// <param name="Subject">Distinguishes the cases of one transaction.</param>
internal sealed record CaseDraft(ReviewCase Case, string Subject, WaitingRow[] Rows, ChoiceDraft[] Choices)
{
    /// <summary>The columns of a conflict, which is in the first row.</summary>
    public string[] Disputed { get; init; } = [];

    /// <summary>What applies without a choice; null if the merge holds the work back by itself.</summary>
    public ChoiceDraft? Default { get; init; }
}

/// <param name="Verb">The choice in its line, as Reviews.sql reads it.</param>
/// <param name="Facts">What that verb needs.</param>
internal sealed record ChoiceDraft(string Verb, string Label, string Result, JsonObject? Facts = null)
{
    public string Code { get; init; } = Verb;

    /// <summary>The transactions that it is about besides those of its case.</summary>
    public long[] Further { get; init; } = [];

    /// <inheritdoc cref="ReviewChoice.Settles"/>
    public string[] Settles { get; init; } = [];
}
