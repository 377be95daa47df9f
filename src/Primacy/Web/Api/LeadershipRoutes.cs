namespace Primacy.Web.Api;

/// <summary>Leadership among the replicas of Primacy.</summary>
internal static class LeadershipRoutes
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "GET",
            "/api/v1/leadership",
            "getLeadership",
            "Get the role of this replica and the current leader, which sends notifications."
        ).Returns((LeadershipState leadership, ApiRequest _) => leadership()),
    ];
}
