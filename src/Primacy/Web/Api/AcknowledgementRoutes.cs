using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

internal sealed class AcknowledgementRoutes(
    MuteService mutes,
    ActiveMutes active,
    IncidentLookup incidents,
    TimeProvider time
)
{
    const string Path = "/api/v1/incidents/{id}/acknowledgement";

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("GET", Path, "getAcknowledgement", "Get the acknowledgement of an incident.").Returns(
            (AcknowledgementRoutes routes, ApiRequest request) => routes.Get(request.Id)
        ),
        new ApiOperation(
            "PUT",
            Path,
            "acknowledge",
            "Acknowledge an incident: mutes its notifications until it gets worse."
        )
            .Requires(Permission.Mute)
            .Returns(
                (AcknowledgementRoutes routes, ApiRequest request, AcknowledgementBody body) =>
                    routes.Put(request, body)
            ),
        new ApiOperation("DELETE", Path, "unacknowledge", "Withdraw an acknowledgement.")
            .Requires(Permission.Mute)
            .Takes(ApiParameter.Reason)
            .Returns((AcknowledgementRoutes routes, ApiRequest request) => routes.Delete(request)),
    ];

    AcknowledgementReport Get(string key) =>
        AcknowledgementReport.From(
            active.FindAcknowledgements(key, incidents(key), time.GetUtcNow()).FirstOrDefault()
                ?? throw new RequestException(404, $"Incident '{key}' is not acknowledged.")
        );

    AcknowledgementReport Put(ApiRequest request, AcknowledgementBody body) =>
        AcknowledgementReport.From(
            mutes.Acknowledge(request.Id, body.Until.ToUniversalTime(), body.Why, request.Actor).OrThrow()
        );

    AcknowledgementReport Delete(ApiRequest request) =>
        AcknowledgementReport.From(mutes.Unacknowledge(request.Id, request.Reason, request.Actor).OrThrow());
}

internal sealed record AcknowledgementBody
{
    public required string Why { get; init; }

    public required DateTimeOffset Until { get; init; }
}

internal sealed record AcknowledgementReport
{
    public required string Incident { get; init; }

    public required string By { get; init; }

    public required string Why { get; init; }

    public required DateTimeOffset At { get; init; }

    public required DateTimeOffset Until { get; init; }

    public static AcknowledgementReport From(Acknowledgement known) =>
        new()
        {
            Incident = known.Incident.Key,
            By = known.By,
            Why = known.Reason,
            At = known.At,
            Until = known.Until,
        };
}
