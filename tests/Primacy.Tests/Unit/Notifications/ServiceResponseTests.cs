using Primacy.Notifications;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>
/// Responses of each service as its documentation describes them. Each event causes one message; only errors that the
/// service calls temporary are retried soon, and the text of a refusal is logged.
/// </summary>
public sealed class ServiceResponseTests : IAsyncDisposable
{
    const string Json = "application/json";
    const string Html = "text/html";
    const string Text = "text/plain";

    readonly OutboxHarness _harness = new();

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Theory]
    [InlineData("slack", 200, Html, "ok")]
    [InlineData("mattermost", 200, Text, "ok")]
    [InlineData("teams", 202, Text, "")]
    [InlineData("teams", 200, Text, "1")]
    [InlineData("pagerDuty", 202, Json, """{"status":"success","message":"Event processed","dedup_key":"k"}""")]
    [InlineData("opsgenie", 202, Json, """{"result":"Request will be processed","took":0.3,"requestId":"43a29c5c"}""")]
    [InlineData("jira", 202, Json, """{"result":"Request will be processed","took":0.3,"requestId":"43a29c5c"}""")]
    [InlineData("discord", 200, Json, """{"id":"1234","type":0,"content":"x","embeds":[],"webhook_id":"1"}""")]
    [InlineData("telegram", 200, Json, """{"ok":true,"result":{"message_id":7,"text":"x"}}""")]
    [InlineData("alertmanager", 200, Json, "")]
    [InlineData("webhook", 204, Text, "")]
    [InlineData("webhook", 201, Html, "<p>thanks</p>")]
    [InlineData("http", 204, Text, "")]
    [InlineData("http", 201, "application/xml", "<?xml version='1.0'?>\n<TwilioResponse><Message/></TwilioResponse>")]
    [InlineData("discord", 200, Json, """{"id":"cut \ud83d","\udc00":1}""")]
    [InlineData("telegram", 200, Json, """{"ok":true,"result":{"text":"LONG"}}""")]
    public async Task Documented_success_is_one_message_for_each_event(
        string kind,
        int status,
        string type,
        string body
    )
    {
        // The longest text of Telegram, in Cyrillic.
        body = body.Replace("LONG", string.Concat(Enumerable.Repeat(@"\u0416", 4096)), StringComparison.Ordinal);
        await using var target = await RunAsync(kind, new ServiceResponse(status, type, body));
        var firing = TestIncidents.Firing("orders");
        _harness.Append(TestIncidents.FiredEvent(firing));
        await DeliveredAsync(1);
        _harness.Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(firing)));
        await DeliveredAsync(2);
        // Another incident would be delivered after a repetition.
        _harness.Append(TestIncidents.FiredEvent(TestIncidents.Firing("stock")));
        await DeliveredAsync(3);

        Assert.Equal(["firing", "resolved", "firing"], target.Received.Select(line => line.Split(' ')[1]));
        Assert.All(_harness.Records, record => Assert.Equal((1, null), (record.Attempts, record.LastError)));
    }

    [Theory]
    [InlineData("slack", 500, Html, "rollup_error", null, 0.1)]
    [InlineData("slack", 429, Html, "", "30", 30)]
    [InlineData("mattermost", 503, Text, "", null, 0.1)]
    [InlineData("teams", 429, Json, """{"error":{"code":"WorkflowTriggerThrottled"}}""", "17", 17)]
    [InlineData("teams", 200, Text, "Webhook message delivery failed with error: HTTP error 429", null, 0.1)]
    [InlineData("pagerDuty", 500, Json, "", null, 0.1)]
    [InlineData("pagerDuty", 429, Json, """{"status":"throttle exceeded"}""", null, 120)]
    [InlineData("opsgenie", 503, Json, """{"message":"Service Unavailable","requestId":"r"}""", null, 0.1)]
    [InlineData("jira", 429, Json, """{"message":"You are making too many requests!","requestId":"r"}""", null, 60)]
    [InlineData("discord", 429, Json, """{"message":"You are being rate limited.","retry_after":64.57}""", null, 64)]
    [InlineData("telegram", 429, Json, """{"ok":false,"parameters":{"retry_after":35}}""", null, 35)]
    [InlineData("alertmanager", 503, Text, "", null, 0.1)]
    [InlineData("webhook", 502, Html, "<h1>Bad Gateway</h1>", null, 0.1)]
    [InlineData("http", 408, Text, "", null, 0.1)]
    [InlineData("http", 200, Html, "<?xml version='1.0'?><!-- portal -->\n<!DOCTYPE HTML><p>Log in", null, 0.1)]
    [InlineData("slack", 200, Text, "<?xml version='1.0'?><Blocked/>", null, 0.1)]
    public async Task Temporary_error_is_retried_after_the_documented_delay(
        string kind,
        int status,
        string type,
        string body,
        string? retryAfter,
        double seconds
    )
    {
        var response = new ServiceResponse(status, type, body)
        {
            Headers = retryAfter is null ? [] : [("Retry-After", retryAfter)],
        };
        await using var target = await RunAsync(kind, response);
        var before = TimeProvider.System.GetUtcNow();
        _harness.Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));

        await Eventually.Holds(() => _harness.Records is [{ Attempts: > 0 }], "the first attempt fails");
        var next = Assert.Single(_harness.Records).NextAttempt - before;
        Assert.InRange(next!.Value.TotalSeconds, seconds, seconds + 20);
        await Eventually.Holds(
            () => _harness.Log.All.Any(line => line.Contains("will retry", StringComparison.Ordinal)),
            "the failure is logged"
        );
    }

    [Theory]
    [InlineData("slack", 404, Html, "no_service")]
    [InlineData("slack", 410, Html, "channel_is_archived")]
    [InlineData("slack", 400, Html, "invalid_payload")]
    [InlineData("mattermost", 400, Json, """{"message":"Couldn't find the channel.","status_code":400}""")]
    [InlineData("teams", 404, Json, """{"error":{"code":"WorkflowNotFound","message":"The workflow is gone."}}""")]
    [InlineData("pagerDuty", 400, Json, """{"status":"invalid event","errors":["'routing_key' is incorrect"]}""")]
    [InlineData("opsgenie", 422, Json, """{"message":"Request body is not processable.","requestId":"r"}""")]
    [InlineData("jira", 401, Json, """{"message":"Could not authenticate","took":0.0,"requestId":"r"}""")]
    [InlineData("discord", 404, Json, """{"message": "Unknown Webhook", "code": 10015}""")]
    [InlineData("telegram", 400, Json, """{"ok":false,"error_code":400,"description":"Bad Request: chat not found"}""")]
    [InlineData("alertmanager", 400, Json, "\"invalid label set\"")]
    [InlineData("webhook", 401, Text, "unknown token")]
    [InlineData("http", 400, Json, """{"code":40001,"http":400,"error":"invalid topic"}""")]
    public async Task Refusal_is_logged_with_the_text_of_the_service_and_not_retried_soon(
        string kind,
        int status,
        string type,
        string body
    )
    {
        await using var target = await RunAsync(kind, new ServiceResponse(status, type, body));
        _harness.Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders")));

        await Eventually.Holds(
            () => _harness.Log.All.Any(line => line.Contains($"HTTP {status}: {body}", StringComparison.Ordinal)),
            "the refusal is logged with its text"
        );
        var record = Assert.Single(_harness.Records);
        Assert.Equal(1, record.Attempts);
        Assert.True(record.NextAttempt - record.CreatedAt > TimeSpan.FromSeconds(29));
        Assert.Single(target.Posts);
    }

    async Task<HttpTestReceiver> RunAsync(string kind, ServiceResponse response)
    {
        var target = await HttpTestReceiver.StartHttpAsync(
            kind switch
            {
                "slack" => HttpReceiverProfiles.Slack,
                "mattermost" => HttpReceiverProfiles.Mattermost,
                "teams" => HttpReceiverProfiles.Teams,
                "pagerDuty" => HttpReceiverProfiles.PagerDuty,
                "opsgenie" => HttpReceiverProfiles.Opsgenie,
                "jira" => HttpReceiverProfiles.JiraServiceManagement,
                "discord" => HttpReceiverProfiles.Discord,
                "telegram" => HttpReceiverProfiles.Telegram,
                "alertmanager" => HttpReceiverProfiles.Alertmanager,
                "webhook" => HttpReceiverProfiles.Webhook,
                _ => HttpReceiverProfiles.Custom,
            }
        );
        target.Response = response;
        _harness.Run(new Receiver("on-call", target.Options(TimeSpan.FromSeconds(20))));
        return target;
    }

    Task DeliveredAsync(int count) =>
        Eventually.Holds(
            () => _harness.Records.Count(record => record.IsDelivered == true) == count,
            $"{count} are delivered"
        );
}
