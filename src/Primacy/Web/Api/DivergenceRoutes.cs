using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>The rows that each side of a split has changed, in numbers.</summary>
internal sealed class DivergenceRoutes(
    ClusterLookup clusters,
    IDivergenceStore store,
    DivergenceMonitor monitor,
    DivergenceHistory history,
    Authorization authorization
)
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "GET",
            "/api/v1/clusters/{name}/divergence",
            "getDivergence",
            "Count the rows that each diverged server has changed since the fork."
        )
            .Takes(ApiParameter.Query("at", "Return what was recorded during the incident with this key."))
            .Fails(503)
            .Returns((DivergenceRoutes routes, ApiRequest request) => routes.GetAsync(request)),
    ];

    async Task<RowComparisonReport> GetAsync(ApiRequest request)
    {
        var (name, incident) = (request.Cluster, request.Query("at"));
        var report = incident is null
            ? await monitor.ReadAsync(name, authorization.IsFromUser(request.Context), request.Aborted)
            : store.Find(incident);
        if (report?.Cluster == name)
            return report with { OtherReports = history.FindOthers(report) };
        throw incident is null
            ? clusters.NotFound(name)
            : new RequestException(
                404,
                $"No divergence of {name} was recorded during an incident '{incident}'. "
                    + "/api/v1/incidents?all=true lists all stored incidents."
            );
    }
}
