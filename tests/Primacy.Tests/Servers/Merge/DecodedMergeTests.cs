using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Primacy.Archive;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Runs all <see cref="MergeCases"/> on the way that follows a crash: from the loser's WAL, through
/// <c>primacy recover</c>. They share one split and one decoding.
/// </summary>
public sealed partial class DecodedMergeTests(DecodedMergeTests.Split split) : IClassFixture<DecodedMergeTests.Split>
{
    /// <summary>
    /// The repetitions run each case again, with misleading names. Those copies are written first, because an export
    /// reads at most 1 GiB before the fork, and so would find no transaction that was prepared before all of them.
    /// </summary>
    static readonly Dictionary<string, MergeCase> All = new([
        .. from one in MergeCases.All
        where Repetitions.AreWanted && !MisleadingNames.NameDependentCases.Contains(one.Key)
        where !one.Value.Fork.Contains("PREPARE TRANSACTION", StringComparison.Ordinal)
        let name = $"misnamed_{one.Key}"
        let fork = one.Value.Fork.Replace($"DATABASE {one.Key}", $"DATABASE {name}", StringComparison.Ordinal)
        select KeyValuePair.Create(name, MisleadingNames.Apply(one.Value with { Fork = fork })),
        .. MergeCases.All,
    ]);

    public static TheoryData<string> Cases => [.. All.Keys];

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task Recover_LeavesTheExpectedRows_AndItsUndoTheFormerOnes(string database)
    {
        var (given, lab) = (All[database], split.Lab);
        var before = await lab.DumpAsync(database);
        var decisions = split.Files[$"{database}.txt"];
        var waiting = int.MaxValue;
        if (given.Answer is not "")
        {
            await File.WriteAllTextAsync(decisions, given.Unanswered, TestContext.Current.CancellationToken);
            var first = await RecoverAsync(database, "--from", split.Export, "--decisions", decisions, "--dry-run");
            waiting = first.Json.GetProperty("held").GetInt32();
        }
        await File.WriteAllTextAsync(decisions, given.Answered, TestContext.Current.CancellationToken);

        var run = await RecoverAsync(database, "--from", split.Export, "--decisions", decisions);
        var merge = run.Json;

        TestContext.Current.TestOutputHelper?.WriteLine(run.Text);
        Assert.True(merge.GetProperty("held").GetInt32() < waiting, "The answer frees nothing.");
        Assert.Equal(
            given.Expected ?? await lab.ListAsync(Lost, database, given.Query),
            await lab.ListAsync(Kept, database, given.Query)
        );
        if (Counts().Match(given.Printed) is { Success: true, Value: var counts })
            Assert.Equal(counts, $"{merge.GetProperty("applied")} carried, {merge.GetProperty("held")} held back");
        Assert.DoesNotContain(" -v ", merge.GetRawText(), StringComparison.Ordinal);
        if (given.Secret is not null)
            Assert.DoesNotContain(given.Secret, merge.GetRawText(), StringComparison.Ordinal);
        if (Constraint().IsMatch(given.Fork + given.Kept))
            await lab.AssertDumpRestoresAsync(database);
        if (!Counts().IsMatch(given.Printed))
            Assert.Contains(given.Printed, run.Text, StringComparison.Ordinal);
        // The further runs take most of the time.
        if (!Repetitions.AreWanted && !IsAlwaysUndone(database))
            return;
        // What one run has applied must not hide the reason why it has held back the rest.
        if (MergeStepCases.All.ContainsKey(database) && merge.GetProperty("held").GetInt32() > 0)
        {
            var again = await RecoverAsync(database, "--from", split.Export, "--decisions", decisions, "--dry-run");
            Assert.Equal(0, again.Json.GetProperty("applied").GetInt32());
        }
        var undo = await RecoverAsync(database, "--undo");
        Assert.Equal(0, undo.Json.GetProperty("held").GetInt32());
        Assert.Equal(before, await lab.DumpAsync(database));
        if (MergeStepCases.All.ContainsKey(database) && merge.GetProperty("held").GetInt32() > 0)
        {
            var again = await RecoverAsync(database, "--from", split.Export, "--decisions", decisions, "--dry-run");
            Assert.Equal(merge.GetProperty("held").GetInt32(), again.Json.GetProperty("held").GetInt32());
        }
    }

    /// <summary>
    /// Without the repetitions, all cases are merged, and about a quarter is also undone. The name alone decides, so a
    /// new case does not change which of the others are undone.
    /// </summary>
    static bool IsAlwaysUndone(string name) => SHA256.HashData(Encoding.UTF8.GetBytes(name))[0] % 4 == 0;

    async Task<RecoverRun> RecoverAsync(string database, params string[] options)
    {
        var servers = split.Lab.Servers.Lab;
        var terminal = new Terminal(new() { ["XDG_STATE_HOME"] = split.Files.Path, ["PGPASSWORD"] = servers.Password });
        var primary = $"host=127.0.0.1 port={servers.Instances[Kept - 1].RealPort}";
        var run = await terminal.RecoverAsync([
            "--primary",
            primary,
            "--database",
            database,
            "--yes",
            "--output",
            "json",
            .. options,
        ]);
        Assert.True(run.Exit != 1, $"{run}");
        return new(run.Exit, run.Error, run.Out);
    }

    /// <summary>The constraints that no index enforces while a merge writes.</summary>
    [GeneratedRegex(@"\b(REFERENCES|CHECK)\b")]
    private static partial Regex Constraint();

    [GeneratedRegex("[0-9]+ carried, [0-9]+ held back")]
    private static partial Regex Counts();

    /// <summary>The servers after all cases were written, and the loser's WAL was decoded.</summary>
    public sealed class Split : IAsyncLifetime
    {
        /// <summary>WAL has sequences up to 32 numbers ahead, so new keys would not be the expected ones.</summary>
        const string LogSequences = """
            SELECT setval(format('%I.%I', schemaname, sequencename), last_value) FROM pg_sequences
            """;

        /// <summary>The transactions of each database.</summary>
        internal Dictionary<string, (string Fork, string Lost, string Kept)> Histories { get; init; } =
            All.ToDictionary(one => one.Key, one => (one.Value.Fork, one.Value.Lost, one.Value.Kept));

        internal MergeLab Lab { get; private set; } = null!;

        internal TemporaryDirectory Files { get; } = new();

        internal string Export => Files["decoded"];

        public async ValueTask InitializeAsync()
        {
            Lab = new MergeLab(await WalEvidenceLab.StartAsync());
            await Lab.SplitDatabasesAsync(Histories);
            foreach (var database in Histories.Keys)
                await Lab.RunAsync(Lost, database, $"BEGIN; {LogSequences}; ROLLBACK");
            // A commit would be a lost transaction, but a rollback does not flush the WAL.
            await Lab.Servers.RunAsync(Lost, "CHECKPOINT");
            // As "recover --from" does. Each case would otherwise decode the WAL of all.
            var wal = new WalDirectory(Path.Combine(Lab.Servers.Lab.Instances[Lost - 1].DataDirectory, "pg_wal"));
            Assert.Single(
                await wal.ExportAsync(
                    Lab.Primary,
                    () => Export,
                    TimeProvider.System,
                    TestContext.Current.CancellationToken
                )
            );
        }

        public async ValueTask DisposeAsync()
        {
            await Lab.DisposeAsync();
            Files.Dispose();
        }
    }
}
