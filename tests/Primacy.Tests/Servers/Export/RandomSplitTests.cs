using System.Runtime.Versioning;
using System.Text.Json;
using Npgsql;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Export;

/// <summary>
/// Interleaves random transactions before and after a split of real servers. The counts must equal a comparison of
/// dumps, and the exported changes must make both sides equal. PRIMACY_PROPERTY_SEED selects other transactions.
/// </summary>
[UnsupportedOSPlatform("windows")]
public sealed class RandomSplitTests
{
    const int Steps = 400;

    static readonly string[] Tables = ["keyed", "no_key"];

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Read_RandomTransactions_EqualsComparisonOfTables(int? major)
    {
        var variant = (int)SeededProperties.Seed + (major ?? 0);
        var random = new Random(100 * (int)SeededProperties.Seed + (major ?? 0));
        await using var servers = await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1);
        await DivergenceReaderTests.ConfigureAsync(servers, await ChooseSettingsAsync(servers, variant), 2, 1);
        await servers.RunAsync(
            1,
            "CREATE TABLE keyed (uid uuid DEFAULT gen_random_uuid(), id int PRIMARY KEY, note text)",
            "CREATE TABLE no_key (LIKE keyed INCLUDING DEFAULTS)",
            "ALTER TABLE no_key REPLICA IDENTITY FULL",
            "INSERT INTO keyed (id) SELECT generate_series(1, 2000)",
            "INSERT INTO no_key (id) SELECT generate_series(1, 3000)"
        );
        await using var first = await RandomClients.ConnectAsync(servers, 1, random);
        await first.RunAsync(Steps);
        await servers.SplitAsync(2);
        var atFork = await TableDump.ReadAsync(servers, 2, Tables);
        await using var second = await RandomClients.ConnectAsync(servers, 2, random);
        foreach (var clients in (RandomClients[])[first, second])
        {
            await clients.RunAsync(Steps);
            await clients.CommitAllAsync();
        }
        using var temporary = new TemporaryDirectory();

        var (result, files) = await RowExportTests.ExportAsync(servers, temporary);

        await DivergenceReaderTests.AssertExactAsync(servers, result, atFork, 1, 2);
        string[] conflicts = [.. ReadConflictingRows(files).Select(uid => $"uid={uid}")];
        foreach (var table in Tables)
            await RowExportTests.AssertChangesMakeEqualAsync(servers, temporary, table, conflicts);
    }

    /// <summary>Successive variants take turns in the settings that change the layout of records.</summary>
    static async Task<string[]> ChooseSettingsAsync(WalEvidenceLab servers, int variant)
    {
        var methods = await servers.QueryAsync(
            1,
            "SELECT coalesce(array_to_string(array_remove(array_remove(enumvals, 'on'), 'off'), ','), 'on') "
                + "FROM pg_settings WHERE name = 'wal_compression'"
        );
        var compression = methods.Split(',');
        return
        [
            $"wal_compression = {compression[variant % compression.Length]}",
            $"wal_level = {(variant % 2 == 0 ? "logical" : "replica")}",
        ];
    }

    static IEnumerable<string> ReadConflictingRows(string[] files) =>
        from file in files
        where file.EndsWith(".conflicts.jsonl", StringComparison.Ordinal)
        from line in File.ReadLines(file)
        from side in JsonElement.Parse(line).GetProperty("sides").EnumerateObject()
        where side.Value.ValueKind is JsonValueKind.Object
        select side.Value.GetProperty("uid").GetString();

    /// <summary>Sessions that take turns. Each changes its own rows, so that none waits for a lock.</summary>
    sealed class RandomClients(NpgsqlConnection[] sessions, Random random) : IAsyncDisposable
    {
        const int Clients = 3;

        /// <summary>For each client: 0 outside of a transaction, 1 inside, and one more for each savepoint.</summary>
        readonly int[] _depths = new int[Clients];

        public static async Task<RandomClients> ConnectAsync(WalEvidenceLab servers, int number, Random random) =>
            new(await Task.WhenAll(Enumerable.Range(0, Clients).Select(_ => servers.ConnectAsync(number))), random);

        public async Task RunAsync(int steps)
        {
            for (var step = 0; step < steps; step++)
            {
                var client = random.Next(Clients);
                var (statements, depth) = Next(client, _depths[client]);
                foreach (var statement in statements)
                    await WalEvidenceLab.RunAsync(sessions[client], statement);
                _depths[client] = depth;
            }
        }

        public async Task CommitAllAsync()
        {
            foreach (var session in sessions)
                await WalEvidenceLab.RunAsync(session, "COMMIT");
        }

        public async ValueTask DisposeAsync()
        {
            foreach (var session in sessions)
                await session.DisposeAsync();
        }

        (string[] Statements, int Depth) Next(int client, int depth) =>
            (depth, random.Next(24)) switch
            {
                (0, < 8) => (["BEGIN"], 1),
                (0, < 11) => ([$"VACUUM (TRUNCATE false) {Tables[random.Next(Tables.Length)]}"], 0),
                (0, 11) => (["CHECKPOINT"], 0),
                (> 0, 0 or 1) => (["COMMIT"], 0),
                (> 0, 2) => (["ROLLBACK"], 0),
                (> 0, 3) => (
                    ["PREPARE TRANSACTION 'p'", $"{(random.Next(3) == 0 ? "ROLLBACK" : "COMMIT")} PREPARED 'p'"],
                    0
                ),
                (> 0, < 7) => (["SAVEPOINT s"], depth + 1),
                (> 1, < 9) => (["ROLLBACK TO s"], depth),
                (> 1, 9) => (["RELEASE s"], depth - 1),
                _ => ([NextChange(client)], depth),
            };

        string NextChange(int client)
        {
            var table = Tables[random.Next(Tables.Length)];
            var from = random.Next(3000);
            var (to, share) = (from + random.Next(60), $"id % {Clients} = {client}");
            var rows = $"id BETWEEN {from} AND {to} AND {share}";
            var ids = $"SELECT id, {NextNote()} FROM generate_series({from}, {to}) AS id WHERE {share}";
            return random.Next(8) switch
            {
                0 or 1 => $"DELETE FROM {table} WHERE {rows}",
                2 => $"INSERT INTO {table} (id, note) {ids} ON CONFLICT DO NOTHING",
                3 => $"INSERT INTO keyed (id, note) {ids} ON CONFLICT (id) DO UPDATE SET note = excluded.note",
                4 => $"SELECT FROM {table} WHERE {rows} FOR UPDATE",
                5 => $"COPY no_key (id) FROM PROGRAM 'seq {Clients * from + client} {Clients} {Clients * to}'",
                _ => $"UPDATE {table} SET note = {NextNote()} WHERE {rows}",
            };
        }

        /// <summary>Short values stay in their block, longer ones move, and the longest use TOAST.</summary>
        string NextNote()
        {
            var parts = random.GetItems([1, 1, 1, 30, 150], 1)[0];
            return $"(SELECT string_agg(md5('{random.Next()}' || n), '') FROM generate_series(1, {parts}) AS n)";
        }
    }
}
