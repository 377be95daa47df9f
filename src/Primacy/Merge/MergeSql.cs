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
        "Tenants",
        "Roles",
        "Queries",
        "Masking",
        "Printing",
        "Troubles",
        "Owners",
        "ParsedLines",
        "OfferedLines",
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
        "Conflicts",
        "Sums",
        "Limits",
        "Renewals",
        "Waits",
        "StepConflicts",
        "Serials",
        "Guesses",
        "Relations",
        "Repeats",
        "Touches",
        "Disputes",
        "EqualInserts",
        "References",
        "Keys",
        "OldKeys",
        "DeletedKeys",
        "Twins",
        "MovedKeys",
        "Mentions",
        "Evidence",
        "Coincidences",
        "Questions",
        "ReferenceQuestions",
        "TouchQuestions",
        "Swaps",
        "Conversions",
        "Consumers",
        "Retries",
        "Triggers",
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
