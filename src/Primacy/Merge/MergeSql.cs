namespace Primacy.Merge;

/// <summary>
/// The files of SQL from which <see cref="MergeStatements"/> builds a run. docs/design/merge.md maps it.
/// </summary>
internal static class MergeSql
{
    /// <summary>The files before the rows. Each may use the tables and views of those before it.</summary>
    static readonly string[] Parts =
    [
        "Settings",
        "Input",
        "Catalog",
        "Roles",
        "Queries",
        "Masking",
        "Printing",
        "Troubles",
        "Owners",
        "ParsedLines",
        "Decisions",
        "Reviews",
        "Target",
        "Locks",
        "Steps",
        "Nets",
        "Journal",
        "History",
        "KeyList",
        "Prune",
        "Continuation",
        "Bases",
        "LostMerges",
        "Holds",
        "Overwrites",
        "Blame",
        "Skips",
        "Values",
        "WideRows",
        "Records",
        "Definitions",
        "Rows",
        "Migrations",
        "Replacements",
        "Hypertables",
        "Reruns",
        "Counters",
        "Conflicts",
        "Sums",
        "Limits",
        "Renewals",
        "Waits",
        "StepConflicts",
        "Disputes",
        "Serials",
        "Keys",
        "OldKeys",
        "DeletedKeys",
        "References",
        "Twins",
        "MovedKeys",
        "Mentions",
        "Guesses",
        "Evidence",
        "Inference",
        "Coincidences",
        "Questions",
        "Swaps",
        "Conversions",
        "Consumers",
        "OfferedLines",
        "Repeats",
        "Retries",
        "Constraints",
        "Children",
        "ChangedRows",
        "Writes",
        "SavedNets",
        "Overlaps",
        "Caveats",
        "Results",
    ];

    /// <summary>Returns the SQL that begins the transaction, and creates the merge's tables and functions.</summary>
    public static IEnumerable<string> Begin(string isolation) =>
        [Read("Wait"), $"BEGIN ISOLATION LEVEL {isolation};", .. Parts.Select(Read)];

    public static string Read(string name) => EmbeddedFiles.ReadText($"sql/{name}.sql");
}
