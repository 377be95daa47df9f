using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Timelines;

namespace Primacy.Web.Api;

internal sealed class IncidentRoutes(
    IncidentHistory history,
    IncidentLookup incidents,
    ActiveMutes mutes,
    TimeProvider time
)
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "GET",
            "/api/v1/incidents",
            "listIncidents",
            "List incidents, newest first; open ones by default."
        )
            .Takes(
                ApiParameter.All("Include resolved incidents; the same as state=all."),
                ApiParameter.Query("state", $"Filter by state: {IncidentStateNames.Names}. The default is open."),
                ApiParameter.Query("cluster", "Only incidents of this cluster.")
            )
            .Paged()
            .Fails(503)
            .Returns((IncidentRoutes routes, ApiRequest request) => routes.List(request)),
        new ApiOperation("GET", "/api/v1/incidents/{id}", "getIncident", "Get an incident, open or resolved.")
            .Fails(503)
            .Returns((IncidentRoutes routes, ApiRequest request) => routes.Get(request.Id)),
    ];

    /// <summary>Describes an incident together with its mute and acknowledgement.</summary>
    public IncidentReport Report(Incident incident)
    {
        var now = time.GetUtcNow();
        var mute = incident.Phase is IncidentPhase.Resolved ? null : mutes.FindMute(incident, now);
        var acknowledgement = mutes.FindAcknowledgement(incident, now);
        return IncidentReport.From(incident) with
        {
            Muted = mute is null ? null : MuteReport.From(mute),
            Acknowledgement = acknowledgement is null ? null : AcknowledgementReport.From(acknowledgement),
        };
    }

    public static IncidentState ParseState(string word) =>
        IncidentStateNames.Parse(word)
        ?? throw new RequestException(400, $"'state' must be one of {IncidentStateNames.Names}, got '{word}'.");

    public static RequestException NotFound(string key) =>
        new(404, $"There is no incident '{key}'. /api/v1/incidents?all=true lists all stored incidents.");

    /// <summary>Returns the error for an incident that the journal lacks, and that may be open nevertheless.</summary>
    public RequestException NotStored(string key) =>
        incidents(key) is { } open
            ? new(503, $"The journal could not store this incident, so it has no timeline yet. {open.Verdict.Summary}")
            : NotFound(key);

    IReadOnlyList<IncidentReport> List(ApiRequest request)
    {
        var all = request.Query("all");
        if (all is not (null or "true" or "false"))
            throw new RequestException(400, $"'all' must be true or false, got '{all}'.");
        var state = ParseState(request.Query("state") ?? (all == "true" ? "all" : "open"));
        var paging = new Paging(request);
        var page = history(new(state, request.Query("cluster")), paging.Limit, paging.After);
        return paging.Page(page.Select(Report), incident => incident.Key);
    }

    IncidentReport Get(string key) => Report(incidents(key) ?? throw NotFound(key));
}

/// <summary>An incident as <c>/api/v1/incidents</c> returns it.</summary>
internal sealed record IncidentReport
{
    public required string Key { get; init; }

    public required string Cluster { get; init; }

    /// <summary>The code, "multiple-primaries".</summary>
    public required string Verdict { get; init; }

    /// <summary>The cause, "partition"; null if the verdict has no causes or the cause is unknown.</summary>
    public string? SubKind { get; init; }

    /// <summary>warning or critical.</summary>
    public required string Severity { get; init; }

    /// <summary>pending, firing or resolved.</summary>
    public required string Phase { get; init; }

    public required string Summary { get; init; }

    /// <summary>The first time the condition was observed.</summary>
    public required DateTimeOffset Since { get; init; }

    /// <summary>The time of the first notification; null while pending.</summary>
    public DateTimeOffset? FiredAt { get; init; }

    /// <summary>The last time the condition was observed or could not be excluded.</summary>
    public required DateTimeOffset LastSeen { get; init; }

    public DateTimeOffset? ResolvedAt { get; init; }

    /// <summary>The primary to keep; null if there is only one or the evidence does not decide.</summary>
    public string? Keep { get; init; }

    public string? KeepReason { get; init; }

    /// <summary>The primary that the incomplete count favours; null unless the decision is open.</summary>
    public string? Leaning { get; init; }

    /// <summary>The damage on each side, and the votes; null unless there is a split.</summary>
    public SplitReport? Split { get; init; }

    public required IReadOnlyList<string> Evidence { get; init; }

    /// <summary>The mute that holds back notifications; null if there is none.</summary>
    public MuteReport? Muted { get; init; }

    public AcknowledgementReport? Acknowledgement { get; init; }

    public static IncidentReport From(Incident incident)
    {
        var (keep, reason) = incident.Verdict.Recommendation.InWords();
        return new IncidentReport
        {
            Key = incident.Key,
            Cluster = incident.Cluster,
            Verdict = incident.Code.Slug,
            SubKind = incident.Verdict.SubKind?.Slug,
            Severity = incident.Verdict.Severity.Word,
            Phase = incident.Phase.Word,
            Summary = incident.Verdict.Summary,
            Since = incident.Since,
            FiredAt = incident.FiredAt,
            LastSeen = incident.LastSeen,
            ResolvedAt = incident.ResolvedAt,
            Keep = keep,
            KeepReason = reason,
            Leaning = (incident.Verdict.Recommendation as PrimaryRecommendation.Undecidable)?.TentativeChoice?.Name,
            Split = SplitReport.From(incident.Verdict.Split, incident.LastSeen),
            Evidence = [.. incident.Verdict.Evidence.Select(e => e.Text)],
        };
    }
}

/// <summary>The reason why notifications of an incident are held back.</summary>
internal sealed record MuteReport
{
    /// <summary>silence, acknowledgement or maintenance.</summary>
    public required string Kind { get; init; }

    /// <summary>The id of the silence or window, or the incident's key.</summary>
    public required string Id { get; init; }

    public required string By { get; init; }

    public required string Why { get; init; }

    public required DateTimeOffset Until { get; init; }

    public static MuteReport From(Mute mute) =>
        new()
        {
            Kind = mute.Kind.Word,
            Id = mute.Id,
            By = mute.By,
            Why = mute.Reason,
            Until = mute.Until,
        };
}

/// <summary>
/// Returns incidents that match a filter, newest first: at most <paramref name="limit"/>, and only those after the
/// incident with the key <paramref name="after"/> if it is given.
/// </summary>
internal delegate IReadOnlyList<Incident> IncidentHistory(IncidentFilter filter, int limit, string? after = null);
