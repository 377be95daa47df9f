using Primacy.Losses.Copies;
using Primacy.Losses.Exporting;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>The download of saved rows and WAL.</summary>
internal sealed partial class ExportRoutes(
    ClusterLookup clusters,
    SavedData saved,
    RepairLog log,
    ILogger<ExportRoutes> logger
)
{
    const string ContentType = "application/gzip";

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "POST",
            "/api/v1/clusters/{name}/export",
            "downloadExport",
            "Download the saved rows and WAL of a cluster, and the rows of a current split, as a tar archive."
        )
        {
            ContentType = ContentType,
        }
            .Requires(Permission.Approve)
            .Responds(
                (ExportRoutes routes, ApiRequest request) =>
                    routes.DownloadAsync(request.Context, request.Cluster, request.Actor)
            ),
    ];

    public async Task<IResult> DownloadAsync(HttpContext context, string cluster, Actor actor)
    {
        var snapshot = clusters.Get(cluster);
        try
        {
            log.Write(snapshot, new("repair.export", "Download of the saved rows and WAL."), actor: actor);
        }
        // Fetching the rows is the way to free a full disk.
        catch (JournalException fault)
        {
            LogUnaudited(snapshot.Cluster, actor.Name, fault.Message);
        }
        var response = context.Response;
        response.ContentType = ContentType;
        response.Headers.ContentDisposition = $"attachment; filename={Uri.EscapeDataString(cluster)}.tar.gz";
        try
        {
            await saved.WriteAsync(snapshot, response.Body, context.RequestAborted);
        }
        catch (Exception fault) when (fault is BranchStorageException or IOException && !response.HasStarted)
        {
            response.Headers.ContentDisposition = default;
            throw new RequestException(503, $"The rows cannot be exported: {fault.Message}");
        }
        return TypedResults.Empty;
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: {Actor} downloads the saved rows and WAL. The audit log cannot be written: {Reason}"
    )]
    partial void LogUnaudited(string cluster, string actor, string reason);
}
