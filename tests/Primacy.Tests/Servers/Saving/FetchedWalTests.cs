using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Primacy.Lab;
using Primacy.Ledger;
using Primacy.Monitoring;
using Primacy.Saving.Copies;
using Primacy.Saving.Fetching;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Primacy.Tests.Repair;
using Primacy.Topology;
using Primacy.Wal;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>Abandoned WAL that the service has not seen, and fetches from the rejoined member.</summary>
public sealed partial class FetchedWalTests : IAsyncLifetime
{
    const string Losses = "/api/v1/losses";
    const string Switch = "SELECT pg_switch_wal()";
    const string Update = "UPDATE orders SET note = 'paid' WHERE id = 1";
    const string Insert = "INSERT INTO orders VALUES (3, 'lost')";

    LabCluster _lab = null!;
    RejoinedServer _server = null!;
    ConfiguredRepairService? _service;

    /// <summary>Further statements between the last checkpoint and the fork.</summary>
    string[] _traffic = [];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    ConfiguredRepairService Service => _service!;

    string Data => _server.DirectoryOf(1);

    string Primary =>
        $"host=127.0.0.1 port={_lab.Instances[1].RealPort} user=postgres password={_lab.Password} sslmode=disable";

    public async ValueTask InitializeAsync() => _server = new(_lab = await RejoinedServer.StartLabAsync());

    public async ValueTask DisposeAsync()
    {
        if (_service is not null)
            await _service.DisposeAsync();
        await _lab.DisposeAsync();
    }

