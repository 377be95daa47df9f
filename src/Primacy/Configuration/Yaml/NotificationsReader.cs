using Primacy.Analysis;
using Primacy.Notifications;
using Primacy.Notifications.Http;
using Primacy.Notifications.Pipeline;
using Primacy.Notifications.Webhook;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>receivers:</c>, <c>routes:</c>, <c>heartbeat:</c> and <c>externalUrl:</c>.</summary>
internal static class NotificationsReader
{
    public static NotificationOptions Read(MappingReader file)
    {
        var reader = new ReceiverReader(file.Problems);
        var receivers = new List<(Setting Name, Receiver? Receiver)>();
        foreach (var entry in file.TakeMappings("receivers"))
        {
            if (reader.Read(entry) is not { } one)
                continue;
            if (receivers.Exists(other => other.Name.Value == one.Name.Value))
                file.Problems.Add(one.Name.At, $"duplicate receiver '{one.Name.Value}'");
            else
                receivers.Add(one);
        }
        return new NotificationOptions
        {
            Receivers = [.. receivers.Select(one => one.Receiver).OfType<Receiver>()],
            Routes = ReadRoutes(file, [.. receivers.Select(one => one.Name)]),
            ExternalUrl = ParseUrl("externalUrl", file.TakeText("externalUrl"), file.Problems),
            Heartbeat = file.TakeMapping("heartbeat", "url") is { } heartbeat
                ? HeartbeatOptions.Read(reader.KeysOf(heartbeat), ClientTlsReader.Read(heartbeat))
                : null,
            HasInlineSecret = reader.HasSecretInPlace,
        };
    }

    /// <summary>Parses a URL. The error does not repeat it, as it may contain a secret.</summary>
    public static Uri? ParseUrl(string key, Setting? setting, Problems problems)
    {
        var url = setting is null ? null : HttpUrl.Parse(setting.Value);
        if (setting is not null && url is null)
            problems.Add(setting.At, $"'{key}' must be a URL that starts with http:// or https://");
        return url;
    }

    static List<AlertRoute> ReadRoutes(MappingReader file, IReadOnlyList<Setting> names)
    {
        if (file.TakeList("routes") is null)
            return [];
        var reader = new RouteReader([.. names.Select(name => name.Value)], file.Problems);
        var routes = file.TakeMappings("routes").Select(reader.Read).OfType<AlertRoute>().ToList();
        foreach (var name in names.Where(name => !routes.Exists(route => route.Receivers.Contains(name.Value))))
            file.Problems.Warn(name.At, $"no route refers to receiver '{name.Value}', so it never gets notifications");
        return routes;
    }
}

/// <summary>Reads webhook URLs. They may contain secrets, so messages never show them.</summary>
internal static class WebhookReader
{
    public const string SlackHost = "hooks.slack.com";

    public static void Add(List<WebhookOptions> webhooks, Setting url, Problems problems)
    {
        if (NotificationsReader.ParseUrl("webhook", url, problems) is not { } uri)
            return;
        if (uri.Host is SlackHost)
            problems.Warn(url.At, "Slack rejects the format of webhooks: use 'receivers: [{name: NAME, slack: URL}]'");
        if (webhooks.Contains(new WebhookOptions(uri)))
            problems.Add(url.At, "duplicate webhook");
        else
            webhooks.Add(new WebhookOptions(uri));
    }
}

/// <summary>Reads an entry of <c>routes:</c>.</summary>
internal sealed class RouteReader(IReadOnlyList<string> receivers, Problems problems)
{
    static readonly TimeSpan RepeatMin = TimeSpan.FromSeconds(10);
    static readonly TimeSpan RepeatMax = TimeSpan.FromDays(7);

    public AlertRoute? Read(MappingReader entry)
    {
        entry.Require("receivers", "the names of receivers");
        var route = new AlertRoute
        {
            Clusters = [.. entry.TakeTexts("clusters").Select(pattern => new Glob(pattern.Value))],
            Labels =
            [
                .. entry.TakePairs("labels").Select(label => new LabelPattern(label.Name, new Glob(label.Value))),
            ],
            MinimumSeverity =
                entry.TakeValue("severity", "warning (and above) or critical", ParseSeverity) ?? Severity.Warning,
            Verdicts = [.. entry.TakeTexts("verdicts").Select(ReadVerdict).OfType<VerdictCode>()],
            Receivers = [.. entry.TakeTexts("receivers").Select(ReadReceiver).OfType<string>()],
            RepeatInterval = entry.TakeDuration("repeat", RepeatMin, RepeatMax),
        };
        return route.Receivers.Count == 0 ? null : route;
    }

    static Severity? ParseSeverity(string text) =>
        text switch
        {
            "warning" => Severity.Warning,
            "critical" => Severity.Critical,
            _ => null,
        };

    VerdictCode? ReadVerdict(Setting setting)
    {
        if (
            VerdictCodes.FromSlug(setting.Value)
            is { } code
                and ({ Severity: >= Severity.Warning } or VerdictCode.Failover)
        )
            return code;
        var known = VerdictCodes.Alerting.Append(VerdictCode.Failover).Select(one => one.Slug);
        problems.Add(
            setting.At,
            $"'{setting.Value}' is not a verdict that sends notifications.{Spelling.Suggest(setting.Value, known)}"
        );
        return null;
    }

    string? ReadReceiver(Setting setting)
    {
        if (receivers.Contains(setting.Value))
            return setting.Value;
        problems.Add(setting.At, $"unknown receiver '{setting.Value}'.{Spelling.Suggest(setting.Value, receivers)}");
        return null;
    }
}
