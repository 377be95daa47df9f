using Microsoft.Data.Sqlite;
using Primacy.Hosting;
using Primacy.Saving.Copies;
using Primacy.Saving.Downloads;
using Primacy.Tests.Cli;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary><c>primacy divergence --export</c> with a service whose servers are gone.</summary>
public sealed class ExportDownloadTests : IAsyncLifetime
{
    readonly TemporaryDirectory _directory = new();
    WatchHost _host = null!;

    public async ValueTask InitializeAsync()
    {
        Write("approve", "a-token-that-may-approve");
        Write("mute", "a-token-that-may-only-mute");
        Write(
            "primacy.yaml",
            """
            listen: 127.0.0.1:0
            state: state
            web: { tokens: [{ name: anna, file: approve }, { name: bert, file: mute, may: mute }] }
            clusters: [{ name: orders, host: 127.0.0.1, port: 1 }]
            """
        );
        _host = await TestService.StartAsync(_directory["primacy.yaml"]);
        await Eventually.Holds(() => _host.Feed.Newest.ContainsKey("orders"), "the cluster is checked");
    }

    public async ValueTask DisposeAsync()
    {
        await _host.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task Download_HasTheFinishedDirectoriesOfItsClusterOnly()
    {
        string[] files = ["branches/db1-1/manifest.json", $"rows/db1-T/shop/{new string('x', 200)}.sql"];
        foreach (var file in files.Append("rows/db1-U.partial/shop/cut.sql"))
            Write($"state/{file.Insert(file.IndexOf('/'), "/orders")}", file);
        Write("state/rows/stock/db1-T/shop/other.sql", "of another cluster");

        var run = await DownloadAsync("approve");

        Assert.Contains($"fetched {_directory["export/rows/db1-T"]}", run.Error, StringComparison.Ordinal);
        var fetched = Directory.GetFiles(_directory["export"], "*", SearchOption.AllDirectories).Order().ToArray();
        Assert.Equal(files.Select(file => _directory[$"export/{file}"]), fetched);
        Assert.Equal(files, fetched.Select(File.ReadAllText));
        Assert.True(
            OperatingSystem.IsWindows()
                || File.GetUnixFileMode(_directory["export"]) == Primacy.Files.PrivateDirectory.Mode
        );
        Assert.Contains("already exists", (await DownloadAsync("approve")).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Download_AuditLogCannotBeWritten_HasTheRows()
    {
        Write("state/rows/orders/db1-T/t.jsonl", "rows");
        await using var journal = new SqliteConnection($"Data Source={_directory["state/primacy.db"]};Pooling=False");
        await journal.OpenAsync(TestContext.Current.CancellationToken);
        await using var command = journal.CreateCommand();
        command.CommandText = "CREATE TRIGGER full BEFORE INSERT ON audit BEGIN SELECT RAISE(FAIL, 'full'); END";
        await command.ExecuteNonQueryAsync(TestContext.Current.CancellationToken);

        var run = await DownloadAsync("approve");

        Assert.True(File.Exists(_directory["export/rows/db1-T/t.jsonl"]), run.Error);
    }

    [Fact]
    public async Task Download_SeveralExports_PointsToTheNewestMergeScripts()
    {
        foreach (var (name, day) in ((string, int)[])[("db1-T", 1), ("db2-U", 3), ("db3-V", 2)])
        {
            var script = $"state/rows/orders/{name}/shop/merge.db1.sql";
            Write(script, "-- Carries the transactions of db1");
            Write($"state/rows/orders/{name}/shop/merge.a_table.db1.sql", "DELETE FROM merge.a_table");
            var at = new DateTimeOffset(2026, 3, day, 0, 0, 0, TimeSpan.Zero);
            new ExportSummary(at, [new("db1", $"0/{day}", 1, [])], []).Write(_directory[$"state/rows/orders/{name}"]);
        }

        var run = await DownloadAsync("approve");

        Assert.Contains(
            $"back:\n  primacy recover --from {_directory["export/rows/db2-U"]} --primary 'host=KEPT_PRIMARY'\n",
            run.Error,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Download_NewerExportsAreMergedOrShorter_AreStaleAndNotPointedTo()
    {
        (string, string, int)[] exports = [("whole", "0/2", 9), ("part", "0/2", 4), ("merged", "0/1", 1)];
        foreach (var (name, fork, commits) in exports)
        {
            Write($"state/rows/orders/{name}/shop/merge.db1.sql", "-- Carries the transactions of db1");
            var summary = new ExportSummary(default, [new("db1", fork, commits, [])], []) { Merged = name is "merged" };
            summary.Write(_directory[$"state/rows/orders/{name}"]);
        }

        var run = await DownloadAsync("approve");

        Assert.Contains("part, which is stale: It has 4 of the 9", run.Error, StringComparison.Ordinal);
        Assert.Contains("merged, which is stale", run.Error, StringComparison.Ordinal);
        Assert.Contains($"--from {_directory["export/rows/whole"]}", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Download_OneSideWasFenced_PointsOnlyToItsScript()
    {
        SavedSide[] sides = [new("db1", "0/1", 2, []), new("db2", "0/1", 5, [])];
        foreach (var (directory, count) in ((string, int)[])[("rows/orders/db1-T", 1), ("splits/orders/rows-U", 2)])
        {
            foreach (var side in sides[..count])
                Write($"state/{directory}/shop/merge.{side.Instance}.sql", "-- Carries the transactions of one side");
            new ExportSummary(default, sides[..count], []).Write(_directory[$"state/{directory}"]);
        }

        var run = await DownloadAsync("approve");

        Assert.Contains($"--from {_directory["export/rows/db1-T"]} ", run.Error, StringComparison.Ordinal);
        Assert.DoesNotContain($"--from {_directory["export/splits"]}", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void Hint_ExportOfBothSides_NamesOnlyTheLosersScriptAndThePrimary()
    {
        Write("export/shop/merge.db1%3A5432.sql", "-- Carries the transactions of db1");
        Write("export/shop/merge.db2%3A5432.sql", "-- Carries the transactions of db2");
        using var error = new StringWriter();

        new Primacy.Cli.MergeHint(("db3", 5433), "db2:5432").Print(error, _directory["export"]);

        Assert.Matches("--side '?db1:5432'? --primary 'host=.*db3.* port=5433'", $"{error}");
        Assert.DoesNotContain("db2:5432", $"{error}", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("mute", "approve")]
    [InlineData("approve", "no rows or WAL of orders are saved")]
    public async Task Download_DeniedOrEmpty_LeavesNoDirectory(string token, string message)
    {
        var run = await DownloadAsync(token);

        Assert.NotEqual(0, run.Exit);
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
        Assert.Empty(Directory.GetDirectories(_directory.Path, "export*"));
    }

    [Theory]
    [InlineData(long.MaxValue, "delete other files on that disk, or enlarge it.")]
    [InlineData(64 << 20, "run 'primacy prune orders --force'. For more space, raise 'maxMiB' under 'splits'.")]
    public async Task SavedData_LargerThanTheFreeSpaceOrTheBudget_IsReported(long budget, string advice)
    {
        var saved = new SavedData(
            _directory["state"],
            new(_directory["state"], new() { BytesMax = budget }, TimeProvider.System),
            null!,
            null!,
            null!,
            null!,
            null!,
            null!,
            TimeProvider.System
        );
        Assert.Null(saved.FindShortage("orders"));

        Write("state/branches/orders/db1-1/sparse", "");
        await using (var file = File.OpenWrite(_directory["state/branches/orders/db1-1/sparse"]))
            file.SetLength(Math.Min(budget, 2 * new DriveInfo(_directory.Path).TotalSize));

        Assert.EndsWith(advice, saved.FindShortage("orders"), StringComparison.Ordinal);
    }

    Task<CliRun> DownloadAsync(string token) =>
        CliRun.Of([
            "divergence",
            "orders",
            "--export",
            _directory["export"],
            "--url",
            $"{_host.Address}",
            "--token-file",
            _directory[token],
        ]);

    void Write(string name, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(_directory[name])!);
        File.WriteAllText(_directory[name], text);
    }
}
