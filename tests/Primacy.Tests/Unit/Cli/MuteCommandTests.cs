using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Tests.Repair;
using Primacy.Tests.Storage;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary>Commands that change state, against the real endpoints.</summary>
public sealed partial class MuteCommandTests : IAsyncLifetime
{
    readonly TemporaryDirectory _directory = new();
    WebServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await WebServer.Start(null, "orders");
        _server.Access = WebServer.Tokens;
        _server.History =
        [
            TestIncidents.Firing("orders", 1),
            TestIncidents.Firing("stock", 1),
            TestIncidents.Firing("stock", 2),
        ];
        await File.WriteAllTextAsync(
            _directory["token"],
            $"{WebServer.Token}\n",
            TestContext.Current.CancellationToken
        );
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    public async Task Silence_IsAddedListedAndExpired()
    {
        var added = await Call(
            "silence",
            "add",
            "cluster=~\"ord.*\"",
            "severity!=info",
            "--for",
            "2h",
            "-m",
            "a switch"
        );
        var id = added.Out.Split(' ')[0];
        Assert.Equal((0, ""), (added.Exit, added.Error));
        Assert.Matches(@"^[0-9a-f-]{36} until \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC\n$", added.Out);

        Golden.Verify("silence-list", Plain((await Call("silence", "list")).Out));
        Golden.Verify("silence-list-json", Plain((await Call("silence", "list", "-o", "json")).Out));
        Golden.Verify("incidents-muted", Plain((await Call("incidents")).Out));
        var ended = await Call("silence", "expire", id, "-m", "done");
        Assert.Equal((0, $"{id} has ended\n", ""), (ended.Exit, ended.Out, ended.Error));
        Assert.Equal("No silences.\n", (await Call("silence", "list")).Out);
        Assert.Contains("expired", (await Call("silence", "list", "--all")).Out, StringComparison.Ordinal);
        Assert.Equal("done", _server.Acts.ReadAudit(null, 1)[0].Reason);
    }

    [Fact]
    public async Task Ack_AcceptsClusterOrIncidentKey()
    {
        var acknowledged = await Call("ack", "orders", "--for", "1h", "-m", "investigating");
        Assert.Equal((0, ""), (acknowledged.Exit, acknowledged.Error));
        Assert.StartsWith(
            "orders/multiple-primaries/1 is acknowledged by anna until ",
            acknowledged.Out,
            StringComparison.Ordinal
        );
        var undone = await Call("ack", "orders", "--undo");
        Assert.Equal("orders/multiple-primaries/1 is no longer acknowledged\n", undone.Out);

        var one = await Call("ack", "stock/multiple-primaries/2", "--for", "1h", "-m", "investigating");
        Assert.Equal(0, one.Exit);
        Assert.Equal(
            "primacy: cluster 'none' has no open incident\n",
            (await Call("ack", "none", "--for", "1h", "-m", "x")).Error
        );
    }

    [Fact]
    public async Task Ack_OfCluster_CoversItsOpenIncidents()
    {
        var split = TestIncidents.Firing("stock", 1);
        _server.History =
        [
            split,
            split with
            {
                Key = "stock/replication-broken/2",
                Verdict = split.Verdict with { Code = VerdictCode.ReplicationBroken },
            },
        ];

        var several = await Call("ack", "stock", "--for", "1h", "-m", "investigating");

        Assert.Equal((0, ""), (several.Exit, several.Error));
        Assert.Contains("stock/multiple-primaries/1 is acknowledged by anna", several.Out, StringComparison.Ordinal);
        Assert.Contains("stock/replication-broken/2 is acknowledged by anna", several.Out, StringComparison.Ordinal);
        Assert.Equal(2, _server.Acts.Mutes.Acknowledgements.Count);
        var undone = await Call("ack", "stock", "--undo");
        Assert.Equal(2, undone.Out.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length);
        Assert.Equal(
            "primacy: cluster 'stock' has no acknowledged incident\n",
            (await Call("ack", "stock", "--undo")).Error
        );
    }

