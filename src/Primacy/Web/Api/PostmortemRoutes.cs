using Primacy.Timelines;

namespace Primacy.Web.Api;

internal sealed class PostmortemRoutes(TimelineBuilder timelines, ClusterLookup clusters, IncidentRoutes incidents)
{
    const string Path = "/api/v1/incidents/{id}/report";

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "GET",
            Path,
            "reportIncident",
            "Get an incident's timeline: observations, state changes, user actions and notifications."
        )
            .Fails(503)
            .Returns((PostmortemRoutes routes, ApiRequest request) => routes.JsonAsync(request.Context)),
        new ApiOperation("GET", $"{Path}.md", "reportIncidentAsMarkdown", "Get an incident's timeline as Markdown.")
            .Fails(503)
            .Responds((PostmortemRoutes routes, ApiRequest request) => routes.MarkdownAsync(request.Context)),
    ];

    /// <summary>Returns the timeline of the incident in the route, or ends the request.</summary>
    public async Task<IncidentTimeline> LoadAsync(HttpContext context)
    {
        var key = context.Route("id");
        return await timelines.BuildAsync(key, clusters.PolicyOf, context.RequestAborted)
            ?? throw incidents.NotStored(key);
    }

    async Task<IncidentTimelineReport> JsonAsync(HttpContext context)
    {
        var timeline = await DownloadAsync(context, "json");
        return IncidentTimelineReport.From(timeline, incidents.Report(timeline.Incident));
    }

    async Task<IResult> MarkdownAsync(HttpContext context) =>
        TypedResults.Text(TimelineMarkdown.Of(await DownloadAsync(context, "md")), "text/markdown; charset=utf-8");

    /// <summary>Loads the timeline, and names its file with characters that all systems accept.</summary>
    async Task<IncidentTimeline> DownloadAsync(HttpContext context, string extension)
    {
        var timeline = await LoadAsync(context);
        var name = timeline.Incident.Key.Select(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' ? c : '-');
        context.Response.Headers.ContentDisposition = $"attachment; filename=\"{string.Concat(name)}.{extension}\"";
        return timeline;
    }
}

internal sealed record TimelineEntryReport
{
    public required DateTimeOffset At { get; init; }

    /// <summary>One of seen, harm, phase, act and told.</summary>
    public required string Kind { get; init; }

    /// <summary>One of plain, good, doubtful and grave.</summary>
    public required string Mark { get; init; }

    public required string Text { get; init; }

    public required IReadOnlyList<string> Details { get; init; }

    public static TimelineEntryReport From(TimelineEntry entry) =>
        new()
        {
            At = entry.At,
            Kind = entry.Kind.Word,
            Mark = entry.Mark.Word,
            Text = entry.Text,
            Details = [.. entry.Details],
        };
}

internal sealed record IncidentTimelineReport
{
    /// <summary>The state of the incident, without outdated advice; null up to version 0.7.</summary>
    public string? Headline { get; init; }

    /// <summary>The outage, the loss and the merges of the event, for people; null before version 0.7.</summary>
    public IReadOnlyList<SummaryLine>? Summary { get; init; }

    /// <summary>The commands that list the lost rows; null before version 0.7.</summary>
    public IReadOnlyList<string>? ReportCommands { get; init; }

    /// <summary>The keys of the event's incidents, oldest first; null before version 0.7.</summary>
    public IReadOnlyList<string>? Incidents { get; init; }

    /// <summary>The incident that was requested.</summary>
    public required IncidentReport Incident { get; init; }

    /// <summary>
    /// The end of that incident: when it was resolved, or the time of the report while it is open.
    /// </summary>
    public required DateTimeOffset Until { get; init; }

    /// <summary>The duration from the first observation to the end.</summary>
    public required double Seconds { get; init; }

    /// <summary>The entries, oldest first.</summary>
    public required IReadOnlyList<TimelineEntryReport> Moments { get; init; }

    /// <summary>The notifications, oldest first.</summary>
    public required IReadOnlyList<DeliveryReport> Deliveries { get; init; }

    /// <summary>Missing parts of the timeline, and why they are missing.</summary>
    public required IReadOnlyList<string> Gaps { get; init; }

    public static IncidentTimelineReport From(IncidentTimeline timeline, IncidentReport incident) =>
        new()
        {
            Headline = timeline.Status.Headline,
            Summary = timeline.Summary,
            ReportCommands = timeline.ReportCommands,
            Incidents = [.. timeline.Incidents.Select(one => one.Key)],
            Incident = incident,
            Until = timeline.Until,
            Seconds = timeline.Duration.TotalSeconds,
            Moments = [.. timeline.Entries.Select(TimelineEntryReport.From)],
            Deliveries = [.. timeline.Deliveries.Select(DeliveryReport.From)],
            Gaps = timeline.Gaps,
        };
}
