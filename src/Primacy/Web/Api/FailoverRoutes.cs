using Primacy.Incidents;
using Primacy.Timelines;

namespace Primacy.Web.Api;

internal static class FailoverRoutes
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("GET", "/api/v1/failovers", "listFailovers", "List failovers and switchovers, newest first.")
            .Takes(ApiParameter.Query("cluster", "Only failovers of this cluster."))
            .Paged()
            .Fails(503)
            .Returns((IncidentHistory history, ApiRequest request) => List(history, request)),
    ];

    static IReadOnlyList<FailoverReport> List(IncidentHistory history, ApiRequest request)
    {
        var paging = new Paging(request);
        var records = history(IncidentFilter.FailoversOf(request.Query("cluster")), paging.Limit, paging.After);
        return paging.Page(records.Select(FailoverReport.Of), failover => failover.Key);
    }
}

/// <summary>A change of the primary.</summary>
/// <param name="Key">The key under which its timeline is available, like that of an incident.</param>
/// <param name="From">The former primary.</param>
/// <param name="To">The new primary.</param>
/// <param name="Since">The last answer of the former primary.</param>
/// <param name="At">The first answer of the new one as the only primary.</param>
/// <param name="Summary">The change, the time without a primary and the loss, in one sentence.</param>
/// <param name="Evidence">Observations before and at the change.</param>
internal sealed record FailoverReport(
    string Key,
    string Cluster,
    string From,
    string To,
    DateTimeOffset Since,
    DateTimeOffset At,
    string Summary,
    IReadOnlyList<string> Evidence
)
{
    public static FailoverReport Of(Incident record) =>
        new(
            record.Key,
            record.Cluster,
            record.Verdict.Subjects[0].Name,
            record.Verdict.Primaries[0].Name,
            record.Since,
            record.LastSeen,
            record.Verdict.Summary,
            [.. record.Verdict.Evidence.Select(item => item.Text)]
        );
}
