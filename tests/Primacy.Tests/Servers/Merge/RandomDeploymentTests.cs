using System.Globalization;
using System.Text.Json;
using Primacy.Archive;
using Primacy.Export.Writing;
using Primacy.Lab.Binaries;
using Primacy.Merge;
using Primacy.Peers;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Loses random DML and DDL in a failover, and compares the recovered tables with those of the old primary, which is
/// gone. The new primary only repeats the DDL. bench/deployments selects other seeds and versions.
/// </summary>
public sealed class RandomDeploymentTests : IDisposable
{
    /// <summary>Each seed is a database. This many share their servers, and each reads the WAL of all.</summary>
    const int SeedsPerFailover = 10;

    /// <summary>The least share of the transactions of a failover that must come back.</summary>
    const double ShareMin = 0.995;

    readonly TemporaryDirectory _files = new();

    /// <summary>The moments at which the operator repeats the lost migrations.</summary>
    enum Repetition
    {
        BeforeDecoding,
        BeforeMerge,
        BetweenMerges,
    }

    public static TheoryData<int, int[]> Failovers
    {
        get
        {
            var range = ReadNumbers("PRIMACY_DEPLOYMENT_SEEDS") ?? [16, 21];
            // In this order, most failovers are decoded only once.
            var all = Enumerable.Range(range[0], range[^1] - range[0] + 1).OrderBy(IsDecodedLate).ToList();
            TheoryData<int, int[]> failovers = [];
            foreach (var major in ReadNumbers("PRIMACY_DEPLOYMENT_VERSIONS") ?? [PostgresSource.DownloadedMajor])
            foreach (var seeds in all.Chunk(SeedsPerFailover))
                failovers.Add(major, seeds);
            return failovers;
        }
    }

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _files.Dispose();

