using System.Globalization;
using System.Text;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Notifications.Messages;

/// <summary>
/// Content of a notification for people, in the order in which the on-call engineer needs it: the problem, its start,
/// the next step, the recommended primary with the reason, the writes that would be lost, a link, and then the details.
/// Each receiver renders it in its own format.
/// </summary>
internal sealed record IncidentMessage
{
    public const int LineMax = 1000;
    public const string UpdateSeverity = "info";
    const int SidesMax = 8;
    const string RepairStatus = "REPAIR";

    /// <summary>
    /// FIRING, CHANGED, REPAIR, STILL FIRING or RESOLVED; for a group their numbers: "3 FIRING, 2 RESOLVED".
    /// </summary>
    public required string Status { get; init; }

    /// <summary>The status for people: REPAIR must not head a message that leaves the repair to them.</summary>
    public required string Heading { get; init; }

    /// <summary>Title from the user's template; null for the default.</summary>
    public string? CustomTitle { get; init; }

    /// <summary>Text from the user's template, which replaces summary and facts; null for the default.</summary>
    public string? CustomText { get; init; }

    /// <summary>
    /// The title, which is all that a phone's lock screen shows: "[FIRING] orders: Two primaries. Keep db2.", or the
    /// user's.
    /// </summary>
    public string Title => CustomTitle ?? $"[{Heading}] {Subject}";

    /// <summary>Cluster and problem: "orders: Two primaries. Keep db2.".</summary>
    public required string Subject { get; init; }

    /// <summary>The verdict in one sentence, followed by the recommendation if there is one.</summary>
    public required string Summary { get; init; }

    /// <summary>The summary without the recommendation, which the facts contain.</summary>
    public string ProblemLine
    {
        get => field ?? Summary;
        init;
    }

    /// <summary>The same, with a line break after each command.</summary>
    public string Problem => AdviceText.BreakAfterCommands(ProblemLine);

    public required IReadOnlyList<MessageFact> Facts { get; init; }

    /// <summary>
    /// URL of the cluster's page, or of the overview for several clusters; null if no page is served.
    /// </summary>
    public required Uri? Link { get; init; }

    /// <summary>URL of the manual's section about the verdict; null if no page is served.</summary>
    public Uri? Runbook { get; init; }

    /// <summary>The incident; the most severe one of a group.</summary>
    public required Incident Incident { get; init; }

    public bool IsResolved => Incident.Phase is IncidentPhase.Resolved;

    /// <inheritdoc cref="Delivery.IsUpdate"/>
    public bool IsUpdate { get; init; }

    public bool IsCritical => Incident.Verdict.Severity is Primacy.Analysis.Severity.Critical && !IsUpdate;

    /// <summary>One of critical, warning and info.</summary>
    public string Severity => IsUpdate ? UpdateSeverity : Incident.Verdict.SeverityLabel;

    /// <summary>The color of the message in a chat, as RGB: green, red or amber.</summary>
    public int Color =>
        IsResolved ? 0x2e7d32
        : IsCritical ? 0xb3261e
        : 0xb26a00;

    /// <summary>The message as plain text, without the title.</summary>
    public string Text
    {
        get
        {
            if (CustomText is { } custom)
                return $"{custom}\n";
            var text = new StringBuilder(Problem).Append("\n\n");
            foreach (var fact in Facts.Where(fact => !fact.IsDetail))
                text.Append(CultureInfo.InvariantCulture, $"{fact.Name}: {fact.Text}\n");
            if (Link is not null)
                text.Append(CultureInfo.InvariantCulture, $"Page: {Link}\n");
            if (Facts.Any(fact => fact.IsDetail))
                text.Append('\n');
            foreach (var fact in Facts.Where(fact => fact.IsDetail))
                text.Append(CultureInfo.InvariantCulture, $"{fact.Name}: {fact.Text}\n");
            return text.ToString();
        }
    }

    /// <summary>Builds the message for one or several incidents and renders the user's templates.</summary>
    /// <param name="escape">Escapes template values for the receiver's markup; null if it has none.</param>
    public static IncidentMessage Of(
        DeliveryGroup group,
        NotifierContext context,
        Func<string, string>? escape = null
    ) => group.Deliveries is [var one] ? Of(one, context, escape) : GroupMessage.Of(group, context, escape);

    /// <summary>Builds the message for one incident and renders the user's templates.</summary>
    /// <param name="escape">Escapes template values for the receiver's markup; null if it has none.</param>
    public static IncidentMessage Of(Delivery delivery, NotifierContext context, Func<string, string>? escape = null)
    {
        var message = Of(delivery, context.ExternalUrl);
        escape ??= value => value;
        return message with
        {
            CustomTitle = context.Templates.TitleOf(message, escape),
            CustomText = context.Templates.TextOf(message, escape),
        };
    }