    [Fact]
    public async Task Leftovers_OfAPlainRewind_NeedNoSetUpWithASuperuser()
    {
        await ArchiveAsync();
        await _server.SqlAsync(1, "ALTER ROLE primacy SUPERUSER");
        await CrashAsync(Update, Insert);

        await RewindAsync();

        await AssertRecoversAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Recover_BeforeTheFetchHasEnded_WaitsForIt()
    {
        await ArchiveAsync();
        await InitAsync();
        await _server.SqlAsync(
            1,
            "ALTER FUNCTION primacy_wal.list RENAME TO quick_list",
            """
            CREATE FUNCTION primacy_wal.list(path text) RETURNS text LANGUAGE sql SECURITY DEFINER
                AS 'SELECT primacy_wal.quick_list(path) FROM pg_sleep(3)'
            """
        );
        await CrashAsync(Insert);
        await RewindAsync();
        await Service.RestartAsync();
        await Service.PageShowsAsync(Losses, "Primacy is still searching");

        var run = await Service.CommandAsync("recover", "--yes", "--primary", Primary);

        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Contains("Waiting for Primacy to fetch and decode the lost WAL", run.Error, StringComparison.Ordinal);
        Assert.Equal("lost\n", await _server.ShellAsync(_server.Psql(2, "SELECT note FROM orders WHERE id = 3")));
    }

    [Fact]
    public async Task Recover_BeforeTheRejoinOfAMemberWithTheHook_WaitsForItsWal()
    {
        await InitAsync();
        await CrashAsync(Update, Insert);
        await Service.RestartAsync();
        await Service.PageShowsAsync(Losses, "node-1");
        // The service learns of a hook only from a member that runs.
        Service
            .Services.GetRequiredService<LossRegistry>()
            .Change(
                "orders",
                ledger =>
                    ledger.Update(
                        ledger.Incidents[0].Key,
                        loss => loss with { Copies = loss.Copies with { AwaitsHook = true } }
                    )
            );
        await Service.PageShowsAsync("/api/v1/clusters", "\"awaits\":\"rejoin\"");

        var recovery = Service.CommandAsync("recover", "--yes", "--primary", Primary);
        await _server.ShellAsync($"mkdir -p {Data}.rescue/rescue-1 && cp -r {Data}/pg_wal {Data}.rescue/rescue-1");
        await RewindAsync();

        var run = await recovery;
        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Contains("for the old primary to rejoin", run.Error, StringComparison.Ordinal);
        Assert.Equal("1|paid\n2|open\n3|lost\n", await _server.ShellAsync(_server.Psql(2, "TABLE orders ORDER BY id")));
    }

    [Fact]
    public async Task Copy_OfAnUnseenPrimaryThatIsThePrimaryAgain_IsFetched()
    {
        var second = _server.DirectoryOf(2);
        await InitAsync();
        await CrashAsync();
        await _lab.RejoinAsync(1, 2, Cancellation);
        await _server.WaitForReplayAsync(1, 2);
        await _lab.DetachAsync(1, Cancellation);
        await _server.SqlAsync(2, Insert);
        await _lab.KillAsync(2, Cancellation);
        await _lab.PromoteAsync(1, Cancellation);
        await _server.ShellAsync(
            $"mkdir -p {second}.rescue/rescue-1 && cp -r {second}/pg_wal {second}.rescue/rescue-1"
        );
        await _lab.RejoinAsync(2, 1, Cancellation);
        await _server.WaitForReplayAsync(2, 1);
        await _lab.KillAsync(1, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);

        await Service.RestartAsync();

        await Service.PageShowsAsync(Losses, "1 transaction of timeline 2");
        await Service.CommandAsync("recover", "--yes", "--primary", Primary);
        Assert.Equal("lost\n", await _server.ShellAsync(_server.Psql(2, "SELECT note FROM orders WHERE id = 3")));
    }

    [Fact]
    public async Task Leftovers_OfACleanShutdownWithArchiving_AreOneAlertThatTheirMergeResolves()
    {
        await ArchiveAsync();
        await InitAsync();
        await FailOverAsync(_lab.StopAsync, Insert);
        await RewindAsync();
        await Service.RestartAsync();
        await Service.NotifiedAsync("At least 1 transaction of node-1");
        await Eventually.Holds(
            async () => (await Service.RunAsync(["status"])).Out.Contains(" lost-commits ", StringComparison.Ordinal),
            "the verdict is the loss"
        );
        Assert.Contains(
            "\"verdict\":\"healthy\"",
            await Service.GetAsync("/api/v1/clusters"),
            StringComparison.Ordinal
        );

        var run = await Service.CommandAsync("recover", "--yes", "--primary", Primary);

        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Equal("lost\n", await _server.ShellAsync(_server.Psql(2, "SELECT note FROM orders WHERE id > 2")));
        await Service.NotifiedAsync("The merge has brought back 1 transaction");
        Assert.True(Assert.Single(await Service.ReadMergedAsync()));
    }

    [Fact]
    public async Task Leftovers_OfABranchOverSeveralSegments_LeaveTheLossOpenAfterTheirMerge()
    {
        await ArchiveAsync();
        await InitAsync();
        await CrashAsync(
            Insert,
            "SELECT pg_logical_emit_message(false, 'filler', repeat('x', 1 << 20))",
            "INSERT INTO orders VALUES (4, 'gone')"
        );
        await RewindAsync();
        await Service.RestartAsync();
        await Service.PageShowsAsync(Losses, "At least 1 transaction of node-1");

        var run = await Service.CommandAsync("recover", "--yes", "--primary", Primary);

        Assert.True(run.Exit == 3, run.Out + run.Error);
        Assert.Equal("lost\n", await _server.ShellAsync(_server.Psql(2, "SELECT note FROM orders WHERE id > 2")));
        Assert.Contains("continues after the merged part", await Service.GetAsync(Losses), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Leftovers_OfAnIdleCrash_ProveThatNothingWasLost()
    {
        await ArchiveAsync();
        await InitAsync();
        // The role's row makes the recovery before the rewind write a hint after its checkpoint.
        await CrashAsync($"BEGIN; {Insert}; ALTER ROLE postgres CONNECTION LIMIT 99; CHECKPOINT; ROLLBACK");
        await Service.RestartAsync();
        await Service.PageShowsAsync(Losses, "node-1");

        await RewindAsync();

        await Eventually.Holds(async () => await Service.GetAsync(Losses) == "[]", "the loss is disproved");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Leftovers_WithoutTheLostCommit_ProveNothing(bool archives)
    {
        if (archives)
            await ArchiveAsync();
        await _server.SqlAsync(1, "ALTER ROLE primacy SUPERUSER");
        await CrashAsync(Switch, Insert);

        await RewindAsync();

        var found = await ScanAsync(MemberFiles.OwnWal);
        Assert.Null(found.LastCommit);
        Assert.False(FetchPolicy.IsComplete(found, new(found.Member, new("node-2"), new TimelineId(1), ReadFork())));
    }

    [Fact]
    public async Task Rescue_BeforeARewind_IsFetchedOnceInitHasRunAgain()
    {
        await InitAsync();
        await _server.SqlAsync(1, "DROP SCHEMA primacy_wal CASCADE");
        await CrashAsync(Update, Switch, Insert);
        await _server.PrimacyAsync(0, "rescue", "-D", Data, "--primary", Primary, "--export", "rows");
        await RewindAsync();
        await Service.RestartAsync();
        await Service.PlanShowsAsync("run 'primacy init' again", "--readiness");
        await Service.PageShowsAsync(Losses, "role may not read the WAL");

        await InitAsync();

        await AssertRecoversAtOnceAsync();
    }

    [Fact]
    public async Task KeptWal_OfAMemberThatCannotStream_IsFetched()
    {
        await _server.SqlAsync(1, "ALTER ROLE primacy SUPERUSER");
        await CrashAsync(Update, Insert);
        await _server.ShellAsync($"mkdir -p {Data}.rescue/rescue-1 && cp -r {Data}/pg_wal {Data}.rescue/rescue-1");
        await RewindAsync();

        await _lab.DetachAsync(1, Cancellation);

        await AssertRecoversAsync();
    }

    [Fact]
    public async Task KeptWal_ThatDoesNotFit_IsAKnownLossWithoutAdviceToDismiss()
    {
        await _server.SqlAsync(1, "ALTER ROLE primacy SUPERUSER");
        await CrashAsync(Update, Insert);
        await _server.ShellAsync($"mkdir -p {Data}.rescue/rescue-1 && cp -r {Data}/pg_wal {Data}.rescue/rescue-1");
        await RewindAsync();
        var store = Directory.CreateDirectory($"{Path.GetDirectoryName(Service.ConfigFile)}/state/splits").FullName;
        await using (var ballast = File.Create($"{store}/sparse"))
            ballast.SetLength(new SplitOptions().BytesMax);

        await Service.RestartAsync();

        await Service.NotifiedAsync("node-1 still has WAL of this loss");
        await Service.PageShowsAsync(Losses, "of the WAL of node-1 is missing");
        Assert.DoesNotContain("primacy dismiss", await Service.GetAsync(Losses), StringComparison.Ordinal);
        var early = await Service.CommandAsync("recover", "--yes", "--primary", Primary);
        Assert.Equal(1, early.Exit);
        Assert.Matches(@"(?s)The loss stays open.*node-1\s+still\s+has\s+WAL", early.Out);
        File.Delete($"{store}/sparse");
        await AssertRecoversAsync();
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("--no-copy")]
    [InlineData("--new-copy", Traits = ["Category", "Repetition"])]
    public async Task Rejoin_KeepsWal_ThatOpensADismissedLossAgain(string option)
    {
        await InitAsync();
        await CrashAsync(Update, Switch, Insert);
        await Service.RestartAsync();
        await Service.PageShowsAsync(Losses, "node-1");
        Assert.Equal(0, (await Service.CommandAsync("dismiss", "--comment", "it was idle")).Exit);

        await _server.RunAsync(1, 2, 0, option);

        await Service.PageShowsAsync(Losses, "\"2 transactions of node-1 are missing");
        var repeated = await Service.CommandAsync("dismiss", "--comment", "it was idle");
        Terminal.Expect(repeated, 1, "add --transactions 2");
        await AssertRecoversAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task KeptWal_SinceTheCheckpoint_ExceedsTheBudget_IsReadOnTheMember()
    {
        await InitAsync();
        _traffic =
        [
            "CREATE TABLE products (id int PRIMARY KEY, details jsonb, stock int)",
            "INSERT INTO products VALUES (1, '[1, 2, 3]', 40)",
            """
                SELECT count(pg_logical_emit_message(false, 'traffic', noise)) FROM generate_series(1, 10),
                       (SELECT string_agg(decode(md5(n::text), 'hex'), '') FROM generate_series(1, 65536) AS n) t (noise)
                """,
        ];
        await CrashAsync("UPDATE products SET stock = stock - 1");
        await _server.ShellAsync($"mkdir -p {Data}.rescue/rescue-1 && cp -r {Data}/pg_wal {Data}.rescue/rescue-1");
        await RewindAsync();
        // The new primary has recycled the WAL before the fork.
        var first = WalSegmentWriter.GetFileName(new(1), ReadFork().SegmentStart(1 << 20), 1 << 20);
        foreach (var file in Directory.GetFiles($"{_server.DirectoryOf(2)}/pg_wal", "0000000100*"))
        {
            if (string.CompareOrdinal(Path.GetFileName(file), first) < 0)
                File.Delete(file);
        }
        // Reading this link gives an I/O error on the member. One failed decoding must not decide the result.
        var earlier =
            $"{Data}.rescue/rescue-1/pg_wal/{WalSegmentWriter.GetFileName(new(1), new(ReadFork().Value - (9 << 20)), 1 << 20)}";
        await _server.ShellAsync($"mv {earlier} segment && ln -s /proc/self/mem {earlier}");
        Service.Configure("mode: protect", "\nsplits: { maxMiB: 8 }");
        await Service.RestartAsync();
        var catalog = Service.Services.GetRequiredService<CopyCatalog>();
        await Eventually.Holds(() => Task.FromResult(!catalog.Obstacles.IsEmpty), "the decoding is interrupted");
        await _server.ShellAsync($"mv segment {earlier}");
        await Service.PageShowsAsync(Losses, "\"1 transaction of node-1 is missing");

        var run = await Service.CommandAsync("recover", "--yes", "--primary", Primary);

        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Equal("39\n", await _server.ShellAsync(_server.Psql(2, "SELECT stock FROM products")));
    }

    [Fact]
    public async Task KeptWal_WithDamageOrAMissingSegment_HasNoEnd()
    {
        await _server.SqlAsync(1, "ALTER ROLE primacy SUPERUSER");
        await CrashAsync(Switch, "INSERT INTO orders SELECT generate_series(3, 999)");
        var last = WalSegmentWriter.GetFileName(new(1), new(ReadFork().Value + (1 << 20)), 1 << 20);
        await _server.ShellAsync(
            $"""
            mkdir {Data}.rescue && cd {Data}.rescue
            for one in whole page byte short; do mkdir rescue-$one && cp -r {Data}/pg_wal rescue-$one; done
            dd if=/dev/zero of=rescue-page/pg_wal/{last} bs=8k seek=2 count=1 conv=notrunc
            echo damaged-bytes | dd of=rescue-byte/pg_wal/{last} bs=1k seek=20 conv=notrunc
            rm rescue-short/pg_wal/{last}
            """
        );
        await RewindAsync();

        var endings = new List<BranchEnding>();
        foreach (var one in (string[])["whole", "page", "byte", "short"])
            endings.Add((await ScanAsync($".rescue/rescue-{one}/pg_wal")).Ending);

        Assert.Equal(
            [BranchEnding.EndOfWal, BranchEnding.Damage, BranchEnding.Damage, BranchEnding.EndOfFile],
            endings
        );
    }

    [Fact]
    public async Task KeptWal_FromBeforeAFurtherStart_GivesNoExactCount()
    {
        await _server.SqlAsync(1, "ALTER ROLE primacy SUPERUSER");
        await CrashAsync(Update);
        await _server.ShellAsync($"mkdir -p {Data}.rescue/rescue-1 && cp -r {Data}/pg_wal {Data}.rescue/rescue-1");
        await _lab.StartAsync(1, Cancellation);
        await _server.SqlAsync(1, Switch, Insert);
        await _lab.KillAsync(1, Cancellation);
        var first = WalSegmentWriter.GetFileName(new(1), ReadFork(), 1 << 20);
        await _server.ShellAsync(
            $"cd {Data}.rescue && mkdir rescue-2 && cp -r {Data}/pg_wal rescue-2 && rm rescue-2/pg_wal/{first}"
        );
        await RewindAsync();

        await Service.RestartAsync();

        await Service.PageShowsAsync(Losses, "has 1 transaction, and may be incomplete");
        await Service.PageShowsAsync(Losses, "At least 1 transaction of node-1");
        var run = await Service.CommandAsync("recover", "--yes", "--primary", Primary);
        Assert.True(run.Exit == 3, run.Out + run.Error);
        Assert.Contains("continues after the merged part", await Service.GetAsync(Losses), StringComparison.Ordinal);
    }

    [Fact]
    public async Task KeptWal_WithoutItsFork_IsACountedLossWhoseRowsCanBeRead()
    {
        await _server.SqlAsync(1, "ALTER ROLE primacy SUPERUSER");
        await CrashAsync(Update, Switch, Insert);
        var first = WalSegmentWriter.GetFileName(new(1), ReadFork(), 1 << 20);
        await _server.ShellAsync(
            $"mkdir -p {Data}.rescue/rescue-1 && cd {Data}.rescue/rescue-1 && cp -r {Data}/pg_wal .; rm pg_wal/{first}"
        );
        await RewindAsync();

        await Service.RestartAsync();

        await Service.NotifiedAsync("At least 1 transaction of node-1 is missing");
        await Service.PageShowsAsync(Losses, "Its rows can only be read");
        var store = Service.Services.GetRequiredService<SplitStore>().Root;
        var rows = Assert.Single(Directory.GetFiles(store, "public.orders.*.jsonl", SearchOption.AllDirectories));
        Assert.Contains("\"lost\"", await File.ReadAllTextAsync(rows, Cancellation), StringComparison.Ordinal);
    }

    async Task<FoundWal> ScanAsync(string place)
    {
        await using var files = await MemberFiles.OpenAsync(WalEvidenceLab.Settings(_lab, 1), Cancellation);
        var system = await _lab.QueryScalarAsync<long>(
            2,
            "SELECT system_identifier FROM pg_control_system()",
            Cancellation
        );
        var branch = await RemoteBranch.OpenAsync(files!, place, new((ulong)system), new(1));
        return Assert.IsType<FoundWal>(await branch!.ScanAsync(new("node-1"), ReadFork()));
    }

    Lsn ReadFork() => Lsn.Parse(File.ReadAllText($"{_server.DirectoryOf(2)}/pg_wal/00000002.history").Split('\t')[1]);

    Task InitAsync() => _lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);

    async Task RescueRowsAsync() =>
        await _server.ShellAsync(
            $"{TestedProgram.Path} rescue -D {Data} --primary '{Primary}' --bin {_server.Programs} "
                + $"--export $(mkdir -p {Data}.rescue/rescue-1 && echo {Data}.rescue/rescue-1/rows)"
        );

    async Task ArchiveAsync()
    {
        foreach (var number in (int[])[1, 2])
        {
            await _server.SqlAsync(
                number,
                "ALTER SYSTEM SET archive_mode = on",
                "ALTER SYSTEM SET archive_command = 'true'"
            );
            await _lab.StopAsync(number, Cancellation);
            await _lab.StartAsync(number, Cancellation);
        }
    }

    /// <summary>Runs statements that neither the standby nor the service sees, and then fails over.</summary>
    Task CrashAsync(params string[] statements) => FailOverAsync(_lab.KillAsync, statements);

    async Task FailOverAsync(Func<int, CancellationToken, Task> stop, params string[] statements)
    {
        await _server.SqlAsync(1, "CREATE TABLE orders (id int PRIMARY KEY, note text)", "CHECKPOINT");
        // The page of the first order is only in the segment before the fork.
        await _server.SqlAsync(
            1,
            "INSERT INTO orders VALUES (1, 'open')",
            Switch,
            "INSERT INTO orders VALUES (2, 'open')"
        );
        await _server.SqlAsync(1, _traffic);
        await _server.WaitForReplayAsync(2, 1);
        _service = await ConfiguredRepairService.StartAsync(_lab, "mode: protect");
        await Service.StopAsync();
        await _lab.DetachAsync(2, Cancellation);
        await _server.SqlAsync(1, statements);
        await stop(1, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);
        await _server.SqlAsync(2, "CHECKPOINT");
    }

    async Task RewindAsync(string? program = null)
    {
        await _server.ShellAsync(
            $"""
            mkdir settings && cp {Data}/*.conf settings
            {program ?? $"{_server.Programs}/pg_rewind"} -D {Data} --source-server '{Primary}' -N
            cp settings/* {Data}
            """
        );
        await _lab.FollowAsync(1, 2, Cancellation);
        await _lab.StartAsync(1, Cancellation);
        await _server.AssertFollowsAsync(1, 2);
    }

    async Task AssertRecoversAsync()
    {
        await Service.RestartAsync();
        await Service.PageShowsAsync(Losses, "\"2 transactions of node-1 are missing");
        await AssertRecoversAtOnceAsync();
    }

    async Task AssertRecoversAtOnceAsync()
    {
        // After a restart, a stored loss is listed before the cluster has been checked.
        var feed = Service.Services.GetRequiredService<SnapshotFeed>();
        await Eventually.Holds(
            () => feed.Newest.GetValueOrDefault("orders") is { IsComplete: true },
            "the first check"
        );
        var run = await Service.CommandAsync("recover", "--yes", "--primary", Primary);
        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Equal("1|paid\n2|open\n3|lost\n", await _server.ShellAsync(_server.Psql(2, "TABLE orders ORDER BY id")));
    }
}
