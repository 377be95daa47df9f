using System.Globalization;
using System.Text;
using System.Text.Unicode;
using Primacy.Merge.Decisions;
using Primacy.Postgres;
using Primacy.Wal;

namespace Primacy.Merge;

/// <summary>
/// The statements of a merge or an undo. They leave their transaction open: the client
/// reads the views of Results.sql, and then sends <see cref="End"/>.
/// </summary>
internal static class MergeStatements
{
    /// <summary>
    /// Returns fork, timeline and time (in seconds since 1970) of each merge, the oldest first, and whether it ran in
    /// this database. A copy has another OID than the schema's comment, which a script of 0.2 does not write.
    /// </summary>
    public const string ListMerges = """
        SELECT field[1] AS fork, field[2] AS timeline, field[3] AS seconds,
               0 IS DISTINCT FROM pg_catalog.strpos(
                   pg_catalog.obj_description(n.oid, 'pg_namespace'),
                   pg_catalog.format('database=%s ', d.oid)) AS is_own
          FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON n.oid = relnamespace
          JOIN pg_catalog.pg_database AS d ON datname = pg_catalog.current_database(),
               pg_catalog.regexp_match(pg_catalog.obj_description(c.oid, 'pg_class'),
                                       'fork=([^ ]*) timeline=([^ ]*) time=([0-9]+)') AS field
         WHERE nspname = 'primacy_merge' AND relkind = 'm' AND relispopulated AND field IS NOT NULL
           AND pg_catalog.pg_has_role(nspowner, 'USAGE')
         ORDER BY relname
        """;

    /// <summary>Loads an export of any release, and merges it.</summary>
    /// <exception cref="InvalidDataException">The file is not complete, or not valid.</exception>
    public static IEnumerable<MergeStatement> ForMerge(string path, MergeOptions options) =>
        ForComparison(path, options).Append(Decide());

    /// <summary>
    /// The part of <see cref="ForMerge"/> that the search for pairs needs. <see cref="Decide"/> is the rest.
    /// </summary>
    public static IEnumerable<MergeStatement> ForComparison(string path, MergeOptions options) =>
        Begin(options).Concat(DecisionStatements.Load(options)).Concat(ExportLoading.Load(path)).Concat(Compare());

    public static MergeStatement Decide() => RunFrom("decide_without_locks");

    /// <summary>Takes back a merge of the database. Without one, the server reports SQLSTATE P0002.</summary>
    public static IEnumerable<MergeStatement> ForUndo(MergeOptions options) =>
        Begin(options).Append(new(MergeSql.Read("Undo")));

    /// <summary>Defines the function primacy_merge.prune, which the client then calls.</summary>
    public static IEnumerable<MergeStatement> ForPrune(MergeOptions options) =>
        Begin(options).Append(new("CALL check_history_owner(); CALL protect_history()"));

    /// <summary>Only reads the decisions, which fails if one is invalid.</summary>
    public static IEnumerable<MergeStatement> ForCheck(MergeOptions options) =>
        Begin(options).Concat(DecisionStatements.Load(options)).Append(new("CALL read_decisions()"));

    /// <summary>
    /// Takes the locks and writes what a dry run with <see cref="MergeOptions.MayBecomeMerge"/> has decided.
    /// </summary>
    public static MergeStatement Finish() => RunFrom("lock_all");

    public static string End(MergeOptions options) =>
        options.IsDryRun ? "ROLLBACK" : $"{MergeMark.Sql};\n{MergeSql.Read("Commit")}";

    /// <exception cref="InvalidDataException">The content is not UTF-8.</exception>
    public static string DecodeDecisions(byte[] content)
    {
        var isUtf16 = content.Contains((byte)0);
        if (!isUtf16 && Utf8.IsValid(content))
            return Encoding.UTF8.GetString(content).TrimStart('\uFEFF').ReplaceLineEndings("\n");
        var encoding = isUtf16 ? "the encoding UTF-16" : "another encoding than UTF-8, such as Windows-1252";
        throw new InvalidDataException($"The file of decisions has {encoding}. Save it as UTF-8.");
    }

