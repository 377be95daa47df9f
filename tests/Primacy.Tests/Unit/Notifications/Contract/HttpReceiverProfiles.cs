using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Notifications;
using Primacy.Notifications.Alertmanager;
using Primacy.Notifications.Custom;
using Primacy.Notifications.Discord;
using Primacy.Notifications.Opsgenie;
using Primacy.Notifications.PagerDuty;
using Primacy.Notifications.Slack;
using Primacy.Notifications.Teams;
using Primacy.Notifications.Telegram;
using Primacy.Notifications.Webhook;

namespace Primacy.Tests.Notifications.Contract;

/// <summary>Protocols of the HTTP receivers, with the responses from their documentation.</summary>
static partial class HttpReceiverProfiles
{
    public static HttpReceiverProfile Webhook { get; } =
        new(
            url => new WebhookOptions(new Uri(url, $"/hook/{HttpReceiverProfile.Secret}")),
            post => RecordingReceiver.Describe(post.Body)
        )
        {
            HasOwnResponse = false,
        };

    public static HttpReceiverProfile Slack { get; } =
        new(
            url => new SlackOptions(ReceiverSecret.Of($"{url}services/T0/B0/{HttpReceiverProfile.Secret}")),
            post => InDetails(post.Body)
        )
        {
            // Slack sends plain text as text/html: https://github.com/slackapi/node-slack-sdk/pull/480
            ContentType = "text/html",
        };

    public static HttpReceiverProfile Mattermost { get; } =
        new(
            url => new SlackOptions(ReceiverSecret.Of($"{url}hooks/{HttpReceiverProfile.Secret}"))
            {
                IsMattermost = true,
            },
            post => InDetails(post.Body)
        )
        {
            ContentType = "text/plain",
        };

    public static HttpReceiverProfile Discord { get; } =
        new(
            url => new DiscordOptions(ReceiverSecret.Of($"{url}api/webhooks/1/{HttpReceiverProfile.Secret}")),
            post => InText(post.Body.Replace("\\\\", "", StringComparison.Ordinal), @"Incident:\*\* ([^""\\]+)")
        )
        {
            Response = """{"id":"1234","type":0,"content":"…","channel_id":"1","webhook_id":"1"}""",
        };

    public static HttpReceiverProfile Telegram { get; } =
        new(
            url => new TelegramOptions(ReceiverSecret.Of(HttpReceiverProfile.Secret), "-100123") { Url = url },
            post => InText(post.Body, @"Incident: ([^""\\]+)")
        )
        {
            Response = """{"ok":true,"result":{"message_id":7,"date":1772334000,"chat":{"id":-100123}}}""",
        };

    public static HttpReceiverProfile Custom { get; } =
        new(
            url => new HttpOptions(
                ReceiverSecret.Of($"{url}{HttpReceiverProfile.Secret}"),
                HttpBody.Read(new JsonObject { ["key"] = "{incident}", ["state"] = "{state}" }, null, out _)!
            ),
            post =>
            {
                using var json = JsonDocument.Parse(post.Body);
                return $"{json.RootElement.GetProperty("key")} {json.RootElement.GetProperty("state")}";
            }
        );

    public static HttpReceiverProfile Teams { get; } =
        new(
            url => new TeamsOptions(ReceiverSecret.Of($"{url}workflows/invoke?sig={HttpReceiverProfile.Secret}")),
            post => InText(post.Body, @"""Incident: "".*?""text"":""([^""]+)""")
        )
        {
            Response = "",
            Status = 202,
        };

    public static HttpReceiverProfile PagerDuty { get; } =
        new(
            url => new PagerDutyOptions(ReceiverSecret.Of(HttpReceiverProfile.Secret), new Uri(url, "v2/enqueue")),
            post =>
            {
                using var json = JsonDocument.Parse(post.Body);
                var status =
                    json.RootElement.GetProperty("event_action").GetString() == "resolve" ? "resolved" : "firing";
                return $"{json.RootElement.GetProperty("dedup_key").GetString()} {status}";
            }
        )
        {
            Response = """{"status":"success","message":"Event processed","dedup_key":"k"}""",
            Status = 202,
        };

    public static HttpReceiverProfile Opsgenie { get; } = Alerts(isJira: false);

    public static HttpReceiverProfile JiraServiceManagement { get; } = Alerts(isJira: true);

    public static HttpReceiverProfile Alertmanager { get; } =
        new(
            url => new AlertmanagerOptions
            {
                Urls = [url],
                Username = "primacy",
                Password = ReceiverSecret.Of(HttpReceiverProfile.Secret),
            },
            post =>
            {
                using var json = JsonDocument.Parse(post.Body);
                var alert = json.RootElement[0];
                var isOver = alert.GetProperty("endsAt").GetDateTimeOffset() < TimeProvider.System.GetUtcNow();
                return $"{alert.GetProperty("annotations").GetProperty("incident").GetString()} "
                    + (isOver ? "resolved" : "firing");
            }
        );

    static HttpReceiverProfile Alerts(bool isJira) =>
        new(
            url => new OpsgenieOptions(ReceiverSecret.Of(HttpReceiverProfile.Secret), url) { IsJira = isJira },
            post =>
            {
                if (CloseOf().Match(post.Path) is { Success: true } close)
                    return $"{close.Groups[1].Value} resolved";
                // Updates and notes accompany the creation, which is counted.
                if (post.Path != "/v2/alerts")
                    return null;
                using var json = JsonDocument.Parse(post.Body);
                return $"{json.RootElement.GetProperty("alias").GetString()} firing";
            }
        )
        {
            Response = """{"result":"Request will be processed","took":0.302,"requestId":"43a29c5c"}""",
            Status = 202,
        };

    static string InDetails(string body)
    {
        using var json = JsonDocument.Parse(body);
        // A message for several incidents has no key, and the last attachment has the details.
        var details = json
            .RootElement.GetProperty("attachments")
            .EnumerateArray()
            .Last()
            .GetProperty("text")
            .GetString()!;
        var key = details
            .Split('\n')
            .Where(line => line.StartsWith("Incident: ", StringComparison.Ordinal))
            .Select(line => line["Incident: ".Length..])
            .SingleOrDefault();
        var isResolved = json
            .RootElement.GetProperty("text")
            .GetString()!
            .Contains("RESOLVED", StringComparison.Ordinal);
        return $"{key} {(isResolved ? "resolved" : "firing")}";
    }

    static string InText(string body, string key) =>
        $"{Regex.Match(body, key, RegexOptions.Singleline).Groups[1].Value} "
        + (body.Contains("RESOLVED", StringComparison.Ordinal) ? "resolved" : "firing");

    [GeneratedRegex(@"^/v2/alerts/(.+)/close\?identifierType=alias$")]
    private static partial Regex CloseOf();
}