    [Fact]
    public async Task Silence_WithNameOfCluster_MutesAndExpiresWithoutAnId()
    {
        _server.Feed.Publish(SplitSnapshots.At(TestIncidents.Start));
        var added = await Call("silence", "add", "orders", "severity=critical", "--for", "2h", "-m", "a switch");
        Assert.Equal((0, ""), (added.Exit, added.Error));
        Assert.Contains("cluster=\"orders\"", (await Call("silence", "list")).Out, StringComparison.Ordinal);

        var ended = await Call("silence", "expire", "orders", "-m", "done");
        Assert.Equal((0, ""), (ended.Exit, ended.Error));
        Assert.Equal("No silences.\n", (await Call("silence", "list")).Out);

        var misspelled = await Call("silence", "add", "order", "--for", "2h", "-m", "a switch");
        Assert.Equal(1, misspelled.Exit);
        Assert.Contains("There is no cluster 'order'", misspelled.Error, StringComparison.Ordinal);
        Assert.Equal("No silences.\n", (await Call("silence", "list")).Out);
    }

    [Fact]
    public async Task Maintenance_IsAddedListedAndEnded()
    {
        var added = await Call("maintenance", "add", "orders", "--for", "90m", "-m", "minor upgrade");
        var id = added.Out.Split(' ')[0];

        Assert.Equal((0, ""), (added.Exit, added.Error));
        Golden.Verify("maintenance-list", Plain((await Call("maintenance", "list")).Out));
        Assert.Equal($"{id} has ended\n", (await Call("maintenance", "end", "orders")).Out);
        Assert.Equal("No maintenance windows.\n", (await Call("maintenance", "list")).Out);
    }

    [Fact]
    public async Task Change_WithoutPermission_PrintsReason()
    {
        await File.WriteAllTextAsync(_directory["other"], "nonsense", TestContext.Current.CancellationToken);
        var wrong = await CliRun.Of([.. Silence, "--url", _server.Url, "--token-file", _directory["other"]]);
        var none = await CliRun.Of([.. Silence, "--url", _server.Url]);
        var missing = await CliRun.Of([.. Silence, "--url", _server.Url, "--token-file", _directory["none"]]);

        Assert.Equal(
            $"""
            primacy: Unknown token. See {_server.Url}docs/guides/access.
            primacy: to send a token, use --token-file FILE or set PRIMACY_TOKEN_FILE

            """,
            wrong.Error
        );
        Assert.Equal(1, wrong.Exit);
        Assert.Equal(1, none.Exit);
        Assert.StartsWith("primacy: This action requires a login", none.Error, StringComparison.Ordinal);
        Assert.Equal(1, missing.Exit);
        Assert.Contains(_directory["…"], missing.Error, StringComparison.Ordinal);
        _server.Access = Primacy.Web.Access.AccessOptions.None;
        Assert.StartsWith("primacy: Changes are disabled", (await Call(Silence)).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Request_RejectedByService_PrintsItsError()
    {
        var run = await Call("silence", "add", "cluster=", "--for", "1h", "-m", "x");

        Assert.Equal((1, ""), (run.Exit, run.Out));
        Assert.StartsWith("primacy: The matchers also match missing labels", run.Error, StringComparison.Ordinal);
        Assert.Contains(
            "There is no silence 'x'",
            (await Call("silence", "expire", "x")).Error,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("silence", "expire")]
    [InlineData("maintenance", "end")]
    public async Task End_ByClusterWithoutAService_ReportsOneError(string command, string verb)
    {
        var run = await CliRun.Of([command, verb, "orders", "--url", "http://127.0.0.1:1"]);

        Assert.Equal(1, run.Exit);
        Assert.Single(run.Error.Split('\n'), line => line.StartsWith("primacy:", StringComparison.Ordinal));
    }

    static string[] Silence => ["silence", "add", "cluster=orders", "--for", "1h", "-m", "x"];

    Task<CliRun> Call(params string[] arguments) =>
        CliRun.Of([.. arguments, "--url", _server.Url, "--token-file", _directory["token"]]);

    /// <summary>Replaces IDs and times by placeholders of the same width, since columns are aligned.</summary>
    static string Plain(string output)
    {
        var ids = Id().Replace(output, "0f8fad5b-d9cb-469f-a165-70867728950e");
        return Time().Replace(ids, "TIME");
    }

    [GeneratedRegex("[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")]
    private static partial Regex Id();

    [GeneratedRegex(@"\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(\.\d+\+00:00)?")]
    private static partial Regex Time();
}
