using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

internal sealed class MaintenanceRoutes(MuteService mutes, TimeProvider time)
{
    const string Path = "/api/v1/maintenance";

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("GET", Path, "listMaintenance", "List maintenance windows that have not ended.")
            .Takes(ApiParameter.All("Include windows that have ended."))
            .Paged()
            .Returns((MaintenanceRoutes routes, ApiRequest request) => routes.List(request)),
        new ApiOperation("POST", Path, "planMaintenance", "Schedule a maintenance window for a cluster.")
            .Requires(Permission.Mute)
            .Returns(
                (MaintenanceRoutes routes, ApiRequest request, MaintenanceBody body) => routes.Add(body, request.Actor)
            ),
        new ApiOperation("DELETE", $"{Path}/{{id}}", "endMaintenance", "End a maintenance window now.")
            .Requires(Permission.Mute)
            .Takes(ApiParameter.Reason)
            .Returns((MaintenanceRoutes routes, ApiRequest request) => routes.End(request)),
    ];

    /// <summary>Schedules a window, or ends the request.</summary>
    public MaintenanceReport Add(MaintenanceBody body, Actor actor)
    {
        var window = new MaintenanceWindow
        {
            Id = Guid.NewGuid().ToString(),
            Cluster = body.Cluster,
            From = body.From?.ToUniversalTime() ?? time.GetUtcNow(),
            Until = body.Until.ToUniversalTime(),
            By = actor.Name,
            Reason = body.Reason,
        };
        return Report(mutes.ScheduleMaintenance(window, actor).OrThrow());
    }

    /// <summary>Returns the windows, latest start first; of a recurring window only the newest.</summary>
    IReadOnlyList<MaintenanceReport> List(ApiRequest request)
    {
        var (now, isAll, known) = (time.GetUtcNow(), request.Query("all") == "true", mutes.Mutes);
        var recurring = known.Recurring.Select(one => one.Newest(now)).OfType<MaintenanceWindow>();
        var all = known
            .Windows.Select(window => MaintenanceReport.Of(window, isRecurring: false, now))
            .Concat(recurring.Select(window => MaintenanceReport.Of(window, isRecurring: true, now)))
            .Where(window => isAll || window.Until > now)
            .OrderByDescending(window => window.From)
            .ThenBy(window => window.Id, StringComparer.Ordinal);
        return new Paging(request).PageOf(all, window => window.Id);
    }

    MaintenanceReport End(ApiRequest request) =>
        Report(mutes.EndMaintenance(request.Id, request.Reason, request.Actor).OrThrow());

    MaintenanceReport Report(MaintenanceWindow window) =>
        MaintenanceReport.Of(window, isRecurring: false, time.GetUtcNow());
}

internal sealed record MaintenanceBody
{
    public required string Cluster { get; init; }

    /// <summary>The start; now if omitted.</summary>
    public DateTimeOffset? From { get; init; }

    public required DateTimeOffset Until { get; init; }

    public required string Reason { get; init; }
}

/// <summary>A maintenance window as <c>/api/v1/maintenance</c> returns it.</summary>
internal sealed record MaintenanceReport
{
    public required string Id { get; init; }

    /// <summary>pending, active or expired.</summary>
    public required string State { get; init; }

    public required string Cluster { get; init; }

    public required DateTimeOffset From { get; init; }

    public required DateTimeOffset Until { get; init; }

    public required string By { get; init; }

    public required string Reason { get; init; }

    /// <summary>True if the window comes from a schedule in the configuration.</summary>
    public required bool IsRecurring { get; init; }

    public static MaintenanceReport Of(MaintenanceWindow window, bool isRecurring, DateTimeOffset now) =>
        new()
        {
            Id = window.Id,
            State = window.PhaseAt(now).Word,
            Cluster = window.Cluster,
            From = window.From,
            Until = window.Until,
            By = window.By,
            Reason = window.Reason,
            IsRecurring = isRecurring,
        };
}
