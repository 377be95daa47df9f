using Primacy.Analysis;
using Primacy.Incidents;

namespace Primacy.Notifications.Messages;

/// <summary>
/// Builds the message for a group of incidents: their number by verdict, a line for each of the most severe ones, and
/// the names of the other affected clusters.
/// </summary>
internal static class GroupMessage
{
    const int ListedMax = 20;
    const int LineMax = 300;
    const int NamesMax = 600;

    /// <summary>Size limit of all listed lines, so that every receiver accepts the message.</summary>
    const int BytesMax = 10_000;

    /// <summary>Slack accepts 3,000 characters, which must also fit the number of omitted incidents.</summary>
    const int OwnTextsMax = 2_200;

    public static IncidentMessage Of(DeliveryGroup group, NotifierContext context, Func<string, string>? escape = null)
    {
        var worst = IncidentMessage.Of(group.Deliveries[0], context, escape);
        var clusters = group.Deliveries.Select(ClusterOf).Distinct().ToArray();
        var count = group.Deliveries.Count;
        var at = clusters is [var cluster] ? cluster : $"{clusters.Length} clusters";
        var summary = $"{Counted(group.Deliveries, one => one.Event.Incident.Code.Slug)}. Most severe first.";
        return worst with
        {
            Status = StatusOf(group.Deliveries, IncidentMessage.StatusOf),
            Heading = StatusOf(group.Deliveries, IncidentMessage.HeadingOf),
            Subject = $"{count} incidents at {at}{Group(group)}",
            Summary = summary,
            IsUpdate = group.Deliveries.All(one => one.IsUpdate),
            ProblemLine = summary,
            Facts = [.. Facts(group), .. worst.Facts.Where(fact => fact.Kind is FactKind.Runbook)],
            Link = clusters.Length == 1 ? worst.Link : context.ExternalUrl,
            CustomTitle = worst.CustomTitle is { } title ? $"{title} (and {count - 1} more)" : null,
            CustomText = worst.CustomText is null ? null : OwnTexts(group, context, escape),
        };
    }

    /// <summary>Returns the status, such as "FIRING", or the number of each: "3 FIRING, 2 RESOLVED".</summary>
    static string StatusOf(IReadOnlyList<Delivery> deliveries, Func<Delivery, string> of) =>
        deliveries.Select(of).Distinct().ToArray() is [var one] ? one : Counted(deliveries, of);

    static string ClusterOf(Delivery delivery) => delivery.Event.Incident.Cluster;

    /// <summary>Counts the deliveries by a property, in order of first appearance.</summary>
    static string Counted(IReadOnlyList<Delivery> deliveries, Func<Delivery, string> of) =>
        string.Join(", ", deliveries.CountBy(of).Select(one => $"{one.Value} {one.Key}"));

    static string Group(DeliveryGroup group)
    {
        var labels = group
            .Labels.Where(label => label.Name is not "cluster" && label.Value.Length > 0)
            .Select(label => TextSanitizer.ToSingleLine($"{label.Name} {label.Value}", 100));
        return string.Concat(labels.Select(label => $", {label}"));
    }

    static IEnumerable<MessageFact> Facts(DeliveryGroup group)
    {
        var (listed, bytes) = (0, 0);
        foreach (var delivery in group.Deliveries)
        {
            var message = IncidentMessage.Of(delivery, page: null);
            var text = AdviceText.ToSingleLine(
                $"{message.Heading} {When(message.Incident)}. {message.ProblemLine}",
                LineMax
            );
            // JSON may escape a character outside ASCII to six bytes.
            bytes += text.Sum(letter => char.IsAscii(letter) ? 1 : 6);
            if (listed == ListedMax || (listed > 0 && bytes > BytesMax))
                break;
            listed++;
            yield return new MessageFact(message.Subject, text);
        }
        if (listed < group.Deliveries.Count)
            yield return new MessageFact($"And {group.Deliveries.Count - listed} more", Names(group, listed));
        var worst = group.Deliveries[0].Event.Incident;
        yield return new MessageFact(
            "Next",
            AdviceText.ToLines($"{worst.Cluster} first: {Headline.NextOf(worst)}", IncidentMessage.LineMax)
        );
    }

    static string When(Incident incident) =>
        incident.ResolvedAt is { } end ? $"at {HumanReadable.Utc(end)}" : $"since {HumanReadable.Utc(incident.Since)}";

    static string OwnTexts(DeliveryGroup group, NotifierContext context, Func<string, string>? escape)
    {
        var (texts, length) = (new List<string>(), 0);
        foreach (var delivery in group.Deliveries.Take(ListedMax))
        {
            var text = IncidentMessage.Of(delivery, context, escape).CustomText!;
            length += text.Length;
            if (texts.Count > 0 && length > OwnTextsMax)
                break;
            texts.Add(text);
        }
        if (texts.Count < group.Deliveries.Count)
            texts.Add($"And {group.Deliveries.Count - texts.Count} more: {Names(group, texts.Count)}");
        return string.Join("\n\n", texts);
    }

    /// <summary>
    /// Returns the clusters of the incidents that are not listed. A cluster with listed and other incidents is
    /// included.
    /// </summary>
    static string Names(DeliveryGroup group, int listed) =>
        TextSanitizer.ToSingleLine(
            string.Join(", ", group.Deliveries.Skip(listed).Select(ClusterOf).Distinct()),
            NamesMax
        );
}
