using Primacy.Monitoring;
using Primacy.Repair;

namespace Primacy.Web.Api;

/// <summary>The rows that each side of a split has changed, in numbers.</summary>
internal static class DivergenceRoutes
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new(
            "GET",
            "/api/v1/clusters/{name}/divergence",
            "Count the rows that each diverged server has changed since the fork.",
            SecurityHeaders.Wrap(ShowAsync)
        )
        {
            Id = "getDivergence",
            Parameters =
            [
                new("name", "path", "string", "The cluster's name."),
                new("at", "query", "string", "Return what was recorded during the incident with this key."),
            ],
            Response = ApiJson.Compact.DataDivergenceReport,
            ErrorStatuses = [404, 503],
        },
    ];

    static async Task ShowAsync(HttpContext context)
    {
        var (name, incident) = (context.RouteText("name"), context.Request.Query["at"].ToString());
        try
        {
            var report =
                incident.Length > 0
                    ? context.Service<IDivergenceStore>().Find(incident)
                    : await context.Service<DivergenceMonitor>().ReadAsync(name, context.RequestAborted);
            if (report is { } && report.Cluster == name)
                await context.Json(
                    report with
                    {
                        OtherReports = context.Service<DivergenceHistory>().FindOthers(report),
                    },
                    ApiJson.Compact.DataDivergenceReport
                );
            else
                await context.Error(StatusCodes.Status404NotFound, NotFoundMessage(context, name, incident));
        }
        catch (JournalException fault)
        {
            await context.Error(StatusCodes.Status503ServiceUnavailable, fault.Message);
        }
    }

    static string NotFoundMessage(HttpContext context, string name, string incident) =>
        incident.Length == 0
            ? ClusterRoutes.NotFoundMessage(context, name)
            : $"No divergence of {name} was recorded during an incident '{incident}'. "
                + "/api/v1/incidents?all=true lists all stored incidents.";
}
