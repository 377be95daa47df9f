using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Tests silences, acknowledgements, maintenance and the audit log in the API.</summary>
public sealed class MutingApiTests : IAsyncLifetime
{
    const string Silences = "/api/v1/silences";
    const string Key = "orders%2Fmultiple-primaries%2F0";

    readonly FakeTimeProvider _time = new(TestIncidents.Start);
    WebServer _server = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await WebServer.Start(_time, "orders");
        _server.Access = WebServer.Tokens;
        _server.History = [TestIncidents.Firing("orders")];
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task Silence_AddedAndExpired_MutesUntilThen()
    {
        var (status, added) = await Add("cluster", "orders");
        Assert.Equal(HttpStatusCode.OK, status);
        Assert.Equal(("active", "anna"), (added.Text("state"), added.Text("createdBy")));

        var listed = Assert.Single((await _server.AsAnna(HttpMethod.Get, Silences)).Json.EnumerateArray());
        Assert.Equal(added.GetRawText(), listed.GetRawText());
        var muted = (await Incident()).GetProperty("muted");
        Assert.Equal(("silence", added.Text("id")), (muted.Text("kind"), muted.Text("id")));

        _time.Advance(TimeSpan.FromMinutes(5));
        var one = $"{Silences}/{added.Text("id")}";
        var (_, ended) = await _server.AsAnna(HttpMethod.Delete, $"{one}?why=it%20is%20done");
        Assert.Equal(
            ("expired", _time.GetUtcNow()),
            (ended.Text("state"), ended.GetProperty("endsAt").GetDateTimeOffset())
        );
        Assert.Empty((await _server.AsAnna(HttpMethod.Get, Silences)).Json.EnumerateArray());
        Assert.Single((await _server.AsAnna(HttpMethod.Get, $"{Silences}?all=true")).Json.EnumerateArray());
        Assert.Equal(ended.GetRawText(), (await _server.AsAnna(HttpMethod.Get, one)).Json.GetRawText());
        Assert.Equal(JsonValueKind.Null, (await Incident()).GetProperty("muted").ValueKind);
    }

    [Theory]
    [InlineData("""{"matchers":[],"endsAt":"2026-03-01T04:00:00Z","comment":"x"}""", 422, "'matchers' must contain")]
    [InlineData("""{"matchers":[{"name":"cluster","value":"a"}],"endsAt":"2026-03-01T04:00:00Z"}""", 400, "comment")]
    [InlineData("""{"matchers":[{"name":"cluster","value":"a"}],"comment":"x"}""", 400, "endsAt")]
    [InlineData(
        """{"matchers":[{"name":"cluster","value":"a"}],"endsAt":"2026-03-01T02:00:00Z","comment":" "}""",
        422,
        "'comment' is empty"
    )]
    [InlineData(
        """{"matchers":[{"name":"cluster","value":"a"}],"endsAt":"2036-03-01T02:00:00Z","comment":"x"}""",
        422,
        "more than 366 days"
    )]
    [InlineData("""{"matchers":null,"endsAt":"2026-03-01T04:00:00Z","comment":"x"}""", 400, "matchers")]
    [InlineData("""{"startAt":"2026-03-01T04:00:00Z"}""", 400, "startAt")]
    [InlineData("nonsense", 400, "Invalid request body")]
    [InlineData("null", 400, "null")]
    public async Task Silence_InvalidBody_ReturnsReason(string body, int expected, string reason)
    {
        var (status, json) = await _server.AsAnna(HttpMethod.Post, Silences, body);

        Assert.Equal(expected, (int)status);
        Assert.Contains(reason, json.Error(), StringComparison.Ordinal);
        Assert.DoesNotContain("Primacy.", json.GetRawText(), StringComparison.Ordinal);
        Assert.Empty(_server.Acts.Mutes.Silences);
        Assert.Empty(_server.Acts.ReadAudit(null, 9));
    }

    [Fact]
    public async Task Silence_NotJsonOrTooLarge_ReturnsError()
    {
        var form = new FormUrlEncodedContent([new("comment", "x")]);
        var header = $"Authorization: Bearer {WebServer.Token}";
        Assert.Equal(415, (int)(await _server.Send(HttpMethod.Post, Silences, form, header)).Status);
        var large = MutingApiClient.Json($"\"{new string('x', 70_000)}\"");
        Assert.Equal(413, (int)(await _server.Send(HttpMethod.Post, Silences, large, header)).Status);
    }