    public static IncidentMessage Of(Delivery delivery, Uri? page)
    {
        var incident = delivery.Event.Incident;
        var news = incident.Repair?.Summary ?? Headline.OutcomeOf(incident);
        return new IncidentMessage
        {
            Status = StatusOf(delivery),
            Heading = HeadingOf(delivery),
            Subject = $"{incident.Cluster}: {Headline.Of(incident)}",
            Summary = AdviceText.ToSingleLine(news ?? incident.Verdict.Summary, LineMax),
            ProblemLine = AdviceText.ToSingleLine(
                news ?? incident.Verdict.Situation ?? incident.Verdict.Summary,
                LineMax
            ),
            Facts =
            [
                .. (incident.Code is VerdictCode.Failover ? FactsOfFailover(incident) : FactsOf(incident, page)).Select(
                    fact => fact with { Text = AdviceText.ToLines(fact.Text, LineMax) }
                ),
            ],
            Link = LinkTo(incident.Cluster, page),
            Runbook = RunbookOf(incident.Code, page),
            Incident = incident,
            IsUpdate = delivery.IsUpdate,
        };
    }

    /// <summary>Returns the URL of the cluster's page; null if no page is served.</summary>
    public static Uri? LinkTo(string cluster, Uri? page) =>
        page is null || cluster == TestIncident.Cluster
            ? page
            : new Uri($"{page.AbsoluteUri.TrimEnd('/')}/clusters/{Uri.EscapeDataString(cluster)}");

    /// <summary>Returns the URL of the manual's section about a verdict; null if no page is served.</summary>
    public static Uri? RunbookOf(VerdictCode code, Uri? page) =>
        page is null ? null : new Uri($"{page.AbsoluteUri.TrimEnd('/')}/docs/paged#{code.Slug}");

    internal static string StatusOf(Delivery delivery) =>
        delivery.Event switch
        {
            { Incident.Code: VerdictCode.Failover } => "FAILOVER",
            { Incident.Phase: IncidentPhase.Resolved } => "RESOLVED",
            _ when delivery.IsRepeat => "STILL FIRING",
            { Incident.Repair: { } } => RepairStatus,
            { Kind: IncidentEventKind.Changed } => "CHANGED",
            _ => "FIRING",
        };

    internal static string HeadingOf(Delivery delivery) =>
        StatusOf(delivery) switch
        {
            RepairStatus when delivery.Event.Incident.Repair?.NeedsPerson() is true => "ACTION NEEDED",
            var status => status,
        };

    static IEnumerable<MessageFact> FactsOf(Incident incident, Uri? page)
    {
        yield return new("Since", HumanReadable.Utc(incident.Since));
        if (incident.ResolvedAt is { } end)
            yield return new("Resolved", HumanReadable.Utc(end));
        yield return new("Next", Headline.NextOf(incident));
        if (incident.OtherFindings is { } others)
            yield return new("Also", others);
        if (incident.ResolvedAt is null)
        {
            if (KeepOf(incident.Verdict) is { } keep)
                yield return new("Keep", keep, FactKind.Keep);
            var merged = incident.MergedCommits > 0 ? $", less {incident.MergedCommits} merged or skipped" : "";
            if (LossOf(incident.Verdict) is { } loss)
                yield return new("Would be lost", loss + merged);
            if (incident.Cluster != TestIncident.Cluster && RunbookOf(incident.Code, page) is { } runbook)
                yield return new("Runbook", runbook.AbsoluteUri, FactKind.Runbook);
        }
        foreach (var side in (incident.Verdict.Split?.Sides ?? []).Take(SidesMax))
            yield return Detail(
                $"Written on {TextSanitizer.ToSingleLine(side.Instance.Name, 100)}",
                side.Harm,
                FactKind.Written
            );
        if (incident.Verdict is { SubKind: { } kind, Split: { } split })
            yield return Detail(
                "How",
                $"{(split.IsProven ? "" : "perhaps ")}{kind.Slug}. {split.Reason}",
                FactKind.Cause
            );
        yield return Detail("Cluster", incident.Cluster);
        yield return Detail("Severity", incident.Verdict.SeverityLabel);
        yield return Detail("Incident", incident.Key);
    }

    static IEnumerable<MessageFact> FactsOfFailover(Incident record) =>
        [
            new("Observed", string.Join(' ', record.Verdict.Evidence.Select(item => item.Text))),
            Detail("Cluster", record.Cluster),
            Detail("Incident", record.Key),
        ];

    static MessageFact Detail(string name, string text, FactKind kind = default) =>
        new(name, text, kind) { IsDetail = true };

