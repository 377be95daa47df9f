using System.Text.Json;

namespace Primacy.Export.Writing;

/// <summary>What an export knows besides the rows. Input.sql explains each kind at its table.</summary>
internal enum FactKind
{
    Branch,
    BranchEnd,
    Creations,
    Draws,
    Fenced,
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

internal static class FactKinds
{
    /// <summary>Returns the table into which the merge loads a kind of fact, such as merge_branch_end.</summary>
    public static string TableOf(FactKind fact) => $"merge_{CodeOf(fact)}";

    /// <summary>Returns the name of a value as an export has it, such as branch_end.</summary>
    public static string CodeOf(Enum value) => JsonNamingPolicy.SnakeCaseLower.ConvertName($"{value}");

    /// <summary>Add a column only at the end, because converted scripts have the first ones without names.</summary>
    public static string[] ColumnsOf(FactKind fact) =>
        fact switch
        {
            FactKind.Branch => ["fork", "commits"],
            FactKind.BranchEnd => ["lsn"],
            FactKind.Creations => ["staged", "created_by"],
            FactKind.Draws => ["file", "earliest", "low", "high", "records", "name"],
            FactKind.Fenced => ["id"],
            FactKind.Fork => ["last_transaction"],
            FactKind.Generations => ["staged", "at_fork", "number", "first_row", "last_row", "ended_by", "file"],
            FactKind.Held => ["g", "reason"],
            FactKind.Incomplete => ["name", "key_column", "low", "high"],
            FactKind.Labels => ["at_fork", "label"],
            FactKind.Layouts => ["staged", "at_fork", "place", "number", "file", "converted_by"],
            FactKind.ListedCommits => ["commits"],
            FactKind.Log => ["is_complete"],
            FactKind.Namesakes => ["staged", "at_fork"],
            FactKind.Originals => ["transaction", "id", "committed"],
            FactKind.Origins => ["transaction", "origin"],
            FactKind.Redefined => ["staged", "at_fork", "name", "change", "number", "missing", "changed_by"],
            FactKind.Sequences => ["name", "value", "is_logged", "is_committed", "last_logged"],
            FactKind.Spans => ["id", "first", "last"],
            FactKind.Ties => ["own", "g"],
            FactKind.Transactions => ["g", "id", "committed", "changes_definitions", "began_before_fork"],
            FactKind.Unapplied => ["change", "transaction", "action", "object", "table_name", "is_managed"],
            FactKind.Undos => ["transaction", "id", "committed", "run"],
            FactKind.Waiting => ["transaction", "cause", "kind"],
            FactKind.Increments => ["staged", "r", "number", "transactions", "differences", "is_stamp"],
            FactKind.Subgroups => ["transaction", "g"],
            _ => throw new ArgumentOutOfRangeException(nameof(fact)),
        };
}
