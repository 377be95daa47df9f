using Primacy.Lab;
using Primacy.Peers;
using Primacy.Tests.Cli;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Archive;

/// <summary>Archives with the WAL of other servers, with partial files, or without an end.</summary>
public sealed class UntrustedArchiveTests : IAsyncDisposable
{
    const int Other = 3;
    const string Switch = "SELECT pg_walfile_name(pg_switch_wal())";
    const string Segment = "SELECT pg_walfile_name(pg_current_wal_lsn())";

    readonly TemporaryDirectory _home = new();
    MergeLab _lab = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    LabCluster Servers => _lab.Servers.Lab;

    string Store => _home["store"];

    string[] Fetching => ["--restore-command", $"echo %f >> {_home["asked"]}; cp {Store}/%f %p"];

    public async ValueTask DisposeAsync()
    {
        await _lab.DisposeAsync();
        _home.Dispose();
    }

    /// <summary>The test server has replayed the lost commit, too, so its WAL looks like the fuller copy.</summary>
    [Fact]
    public async Task Timeline_OfATestServer_IsMergedOnlyWithSide()
    {
        await StartAsync(instances: 3);
        await _lab.Servers.SplitAsync(Kept);
        await RunAsync(Lost, "INSERT INTO orders VALUES (2, 'lost')");
        await _lab.Servers.CatchUpAsync(Lost, Other);
        // A restored server reads the histories in the archive, and takes the next number.
        await new RejoinedServer(Servers).ShellAsync($"cp {WalOf(Kept)}/00000002.history {WalOf(Other)}");
        await _lab.Servers.SplitAsync(Other);
        await RunAsync(Other, "UPDATE orders SET note = 'masked' WHERE id = 1");
        await ArchiveAsync(Lost);
        await ArchiveAsync(Other);
        var fork = await _lab.Servers.ForkByHistoryAsync(Other);
        string[] origin = ["imeline 3", $"timeline 1 at {fork}", "no recovery target specified"];

        foreach (var source in (string[][])[Fetching, ["--from", Store]])
        {
            var run = await RecoverAsync(Kept, source);

            Assert.Equal("common lost", await ReadOrdersAsync(Kept));
            Expect(run, 3, [.. origin, "--side timeline-3"]);
            Assert.DoesNotContain("Nothing is held back", run.Out, StringComparison.Ordinal);
        }

        Expect(await RecoverAsync(Kept, [.. Fetching, "--side", "timeline-3"]), 3, origin);
        Assert.Equal("masked lost", await ReadOrdersAsync(Kept));
    }

