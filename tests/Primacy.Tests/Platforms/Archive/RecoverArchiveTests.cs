using System.Globalization;
using System.IO.Compression;
using CliWrap;
using Primacy.Archive;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Tests.Cli;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Evidence;
using Primacy.Tests.Mechanisms;
using Primacy.Tests.Merge;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Archive;

/// <summary><c>primacy recover --from</c> with WAL that Primacy has not saved itself.</summary>
public sealed class RecoverArchiveTests : IAsyncLifetime
{
    const string Switch = "SELECT pg_switch_wal()";
    const string Order = "UPDATE products SET stock = stock - 1; INSERT INTO orders VALUES (1, 'lost')";

    static readonly string[] FirstTimeline = ["--side", "timeline-1"];

    readonly TemporaryDirectory _home = new();
    MergeLab _lab = null!;
    Terminal _terminal = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    LabCluster Servers => _lab.Servers.Lab;

    public async ValueTask InitializeAsync()
    {
        _lab = new(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        _terminal = new(new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = Servers.Password });
        // The archive is filled from pg_wal afterwards.
        await Servers.KeepWalAsync();
        await RunAsync(
            Lost,
            "CREATE TABLE products (id int PRIMARY KEY, details jsonb, stock int)",
            "CREATE TABLE orders (id int PRIMARY KEY, note text)",
            "CHECKPOINT",
            "INSERT INTO products VALUES (1, '[1, 2, 3]', 40)",
            Switch,
            "INSERT INTO t VALUES (1)",
            Switch,
            "INSERT INTO t VALUES (2)"
        );
    }

    public async ValueTask DisposeAsync()
    {
        await _lab.DisposeAsync();
        _home.Dispose();
    }