    [Theory]
    [MemberData(nameof(Failovers))]
    [Trait("Category", "Long")]
    public async Task Recover_AfterALostDeployment_RestoresEachTableOrNamesIt(int major, int[] seeds)
    {
        var deployments = seeds.Select(seed => new RandomDeployment(seed)).ToList();
        // The decoder reads whole segments, several times for each database.
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1));
        var expected = await FailOverAsync(lab, deployments);

        var early = seeds.All(IsDecodedLate) ? "" : await DecodeAsync(lab, "early");
        foreach (var one in deployments)
        {
            if (RepetitionOf(one.Seed) is Repetition.BetweenMerges)
                await ApplyAsync(lab, one, early, new());
            await lab.RunAsync(Kept, one.Database, one.LostMigrations);
        }
        var late = seeds.Any(IsDecodedLate) ? await DecodeAsync(lab, "late") : "";

        List<string> faults = [];
        List<MergeResult> results = [];
        foreach (var one in deployments)
        {
            var export = IsDecodedLate(one.Seed) ? late : early;
            var result = await ApplyAsync(lab, one, export, new() { AreDefinitionsApplied = true });
            results.Add(result);
            var actual = await DumpAsync(lab, Kept, one);
            var unnamed = actual.Keys.Where(table => actual[table] != expected[table]).ToList();
            if (result.Held > 0)
            {
                var missing = await ListMissingAsync(lab, one, export);
                unnamed.RemoveAll(table => missing.Contains(table, StringComparison.Ordinal));
            }
            await RecordAsync(major, one, result, isWrong: unnamed.Count > 0);
            if (unnamed is [var first, ..])
                faults.Add(Describe(one, first, expected[first].Split('\n'), actual[first].Split('\n')));
        }
        Assert.True(faults is [], string.Join("\n\n", faults));
        // The benchmark computes the share of all its failovers together.
        if (Environment.GetEnvironmentVariable("PRIMACY_DEPLOYMENT_RESULTS") is not null)
            return;
        var (held, all) = (results.Sum(one => one.Held), results.Sum(one => one.Total));
        var reasons = results.SelectMany(one => one.HeldBack, (one, some) => $"{one.Database}: {some.Reason}");
        Assert.True(all - held >= ShareMin * all, $"{held} of {all} are held back.\n{string.Join('\n', reasons)}");
    }

    static Repetition RepetitionOf(int seed) => (Repetition)(seed % 3);

    static bool IsDecodedLate(int seed) => RepetitionOf(seed) is Repetition.BeforeDecoding;

    static int[]? ReadNumbers(string variable) =>
        Environment
            .GetEnvironmentVariable(variable)
            ?.Split('-', ',')
            .Select(number => int.Parse(number, CultureInfo.InvariantCulture))
            .ToArray();

    /// <summary>Returns the last rows of all tables on the old primary.</summary>
    static async Task<Dictionary<string, string>> FailOverAsync(MergeLab lab, List<RandomDeployment> deployments)
    {
        var strategy = lab.Servers.Lab.PostgresMajor < 15 ? "" : "STRATEGY file_copy";
        foreach (var one in deployments)
        {
            await lab.Servers.RunAsync(Lost, $"CREATE DATABASE {one.Database} {strategy}");
            await lab.RunAsync(Lost, one.Database, one.History);
        }
        await lab.Servers.SplitAsync(Kept);
        List<KeyValuePair<string, string>> tables = [];
        foreach (var one in deployments)
        {
            await lab.RunAsync(Lost, one.Database, one.Lost);
            tables.AddRange(await DumpAsync(lab, Lost, one));
        }
        await lab.Servers.Lab.KillAsync(Lost, Cancellation);
        return new(tables);
    }

    /// <summary>Returns the sorted rows of each table, by the stem of its names.</summary>
    static async Task<Dictionary<string, string>> DumpAsync(MergeLab lab, int server, RandomDeployment deployment)
    {
        var tables = deployment.Tables.Select(table =>
            $"'{table.Stem}', (SELECT string_agg(r, E'\\n' ORDER BY r) "
            + $"FROM {table.Name} AS t, CAST(to_json(t) AS text) AS r)"
        );
        var dump = await lab.RunAsync(
            server,
            deployment.Database,
            $"SELECT json_build_object({string.Join(", ", tables)})"
        );
        return JsonElement
            .Parse(dump)
            .EnumerateObject()
            .ToDictionary(table => table.Name, table => table.Value.GetString() ?? "");
    }

    static string Describe(RandomDeployment deployment, string table, string[] expected, string[] actual)
    {
        string[] lines =
        [
            $"Seed {deployment.Seed} ({RepetitionOf(deployment.Seed)}): {table} differs, and is not named.",
            $"It has {actual.Length} rows of {expected.Length}.",
            .. expected.Except(actual).Take(2).Select(row => $"missing: {row}"),
            .. actual.Except(expected).Take(2).Select(row => $"wrong: {row}"),
            .. deployment.LostMigrations,
        ];
        return string.Join('\n', lines.Select(line => string.Concat(line.Take(300))));
    }

    /// <summary>Adds a line to the file from which the benchmark computes its figures.</summary>
    static async Task RecordAsync(int major, RandomDeployment deployment, MergeResult result, bool isWrong)
    {
        if (Environment.GetEnvironmentVariable("PRIMACY_DEPLOYMENT_RESULTS") is not { } file)
            return;
        var counts = $"{major} {deployment.Seed} {result.Applied + result.Earlier} {result.Held}";
        var reasons = string.Join(" | ", result.HeldBack.Select(held => held.Reason));
        await File.AppendAllLinesAsync(file, [$"{counts} {(isWrong ? "wrong" : "right")} {reasons}"], Cancellation);
    }

    /// <summary>Decodes as "recover --from" does, but once for all databases. Returns the export.</summary>
    async Task<string> DecodeAsync(MergeLab lab, string name)
    {
        var servers = lab.Servers.Lab;
        var wal = new WalDirectory(Path.Combine(servers.Instances[Lost - 1].DataDirectory, "pg_wal"));
        Assert.Single(await wal.ExportAsync(lab.Primary, () => _files[name], TimeProvider.System, Cancellation));
        return _files[name];
    }

    /// <summary>Merges as "recover --yes" does, but without the dry run before it, which takes as long.</summary>
    static async Task<MergeResult> ApplyAsync(
        MergeLab lab,
        RandomDeployment deployment,
        string export,
        MergeOptions options
    )
    {
        var script = TransactionFile.FindAll(new(Path.Combine(export, deployment.Database))).Single();
        var result = await lab.CreateRunner().ApplyAsync(new(script.FullName, deployment.Database), options, _ => true);
        Assert.True(result.Committed, $"Seed {deployment.Seed}: {result.Error}");
        return result;
    }

    /// <summary>Returns the held transactions and the gaps, but not the changes that were repeated.</summary>
    async Task<string> ListMissingAsync(MergeLab lab, RandomDeployment deployment, string export)
    {
        var servers = lab.Servers.Lab;
        var terminal = new Terminal(new() { ["XDG_STATE_HOME"] = _files.Path, ["PGPASSWORD"] = servers.Password });
        string[] source = ["--from", export, "--database", deployment.Database];
        string[] target = ["--primary", $"host=127.0.0.1 port={servers.Instances[Kept - 1].RealPort}"];
        var run = await terminal.RecoverAsync([
            .. source,
            .. target,
            "--definitions-applied",
            "--dry-run",
            "--output",
            "json",
        ]);
        Assert.True(run.Exit is 3, $"Seed {deployment.Seed}: {run.Error}");
        var copy = JsonElement.Parse(run.Out).GetProperty("copies")[0];
        var held = copy.GetProperty("databases")[0]
            .GetProperty("transactions")
            .EnumerateArray()
            .Where(transaction => transaction.GetProperty("state").ValueEquals("held"));
        return string.Concat(held.Append(copy.GetProperty("gaps")));
    }
}
