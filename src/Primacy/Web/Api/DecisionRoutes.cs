using Primacy.Files;
using Primacy.Merge.Decisions;
using Primacy.Repair;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>The answers that <c>primacy recover</c> keeps for a cluster. The service only stores them.</summary>
internal sealed class DecisionRoutes(ClusterLookup clusters, DecisionStore store, RepairLog log)
{
    const string Route = "/api/v1/clusters/{name}/decisions";

    /// <summary>A reviewed draft has about 500 bytes for each pair.</summary>
    public const int AnswersBytesMax = 8 << 20;

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("GET", Route, "getDecisions", "Get the kept decisions for merges in a cluster.")
            .Requires(Permission.Approve)
            .Returns((DecisionRoutes routes, ApiRequest request) => routes.Read(request)),
        new ApiOperation("PUT", Route, "setDecisions", "Replace the kept decisions for merges in a cluster.")
        {
            BodyBytesMax = AnswersBytesMax,
        }
            .Requires(Permission.Approve)
            .Returns((DecisionRoutes routes, ApiRequest request, DecisionText body) => routes.Write(request, body)),
    ];

    DecisionText Read(ApiRequest request)
    {
        try
        {
            return store.Read(clusters.Get(request.Cluster).Cluster);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            throw new RequestException(503, $"The kept decisions cannot be read: {fault.Message}");
        }
    }

    DecisionText Write(ApiRequest request, DecisionText decisions)
    {
        var snapshot = clusters.Get(request.Cluster);
        if (decisions.Text.Contains('\0', StringComparison.Ordinal) || TextFile.IndexOfUndecoded(decisions.Text) >= 0)
            throw new RequestException(422, "'text' must not contain the characters U+0000 and U+FFFD.");
        log.Write(snapshot, new("merge.decisions", "Change of the kept decisions for merges."), actor: request.Actor);
        try
        {
            store.Write(snapshot.Cluster, decisions);
            return decisions;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            throw new RequestException(503, $"The decisions cannot be saved: {fault.Message}");
        }
    }
}
