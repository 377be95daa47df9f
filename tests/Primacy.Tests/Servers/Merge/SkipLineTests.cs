using System.Text.RegularExpressions;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>The line "skip" in a file of decisions. The loss has an order, and a deletion of all customers.</summary>
public sealed class SkipLineTests : IAsyncLifetime
{
    const string Database = "postgres";

    const string Shop = """
        CREATE TABLE customers (id int PRIMARY KEY);
        CREATE TABLE orders (id int PRIMARY KEY);
        INSERT INTO customers SELECT generate_series(1, 5)
        """;

    readonly TemporaryDirectory _home = new();
    MergeLab _lab = null!;
    Terminal _terminal = null!;
    string _order = "";
    string _deletion = "";
    string _time = "";

    public async ValueTask InitializeAsync()
    {
        _lab = new(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        _terminal = new(new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = _lab.Servers.Lab.Password });
        await _lab.Servers.RunAsync(Lost, Shop, "CHECKPOINT");
        await _lab.Servers.SplitAsync(Kept);
        _order = await _lab.RunAsync(Lost, Database, "SELECT txid_current(); INSERT INTO orders VALUES (1)");
        _deletion = await _lab.RunAsync(Lost, Database, "SELECT txid_current(); DELETE FROM customers");
        await _lab.ExportAsync();
        var report = await RunAsync(["--skip", _deletion, "--output", "html"]);
        _time = Assert.Single(Regex.Matches(report.Out, $@"skip {_deletion} at ([\d.]+)")).Groups[1].Value;
    }

    public async ValueTask DisposeAsync()
    {
        await _lab.DisposeAsync();
        _home.Dispose();
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("skip ID at TIME")]
    [InlineData("Skip\tID AT 'TIME' # the mistake")]
    public async Task Skip_OutlastsTheLossOfItsMerge_UntilItIsCancelled(string line)
    {
        Expect(await RunAsync([.. Decide(line), "--yes"]), 0, "1 transaction is skipped");
        await LoseMergeAsync();
        Expect(await RunAsync(["--yes"]), 0);
        Assert.Equal("5 customers, 1 orders", await CountAsync());

        await LoseMergeAsync();
        Expect(await RunAsync(["--yes", "--skip", "none"]), 0);
        Expect(await RunAsync(["--yes", "--undo"]), 0);
        Expect(await RunAsync(["--yes"]), 0);
        Assert.Equal("0 customers, 1 orders", await CountAsync());
    }

