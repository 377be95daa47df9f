using System.Net;
using System.Text.RegularExpressions;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Time.Testing;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Storage;
using Primacy.Tests.Storage;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The plan on the cluster's page, and its approval without JavaScript.</summary>
public sealed partial class PlanPageTests : IAsyncLifetime
{
    readonly FakeTimeProvider _time = new(TestIncidents.Start);
    WebServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await WebServer.StartWith(StubFencing.Add, _time);
        _server.Access = WebServer.Tokens;
        Allow(RepairMode.Propose);
        _server.Feed.Publish(SplitSnapshots.At(TestIncidents.Start));
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task ClusterPage_SplitCluster_ShowsPlan()
    {
        var page = await PlanOnPageAsync("Keep db2, stop db1");

        Assert.Contains("2 client transactions", page, StringComparison.Ordinal);
        Assert.Contains("3. fence (pod)", page, StringComparison.Ordinal);
        Assert.Contains("href=\"/plan?cluster=orders\"", page, StringComparison.Ordinal);
        Assert.DoesNotContain("<form", page, StringComparison.Ordinal);
    }

    [Fact]
    public async Task ClusterPage_NoRepairPossible_ShowsReason()
    {
        Allow(RepairMode.Observe);
        Assert.Contains("repair: observe", await PlanOnPageAsync("Keep db2, stop"), StringComparison.Ordinal);
        Assert.DoesNotContain("/plan?cluster", await PlanOnPageAsync("Keep db2, stop"), StringComparison.Ordinal);

        _server.Feed.Publish(SplitSnapshots.At(TestIncidents.Start, members: 2));
        var open = await PlanOnPageAsync("undecidable");
        Assert.Contains("clients have committed on both sides", open, StringComparison.Ordinal);
        Assert.Contains("href=\"/plan?cluster=orders&amp;keep=db2\"", open, StringComparison.Ordinal);
        _server.Feed.Publish(Primacy.Tests.Cli.CheckedClusters.Healthy());
        Assert.Equal("", Section((await GetAsync("/clusters/orders")).Text));
    }

    [Fact]
    public async Task PlanPage_JournalUnreadable_IsUnavailable()
    {
        await using var file = new SqliteConnection($"Data Source={_server.Journal.File.Path};Pooling=False");
        await file.OpenAsync(TestContext.Current.CancellationToken);
        file.Execute("DROP TABLE repair");

        var (status, text) = await GetAsync("/plan?cluster=orders");

        Assert.Equal(HttpStatusCode.ServiceUnavailable, status);
        Assert.Contains("cannot be used", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task PlanPage_FormSubmitted_StartsRun()
    {
        Assert.Equal(HttpStatusCode.Unauthorized, (await GetAsync("/plan?cluster=orders", token: null)).Status);
        Assert.Equal(HttpStatusCode.NotFound, (await GetAsync("/plan?cluster=none")).Status);
        var (_, form) = await GetAsync("/plan?cluster=orders");
        var fields = Fields(form);
        Assert.Equal(
            HttpStatusCode.Forbidden,
            (await PostAsync(new(fields) { ["seal"] = "x", ["reason"] = "y" })).Status
        );
        var (silent, again) = await PostAsync(new(fields) { ["reason"] = " " });
        Assert.Equal(HttpStatusCode.UnprocessableEntity, silent);
        Assert.Contains("A reason is required", again, StringComparison.Ordinal);
        Assert.Empty(_server.Acts.ReadAudit(null, 9));

        // Redirects to the cluster's page, so that reloading does not approve again.
        var (started, shown) = await PostAsync(new(fields) { ["reason"] = "<b>db1</b> came back" });
        Assert.Equal(HttpStatusCode.OK, started);
        Assert.Contains("Repair started by anna", Section(shown), StringComparison.Ordinal);
        await Eventually.Holds(
            () =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(100));
                _server.Feed.Publish(SplitSnapshots.At(_time.GetUtcNow()));
                return _server.Repairs.GetLatestRun("orders") is { State: RepairRunState.Stopped };
            },
            "the run has ended"
        );
        var page = await PlanOnPageAsync("The disk is full.");
        Assert.Contains("Repair started by anna", page, StringComparison.Ordinal);
        Assert.Contains("&lt;b&gt;db1&lt;/b&gt; came back", page, StringComparison.Ordinal);
    }

    [Fact]
    public async Task PlanPage_FormOutdated_ShowsChanges()
    {
        _server.Feed.Publish(SplitSnapshots.At(TestIncidents.Start, members: 2));
        var (_, form) = await GetAsync("/plan?cluster=orders&keep=db2");
        Assert.Contains("YOU DECIDE WHICH DATA IS LOST", form, StringComparison.Ordinal);
        _server.Feed.Publish(SplitSnapshots.At(TestIncidents.Start));
        var (status, page) = await PostAsync(new(Fields(form)) { ["keep"] = "", ["reason"] = "x" });

        Assert.Equal(HttpStatusCode.UnprocessableEntity, status);
        Assert.Contains("The plan has changed", page, StringComparison.Ordinal);
        Assert.Contains("Before: decided by the operator", page, StringComparison.Ordinal);
        Assert.Empty(_server.Acts.ReadAudit(null, 9));
    }

    void Allow(RepairMode mode)
    {
        _server.Watched.Clear();
        _server.Watched.Add(
            new ClusterOptions
            {
                Name = "orders",
                Instances = [],
                Repair = mode,
            }
        );
    }

    /// <summary>
    /// Returns the state and the plan on the page once they contain a text: fences are checked in the background.
    /// </summary>
    async Task<string> PlanOnPageAsync(string says)
    {
        var section = "";
        await Eventually.Holds(
            async () => (section = Section((await GetAsync("/clusters/orders")).Text)).Contains(says),
            $"the page contains '{says}'"
        );
        return section;
    }

    async Task<(HttpStatusCode Status, string Text)> GetAsync(string path, string? token = WebServer.Token)
    {
        string[] headers = token is null ? [] : [$"Authorization: Bearer {token}"];
        var (status, text, _) = await _server.Send(HttpMethod.Get, path, null, headers);
        return (status, text);
    }

    async Task<(HttpStatusCode Status, string Text)> PostAsync(Dictionary<string, string> fields)
    {
        var header = $"Authorization: Bearer {WebServer.Token}";
        var (status, text, _) = await _server.Send(HttpMethod.Post, "/plan", new FormUrlEncodedContent(fields), header);
        return (status, text);
    }

    static string Section(string page) => PlanSection().Match(page).Value;

    static Dictionary<string, string> Fields(string form) =>
        HiddenField().Matches(form).ToDictionary(field => field.Groups[1].Value, field => field.Groups[2].Value);

    [GeneratedRegex("<article.*?<section id=\"plan\".*?</section>", RegexOptions.Singleline)]
    private static partial Regex PlanSection();

    [GeneratedRegex("<input type=\"hidden\" name=\"([a-z]+)\" value=\"([^\"]*)\">")]
    private static partial Regex HiddenField();
}
