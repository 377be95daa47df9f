using Primacy.Notifications.Muting;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

internal static class AuditRoutes
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "GET",
            "/api/v1/audit",
            "listAudit",
            "List the audit log: user, action, address and reason, newest first."
        )
            .Requires(Permission.Read)
            .Paged()
            .Returns((MuteService mutes, ApiRequest request) => List(mutes, new Paging(request))),
    ];

    static IReadOnlyList<AuditReport> List(MuteService mutes, Paging paging) =>
        paging.Page(
            mutes.ReadAudit(paging.AfterId("an audit entry"), paging.Limit).Select(AuditReport.Of),
            entry => $"{entry.Id}"
        );
}

/// <summary>An entry of the audit log, as <c>/api/v1/audit</c> returns it.</summary>
internal sealed record AuditReport
{
    public required long Id { get; init; }

    public required DateTimeOffset At { get; init; }

    public required string Actor { get; init; }

    /// <summary>
    /// The authentication method: token, basic, certificate, proxy, or replica for what another one shared.
    /// </summary>
    public required string How { get; init; }

    /// <summary>The client's address.</summary>
    public required string From { get; init; }

    /// <summary>
    /// silence.add, silence.expire, incident.acknowledge, incident.unacknowledge, maintenance.plan, maintenance.end or
    /// configuration.reload.
    /// </summary>
    public required string Act { get; init; }

    public required string Target { get; init; }

    public string? Why { get; init; }

    public static AuditReport Of(AuditEntry entry) =>
        new()
        {
            Id = entry.Id,
            At = entry.At,
            Actor = entry.Actor.Name,
            How = entry.Actor.AuthenticatedBy,
            From = entry.Actor.Address,
            Act = entry.Action,
            Target = entry.Target,
            Why = entry.Reason,
        };
}
