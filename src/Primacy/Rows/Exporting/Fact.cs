using System.Text.Json;

namespace Primacy.Rows.Exporting;

/// <summary>What an export knows besides the rows. Input.sql explains each kind at its table.</summary>
internal enum Fact
{
    Branch,
    BranchEnd,
    Creations,
    Draws,
    Fork,
    Generations,
    Held,
    Incomplete,
    Labels,
    Layouts,
    ListedCommits,
    Log,
    Namesakes,
    Originals,
    Origins,
    Redefined,
    Sequences,
    Spans,
    Ties,
    Transactions,
    Unapplied,
    Undos,
    Waiting,

    // Only converted scripts of releases 0.4 and 0.5 have these two, whose tables are in OldSums.sql.
    Increments,
    Subgroups,
}

internal static class Facts
{
    /// <summary>Returns the table into which the merge loads a kind of fact, such as merge_branch_end.</summary>
    public static string TableOf(Fact fact) => $"merge_{CodeOf(fact)}";

    /// <summary>Returns the name of a value as an export has it, such as branch_end.</summary>
    public static string CodeOf(Enum value) => JsonNamingPolicy.SnakeCaseLower.ConvertName($"{value}");

    /// <summary>Add a column only at the end, because converted scripts have the first ones without names.</summary>
    public static string[] ColumnsOf(Fact fact) =>
        fact switch
        {
            Fact.Branch => ["fork", "commits"],
            Fact.BranchEnd => ["lsn"],
            Fact.Creations => ["staged", "created_by"],
            Fact.Draws => ["file", "earliest", "low", "high", "records", "name"],
            Fact.Fork => ["last_transaction"],
            Fact.Generations => ["staged", "at_fork", "number", "first_row", "last_row", "ended_by", "file"],
            Fact.Held => ["g", "reason"],
            Fact.Incomplete => ["name", "key_column", "low", "high"],
            Fact.Labels => ["at_fork", "label"],
            Fact.Layouts => ["staged", "at_fork", "place", "number", "file", "converted_by"],
            Fact.ListedCommits => ["commits"],
            Fact.Log => ["is_complete"],
            Fact.Namesakes => ["staged", "at_fork"],
            Fact.Originals => ["transaction", "id", "committed"],
            Fact.Origins => ["transaction", "origin"],
            Fact.Redefined => ["staged", "at_fork", "name", "change", "number", "missing", "changed_by"],
            Fact.Sequences => ["name", "value", "is_logged", "is_committed", "last_logged"],
            Fact.Spans => ["id", "first", "last"],
            Fact.Ties => ["own", "g"],
            Fact.Transactions => ["g", "id", "committed", "changes_definitions", "began_before_fork"],
            Fact.Unapplied => ["change", "transaction", "action", "object", "table_name", "is_managed"],
            Fact.Undos => ["transaction", "id", "committed", "run"],
            Fact.Waiting => ["transaction", "cause", "kind"],
            Fact.Increments => ["staged", "r", "number", "transactions", "differences", "is_stamp"],
            Fact.Subgroups => ["transaction", "g"],
            _ => throw new ArgumentOutOfRangeException(nameof(fact)),
        };
}
