using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Tests.Storage;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Plans and their approval through the API.</summary>
public sealed class PlanEndpointTests : IAsyncLifetime
{
    const string Path = "/api/v1/clusters/orders/plan";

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
    public async Task GetPlan_ReturnsPlanWithHash()
    {
        var plan = await PlanAsync();

        Assert.Equal("propose", plan.Text("mode"));
        Assert.Matches("^[0-9a-f]{16}$", plan.Text("hash"));
        Assert.Equal(("db2", "db1"), (plan.GetProperty("plan").Text("keep"), plan.GetProperty("plan").Text("stop")));
        Assert.Equal(2, plan.GetProperty("plan").GetProperty("lostClientCommits").GetInt64());
        Assert.Equal(
            ["keep-branch", "count-rows", "fence", "complete-branch", "verify"],
            plan.GetProperty("plan").GetProperty("steps").EnumerateArray().Select(step => step.Text("kind")!)
        );
        Assert.Equal(0, plan.GetProperty("refusals").GetArrayLength());
        Assert.Equal(JsonValueKind.Null, plan.GetProperty("objection").ValueKind);
        Assert.Equal(JsonValueKind.Null, plan.GetProperty("run").ValueKind);
    }

    [Fact]
    public async Task GetPlan_LoserContinuesToWrite_KeepsHash()
    {
        var before = (await PlanAsync()).Text("hash");
        _server.Feed.Publish(SplitSnapshots.At(TestIncidents.Start.AddSeconds(1), "0/5009000"));
        Assert.Equal(before, (await PlanAsync()).Text("hash"));
    }