    static string? KeepOf(Verdict verdict) =>
        verdict.Recommendation switch
        {
            PrimaryRecommendation.Keep keep => $"{keep.Instance.Name}, because {keep.Reason}",
            PrimaryRecommendation.Undecidable { TentativeChoice: { } leaning } open =>
                $"not decided, perhaps {leaning.Name}: {open.Reason}",
            PrimaryRecommendation.Undecidable { IsPending: true } pending => $"not known yet: {pending.Reason}",
            PrimaryRecommendation.Undecidable open => $"not decided: {open.Reason}",
            _ => null,
        };

    /// <summary>
    /// Returns the writes that would be lost with each side that is not kept: "2 client transactions on db1". Null
    /// until they have been counted.
    /// </summary>
    internal static string? LossOf(Verdict verdict)
    {
        if (verdict.Recommendation is { IsPending: true })
            return null;
        var kept = (verdict.Recommendation as PrimaryRecommendation.Keep)?.Instance;
        // A recommendation does not consider the primaries that were fenced before it.
        var isLossless = verdict is { Recommendation.LosesNothing: true, Split.Sides.Count: 2 };
        var losses = SplitLoss
            .Of(verdict, kept)
            .Sides.Take(SidesMax)
            .Select(side => $"{(isLossless ? "nothing" : LossOf(side))} on {side.Instance.Name}")
            .ToArray();
        return losses.Length == 0 ? null : string.Join(kept is null ? ", or " : ", ", losses);
    }

    static string LossOf(SplitSide side) =>
        side switch
        {
            { NothingLost: true } => "nothing",
            { ClientCommits: { } count } => HumanReadable.ClientCommits(count),
            _ => side.Written,
        };
}

/// <summary>Names the problem in a few words, so that a phone's lock screen shows all of them.</summary>
internal static class Headline
{
    const int NameMax = 40;
    const int SplitMax = 200;

    public static string Of(Incident incident) =>
        incident.Cluster == TestIncident.Cluster ? "nothing is broken, this tests notifications"
        : StateOf(incident) is { } status ? TextSanitizer.ToSingleLine(status.Headline, SplitMax)
        : incident is { Phase: IncidentPhase.Resolved, Kept: { } kept } ? Resolution.TitleOf(incident, NameOf(kept))
        : Resolution.IsInconclusive(incident) ? $"{incident.Code.Slug} has ended, but writes may still fail"
        : incident.Code.Descriptor.Title(incident.Verdict, NameOf);

    static string NameOf(InstanceId member) => TextSanitizer.ToSingleLine(member.Name, NameMax);

    /// <summary>Returns the state of a split or a loss; null for other incidents.</summary>
    public static IncidentStatus? StateOf(Incident incident) =>
        incident.Code is VerdictCode.MultiplePrimaries or VerdictCode.LostCommits
        && incident.Cluster != TestIncident.Cluster
            ? IncidentStatus.Of(incident)
            : null;

    /// <summary>
    /// Returns the end of an incident, which replaces its last summary: that describes a fault, and may give advice.
    /// Null while it is open, and if its summary states the end.
    /// </summary>
    public static string? OutcomeOf(Incident incident) =>
        incident switch
        {
            { Phase: not IncidentPhase.Resolved } or { Code: VerdictCode.Failover } => null,
            _ when StateOf(incident) is { } status => status.Headline,
            { IsClusterRemoved: true } or { Cluster: TestIncident.Cluster } => null,
            { Kept: { } kept } => Resolution.Describe(incident, NameOf(kept)),
            _ => Resolution.DescribeWithoutPrimary(incident),
        };

    /// <summary>Returns the next step of the on-call engineer.</summary>
    public static string NextOf(Incident incident) =>
        (incident, IncidentStatus.Of(incident)) switch
        {
            ({ Cluster: TestIncident.Cluster }, _) => "No action is needed, this is a test.",
            ({ Repair: { } repair, ResolvedAt: null }, _) => repair.Next,
            _ when Resolution.IsInconclusive(incident) => "Check that clients can write, and the other alerts.",
            ({ ResolvedAt: not null, Code: not (VerdictCode.MultiplePrimaries or VerdictCode.LostCommits) }, _)
            or (_, { Next: null }) => incident.OtherFindings is null
                ? "No action is needed."
                : "Check the remaining findings; each gets its own alert if they last.",
            (_, var status) => status.Command is null ? status.Next! : $"{status.Next}: {status.Command}",
        };
}

/// <summary>A named fact, shown on a line of its own.</summary>
internal sealed record MessageFact(string Name, string Text, FactKind Kind = FactKind.Other)
{
    /// <summary>True for facts that are not needed for the next step; they follow the link.</summary>
    public bool IsDetail { get; init; }

    /// <summary>True if the text is a URL.</summary>
    public bool IsLink => Uri.IsWellFormedUriString(Text, UriKind.Absolute);
}

/// <summary>The facts that templates and receivers select.</summary>
internal enum FactKind
{
    Other,
    Keep,
    Runbook,
    Written,
    Cause,
}
