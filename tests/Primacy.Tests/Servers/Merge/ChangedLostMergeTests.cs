using System.Text.RegularExpressions;
using Primacy.Merge.Decisions;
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
        CREATE TABLE notes (job int REFERENCES jobs, line text);
        CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (70, 40);
        CREATE TABLE bills (id int PRIMARY KEY, status text); INSERT INTO bills VALUES (71, 'open');
        CREATE TABLE people (id int PRIMARY KEY, name text); INSERT INTO people VALUES (72, 'ann');
        CREATE TABLE workers (id int PRIMARY KEY, status text); INSERT INTO workers VALUES (73, 'new')
        """;

    const string Rows = """
        SELECT name || '=' || state FROM jobs UNION ALL SELECT line FROM notes UNION ALL SELECT n::text FROM stock
        UNION ALL SELECT status FROM bills UNION ALL SELECT name FROM people UNION ALL SELECT status FROM workers
        """;

    const string Pay = "UPDATE bills SET status = 'paid'; UPDATE stock SET n = n - 3";
    const string Finish = "UPDATE jobs SET state = 'done'; UPDATE workers SET status = 'idle'";
    const string Dequeue = "DELETE FROM jobs; UPDATE workers SET status = 'idle'";
    const string Rename = "UPDATE people SET name = 'cy'";
    const string Retire = "UPDATE workers SET status = 'retired'";
    const string TakeKey = "INSERT INTO jobs VALUES (1, 'other', 'done')";

    static readonly string[] LostValues = ["loser bills.status", "loser people.name", "loser workers.status"];

    readonly TemporaryDirectory _directory = new();
    MergeLab _lab = null!;
    ConfiguredRepairService? _service;

    /// <summary>The ID of the transaction that has queued the job.</summary>
    string _queuing = "";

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
    [InlineData(Finish, Rename, "(36) (bea) (idle) (mail=done) (paid)")]
    [InlineData(Dequeue, Retire, "(36) (bea) (idle) (paid)", Traits = ["Category", "Long"])]
    [InlineData(Finish, TakeKey, "(36) (bea) (idle) (mail=done) (other=done) (paid)", Traits = ["Category", "Long"])]
    public async Task Recover_JobWasFinishedAfterALostMerge_NeverQueuesItAgain(string finish, string newer, string rows)
    {
        await LoseTwiceAsync(Pay, finish);
        await _lab.Servers.RunAsync(3, newer);

        for (var run = 0; run < 2; run++)
        {
            Expect(await RecoverAsync([]), 3);
            Assert.DoesNotContain("queued", await ListRowsAsync(), StringComparison.Ordinal);
        }

        Expect(await RecoverAsync(await DecideAsync()), 0);
        Assert.Equal(rows, await ListRowsAsync());
        Assert.DoesNotContain(false, await _service!.ReadMergedAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_WithAllDecisions_ClosesBothLossesInOneRun()
    {
        await LoseTwiceAsync(Pay, $"{Finish}; UPDATE people SET name = 'ann'");

        Expect(await RecoverAsync(await DecideAsync()), 0, "An earlier merge has applied 2");

        Assert.Equal("(36) (ann) (idle) (mail=done) (paid)", await ListRowsAsync());
        Assert.DoesNotContain(false, await _service!.ReadMergedAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_LaterWorkHasSetAMergedValueBack_DoesNotRestoreThatValue()
    {
        await LoseTwiceAsync(Pay, "UPDATE people SET name = 'ann'; UPDATE workers SET status = 'idle'");
        await _lab.Servers.RunAsync(3, Retire);

        Expect(await RecoverAsync([]), 3, "comes back with a later loss");

        Assert.Equal("(40) (ann) (retired) (void)", await ListRowsAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_RestOfTheFirstLossRefersToTheJob_WaitsUntilItsCopyIsMergedFirst()
    {
        await LoseTwiceAsync($"{Pay}; INSERT INTO notes VALUES (1, 'urgent')", Finish);
        await _lab.Servers.RunAsync(3, TakeKey);

        var decisions = await DecideAsync();
        Expect(await RecoverAsync(decisions), 3, "came back with a later loss");
        Assert.Equal("(39) (bea) (idle) (mail=done) (other=done) (void)", await ListRowsAsync());

        Expect(await RunAsync("--undo"), 0);
        await _lab.Servers.RunAsync(3, "DELETE FROM jobs");
        // With --from, the gaps of a recording count as missing.
        Expect(await RecoverAsync(decisions, "--from", FindFirstCopy()), 3, "3 transactions are back");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_SkipOfATransactionOfTheLostMerge_IsRefused()
    {
        await LoseTwiceAsync(Pay, Finish);
        var before = await ListRowsAsync();
        var time = LostCommit.ReadAll(new(FindFirstCopy(), "postgres")).Single(one => $"{one.Id}" == _queuing).Time;

        Expect(await RecoverAsync([], "--skip", _queuing), 1, "comes back with a later loss");
        Expect(await RecoverAsync([$"skip {_queuing} at {time}"]), 1, "cannot be skipped yet");
        Assert.Equal(before, await ListRowsAsync());

        Expect(await RecoverAsync([]), 3);
        Expect(await RecoverAsync([], "--skip", _queuing), 1, "an earlier merge has applied");
        Assert.Equal("(39) (bea) (idle) (mail=done) (void)", await ListRowsAsync());
    }

    /// <param name="waiting">The transaction of the first loss that has a conflict.</param>
    async Task LoseTwiceAsync(string waiting, string finish)
    {
        var servers = _lab.Servers;
        await servers.RunAsync(1, Schema, "CHECKPOINT");
        var service = _service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        await servers.CatchUpAsync(1, 3);
        await servers.Lab.StopAsync(3, Cancellation);
        await FailoverRecordingTests.DetachAsync(servers);
        _queuing = await _lab.RunAsync(
            1,
            "postgres",
            "SELECT txid_current(); INSERT INTO jobs VALUES (DEFAULT, 'mail', 'queued'); UPDATE stock SET n = n - 1"
        );
        await servers.RunAsync(1, "UPDATE people SET name = 'bea'", waiting);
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
    async Task<string[]> DecideAsync()
    {
        var asked = await RecoverAsync(LostValues, "--dry-run", "--output", "json");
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

    string FindFirstCopy() =>
        Directory.GetFiles(
            $"{Path.GetDirectoryName(_service!.ConfigFile)}/state",
            MergeLab.NameExport("node-1"),
            SearchOption.AllDirectories
        )[0];

    Task<string> ListRowsAsync() => _lab.ListAsync(3, "postgres", Rows);
}
