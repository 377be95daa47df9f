using System.IO.Compression;
using System.Security.Cryptography;
using Primacy.Peers;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Archive;

/// <summary>
/// An archive that only its tool can read. It has three lost transactions, each in a segment of its own. The page that
/// the first one updates has its last image three segments before the fork, which the primary has removed.
/// </summary>
public sealed class RestoreCommandTests : IAsyncLifetime
{
    const string Switch = "SELECT pg_walfile_name(pg_switch_wal())";

    /// <summary>
    /// Answers as WAL-G's wal-fetch does: 74 for a missing file, and 1 for an error or an existing target.
    /// </summary>
    const string WalG = """
        cd "$(dirname "$0")"; echo "$1" >> asked
        [ ! -e "$2" ] || { echo "ERROR: file $2 already exists" >&2; exit 1; }
        [ ! -e "$1.unreachable" ] || { echo "ERROR: RequestError: send request failed" >&2; exit 1; }
        [ -e "store/$1" ] || { echo "ERROR: Archive '$1' does not exist." >&2; exit 74; }
        cp "store/$1" "$2"
        """;

    readonly TemporaryDirectory _home = new();
    readonly List<string> _lost = [];
    MergeLab _lab = null!;
    string _unneeded = "";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    string[] Fetching => ["--restore-command", $"sh {_home["wal-g"]} %f \"%p\""];

