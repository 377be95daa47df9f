using Primacy.Web.Access;

namespace Primacy.Web.Api;

internal sealed class ApiEndpoints(Authorization authorization) : IEndpoints
{
    /// <summary>All operations, in the order of the description.</summary>
    public static IReadOnlyList<ApiOperation> Operations { get; } =
    [
        .. ClusterRoutes.All,
        .. FailoverRoutes.All,
        .. LossRoutes.All,
        .. PruneRoutes.All,
        .. DecisionRoutes.All,
        .. MergeRoutes.All,
        .. RescueRoutes.All,
        .. CatchUpRoutes.All,
        .. DivergenceRoutes.All,
        .. ExportRoutes.All,
        .. PlanRoutes.All,
        .. RepairControlRoutes.All,
        .. IncidentRoutes.All,
        .. PostmortemRoutes.All,
        .. AcknowledgementRoutes.All,
        .. SilenceRoutes.All,
        .. MaintenanceRoutes.All,
        .. AuditRoutes.All,
        .. DeliveryRoutes.All,
        .. ReceiverRoutes.All,
        .. LeadershipRoutes.All,
        .. ReloadRoutes.All,
    ];

    public void Map(IEndpointRouteBuilder app)
    {
        foreach (var operation in Operations)
            app.MapMethods(operation.Path, [operation.Method], context => HandleAsync(operation, context));
        var description = new Lazy<byte[]>(() => OpenApiDocument.Write(Operations));
        app.MapRead("/openapi.json", _ => TypedResults.Bytes(description.Value, "application/json; charset=utf-8"));
    }

    async Task HandleAsync(ApiOperation operation, HttpContext context)
    {
        var actor = operation.Access is { } rule ? authorization.Require(context, rule) : null;
        var result = await operation.Handler(new ApiRequest(context, actor));
        await result.ExecuteAsync(context);
    }
}
