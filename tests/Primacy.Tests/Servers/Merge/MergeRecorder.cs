using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Primacy.Lab;
using Primacy.Merge;
using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Merge;

/// <summary>Runs merges and undos, and records the called routines and the codes of holds.</summary>
internal sealed partial class MergeRecorder(MergeLab lab)
{
    const string Track = "SET track_functions = 'all';";

    /// <summary>A merge and an undo share names of routines, so a hash of the body is added.</summary>
    const string Called = """
        SELECT 'called ' || proname || '/' || left(encode(sha256(textsend(prosrc)), 'hex'), 4)
          FROM pg_proc JOIN pg_stat_xact_user_functions ON funcid = oid
         WHERE schemaname = 'primacy_merge_run' AND calls > 0
        """;

    readonly HashSet<string> _called = [];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>All files of the merge's SQL.</summary>
    public static string Sql { get; } =
        string.Concat(
            from name in EmbeddedFiles.Names
            where name.StartsWith("sql/", StringComparison.Ordinal)
            select MergeSql.Read(Path.GetFileNameWithoutExtension(name))
        );

    public HashSet<string> Codes { get; } = [];

    public MergeResult? LastDryRun { get; private set; }

    /// <summary>The search for pairs rolls its routines back, and the server then forgets their calls.</summary>
    public IEnumerable<string> UncalledRoutines =>
        ListRoutines(Sql).Except(ListRoutines(MergeSql.Read("PairRows"))).Except(_called);

    public static void AssertCasesCoverAll(MergeResult result) =>
        Assert.Equal(
            result.HeldBack.SelectMany(one => one.Transactions).Order(),
            result.Cases.SelectMany(one => one.Transactions.Concat(one.Dependents)).Distinct().Order()
        );

    /// <summary>Returns the code of each transaction by its ID; "applied" if it is not held back.</summary>
    /// <param name="holdsPairs">Searches for pairs before the decisions, as the dry run of a recovery does.</param>
    public async Task<Dictionary<string, string>> RunAsync(
        int server,
        string database,
        Func<MergeOptions, IEnumerable<MergeStatement>> statements,
        MergeOptions options,
        bool holdsPairs = false
    )
    {
        var login = WalEvidenceLab.Settings(lab.Servers.Lab, server) with
        {
            User = LabCluster.SuperuserRole,
            Database = database,
        };
        await using var session = await MergeSession.OpenAsync(login, TimeProvider.System, Cancellation);
        var all = statements(options).Select(one => one with { Sql = WithoutInlining(one.Sql) }).Prepend(new(Track));
        var search = new EvidenceReader(session, database, null);
        // SkipLast would read ahead, and so lose the lines of each COPY.
        await session.RunAsync(all.Where(one => !holdsPairs || one.Sql != MergeStatements.Decide().Sql));
        if (holdsPairs)
        {
            await search.HoldPairsAsync();
            await session.RunAsync(MergeStatements.Decide());
        }
        if (options.IsDryRun)
        {
            LastDryRun = await new MergeResultReader(session, database).ReadDryRunAsync(1, MergeListing.Cases, search);
            AssertCasesCoverAll(LastDryRun);
        }
        var codes = await session.ListAsync(
            "SELECT id, coalesce(code, 'applied') AS code FROM merge_transactions LEFT JOIN merge_held USING (g)",
            row => (row.Text("id"), row.Text("code"))
        );
        Codes.UnionWith(await session.ListTextsAsync("SELECT code FROM merge_held"));
        _called.UnionWith(await session.ListTextsAsync(Called));
        await session.RunAsync(new MergeStatement(MergeStatements.End(options)));
        return codes.ToDictionary();
    }

    static IEnumerable<string> ListRoutines(string sql) =>
        Routine().Matches(sql).Select(one => $"called {one.Groups[1]}/{Hash(one.Groups[2].Value)}");

    static string Hash(string body) => Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(body)))[..4];

    /// <summary>The server does not count a function that it has inlined. It inlines none that has a setting.</summary>
    static string WithoutInlining(string sql) => SqlBody().Replace(sql, "LANGUAGE sql SET jit = off AS $$$$");

    [GeneratedRegex(@"LANGUAGE sql\s+AS \$\$")]
    private static partial Regex SqlBody();

    [GeneratedRegex(
        @"^CREATE (?:OR REPLACE )?(?:FUNCTION|PROCEDURE) (\w+).*?\$\$(.*?)\$\$",
        RegexOptions.Multiline | RegexOptions.Singleline
    )]
    private static partial Regex Routine();
}