    [Fact]
    public async Task GetPlan_NoPlan_ReturnsRefusals()
    {
        var wrong = await PlanAsync("?keep=db9");
        Assert.Equal(JsonValueKind.Null, wrong.GetProperty("plan").ValueKind);
        var refusal = Assert.Single(wrong.GetProperty("refusals").EnumerateArray());
        Assert.Equal("not-a-primary", refusal.Text("code"));

        var (status, missing) = await _server.AsAnna(HttpMethod.Get, "/api/v1/clusters/none/plan");
        Assert.Equal(HttpStatusCode.NotFound, status);
        Assert.StartsWith("There is no cluster 'none'.", missing.Error(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task GetPlan_NoFenceAvailable_ReturnsRefusals()
    {
        await using var bare = await WebServer.Start(_time, "orders");
        bare.Feed.Publish(SplitSnapshots.At(TestIncidents.Start));
        var (_, plan) = await bare.AsAnna(HttpMethod.Get, Path);
        Assert.Equal(
            ["branch-not-kept", "no-fence"],
            plan.GetProperty("refusals").EnumerateArray().Select(refusal => refusal.Text("code")!)
        );
    }

    [Fact]
    public async Task Approve_ModeObserve_IsRejected()
    {
        Allow(RepairMode.Observe);
        var plan = await PlanAsync();
        Assert.Equal("observe", plan.Text("mode"));
        var (status, refused) = await ApproveAsync(plan.Text("hash"));

        Assert.Equal(HttpStatusCode.UnprocessableEntity, status);
        Assert.Equal(
            "'repair: observe' is set for orders: plans are shown but not carried out. To allow it, set "
                + "'repair: propose' in the configuration.",
            refused.Error()
        );
        Assert.Equal(plan.Text("objection"), refused.Error());
        Assert.Empty(_server.Acts.ReadAudit(null, 9));
    }

    [Fact]
    public async Task Approve_RepairsDisabled_IsRejected()
    {
        var hash = (await PlanAsync()).Text("hash");
        _server.Repairs.Policy.IsDisabled = true;
        var (status, refused) = await ApproveAsync(hash);

        Assert.Equal(HttpStatusCode.UnprocessableEntity, status);
        Assert.StartsWith("Repairs are disabled: 'repair: off'", refused.Error(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Approve_WithoutPermissionOrReason_IsRejected()
    {
        var hash = (await PlanAsync()).Text("hash");
        var body = $$"""{"hash":"{{hash}}","reason":"x"}""";
        var (unknown, _, _) = await _server.Send(HttpMethod.Post, Path, MutingApiClient.Json(body));
        var (reader, _, _) = await _server.Send(
            HttpMethod.Post,
            Path,
            MutingApiClient.Json(body),
            $"Authorization: Bearer {WebServer.ReaderToken}"
        );
        var (foreign, _, _) = await _server.Send(
            HttpMethod.Post,
            Path,
            MutingApiClient.Json(body),
            $"Authorization: Bearer {WebServer.Token}",
            "Sec-Fetch-Site: cross-site"
        );
        Assert.Equal([401, 403, 403], [(int)unknown, (int)reader, (int)foreign]);
        var (silent, why) = await ApproveAsync(hash, " ");
        Assert.Equal(HttpStatusCode.UnprocessableEntity, silent);
        Assert.Equal("A reason is required for the audit log.", why.Error());
        Assert.Equal(HttpStatusCode.UnprocessableEntity, (await ApproveAsync(hash, new string('x', 1001))).Status);
        Assert.Equal(HttpStatusCode.BadRequest, (await _server.AsAnna(HttpMethod.Post, Path, "{}")).Status);
        Assert.Empty(_server.Acts.ReadAudit(null, 9));
    }

    [Fact]
    public async Task Approve_OutdatedPlan_ReturnsChanges()
    {
        var alone = SplitSnapshots.At(TestIncidents.Start, members: 2);
        _server.Feed.Publish(alone);
        var hash = (await PlanAsync("?keep=db2")).Text("hash");
        var (_, kept) = await _server.AsAnna(
            HttpMethod.Post,
            Path,
            $$"""{"hash":"{{hash}}","reason":"x","keep":"db1"}"""
        );
        Assert.StartsWith("The plan has changed", kept.Error(), StringComparison.Ordinal);
        var changes = kept.GetProperty("errors").EnumerateArray().Select(one => one.GetString()!).ToArray();
        Assert.Equal("The server to keep has switched from db2 to db1.", changes[1]);
        Assert.Contains(changes, line => line.StartsWith("Before: keep db2 at db2:5432", StringComparison.Ordinal));
        Assert.Contains(changes, line => line.StartsWith("Now: keep db1 at db1:5432", StringComparison.Ordinal));

        var (_, never) = await ApproveAsync("0123456789abcdef", keep: "db2");
        Assert.Contains(
            "No plan with the hash 0123456789abcdef is known.",
            never.GetProperty("errors").EnumerateArray().Select(one => one.GetString())
        );
        var (_, none) = await ApproveAsync(hash);
        Assert.Equal("There is currently no plan.", none.Error());
        Assert.Empty(_server.Acts.ReadAudit(null, 9));
    }

    [Fact]
    public async Task Approve_RecordingFails_StopsBeforeFence()
    {
        Assert.Equal(HttpStatusCode.NotFound, (await _server.AsAnna(HttpMethod.Get, Repair)).Status);
        var (status, started) = await ApproveAsync((await PlanAsync()).Text("hash"), "  db1 came back  ");
        Assert.Equal((HttpStatusCode.OK, "running"), (status, started.Text("state")));
        var ended = await WaitForEndAsync();

        Assert.Equal(
            ("stopped", "anna", "db1 came back"),
            (ended.Text("state"), ended.Text("approvedBy"), ended.Text("reason"))
        );
        Assert.Equal("Stopped at step 1, keep-branch: The disk is full.", ended.Text("outcome"));
        Assert.Equal(
            ["failed", "waiting", "waiting", "waiting", "waiting"],
            ended.GetProperty("steps").EnumerateArray().Select(step => step.Text("state")!)
        );
        Assert.Equal(
            ["repair.end", "repair.step", "repair.step", "repair.approve"],
            _server.Acts.ReadAudit(null, 9).Select(entry => entry.Action)
        );
        Assert.All(_server.Acts.ReadAudit(null, 9), entry => Assert.Equal("orders/multiple-primaries/0", entry.Target));

        // Nothing was stopped, so the next run may start immediately.
        Assert.Equal(HttpStatusCode.OK, (await ApproveAsync((await PlanAsync()).Text("hash"))).Status);
        await WaitForEndAsync();
    }

    const string Repair = "/api/v1/clusters/orders/repair";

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

    async Task<JsonElement> PlanAsync(string query = "") =>
        (await _server.AsAnna(HttpMethod.Get, $"{Path}{query}")).Json;

    Task<(HttpStatusCode Status, JsonElement Json)> ApproveAsync(
        string? hash,
        string reason = "db1 came back",
        string? keep = null
    ) =>
        _server.AsAnna(
            HttpMethod.Post,
            Path,
            JsonSerializer.Serialize(
                new
                {
                    hash,
                    reason,
                    keep,
                },
                JsonSerializerOptions.Web
            )
        );

    /// <summary>Publishes new observations, which a run waits for before each step, until the run has ended.</summary>
    async Task<JsonElement> WaitForEndAsync()
    {
        JsonElement run = default;
        await Eventually.Holds(
            async () =>
            {
                _time.Advance(TimeSpan.FromMilliseconds(100));
                _server.Feed.Publish(SplitSnapshots.At(_time.GetUtcNow()));
                run = (await _server.AsAnna(HttpMethod.Get, Repair)).Json;
                return run.Text("state") != "running";
            },
            "the run has ended"
        );
        return run;
    }
}