    /// <summary>Sends the comparison by itself, because its time predicts that of the rest.</summary>
    static MergeStatement[] Compare()
    {
        var sql = MergeSql.Read("Run");
        var aligned = sql.IndexOf("CALL find_prepared_locks()", StringComparison.Ordinal);
        return
        [
            new(sql[..aligned]),
            DecisionStatements.LoadAccepted,
            new(sql[aligned..^Decide().Sql.Length]) { Share = 0.4 },
        ];
    }

    static MergeStatement RunFrom(string phase)
    {
        var sql = MergeSql.Read("Run");
        return new(sql[sql.IndexOf($"CALL run_steps('{phase}')", StringComparison.Ordinal)..]);
    }

    static IEnumerable<MergeStatement> Begin(MergeOptions options)
    {
        foreach (
            var sql in MergeSql.Begin(
                options is { IsDryRun: true, MayBecomeMerge: false } ? "REPEATABLE READ" : "READ COMMITTED"
            )
        )
            yield return new(sql);
        if (options.Skips is { } skips)
        {
            var ids = skips.Transactions.Select(id => id.ToString(CultureInfo.InvariantCulture));
            yield return new($"INSERT INTO merge_choice VALUES ({SqlText.ArrayOf(ids, "int8")}, {skips.Replaces})");
        }
        yield return new(
            $"""
            INSERT INTO merge_options (dry_run, definitions_applied, trust_functions, other_branch, other_cluster,
                                       file, kept_merges, decider)
            VALUES ({options.IsDryRun}, {options.AreDefinitionsApplied}, {options.TrustsFunctions},
                    {options.IsOtherBranch}, {options.IsOtherCluster}, {SqlLiteral.Of(options.DecisionsName)},
                    {options.KeptMerges}, {SqlLiteral.Of(options.User)})
            """
        );
    }
}

/// <summary>A simple query, which may consist of several statements.</summary>
/// <param name="Data">The lines for a COPY FROM STDIN. They can be read once, before the next statement.</param>
internal sealed record MergeStatement(string Sql, IEnumerable<string>? Data = null)
{
    /// <summary>The share of a run's time that has usually passed after it; null if that is not known.</summary>
    public double? Share { get; init; }

    /// <summary>Set for a query with one column. It takes the values, and returns the statements that follow.</summary>
    public Func<IReadOnlyList<string>, IEnumerable<MergeStatement>>? Continue { get; init; }
}

/// <summary>The options and the decisions of a merge or an undo.</summary>
internal sealed record MergeOptions
{
    public bool IsDryRun { get; init; }

    /// <summary>
    /// True for a dry run without a single snapshot, because it has to see later changes under its locks.
    /// </summary>
    public bool MayBecomeMerge { get; init; }

    /// <summary>The person who runs the command; empty to name the login instead.</summary>
    public string User { get; init; } = "";

    public bool AreDefinitionsApplied { get; init; }

    public bool TrustsFunctions { get; init; }

    public bool IsOtherBranch { get; init; }

    public bool IsOtherCluster { get; init; }

    /// <summary>The content of a file of decisions. An undo uses those of its merge instead.</summary>
    public string Decisions { get; init; } = "";

    /// <summary>The name of that file in error messages.</summary>
    public string DecisionsName { get; init; } = "decisions";

    /// <summary>True for the kept decisions, of which one that no longer fits the schema is only a warning.</summary>
    public bool AreDecisionsKept { get; init; }

    /// <summary>The kept decisions that count beside these decisions.</summary>
    public IReadOnlyList<string> KeptLines { get; init; } = [];

    /// <summary>Further lines of decisions, from the dialogue.</summary>
    public IReadOnlyList<string> Answers { get; init; } = [];

    /// <summary>The waiting pairs, and the sums of --auto. A merge saves them until it is undone.</summary>
    public IReadOnlyList<string> Proposals { get; init; } = [];

    /// <summary>The number of the database's last merges that an undo passes over.</summary>
    public int KeptMerges { get; init; }

    /// <summary>The transactions that stay out for good; null if no choice was stated.</summary>
    public MergeSkips? Skips { get; init; }
}

/// <param name="Transactions">The IDs in all databases.</param>
/// <param name="Replaces">True to forget the earlier choices, false to add to them.</param>
internal sealed record MergeSkips(IReadOnlyList<long> Transactions, bool Replaces);