    public async ValueTask InitializeAsync()
    {
        _lab = new(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        // The files in pg_wal stand in for an archive.
        await _lab.Servers.Lab.KeepWalAsync();
        await RunAsync(Lost, "CREATE TABLE products (id int PRIMARY KEY, stock int); CREATE TABLE orders (id int)");
        _unneeded = await RunAsync(Lost, Switch);
        await SwitchAsync(4);
        await RunAsync(Lost, "INSERT INTO products VALUES (1, 41)", "CHECKPOINT", "UPDATE products SET stock = 40");
        await SwitchAsync(3);
        await _lab.Servers.SplitAsync(Kept);
        foreach (
            var work in (string[])
                ["UPDATE products SET stock = 39", "INSERT INTO orders VALUES (1)", "INSERT INTO orders VALUES (2)"]
        )
            _lost.Add(await RunAsync(Lost, work, Switch));
        await _lab.Servers.Lab.KillAsync(Lost, Cancellation);
        await RunAsync(Kept, "ALTER SYSTEM SET wal_keep_size = 0", "SELECT pg_reload_conf()");
        await RunAsync(Kept, "INSERT INTO t VALUES (1)", Switch, "CHECKPOINT", "CHECKPOINT");
        Directory.CreateDirectory(_home["store"]);
        var wal = new DirectoryInfo(Path.Combine(_lab.Servers.Lab.Instances[Lost - 1].DataDirectory, "pg_wal"));
        foreach (var file in wal.GetFiles("00000001*").Where(one => string.CompareOrdinal(one.Name, _lost[^1]) <= 0))
            file.CopyTo(_home[$"store/{file.Name}"]);
        await File.WriteAllTextAsync(_home["wal-g"], WalG, Cancellation);

        async Task SwitchAsync(int count)
        {
            for (var i = 0; i < count; i++)
                await RunAsync(Lost, "INSERT INTO t VALUES (1)", Switch);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _lab.DisposeAsync();
        _home.Dispose();
    }

    [Fact]
    public async Task Command_ThatFails_ChangesNothing_AndOtherwiseFetchesOnlyWhatIsNeeded()
    {
        await File.WriteAllTextAsync(_home[$"{_lost[2]}.unreachable"], "", Cancellation);
        Expect(await RecoverAsync(Fetching), 1, "has failed", _lost[2], "send request failed");
        Expect(await RecoverAsync("--restore-command", "cp /nowhere/%f %p"), 1, "has found none", "No such file");
        Expect(await RecoverAsync("--restore-command", "no-such-tool %f %p"), 1, "could not run", "127");
        Expect(
            await RecoverAsync("--restore-command", $"head -c 9 {_home["store"]}/%f > %p"),
            1,
            "has written 9 bytes"
        );
        Expect(await RecoverAsync("--restore-command", "cp %f"), 1, "requires %f", "%p");
        Assert.Equal("40 0", await ReadShopAsync());
        File.Delete(_home[$"{_lost[2]}.unreachable"]);
        File.Delete(_home["asked"]);

        var run = await RecoverAsync(Fetching);

        Expect(run, 3, "3 transactions are back", "Nothing is held back", "--restore-command COMMAND");
        Assert.Equal("39 2", await ReadShopAsync());
        var asked = await File.ReadAllLinesAsync(_home["asked"], Cancellation);
        // Only the first file that was found is fetched again, as a check of the connection.
        Assert.Distinct(asked.Where(name => name != _lost[0] && File.Exists(_home[$"store/{name}"])));
        Assert.DoesNotContain(_unneeded, asked);
    }

    /// <summary>Like barman-wal-restore with -p, it has one exit code for a missing file and for a failure.</summary>
    [Fact]
    public async Task Command_ThatLosesItsConnection_AppliesAllOrNothing()
    {
        Expect(await RecoverAsync(FailFor(requests: 1000)), 1, "no longer", _lost[0]);
        Assert.Equal("40 0", await ReadShopAsync());

        // The outage begins with the last file, so no gap shows it.
        File.Delete(_home["failed"]);
        Expect(await RecoverAsync(FailFor(requests: 1)), 3, "3 transactions are back");
        Assert.Equal("39 2", await ReadShopAsync());

        string[] FailFor(int requests) =>
            [
                "--restore-command",
                $"cd {_home.Path}; if [ %f = {_lost[2]} ] || [ -e failed ]; then echo >> failed; "
                    + $"[ $(wc -l < failed) -gt {requests} ] || exit 2; fi; cp store/%f %p 2>/dev/null || exit 2",
            ];
    }

    [Fact]
    public async Task Command_ThatLeavesAnEmptyFileForAMissingOne_DoesNotHideAGap()
    {
        string[] barman = ["--restore-command", $"cat {_home["store"]}/%f > %p"];
        File.Move(_home[$"store/{_lost[1]}"], _home[_lost[1]]);
        Expect(await RecoverAsync([.. barman, "--dry-run"]), 3, "may be incomplete", $"lacks the file {_lost[1]}");
        File.Move(_home[_lost[1]], _home[$"store/{_lost[1]}"]);

        Expect(await RecoverAsync(barman), 3, "Nothing is held back");
        Assert.Equal("39 2", await ReadShopAsync());

        await File.WriteAllTextAsync(_home[$"store/{_lost[2][..22]}F0"], "", Cancellation);
        Expect(await RecoverAsync("--from", _home["store"]), 3, "Nothing is held back");
    }

    [Fact]
    public async Task Archive_AfterAFurtherPromotion_NamesTheEarlierBranch_AndFetchesItOnRequest()
    {
        var lab = _lab.Servers.Lab;
        await lab.StopAsync(Kept, Cancellation);
        var signal = Path.Combine(lab.Instances[Kept - 1].DataDirectory, "standby.signal");
        await File.WriteAllTextAsync(signal, "", Cancellation);
        await lab.StartAsync(Kept, Cancellation);
        await RunAsync(Kept, "SELECT pg_promote()::text");

        var first = await RecoverAsync([.. Fetching, "--dry-run"]);

        Assert.Contains("--side timeline-1", first.Error, StringComparison.Ordinal);
        Expect(await RecoverAsync([.. Fetching, "--side", "timeline-1"]), 3, "3 transactions are back");
        Assert.Equal("39 2", await ReadShopAsync());
    }

    [Fact]
    public async Task Archive_InAnUnknownCompressionOrEncryption_IsNeitherEmptyNorDamaged()
    {
        foreach (var suffix in (string[])[".br", ".lz4", ""])
        {
            var archive = Directory.CreateDirectory(_home[$"packed{suffix}/wal_005"]);
            foreach (var name in _lost)
            {
                await using var file = File.Create(Path.Combine(archive.FullName, name + suffix));
                await using Stream target = suffix is ".br" ? new BrotliStream(file, CompressionLevel.Fastest) : file;
                byte[] content = suffix is ".br"
                    ? await File.ReadAllBytesAsync(_home[$"store/{name}"], Cancellation)
                    : [.. SHA512.HashData([1]), .. SHA512.HashData([2])];
                await target.WriteAsync(content, Cancellation);
            }

            var run = await RecoverAsync("--from", archive.Parent!.FullName, "--dry-run");

            Expect(run, 1, "probably encrypted, or in a compression", "--restore-command");
            Assert.DoesNotMatch("damaged|no saved WAL", run.Out + run.Error);
        }
    }

    Task<CliRun> RecoverAsync(params string[] options) =>
        new Terminal(
            new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = _lab.Servers.Lab.Password }
        ).RecoverAsync([
            .. options,
            "--primary",
            $"host=127.0.0.1 port={_lab.Servers.Lab.Instances[Kept - 1].RealPort}",
            "--yes",
        ]);

    Task<string> RunAsync(int server, params string[] statements) => _lab.RunAsync(server, "postgres", statements);

    Task<string> ReadShopAsync() =>
        RunAsync(Kept, "SELECT stock || ' ' || (SELECT count(*) FROM orders) FROM products");
}