    [Fact]
    public async Task Acknowledgement_PutAndDeleted_MutesUntilThen()
    {
        var path = $"/api/v1/incidents/{Key}/acknowledgement";
        Assert.Equal(HttpStatusCode.NotFound, (await _server.AsAnna(HttpMethod.Get, path)).Status);
        var body = """{"why":"I am on it","until":"2026-03-01T06:00:00+02:00"}""";
        var (status, known) = await _server.AsAnna(HttpMethod.Put, path, body);

        Assert.Equal(HttpStatusCode.OK, status);
        Assert.Equal(
            """
            {"incident":"orders/multiple-primaries/0","by":"anna","why":"I am on it","at":"2026-03-01T03:00:00+00:00","until":"2026-03-01T04:00:00+00:00"}
            """,
            known.GetRawText()
        );
        Assert.Equal(known.GetRawText(), (await Incident()).GetProperty("acknowledgement").GetRawText());
        Assert.Equal("acknowledgement", (await Incident()).GetProperty("muted").Text("kind"));
        Assert.Equal(HttpStatusCode.OK, (await _server.AsAnna(HttpMethod.Delete, path)).Status);
        Assert.Equal(HttpStatusCode.NotFound, (await _server.AsAnna(HttpMethod.Delete, path)).Status);
        Assert.Equal(JsonValueKind.Null, (await Incident()).GetProperty("acknowledgement").ValueKind);

        var (missing, why) = await _server.AsAnna(HttpMethod.Put, "/api/v1/incidents/none/acknowledgement", body);
        Assert.Equal(HttpStatusCode.NotFound, missing);
        Assert.StartsWith("There is no incident 'none'.", why.Error(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Acknowledgement_ResolvedIncident_Returns422()
    {
        _server.History = [TestIncidents.Resolved(TestIncidents.Firing("orders"))];
        var body = """{"why":"I am on it","until":"2026-03-01T04:00:00Z"}""";

        var (status, json) = await _server.AsAnna(HttpMethod.Put, $"/api/v1/incidents/{Key}/acknowledgement", body);
        Assert.Equal(HttpStatusCode.UnprocessableEntity, status);
        Assert.Contains("is already", json.Error(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Maintenance_ScheduledAndEnded_IsListedUntilThen()
    {
        const string Path = "/api/v1/maintenance";
        var body =
            """{"cluster":"orders","from":"2026-03-01T03:30:00Z","until":"2026-03-01T05:00:00Z","reason":"patches"}""";
        var (status, window) = await _server.AsAnna(HttpMethod.Post, Path, body);

        Assert.Equal(HttpStatusCode.OK, status);
        Assert.Equal(("pending", "anna"), (window.Text("state"), window.Text("by")));
        Assert.Single((await _server.AsAnna(HttpMethod.Get, Path)).Json.EnumerateArray());
        var (_, ended) = await _server.AsAnna(HttpMethod.Delete, $"{Path}/{window.Text("id")}");
        Assert.Equal("expired", ended.Text("state"));
        Assert.Empty((await _server.AsAnna(HttpMethod.Get, Path)).Json.EnumerateArray());

        var other = body.Replace("orders", "stock", StringComparison.Ordinal);
        var (refused, json) = await _server.AsAnna(HttpMethod.Post, Path, other);
        Assert.Equal(HttpStatusCode.UnprocessableEntity, refused);
        Assert.StartsWith("There is no cluster 'stock'.", json.Error(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task AuditLog_ContainsOnlySuccessfulActions()
    {
        var id = (await Add("cluster", "orders")).Json.Text("id");
        await Add("cluster", "");
        await _server.AsAnna(HttpMethod.Delete, $"{Silences}/{id}?why=done");
        await _server.AsAnna(HttpMethod.Delete, $"{Silences}/{id}?why=again");

        var (_, audit) = await _server.AsAnna(HttpMethod.Get, "/api/v1/audit");
        Assert.Equal(
            [$"2 anna token 127.0.0.1 silence.expire {id} done", $"1 anna token 127.0.0.1 silence.add {id} the switch"],
            audit
                .EnumerateArray()
                .Select(entry =>
                    $"{entry.GetProperty("id")} {entry.Text("actor")} {entry.Text("how")} {entry.Text("from")} "
                    + $"{entry.Text("act")} {entry.Text("target")} {entry.Text("why")}"
                )
        );
    }

    [Theory]
    [InlineData("/api/v1/audit")]
    [InlineData("/api/v1/silences")]
    [InlineData("/api/v1/incidents")]
    public async Task List_WithLimit_LinksToNextPage(string path)
    {
        _server.History = [.. Enumerable.Range(0, 5).Select(number => TestIncidents.Firing("orders", number))];
        for (var number = 0; number < 5; number++)
            await Add("cluster", "orders");
        var all = (await _server.AsAnna(HttpMethod.Get, path)).Json.EnumerateArray().Select(one => one.GetRawText());

        var (parts, next) = (new List<string>(), $"{path}?limit=2");
        while (next.Length > 0)
        {
            var (_, text, answer) = await _server.Send(
                HttpMethod.Get,
                next,
                null,
                $"Authorization: Bearer {WebServer.Token}"
            );
            parts.AddRange(JsonDocument.Parse(text).RootElement.EnumerateArray().Select(one => one.GetRawText()));
            next = answer.Headers.TryGetValues("Link", out var link) ? link.Single().Split('<', '>')[1] : "";
        }
        Assert.Equal(all, parts);
        Assert.Equal(5, parts.Count);
        Assert.Equal(HttpStatusCode.BadRequest, (await _server.AsAnna(HttpMethod.Get, $"{path}?limit=0")).Status);
    }

    Task<(HttpStatusCode Status, JsonElement Json)> Add(string name, string value) =>
        _server.AsAnna(
            HttpMethod.Post,
            Silences,
            $$"""
            {"matchers":[{"name":"{{name}}","value":"{{value}}"}],"endsAt":"2026-03-01T04:00:00Z","comment":"the switch"}
            """
        );

    async Task<JsonElement> Incident() =>
        (await _server.AsAnna(HttpMethod.Get, "/api/v1/incidents")).Json.EnumerateArray().Single();
}
