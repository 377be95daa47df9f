using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Repair.Readiness;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>Readiness for repairs, vetoes and standing orders.</summary>
internal sealed class RepairControlRoutes(
    ClusterLookup clusters,
    RepairReadinessMonitor readiness,
    ProtectionMonitor protection,
    RepairControls controls,
    Authorization authorization
)
{
    const string Path = "/api/v1/clusters/{name}/repair";

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "GET",
            $"{Path}/readiness",
            "getRepairReadiness",
            "Check whether each member could be repaired if it lost a split."
        ).Returns((RepairControlRoutes routes, ApiRequest request) => routes.CheckAsync(request)),
        new ApiOperation(
            "GET",
            $"{Path}/reopen",
            "checkReopen",
            "Check what lifting the fence of a primary would lose."
        )
            .Takes(ApiParameter.Query("instance", "One of several fenced primaries."))
            .Returns((RepairControlRoutes routes, ApiRequest request) => routes.CheckReopen(request)),
        .. RepairControl.All.Select(OperationOf),
    ];

    /// <summary>A veto changes no server, so every user who may mute may give it.</summary>
    public static Permission PermissionFor(RepairControl control) =>
        control == RepairControl.Veto ? Permission.Mute : Permission.Approve;

    static ApiOperation OperationOf(RepairControl control) =>
        new ApiOperation("POST", $"{Path}/{control.Name}", $"{control.Name}Repair", control.Description)
            .Requires(PermissionFor(control), isLeaderOnly: true)
            .Returns(
                (RepairControlRoutes routes, ApiRequest request, RepairControlBody body) =>
                    routes.ApplyAsync(new(control, request.Cluster, body.Instance, body.Reason, request.Actor))
            );

    async Task<RepairReadinessReport> CheckAsync(ApiRequest request)
    {
        var snapshot = clusters.Get(request.Cluster);
        var result = await readiness.CheckAsync(snapshot, authorization.IsFromUser(request.Context), request.Aborted);
        return RepairReadinessReport.From(result, protection.Judge(snapshot, result));
    }

    ReopenReport CheckReopen(ApiRequest request) =>
        new(controls.FindReopenWarning(clusters.Get(request.Cluster).Cluster, request.Query("instance")));

    async Task<RepairControlReport> ApplyAsync(RepairControlRequest request) =>
        new((await controls.ApplyAsync(request)).OrThrow());
}

internal sealed record RepairControlBody
{
    /// <summary>The reason, for the audit log.</summary>
    public required string Reason { get; init; }

    /// <summary>The server to close or stop; for reopen, one of several fenced primaries.</summary>
    public string? Instance { get; init; }
}

/// <summary>The effect of an instruction, in sentences.</summary>
internal sealed record RepairControlReport(string Effect);

/// <summary>The comparison of a fenced primary with the other copies.</summary>
/// <param name="Warning">The members with commits that it lacks, and what to do instead; null if none.</param>
internal sealed record ReopenReport(string? Warning);

/// <summary>The state of automatic repair, as the API returns it.</summary>
/// <param name="State">armed, shadow, waiting, pending, running, declined, blocked or disarmed.</param>
internal sealed record AutomationReport(string State, string Summary)
{
    /// <summary>The reasons why it does not act now.</summary>
    public IReadOnlyList<ObjectionReport> Objections { get; init; } = [];

    public static AutomationReport? From(AutomationStatus? status) =>
        status is null
            ? null
            : new(status.State.Word, status.Summary)
            {
                Objections =
                [
                    .. status.Objections.Select(one => new ObjectionReport(one.Code, one.Reason, one.IsTransient)),
                ],
            };
}

/// <summary>A reason why automation does not act, as the API returns it.</summary>
/// <param name="Code">A code for programs, "manager-paused".</param>
/// <param name="Transient">True if it is expected to pass without an operator.</param>
internal sealed record ObjectionReport(string Code, string Why, bool Transient);

internal sealed record RepairReadinessReport(
    string Cluster,
    DateTimeOffset At,
    bool Ready,
    IReadOnlyList<RepairRequirementReport> Requirements
)
{
    /// <summary>The reaction of automation to each kind of split.</summary>
    public IReadOnlyList<SplitOutlookReport> Automation { get; init; } = [];

    /// <summary>The protection that the status shows after this check.</summary>
    public ProtectionReport? Protection { get; init; }

    /// <summary>The requirements that concern the whole cluster, and that it does not meet.</summary>
    public IReadOnlyList<ClusterGapReport> Gaps { get; init; } = [];

    public static RepairReadinessReport From(RepairReadiness readiness, ProtectionState? protection) =>
        new(
            readiness.Cluster,
            readiness.At,
            readiness.IsReady && protection?.ClusterGaps.Any(gap => gap.IsRequired) is not true,
            [
                .. from member in readiness.Members
                from one in member.Requirements
                select new RepairRequirementReport(member.Instance.Name, one.Name, one.State, one.Detail),
            ]
        )
        {
            Automation = [.. readiness.Outlook.Select(one => new SplitOutlookReport(one.Kind, one.Acts, one.Detail))],
            Protection = protection is null ? null : ProtectionReport.Of(protection),
            Gaps =
            [
                .. from gap in protection?.ClusterGaps ?? []
                select new ClusterGapReport(gap.Name, gap.ToRequirement().State, gap.Detail),
            ],
        };
}

/// <summary>A requirement that a cluster does not meet, as the API returns it.</summary>
/// <param name="State">missing or advice.</param>
internal sealed record ClusterGapReport(string Name, string State, string Detail);

/// <summary>The reaction of automation to one kind of split, as the API returns it.</summary>
/// <param name="Kind">passed-over, returned, unused-primary or writes-on-both.</param>
/// <param name="Acts">True if it would fence a server.</param>
/// <param name="Detail">The action, or the reason why there is none.</param>
internal sealed record SplitOutlookReport(string Kind, bool Acts, string Detail);

/// <summary>A requirement of a repair for one member as the losing primary.</summary>
/// <param name="Name">The requirement, such as "fence".</param>
/// <param name="State">ok, advice, missing, or unknown if its check was too slow.</param>
/// <param name="Detail">The finding and the remedy.</param>
internal sealed record RepairRequirementReport(string Instance, string Name, string State, string Detail);