    [Fact]
    public async Task Skip_ThatIsMalformedOrDeclined_ChangesNothing()
    {
        string[] malformed =
        [
            "skip ID",
            "skip ID at 03:00",
            "skip 1,ID at TIME",
            "skip 1-ID at TIME",
            "skip '1 ID' at TIME",
        ];
        foreach (var line in malformed)
            Expect(await RunAsync([.. Decide(line), "--yes"]), 1, "decisions, line 2: skip", "--skip");
        Expect(await RunAsync(Decide("skip ID at TIME"), "n"), 1);
        Assert.Equal("5 customers, 0 orders", await CountAsync());

        Expect(await RunAsync(["--yes"]), 0);
        Assert.Equal("0 customers, 1 orders", await CountAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Skip_WithAWrongIdOrTime_StopsTheMerge()
    {
        Expect(
            await RunAsync([.. Decide("skip ID0 at TIME"), "--yes"]),
            1,
            "line 2: the copy has no",
            $"is {_deletion}"
        );
        Expect(await RunAsync([.. Decide($"skip {_order} at TIME"), "--yes"]), 1, "line 2: it has no effect");
        Expect(await RunAsync([.. Decide("skip ID ID0 at TIME"), "--yes"]), 1, "Correct the ID");
        Expect(await RunAsync([.. Decide("skip ID at 20200101000000.000000"), "--yes"]), 1, $"at {_time}");
        Expect(await RunAsync([.. Decide("skip ID0 at 20200101000000.000000"), "--yes"]), 1, "another loss");
        Expect(await RunAsync([.. Decide("skip ID at TIME", "[postgers]"), "--yes"]), 1, "under [postgres]");
        Expect(await RunAsync(["--answers", .. Decide("skip ID0 at TIME")]), 0);
        Expect(await RunAsync(["--yes"]), 1, "the kept decisions, line 2: the copy has no");
        foreach (var mistyped in (string[])[$"{_time[..^6]}000000", $"1{_time[1..]}"])
        {
            Expect(await RunAsync(["--answers", .. Decide($"skip ID at {mistyped}")]), 0);
            Expect(await RunAsync(["--yes"]), 1, "the kept decisions, line 2: it has no effect", $"at {_time}");
        }
        Assert.Equal("5 customers, 0 orders", await CountAsync());

        Expect(await RunAsync(["--answers", .. Decide("skip ID at 20200101000000.000000")]), 0);
        Expect(await RunAsync([.. Decide("skip ID at TIME\nskip ID0 at 29990101000000.000000"), "--yes"]), 0, "line 3");
        Assert.Equal("5 customers, 1 orders", await CountAsync());
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false, "6 customers, 0 orders")]
    [InlineData(true, "1 customers, 1 orders")]
    public async Task Skip_OfATransactionThatOnlyALongerCopyHas_OutlastsTheMergeOfTheShorterOne(
        bool isMerged,
        string rows
    )
    {
        if (isMerged)
            Expect(await RunAsync(["--yes"]), 0);
        string[] further = isMerged ? [] : ["--skip", _order];
        var later = await _lab.RunAsync(Lost, Database, "SELECT txid_current(); INSERT INTO orders VALUES (2)");
        await _lab.RunAsync(Lost, Database, "INSERT INTO customers VALUES (6)");
        Expect(await RunAsync([.. Decide($"skip ID {later} at TIME"), .. further, "--yes"]), 0);

        Directory.Delete(_lab.FindFile("", ""), recursive: true);
        await _lab.ExportAsync();
        Expect(await RunAsync(["--yes"]), 0);

        Assert.Equal(rows, await CountAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Skip_OfATransactionThatIsAlreadyBack_IsReportedAndNotKept()
    {
        Expect(await RunAsync(["--yes"]), 0);

        Expect(await RunAsync([.. Decide("skip ID at TIME"), "--yes"]), 0, $"has applied transaction {_deletion}");

        Expect(await RunAsync(["--yes", "--undo"]), 0);
        Assert.Equal("5 customers, 0 orders", await CountAsync());
        Expect(await RunAsync(["--yes"]), 0);
        Assert.Equal("0 customers, 1 orders", await CountAsync());
    }

    [Fact]
    public async Task Skip_ThatIsKeptWithoutAHeading_CountsBesideAFile()
    {
        string[] primary = [.. _lab.ListRecoverOptions(Database).SkipWhile(word => word is not "--primary").Take(2)];
        Expect(await _terminal.RecoverAsync([.. primary, "--answers", .. Decide("skip ID at TIME", heading: "")]), 0);

        Expect(await RunAsync([.. Decide("plain orders.id"), "--yes"]), 0);

        Assert.Equal("5 customers, 1 orders", await CountAsync());
    }

    /// <summary>Writes a file with this line, and returns the option that names it.</summary>
    string[] Decide(string line, string heading = $"[{Database}]")
    {
        var filled = line.Replace("ID", _deletion, StringComparison.Ordinal)
            .Replace("TIME", _time, StringComparison.Ordinal);
        File.WriteAllLines(_home["decisions"], [heading, filled]);
        return ["--decisions", _home["decisions"]];
    }

    /// <summary>Leaves the primary as a failover does that loses the merge.</summary>
    Task LoseMergeAsync() => _lab.Servers.RunAsync(Kept, "DROP SCHEMA primacy_merge CASCADE; DELETE FROM orders");

    Task<string> CountAsync() =>
        _lab.RunAsync(
            Kept,
            Database,
            "SELECT format('%s customers, %s orders', count(*), (SELECT count(*) FROM orders)) FROM customers"
        );

    Task<CliRun> RunAsync(string[] options, params string[] answers) =>
        _terminal.RecoverAsync([.. _lab.ListRecoverOptions(Database), .. options], answers);
}
