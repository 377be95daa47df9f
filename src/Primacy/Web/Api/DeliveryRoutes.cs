using Primacy.Notifications;

namespace Primacy.Web.Api;

internal static class DeliveryRoutes
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "GET",
            "/api/v1/deliveries",
            "listDeliveries",
            "List notifications with their delivery status, newest first."
        )
            .Takes(ApiParameter.Query("incident", "Only notifications of the incident with this key."))
            .Paged()
            .Fails(503)
            .Returns((DeliveryHistory history, ApiRequest request) => List(history, request)),
        new ApiOperation(
            "GET",
            "/api/v1/receivers/failing",
            "listFailingReceivers",
            "List the receivers to which notifications could not be delivered yet."
        ).Returns((FailingReceivers failing, ApiRequest _) => failing()),
    ];

    static IReadOnlyList<DeliveryReport> List(DeliveryHistory history, ApiRequest request)
    {
        var paging = new Paging(request);
        var records = history(request.Query("incident"), paging.Limit, paging.AfterId("a delivery"));
        return paging.Page(records.Select(DeliveryReport.From), delivery => $"{delivery.Id}");
    }
}

/// <summary>The notification of one receiver about one event, as <c>/api/v1/deliveries</c> returns it.</summary>
internal sealed record DeliveryReport
{
    /// <summary>An ascending number, used for paging.</summary>
    public required long Id { get; init; }

    public required string Incident { get; init; }

    public required string Cluster { get; init; }

    /// <summary>The event: fired, changed or resolved.</summary>
    public required string Event { get; init; }

    public required string Receiver { get; init; }

    /// <summary>
    /// waiting; held, while muted; delivered; muted, if it was outdated before the mute ended; or abandoned.
    /// </summary>
    public required string State { get; init; }

    public required DateTimeOffset CreatedAt { get; init; }

    /// <summary>The number of attempts, including the successful one.</summary>
    public required int Attempts { get; init; }

    /// <summary>The time of the next attempt; null once delivered or given up.</summary>
    public DateTimeOffset? NextAttemptAt { get; init; }

    /// <summary>The time of the last successful delivery, or when it was given up.</summary>
    public DateTimeOffset? SettledAt { get; init; }

    /// <summary>The time of the first successful delivery; null if there was none.</summary>
    public DateTimeOffset? ToldAt { get; init; }

    /// <summary>The mute that holds or held it; null if there is none.</summary>
    public string? MutedBy { get; init; }

    /// <summary>The reason why the last failed attempt failed; null if none failed.</summary>
    public string? Fault { get; init; }

    public static DeliveryReport From(DeliveryRecord record) =>
        new()
        {
            Id = record.Id,
            Incident = record.Incident,
            Cluster = record.Cluster,
            Event = record.Kind.Word,
            Receiver = record.Receiver,
            State = record.State,
            CreatedAt = record.CreatedAt,
            Attempts = record.Attempts,
            NextAttemptAt = record.NextAttempt,
            SettledAt = record.SettledAt,
            ToldAt = record.DeliveredAt,
            MutedBy = record.MutedBy,
            Fault = record.LastError,
        };
}

internal delegate IReadOnlyList<FailingReceiver> FailingReceivers();

/// <summary>
/// Returns notifications with their delivery status, newest first: of one incident or of all, at most <paramref
/// name="limit"/>, and only those before the id <paramref name="before"/> if it is given.
/// </summary>
internal delegate IReadOnlyList<DeliveryRecord> DeliveryHistory(string? incident, int limit, long? before = null);
