using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Saving.Exporting;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>Repair plans for a split, their approval and progress.</summary>
internal sealed class PlanRoutes(
    ClusterLookup clusters,
    RepairCoordinator repairs,
    DivergenceMonitor divergences,
    ServerLookup lookup,
    RepairWorkers automation,
    ClusterStatusReader states,
    RepairLog log,
    Authorization authorization
)
{
    const string Path = "/api/v1/clusters/{name}";

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "GET",
            $"{Path}/plan",
            "planCluster",
            "Get the plan that ends a cluster's split, or the reasons why there is none."
        )
            .Takes(ApiParameter.Query("keep", "The primary to keep, if the evidence does not decide."))
            .Fails(503)
            .Returns((PlanRoutes routes, ApiRequest request) => routes.GetAsync(request)),
        new ApiOperation("POST", $"{Path}/plan", "approvePlan", "Approve a plan by its hash and start it.")
            .Requires(Permission.Approve, isLeaderOnly: true)
            .Returns(
                (PlanRoutes routes, ApiRequest request, PlanApprovalBody body) => routes.ApproveAsync(request, body)
            ),
        new ApiOperation("GET", $"{Path}/repair", "getRepair", "Get the progress of the current or last repair.")
            .Fails(503)
            .Returns((PlanRoutes routes, ApiRequest request) => routes.GetRun(request.Cluster)),
    ];

    RunReport GetRun(string name) =>
        RunReport.From(
            repairs.GetLatestRun(name) ?? throw new RequestException(404, $"No repair has run for cluster '{name}'.")
        );

    async Task<PlanReport> GetAsync(ApiRequest request)
    {
        var name = request.Cluster;
        var rows = await divergences.ReadForPlanAsync(name, authorization.IsFromUser(request.Context), request.Aborted);
        var status =
            await repairs.GetStatusAsync(name, request.Query("keep"), request.Aborted) ?? throw clusters.NotFound(name);
        var cluster = lookup.FindCluster(name);
        var state = StateReport.From(states.Read(clusters.Get(name)).Status);
        return PlanReport.From(automation.WithSuspension(status), state, rows) with
        {
            Automation = cluster is null ? null : AutomationReport.From(automation.GetStatus(cluster)),
            StandingOrder = log.InstructionsFor(name).Order?.Description,
        };
    }

    async Task<RunReport> ApproveAsync(ApiRequest request, PlanApprovalBody body)
    {
        var approval = new PlanApproval(request.Cluster, body.Hash, body.Keep, body.Reason, request.Actor);
        // The approval counts even if the client disconnects.
        var result = await repairs.ApproveAsync(approval, CancellationToken.None);
        return RunReport.From(result.OrThrow());
    }
}
