using Primacy.Notifications.Alertmanager;
using Primacy.Notifications.Command;
using Primacy.Notifications.Custom;
using Primacy.Notifications.Discord;
using Primacy.Notifications.Email;
using Primacy.Notifications.Opsgenie;
using Primacy.Notifications.PagerDuty;
using Primacy.Notifications.Slack;
using Primacy.Notifications.Teams;
using Primacy.Notifications.Telegram;
using Primacy.Notifications.Webhook;

namespace Primacy.Notifications;

/// <summary>
/// All kinds of receivers. To add one, write its notifier and options in a new file and add a line here.
/// </summary>
internal static class ReceiverKinds
{
    public static IReadOnlyList<ReceiverKind> All { get; } =
    [
        new("webhook", WebhookOptions.Read, "url") { HasFixedFormat = true },
        new("alertmanager", AlertmanagerOptions.Read, "urls")
        {
            HasFixedFormat = true,
            NoGroupingReason = "an Alertmanager groups alerts by its own 'group_by'",
        },
        new("slack", SlackOptions.Read, "url"),
        new("teams", TeamsOptions.Read, "url"),
        new("pagerDuty", PagerDutyOptions.Read) { NoGroupingReason = "PagerDuty tracks an alert for each incident" },
        new("opsgenie", OpsgenieOptions.Read) { NoGroupingReason = "Opsgenie tracks an alert for each incident" },
        new("jiraServiceManagement", OpsgenieOptions.ReadJira)
        {
            NoGroupingReason = "Jira Service Management tracks an alert for each incident",
        },
        new("discord", DiscordOptions.Read, "url"),
        new("telegram", TelegramOptions.Read),
        new("mattermost", SlackOptions.ReadMattermost, "url"),
        new("http", HttpOptions.Read),
        new("email", EmailOptions.Read) { UsesHttp = false },
        new("command", CommandOptions.Read, "run") { UsesHttp = false },
    ];
}

/// <summary>A kind of receiver, such as Slack, with the reader of its settings.</summary>
/// <param name="Key">Configuration key, such as "slack".</param>
/// <param name="Read">Reads the options; reports errors and returns null if they are invalid.</param>
/// <param name="ShorthandKey">
/// Setting that a plain string stands for, as in "slack: https://…"; null if the kind has no short form.
/// </param>
internal sealed record ReceiverKind(
    string Key,
    Func<IReceiverSettings, ReceiverOptions?> Read,
    string? ShorthandKey = null
)
{
    /// <summary>True if it takes the keys ca, cert and key of an HTTP client.</summary>
    public bool UsesHttp { get; init; } = true;

    /// <summary>True if programs parse the messages, so that they cannot be customized by templates.</summary>
    public bool HasFixedFormat { get; init; }

    /// <summary>Reason for which a message contains one incident only; null if incidents can be grouped.</summary>
    public string? NoGroupingReason { get; init; }
}