    [Theory]
    [InlineData("gz")]
    [InlineData("zst")]
    [InlineData("lz4", Traits = ["Category", "Repetition"])]
    [InlineData("bz2", Traits = ["Category", "Repetition"])]
    [InlineData("xz", Traits = ["Category", "Repetition"])]
    [Trait("Category", "Long")]
    public async Task Archive_OfBothTimelines_AsPgBackRestStoresIt_YieldsTheLostRows(string suffix)
    {
        await _lab.Servers.SplitAsync(Kept);
        await RunAsync(Lost, Order, Switch);
        await Servers.KillAsync(Lost, Cancellation);
        await RunAsync(Kept, "INSERT INTO orders VALUES (2, 'kept')", Switch);
        await ArchiveAsync(Kept, "00000002", suffix);
        Expect(await RecoverAsync(_home["archive"]), 1, "No lost rows are in");
        await ArchiveAsync(Lost, "00000001", suffix);

        var run = await RecoverAsync(_home["archive"]);

        Expect(run, 3, "1 transaction is back");
        // A slow machine adds lines of progress, which are not warnings.
        Assert.All(
            run.Error.Split('\n', StringSplitOptions.RemoveEmptyEntries),
            line => Assert.Matches(@" … \d+ s(, about \d+ s left)?$", line)
        );
        Assert.Equal("39 kept lost", await ReadShopAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Archive_InTheCurrentDirectory_IsUnpackedByTheProgramInPath()
    {
        await _lab.Servers.SplitAsync(Kept);
        await RunAsync(Lost, Order, Switch);
        await ArchiveAsync(Lost, "00000001", "xz");
        File.CreateSymbolicLink($"{_home["archive"]}/xz", "/bin/false");

        await RecoverWithinAsync(_home["archive"]);

        Assert.Equal("39 lost", await ReadShopAsync());
    }

    [Fact]
    public async Task Wal_WithTheTimelineOfThePrimary_IsComparedWithIt()
    {
        await _lab.Servers.CatchUpAsync(Lost, Kept);
        await Servers.LoseStandbySignalAsync(Kept);
        await RunAsync(Lost, Order);
        await Servers.KillAsync(Lost, Cancellation);
        await RunAsync(Kept, "INSERT INTO orders VALUES (2, 'kept')");

        // A clone that has kept archiving leaves the same WAL.
        Expect(await RecoverAsync(WalOf(Lost)), 1, "No promotion began it", "--side timeline-1");
        Assert.Equal("40 kept", await ReadShopAsync());
        Expect(await RecoverAsync(WalOf(Lost), FirstTimeline), 3, "1 transaction is back");
        Assert.Equal("39 kept lost", await ReadShopAsync());

        await RunAsync(Kept, "ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()");
        for (var i = 0; i < 3; i++)
            await RunAsync(Kept, "INSERT INTO t VALUES (3)", Switch, "CHECKPOINT");
        var unproven = await RecoverAsync(WalOf(Lost));
        Expect(unproven, 1, "may have lost rows", "no WAL to compare");
        Assert.DoesNotContain("No lost rows", unproven.Error, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Wal_WithoutTheFileOfTheFork_NamesThatFile()
    {
        await _lab.Servers.SplitAsync(Kept);
        var segment = await RunAsync(Lost, Order, "SELECT pg_walfile_name(pg_current_wal_lsn())");
        await RunAsync(Lost, Switch, "INSERT INTO orders VALUES (2, 'lost')");
        await Servers.KillAsync(Lost, Cancellation);
        var file = Path.Combine(WalOf(Lost), segment);
        File.Move(file, _home[segment]);

        Expect(await RecoverAsync(WalOf(Lost)), 1, $"lacks the file {segment}");

        File.Move(_home[segment], file);
        Expect(await RecoverAsync(WalOf(Lost)), 3, "2 transactions are back", "Nothing is held back");

        await File.WriteAllTextAsync(Path.Combine(WalOf(Lost), $"{segment[..22]}F0.gz"), "cut off", Cancellation);
        var damaged = await RecoverAsync(WalOf(Lost));
        Expect(damaged, 3, "damaged or cut off");
        Assert.DoesNotContain("Nothing", damaged.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Wal_InSeveralDirectories_IsJoined_AndTheFullestCopyOfEachFileCounts()
    {
        await _lab.Servers.SplitAsync(Kept);
        var last = await RunAsync(
            Lost,
            Order,
            Switch,
            "INSERT INTO orders VALUES (2, 'second')",
            "SELECT pg_walfile_name(pg_current_wal_lsn())"
        );
        await ArchiveAsync(Lost, "00000001", "gz");
        await RunAsync(Lost, "INSERT INTO orders VALUES (3, 'third')");
        await Servers.KillAsync(Lost, Cancellation);
        Directory.CreateDirectory(_home["tail"]);
        File.Copy(Path.Combine(WalOf(Lost), last), _home[$"tail/{last}.partial"]);

        var run = await _terminal.RecoverAsync([.. Options(_home["archive"]), "--from", _home["tail"], "--yes"]);

        Expect(run, 3, "The last commit that was read is from 20");
        Assert.Equal("39 lost second third", await ReadShopAsync());
        Expect(await RecoverAsync("s3://backups/pgbackrest/archive/shop"), 1, "remote", "--restore-command");
    }

    [Fact]
    public async Task Wal_WithAGapBetweenTwoDirectories_DoesNotEndAsASuccess()
    {
        const string Segment = "SELECT pg_walfile_name(pg_current_wal_lsn())";
        await _lab.Servers.SplitAsync(Kept);
        var gap = await RunAsync(Lost, Order, Switch, "INSERT INTO orders VALUES (2, 'second')", Segment);
        var last = await RunAsync(Lost, Switch, "INSERT INTO orders VALUES (3, 'third')", Segment);
        await Servers.KillAsync(Lost, Cancellation);
        File.Delete(Path.Combine(WalOf(Lost), gap));
        Directory.CreateDirectory(_home["tail"]);
        File.Move(Path.Combine(WalOf(Lost), last), _home[$"tail/{last}"]);

        var run = await _terminal.RecoverAsync([.. Options(WalOf(Lost)), "--from", _home["tail"], "--yes"]);

        Expect(run, 3, "Some of the WAL was not used", gap);
        Assert.DoesNotContain("Nothing is held back", run.Out, StringComparison.Ordinal);
        Assert.Equal("39 lost", await ReadShopAsync());
    }

    [Fact]
    public async Task Wal_OfTwoBranchesOfOneTimeline_IsNotJoined()
    {
        await _lab.Servers.CatchUpAsync(Lost, Kept);
        await Servers.LoseStandbySignalAsync(Kept);
        await RunAsync(Lost, Order);
        await Servers.KillAsync(Lost, Cancellation);
        await RunAsync(Kept, "INSERT INTO orders VALUES (2, 'kept')", "INSERT INTO t SELECT generate_series(1, 900)");

        await _terminal.RecoverAsync([.. Options(WalOf(Kept)), "--from", WalOf(Lost), .. FirstTimeline, "--yes"]);

        Assert.Equal("39 kept lost", await ReadShopAsync());
    }

    [Fact]
    public async Task Archive_WhoseLastFileIsCutOff_ProvesNothing()
    {
        await _lab.Servers.SplitAsync(Kept);
        var segment = await RunAsync(Lost, Switch, Order, "SELECT pg_walfile_name(pg_current_wal_lsn())");
        await Servers.KillAsync(Lost, Cancellation);
        await ArchiveAsync(Lost, "00000001", "gz");
        var file = Directory.GetFiles(_home["archive"], $"{segment}*", SearchOption.AllDirectories).Single();
        await File.WriteAllBytesAsync(file, (await File.ReadAllBytesAsync(file, Cancellation))[..40], Cancellation);

        var run = await RecoverAsync(_home["archive"]);

        Expect(run, 1, "could not be merged", "may have lost rows", "damaged or cut off");
    }

    [Fact]
    public async Task Wal_WithDamageWithinItsLastFile_ProvesNothing_ButOldBytesAfterItsEndAreHarmless()
    {
        const string Offset = "SELECT file_offset FROM pg_walfile_name_offset(pg_current_wal_insert_lsn())";
        await _lab.Servers.SplitAsync(Kept);
        var first = int.Parse(await RunAsync(Lost, Offset), CultureInfo.InvariantCulture);
        var segment = await RunAsync(Lost, Order, "SELECT pg_walfile_name(pg_current_wal_lsn())");
        await Servers.KillAsync(Lost, Cancellation);
        var file = Path.Combine(WalOf(Lost), segment);
        var content = await File.ReadAllBytesAsync(file, Cancellation);
        content[first + 4] ^= 1;
        await File.WriteAllBytesAsync(file, content, Cancellation);

        Expect(await RecoverAsync(WalOf(Lost)), 1, "may have lost rows", "damaged or cut off");

        content[first + 4] ^= 1;
        // The last record may end with zeros.
        content.AsSpan(content.AsSpan().LastIndexOfAnyExcept((byte)0) + 32).Fill(0x55);
        await File.WriteAllBytesAsync(file, content, Cancellation);
        var run = await RecoverAsync(WalOf(Lost));
        Assert.DoesNotContain("damaged", run.Out + run.Error, StringComparison.Ordinal);
        Assert.Equal("39 lost", await ReadShopAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Wal_ThatContinuesThatOfThePrimary_IsNeverCalledEmpty()
    {
        await _lab.Servers.CatchUpAsync(Lost, Kept);
        await Servers.StopAsync(Lost, Cancellation);
        await Servers.StopAsync(Kept, Cancellation);
        var (lost, kept) = (Servers.Instances[Lost - 1].DataDirectory, Servers.Instances[Kept - 1].DataDirectory);
        await new RejoinedServer(Servers).ShellAsync(
            $"mkdir own && cp {kept}/postgresql.conf own && rm -r {kept} && cp -a {lost} {kept} && cp own/* {kept}"
        );
        await Servers.StartAsync(Lost, Cancellation);
        await RunAsync(Lost, Order);
        await Servers.KillAsync(Lost, Cancellation);
        await Servers.StartAsync(Kept, Cancellation);

        Assert.DoesNotContain("No lost rows", (await RecoverAsync(WalOf(Lost))).Error, StringComparison.Ordinal);
        await RunAsync(Kept, "CHECKPOINT");
        await RecoverAsync(WalOf(Lost), FirstTimeline);

        Assert.Equal("39 lost", await ReadShopAsync());
    }

    [Fact]
    public async Task Wal_OfACloneWithoutTheFileOfItsFork_IsNotTakenForThatOfTheOldPrimary()
    {
        await _lab.Servers.CatchUpAsync(Lost, Kept);
        await Servers.LoseStandbySignalAsync(Kept);
        var forked = await RunAsync(Lost, "SELECT pg_walfile_name(pg_current_wal_lsn())");
        await RunAsync(Lost, Switch, "INSERT INTO t VALUES (4)", Switch, Order);
        await Servers.KillAsync(Lost, Cancellation);
        foreach (var file in Directory.GetFiles(WalOf(Lost), "0*"))
        {
            if (string.CompareOrdinal(Path.GetFileName(file), forked) <= 0)
                File.Delete(file);
        }
        await RunAsync(Kept, "INSERT INTO orders VALUES (2, 'kept')", Switch, "INSERT INTO t VALUES (3)");
        await PromoteAgainAsync();

        Expect(await RecoverAsync(WalOf(Lost)), 1, "as that of a clone does");

        Assert.Equal("40 kept", await ReadShopAsync());
    }

    [Fact]
    public async Task Wal_ThatForksBeforeTheTimelinesDo_IsComparedWithThePrimary()
    {
        await _lab.Servers.CatchUpAsync(Lost, Kept);
        await Servers.LoseStandbySignalAsync(Kept);
        await RunAsync(Lost, Order);
        await Servers.KillAsync(Lost, Cancellation);
        await RunAsync(Kept, "INSERT INTO orders VALUES (2, 'kept')", Switch, "INSERT INTO t VALUES (3)");
        await PromoteAgainAsync();

        Expect(await RecoverAsync(WalOf(Lost), FirstTimeline), 3, "1 transaction is back");

        Assert.Equal("39 kept lost", await ReadShopAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task ShorterCopy_ThatCanApplyMore_IsMergedBeforeTheLongerOne()
    {
        // The decoder finds a rewritten table only by its first file.
        await RunAsync(Lost, "VACUUM FULL orders");
        await _lab.Servers.SplitAsync(Kept);
        await RunAsync(Lost, Order, "INSERT INTO orders VALUES (3, 'second')");
        var primary = WalEvidenceLab.Settings(Servers, Kept) with { User = LabCluster.SuperuserRole };
        Directory.CreateDirectory(_home["archive"]);
        await new WalDirectory(WalOf(Lost)).ExportAsync(
            primary,
            () => _home["archive/rows"],
            TimeProvider.System,
            Cancellation
        );
        await RunAsync(Lost, "INSERT INTO t VALUES (77)");
        await Servers.KillAsync(Lost, Cancellation);
        await ArchiveAsync(Lost, "00000001", "gz");
        await RunAsync(Kept, "VACUUM FULL orders");

        Expect(await RecoverAsync(_home["archive"]), 3, "A longer copy follows", "3 transactions are back");

        Assert.Equal("39 lost second", await ReadShopAsync());
        Assert.Equal("1", await RunAsync(Kept, "SELECT count(*) FROM t WHERE t::text = '(77)'"));
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("VACUUM FULL", "39 kept lost")]
    [InlineData("ALTER TABLE orders ALTER id TYPE int8", "40 kept")]
    public async Task Wal_OfTablesThatThePrimaryHasRewritten_YieldsRowsIfTheirLayoutIsTheSame(string sql, string shop)
    {
        const string Long = "(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 400) AS n)";
        await RunAsync(Lost, "ALTER TABLE orders ADD letter text");
        await _lab.Servers.SplitAsync(Kept);
        await RunAsync(Lost, $"{Order}; UPDATE orders SET letter = {Long}", "ANALYZE products");
        await Servers.KillAsync(Lost, Cancellation);
        await RunAsync(Kept, "INSERT INTO orders VALUES (2, 'kept')", sql);

        await RecoverAsync(WalOf(Lost));

        Assert.Equal(shop, await ReadShopAsync());
        Assert.Equal(
            "",
            await RunAsync(Kept, $"SELECT note FROM orders WHERE id = 1 AND letter IS DISTINCT FROM {Long}")
        );
    }

    [Fact]
    public async Task Archive_WithFilesOfAnUnknownKind_ProvesNothing()
    {
        await _lab.Servers.SplitAsync(Kept);
        await RunAsync(Lost, Order, Switch);
        await ArchiveAsync(Kept, "00000002", "gz");
        await ArchiveAsync(Lost, "00000001", "gz");
        foreach (var file in Directory.GetFiles(_home["archive"], "00000001*.gz", SearchOption.AllDirectories))
            File.Move(file, $"{file}.gpg");

        Expect(await RecoverAsync(_home["archive"]), 1, "may have lost rows", ".gz.gpg");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Wal_OfATableThatAMigrationHasRetired_AsksWhereItsRowsGo()
    {
        await _lab.Servers.SplitAsync(Kept);
        await RunAsync(Lost, Order);
        await Servers.KillAsync(Lost, Cancellation);
        await RunAsync(
            Kept,
            "CREATE TABLE copy (LIKE orders INCLUDING ALL)",
            "ALTER TABLE orders RENAME TO retired; ALTER TABLE copy RENAME TO orders",
            "ALTER TABLE products RENAME TO goods; CREATE VIEW products AS TABLE goods",
            "INSERT INTO orders VALUES (2, 'kept')"
        );

        Expect(await RecoverAsync(WalOf(Lost)), 3, "may have replaced", "into public.orders");
        Assert.Equal("40 kept", await ReadShopAsync());
        Expect(await _terminal.RecoverAsync(Options(WalOf(Lost)), "1", "y"), 3, "1 transaction is back");
        Assert.Equal("39 kept lost", await ReadShopAsync());
        Assert.Equal("0", await RunAsync(Kept, "SELECT count(*) FROM retired"));

        Expect(await _terminal.RecoverAsync([.. Options(WalOf(Lost)), "--undo", "--yes"]), 0);
        Assert.Equal("40 kept", await ReadShopAsync());
    }

    async Task PromoteAgainAsync()
    {
        await Servers.StopAsync(Kept, Cancellation);
        await new RejoinedServer(Servers).ShellAsync(
            $"touch {Servers.Instances[Kept - 1].DataDirectory}/standby.signal"
        );
        await Servers.StartAsync(Kept, Cancellation);
        await Servers.PromoteAsync(Kept, Cancellation);
    }

    async Task ArchiveAsync(int server, string timeline, string suffix)
    {
        foreach (var file in new DirectoryInfo(WalOf(server)).GetFiles($"{timeline}*"))
        {
            var root = Directory.CreateDirectory(_home["archive"]);
            if (file.Extension is ".history")
                file.CopyTo(Path.Combine(root.FullName, file.Name));
            if (file.Name.Length != 24)
                continue;
            var part = root.CreateSubdirectory(file.Name[..16]);
            using var source = file.OpenRead();
            using var target = File.Create($"{part.FullName}/{file.Name}-{new string('a', 40)}.{suffix}");
            await CompressAsync(source, target, suffix);
        }
    }

    static async Task CompressAsync(Stream source, Stream target, string suffix)
    {
        if (suffix is not ("gz" or "zst"))
        {
            var program = new Command(suffix is "bz2" ? "bzip2" : suffix).WithArguments(["-1", "-c"]);
            await (source | program | target).ExecuteAsync(Cancellation);
            return;
        }
        await using Stream packed = suffix is "gz"
            ? new GZipStream(target, CompressionLevel.Fastest)
            : new ZstdSharp.CompressionStream(target);
        await source.CopyToAsync(packed, Cancellation);
    }

    string WalOf(int server) => Path.Combine(Servers.Instances[server - 1].DataDirectory, "pg_wal");

    string[] Options(string from) =>
        ["--from", from, "--primary", $"host=127.0.0.1 port={Servers.Instances[Kept - 1].RealPort}"];

    Task<CliRun> RecoverAsync(string from, params string[] more) =>
        _terminal.RecoverAsync([.. Options(from), .. more, "--yes"]);

    async Task RecoverWithinAsync(string directory) =>
        await new Command(TestedProgram.Path)
            .WithArguments(["recover", .. Options("."), "--yes"])
            .WithWorkingDirectory(directory)
            .WithEnvironmentVariables(all => all.Set("XDG_STATE_HOME", _home.Path).Set("PGPASSWORD", Servers.Password))
            .WithValidation(CommandResultValidation.None)
            .ExecuteAsync(Cancellation);

    Task<string> RunAsync(int server, params string[] statements) => _lab.RunAsync(server, "postgres", statements);

    Task<string> ReadShopAsync() =>
        RunAsync(Kept, "SELECT min(stock) || ' ' || string_agg(note, ' ' ORDER BY note) FROM products, orders");
}