    [Fact]
    public async Task LongTimeline_OfASecondPrimary_IsFetchedOnlyWithSide()
    {
        await StartAsync();
        await _lab.Servers.SplitAsync(2);
        var first = await RunAsync(2, "INSERT INTO t VALUES (1)", Switch);
        for (var i = 0; i < 17; i++)
            await RunAsync(2, "INSERT INTO t VALUES (1)", Switch);
        await RunAsync(2, "INSERT INTO orders VALUES (2, 'second')");
        await ArchiveAsync(2);

        var run = await RecoverAsync(1, Fetching);

        Expect(run, 1, "It forked from timeline 1", "--restore-command COMMAND --side timeline-2");
        Assert.DoesNotContain("No lost rows", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain(first, await File.ReadAllLinesAsync(_home["asked"], Cancellation));
        Expect(await RecoverAsync(1, "--from", Store), 1, $"--from {Store} --side timeline-2");
        Assert.Equal("common", await ReadOrdersAsync(1));

        await RecoverAsync(1, [.. Fetching, "--side", "timeline-2"]);
        Assert.Equal("common second", await ReadOrdersAsync(1));
    }

    /// <summary>The search for the end of a branch asks for its ninth file first.</summary>
    [Fact]
    public async Task Gap_WhereTheEndIsSearched_IsReported()
    {
        await StartAsync();
        await _lab.Servers.SplitAsync(Kept);
        List<string> names = [];
        for (var i = 0; i < 11; i++)
            names.Add(await RunAsync(Lost, $"INSERT INTO orders VALUES ({i + 2}, 'lost')", Switch));
        await ArchiveAsync(Lost);
        File.Delete($"{Store}/{names[8]}");

        Expect(await RecoverAsync(Kept, [.. Fetching, "--dry-run"]), 3, $"lacks the file {names[8]}");
    }

    [Fact]
    public async Task PartialFile_OfTheNewPrimary_IsNoProofThatNothingIsLost()
    {
        await StartAsync();
        await _lab.Servers.SplitAsync(Kept);
        var name = await RunAsync(Lost, "INSERT INTO orders VALUES (2, 'lost')", Segment);
        Directory.CreateDirectory(Store);
        File.Copy($"{WalOf(Kept)}/{name}", $"{Store}/{name}.partial");
        // As barman-cloud-wal-restore does.
        string[] barman = ["--restore-command", $"cp {Store}/%f.partial %p 2>/dev/null || cp {Store}/%f %p"];

        Expect(await RecoverAsync(Kept, "--from", Store), 1, "may have lost rows", "partial");
        await ArchiveAsync(Lost);
        var run = await RecoverAsync(Kept, barman);

        Expect(run, 1, "may have lost rows", name, "--no-partial");
        Assert.DoesNotContain("No lost rows", run.Error, StringComparison.Ordinal);
        Expect(await RecoverAsync(Kept, [.. barman, "--from", WalOf(Lost)]), 3, "Nothing is held back");
        Assert.Equal("common lost", await ReadOrdersAsync(Kept));
    }

    [Fact]
    public async Task Fetch_OfAPrimaryThatWritesAsFast_Ends()
    {
        await StartAsync();
        for (var i = 0; i < 3; i++)
            await RunAsync(1, "INSERT INTO t VALUES (1)", Switch);

        var run = await RecoverAsync(1, [.. FetchingWhileWriting(1), "--dry-run", "--wal-files", "2"]);

        Assert.DoesNotContain("--restore-command has", run.Error, StringComparison.Ordinal);
        Assert.InRange((await File.ReadAllLinesAsync(_home["asked"], Cancellation)).Length, 3, 30);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Fetch_OfAnOldPrimaryThatWritesAsFast_EndsWithoutAGap()
    {
        await StartAsync();
        await _lab.Servers.SplitAsync(Kept);
        await RunAsync(Lost, "INSERT INTO orders VALUES (2, 'lost')");

        var run = await RecoverAsync(Kept, FetchingWhileWriting(Lost));

        Assert.InRange((await File.ReadAllLinesAsync(_home["asked"], Cancellation)).Length, 20, 70);
        Assert.DoesNotContain("lacks the file", run.Out + run.Error, StringComparison.Ordinal);
        Expect(run, 3, "Nothing is held back");
        Assert.Equal("common lost", await ReadOrdersAsync(Kept));
    }

    [Fact]
    public async Task Fetch_OfAnotherDatabaseSystem_EndsAtItsFirstFile()
    {
        const int SystemOffset = 24;
        await StartAsync();
        await _lab.Servers.SplitAsync(Kept);
        List<string> names = [];
        for (var i = 0; i < 4; i++)
            names.Add(await RunAsync(Lost, $"INSERT INTO orders VALUES ({i + 2}, 'foreign')", Switch));
        await ArchiveAsync(Lost);
        foreach (var file in Directory.GetFiles(Store))
        {
            var content = await File.ReadAllBytesAsync(file, Cancellation);
            content[SystemOffset] ^= 1;
            await File.WriteAllBytesAsync(file, content, Cancellation);
        }

        Expect(await RecoverAsync(Kept, Fetching), 1, "database system");

        Assert.Equal([names[0]], (await File.ReadAllLinesAsync(_home["asked"], Cancellation)).Intersect(names));
        Assert.Equal("common", await ReadOrdersAsync(Kept));
    }

    async Task StartAsync(int instances = 2)
    {
        _lab = new(await WalEvidenceLab.StartAsync(instances: instances, segmentMebibytes: 1));
        // The archive is filled from pg_wal afterwards.
        await Servers.KeepWalAsync();
        await RunAsync(1, "CREATE TABLE orders (id int PRIMARY KEY, note text)", "CHECKPOINT");
        await RunAsync(1, "INSERT INTO orders VALUES (1, 'common')");
    }

    /// <summary>Completes the current segment of a server, and copies the files of its timeline.</summary>
    async Task ArchiveAsync(int server)
    {
        var last = await RunAsync(server, Switch);
        Directory.CreateDirectory(Store);
        foreach (var file in new DirectoryInfo(WalOf(server)).GetFiles($"{last[..8]}*"))
        {
            if (string.CompareOrdinal(file.Name, last) <= 0)
                file.CopyTo($"{Store}/{file.Name}");
        }
    }

    /// <summary>The server completes one more file during each request, 100 times.</summary>
    string[] FetchingWhileWriting(int server)
    {
        const string Psql = $"{PeerPrograms.PostgresDirectory}/psql";
        Assert.SkipUnless(File.Exists(Psql), $"needs {Psql}");
        var psql = $"PGPASSWORD={Servers.Password} {Psql} '{Address(server)} user=postgres' -XAtq";
        return
        [
            "--restore-command",
            $"echo %f >> {_home["asked"]}; [ $(wc -l < {_home["asked"]}) -lt 100 ] || exit 1; "
                + $"last=$({psql} -c 'INSERT INTO t VALUES (1)' -c '{Switch}') || exit 2; "
                + $"[ $(printf '%s\\n' %f $last | sort | tail -n 1) = $last ] && cp {WalOf(server)}/%f %p 2>/dev/null",
        ];
    }

    string WalOf(int server) => Path.Combine(Servers.Instances[server - 1].DataDirectory, "pg_wal");

    string Address(int server) => $"host=127.0.0.1 port={Servers.Instances[server - 1].RealPort}";

    Task<CliRun> RecoverAsync(int primary, params string[] options) =>
        new Terminal(new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = Servers.Password }).RecoverAsync([
            .. options,
            "--primary",
            Address(primary),
            "--yes",
        ]);

    Task<string> RunAsync(int server, params string[] statements) => _lab.RunAsync(server, "postgres", statements);

    Task<string> ReadOrdersAsync(int server) =>
        RunAsync(server, "SELECT string_agg(note, ' ' ORDER BY id) FROM orders");
}
