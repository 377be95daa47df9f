using Primacy.Monitoring;
using Primacy.Repair.Automation;
using Primacy.Topology;

namespace Primacy.Web.Api;

internal sealed class ClusterRoutes(
    SnapshotFeed feed,
    ClusterLookup clusters,
    ClusterStatusReader states,
    ClusterHistory history,
    TimeProvider time
)
{
    const string Path = "/api/v1/clusters";

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("GET", Path, "listClusters", "List the clusters with their newest observation.").Returns(
            (ClusterRoutes routes, ApiRequest _) => routes.List()
        ),
        new ApiOperation("GET", $"{Path}/{{name}}", "getCluster", "Get the newest observation of a cluster.").Returns(
            (ClusterRoutes routes, ApiRequest request) => routes.Get(request.Cluster)
        ),
        new ApiOperation(
            "GET",
            $"{Path}/{{name}}/explanation",
            "explainCluster",
            "Explain a verdict: observed facts, conclusions and missing evidence."
        )
            .Takes(ApiParameter.Query("at", $"Explain a past time instead: {Instant.Forms}."))
            .Fails(400, 503)
            .Returns(
                (ClusterRoutes routes, ApiRequest request) => routes.Explain(request.Cluster, request.Query("at"))
            ),
    ];

    /// <summary>Returns the observation that was stored for a time in the query string, or ends the request.</summary>
    public (DateTimeOffset At, HistoricalView Past, ClusterView View) ReadPast(string name, string text)
    {
        var at =
            Instant.Parse(text, time.GetUtcNow())
            ?? throw new RequestException(400, $"Invalid time '{text}' for 'at'. Accepted: {Instant.Forms}.");
        var past = history(name, at);
        if (past.View is { } view)
            return (at, past, view);
        throw past.First is null && !clusters.Names.Contains(name)
            ? clusters.NotFound(name)
            : new RequestException(404, past.ExplainMissing(name, at));
    }

    IReadOnlyList<ClusterReport> List() => [.. feed.Newest.Values.Select(Report)];

    ClusterReport Get(string name) => Report(clusters.Get(name));

    ClusterReport Report(ClusterSnapshot snapshot) => ClusterReport.From(snapshot, states.Read(snapshot).Status);

    ExplanationReport Explain(string name, string? text)
    {
        if (text is null)
        {
            var snapshot = clusters.Get(name);
            return ExplanationReport.From(snapshot.View, snapshot.Assessment, states.Read(snapshot).Status);
        }
        var (at, _, view) = ReadPast(name, text);
        return ExplanationReport.From(view, clusters.PolicyOf(name), at);
    }
}
