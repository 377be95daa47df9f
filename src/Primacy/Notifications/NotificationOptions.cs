using Primacy.Analysis;
using Primacy.Files;
using Primacy.Notifications.Messages;
using Primacy.Notifications.Pipeline;
using Primacy.Notifications.Webhook;

namespace Primacy.Notifications;

internal sealed record NotificationOptions
{
    public static NotificationOptions None { get; } = new();

    /// <summary>Named receivers, which routes can refer to.</summary>
    public IReadOnlyList<Receiver> Receivers { get; init; } = [];

    /// <summary>
    /// Receivers that Primacy adds itself; they get every notification they support, regardless of routes.
    /// </summary>
    public IReadOnlyList<Receiver> BuiltIn { get; init; } = [];

    /// <summary>Routing rules. Without any, every receiver gets every notification.</summary>
    public IReadOnlyList<AlertRoute> Routes { get; init; } = [];

    /// <summary>URL of the web interface for links in notifications; null for the address that it listens on.</summary>
    public Uri? ExternalUrl { get; init; }

    /// <summary>Null if no heartbeat is sent.</summary>
    public HeartbeatOptions? Heartbeat { get; init; }

    /// <summary>True if the configuration file itself contains the secret of a receiver.</summary>
    public bool HasInlineSecret { get; init; }
}

/// <summary>A notification receiver.</summary>
/// <param name="Name">Name in logs, metrics and the journal; never a secret.</param>
internal sealed record Receiver(string Name, ReceiverOptions Options)
{
    /// <summary>True to notify about resolved incidents, too.</summary>
    public bool SendsResolved { get; init; } = true;

    /// <summary>Rules for combining incidents in one message; null for a message per incident.</summary>
    public GroupingOptions? Grouping { get; init; }

    /// <summary>Verdicts that this receiver supports; empty for all.</summary>
    public IReadOnlyList<VerdictCode> Verdicts { get; init; } = [];

    public MessageTemplates Templates { get; init; } = MessageTemplates.None;
}

/// <summary>Connection settings of a receiver. Every kind of receiver derives its own record.</summary>
internal abstract record ReceiverOptions
{
    public static readonly TimeSpan TimeoutLeast = TimeSpan.FromMilliseconds(100);
    public static readonly TimeSpan TimeoutMost = TimeSpan.FromMinutes(2);

    public TimeSpan Timeout { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>Applies to the kinds that use HTTP.</summary>
    public ClientTls Tls { get; init; } = ClientTls.None;

    public abstract INotifier Open(NotifierContext context);
}

/// <summary>
/// Assigns names to webhooks without a configured one. The journal identifies a receiver by its name, which therefore
/// does not change when a token in the URL is rotated; webhooks on the same host are numbered in order.
/// </summary>
internal static class ReceiverNames
{
    public static IReadOnlyList<Receiver> Named(IReadOnlyList<WebhookOptions> webhooks)
    {
        var all = new List<Receiver>();
        var seen = new Dictionary<string, int>();
        foreach (var webhook in webhooks.Distinct())
        {
            var count = seen[webhook.Name] = seen.GetValueOrDefault(webhook.Name) + 1;
            all.Add(new Receiver(count == 1 ? webhook.Name : $"{webhook.Name}#{count}", webhook));
        }
        return all;
    }
}
