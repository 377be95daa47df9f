using System.Text.RegularExpressions;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>
/// A merge brings a queued job of node-1 back on node-2, while a payment waits. The application finishes the job, and a
/// second failover, to node-3, loses both the merge and that work.
/// </summary>
public sealed class ChangedLostMergeTests : IAsyncLifetime
{
    const string Schema = """
        CREATE TABLE jobs (id serial PRIMARY KEY, name text, state text);
        CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (70, 40);
        CREATE TABLE bills (id int PRIMARY KEY, status text); INSERT INTO bills VALUES (71, 'open');
        CREATE TABLE people (id int PRIMARY KEY, name text); INSERT INTO people VALUES (72, 'ann');
        CREATE TABLE workers (id int PRIMARY KEY, status text); INSERT INTO workers VALUES (73, 'new')
        """;

    const string Rows = """
        SELECT name || '=' || state FROM jobs UNION ALL SELECT n::text FROM stock
        UNION ALL SELECT status FROM bills UNION ALL SELECT name FROM people UNION ALL SELECT status FROM workers
        """;

    const string Pay = "UPDATE bills SET status = 'paid'; UPDATE stock SET n = n - 3";
    const string Finish = "UPDATE jobs SET state = 'done'; UPDATE workers SET status = 'idle'";
    const string Dequeue = "DELETE FROM jobs; UPDATE workers SET status = 'idle'";
    const string Rename = "UPDATE people SET name = 'cy'";
    const string Retire = "UPDATE workers SET status = 'retired'";

    static readonly string[] LostValues = ["loser bills.status", "loser people.name", "loser workers.status"];

    readonly TemporaryDirectory _directory = new();
    MergeLab _lab = null!;
    ConfiguredRepairService? _service;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() =>
        _lab = new(await WalEvidenceLab.StartAsync(instances: 3, segmentMebibytes: 1));

    public async ValueTask DisposeAsync()
    {
        if (_service is not null)
            await _service.DisposeAsync();
        await _lab.DisposeAsync();
        _directory.Dispose();
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(Finish, Rename, "(36) (bea) (idle) (mail=done) (paid)")]
    [InlineData(Dequeue, Retire, "(36) (bea) (idle) (paid)", Traits = ["Category", "Long"])]
    public async Task Recover_JobWasFinishedAfterALostMerge_ChangesNothing_AndItsAdviceBringsAllBack(
        string finish,
        string newer,
        string rows
    )
    {
        await LoseTwiceAsync(finish);
        await _lab.Servers.RunAsync(3, newer);
        var before = await ListRowsAsync();

        var refused = await RecoverAsync([]);

        Expect(refused, 1, "a finished job could run again");
        Assert.Equal(before, await ListRowsAsync());
        string[] copies = [.. Regex.Matches(refused.Error, @"/[^\s,]+").Select(one => one.Value)];
        Assert.Equal(2, copies.Length);
        foreach (var copy in copies)
            await RecoverAsync(await DecideAsync(copy), "--from", copy);
        Assert.Equal(rows, await ListRowsAsync());
    }

    async Task LoseTwiceAsync(string finish)
    {
        var servers = _lab.Servers;
        await servers.RunAsync(1, Schema, "CHECKPOINT");
        var service = _service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await servers.CatchUpAsync(1, 3);
        await servers.Lab.StopAsync(3, Cancellation);
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(1, "INSERT INTO jobs VALUES (DEFAULT, 'mail', 'queued'); UPDATE stock SET n = n - 1");
        await servers.RunAsync(1, "UPDATE people SET name = 'bea'", Pay);
        await CrashAsync(1);
        await servers.Lab.FollowAsync(3, 2, Cancellation);
        await servers.Lab.StartAsync(3, Cancellation);
        await service.NotifiedAsync("3 transactions of node-1 are missing on node-2");
        await servers.RunAsync(2, "UPDATE bills SET status = 'void'");
        await servers.CatchUpAsync(2, 3);
        await servers.Lab.DetachAsync(3, Cancellation);

        Expect(await RecoverAsync([]), 3, "2 transactions are back");
        await servers.RunAsync(2, finish);
        await CrashAsync(2);
        await Eventually.Holds(() => service.Primaries is ["node-3"], "the failover is seen");
        await service.PageShowsAsync("/api/v1/losses", MergeLab.NameExport("node-2"));

        async Task CrashAsync(int primary)
        {
            var segment = await servers.QueryAsync(primary, "SELECT pg_walfile_name(pg_switch_wal())");
            await Eventually.Holds(() => service.HasRecorded(segment), "the WAL is recorded");
            await servers.Lab.KillAsync(primary, Cancellation);
            await servers.Lab.PromoteAsync(primary + 1, Cancellation);
        }
    }

    /// <summary>Returns the decisions that the lost values are right, and that no work was repeated.</summary>
    async Task<string[]> DecideAsync(string copy)
    {
        var asked = await RecoverAsync(LostValues, "--from", copy, "--dry-run", "--output", "json");
        return [.. LostValues, .. Regex.Matches(asked.Out, @"unrelated \d+ at [\d.]+").Select(one => one.Value)];
    }

    async Task<CliRun> RecoverAsync(string[] decisions, params string[] options)
    {
        var file = _directory["decisions.txt"];
        await File.WriteAllLinesAsync(file, ["add stock.n", MergeLab.NewKeys, .. decisions], Cancellation);
        return await RunAsync(["--decisions", file, .. options]);
    }

    Task<CliRun> RunAsync(params string[] options) =>
        new Terminal(new() { ["PGPASSWORD"] = _lab.Servers.Lab.Password }).RecoverAsync([
            "orders",
            "--url",
            $"{_service!.Address}",
            "--token-file",
            $"{Path.GetDirectoryName(_service.ConfigFile)}/token",
            "--yes",
            .. options,
        ]);

    Task<string> ListRowsAsync() => _lab.ListAsync(3, "postgres", Rows);
}
