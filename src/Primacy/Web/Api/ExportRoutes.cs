using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving;
using Primacy.Saving.Copies;
using Primacy.Saving.Downloads;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>The download of saved copies, and the result of their merge.</summary>
internal sealed partial class ExportRoutes(
    ClusterLookup clusters,
    SavedData saved,
    LossRegistry losses,
    LossEvidenceReader evidence,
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
            "Download the saved copies of a cluster, and the rows of a current split, as a tar archive."
        )
        {
            ContentType = ContentType,
        }
            .Takes(
                ApiParameter.Query("loss", "The key of a loss, to get only the scripts or the WAL of its best copy.")
            )
            .Requires(Permission.Approve)
            .Fails(409)
            .Responds(
                (ExportRoutes routes, ApiRequest request) =>
                    routes.DownloadAsync(request.Context, request.Cluster, request.Actor, request.Query("loss"))
            ),
        new ApiOperation(
            "POST",
            "/api/v1/clusters/{name}/losses/refresh",
            "refreshLosses",
            "Read the result of a merge or an undo from the primary, and get the open losses."
        )
            .Requires(Permission.Approve)
            .Returns(
                (ExportRoutes routes, ApiRequest request) =>
                    routes.RefreshAsync(request.Cluster, request.Context.RequestAborted)
            ),
    ];

    /// <param name="loss">The key of one loss; null for all that is saved.</param>
    public async Task<IResult> DownloadAsync(HttpContext context, string cluster, Actor actor, string? loss = null)
    {
        var snapshot = clusters.Get(cluster).AcrossSites();
        if (loss is not null && losses.Of(cluster).All(one => one.Key != loss))
            throw new RequestException(404, $"{cluster} has no loss '{loss}'. /api/v1/losses lists the open ones.");
        try
        {
            log.Write(snapshot, new("repair.export", "Download of the saved copies."), actor: actor);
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
            if (loss is null)
                await saved.WriteAsync(snapshot, response.Body, context.RequestAborted);
            else if (!await saved.TryWriteLossAsync(snapshot, loss, response.Body, context.RequestAborted))
            {
                response.Headers.ContentDisposition = default;
                if (losses.LedgerOf(cluster).FindMergeable(loss) is null)
                    throw new RequestException(409, "The primary has this branch again. A merge would double rows.");
                var incident = losses.Of(cluster).First(one => one.Key == loss);
                if (incident.ResolvedAt is not null || incident.Loss is { IsMerged: true })
                    throw new RequestException(
                        409,
                        "This service has no copy of that loss. It was pruned, or is on another host. "
                            + "If you have a copy, name it with --from DIR."
                    );
                var next = IncidentStatus.Of(incident) is { Command: { } command } status
                    ? $" {status.Next}: {command}"
                    : "";
                throw new RequestException(
                    409,
                    $"This service has no copy of the loss. {incident.Verdict.Summary}{next}"
                );
            }
        }
        catch (Exception fault) when (fault is BranchStorageException or IOException && !response.HasStarted)
        {
            response.Headers.ContentDisposition = default;
            throw new RequestException(503, $"The rows cannot be exported: {fault.Message}");
        }
        return TypedResults.Empty;
    }

    async Task<IReadOnlyList<LossReport>> RefreshAsync(string cluster, CancellationToken cancellation)
    {
        try
        {
            await evidence.RefreshAsync(clusters.Get(cluster).AcrossSites(), cancellation);
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            throw new RequestException(503, $"The primary cannot be read: {ConnectionErrors.Describe(fault)}.");
        }
        // If a returned primary is kept, its own entry closes only with the split.
        var snapshot = clusters.Get(cluster);
        var kept = FencedSplit.FindKept(snapshot.FindSplit(), snapshot.View);
        var open = losses.Of(cluster).Where(one => one.ResolvedAt is null);
        return LossReport.Of(
            open.Where(one => kept is null || one.Loss?.IsContinuedBy(snapshot.View, kept) is not true)
        );
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: {Actor} downloads the saved copies. The audit log cannot be written: {Reason}"
    )]
    partial void LogUnaudited(string cluster, string actor, string reason);
}
