using System.Globalization;
using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.CatchUp;
using Primacy.Topology;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>Gives a standby the WAL that it lacks before its promotion.</summary>
internal sealed partial class CatchUpRoutes(
    CatchUpService service,
    WatchedClusters clusters,
    RepairPolicy policy,
    LossRegistry losses,
    IRepairStore audit,
    TimeProvider time,
    ILogger<CatchUpRoutes> logger
)
{
    public const string Path = "/api/v1/catch-ups";

    const string ContentType = "application/octet-stream";
    const int WaitMillisecondsMax = 60_000;

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("POST", Path, "beginCatchUp", "Get the sources of the WAL that a standby lacks.")
            .Requires(Permission.Approve)
            .Fails(404)
            .Returns(
                (CatchUpRoutes routes, ApiRequest request, CatchUpRequest body) => routes.BeginAsync(request, body)
            ),
        new ApiOperation("GET", $"{Path}/{{id}}/wal", "downloadCatchUpWal", "Download the WAL of a source.")
        {
            ContentType = ContentType,
        }
            .Takes(
                ApiParameter.Query("source", "The index of the source, from 0."),
                ApiParameter.Query("from", "The position of the first byte.")
            )
            .Requires(Permission.Approve)
            .Fails(400, 409)
            .Responds((CatchUpRoutes routes, ApiRequest request) => routes.SendAsync(request)),
        new ApiOperation("POST", $"{Path}/{{id}}/replay", "awaitCatchUpReplay", "Wait for the standby's replay.")
            .Requires(Permission.Approve)
            .Fails(409)
            .Returns(
                (CatchUpRoutes routes, ApiRequest request, CatchUpReplayRequest body) =>
                    routes.AwaitReplayAsync(request, body)
            ),
        new ApiOperation("POST", $"{Path}/{{id}}/result", "endCatchUp", "Report what the standby has appended.")
            .Requires(Permission.Approve)
            .Returns((CatchUpRoutes routes, ApiRequest request, CatchUpResult body) => routes.End(request, body)),
    ];

    async Task<CatchUpOffer> BeginAsync(ApiRequest request, CatchUpRequest body)
    {
        if (body is not { System.Length: > 0, Marker.Length: > 0, WaitMilliseconds: > 0 and <= WaitMillisecondsMax })
            throw new RequestException(
                422,
                $"'system', 'marker' and 'waitMilliseconds', 1 to {WaitMillisecondsMax}, are required."
            );
        try
        {
            return (await service.BeginAsync(ListAllowed(request), body, request.Aborted)).Offer;
        }
        catch (CatchUpException fault)
        {
            throw new RequestException(404, fault.Message);
        }
    }

    async Task<IResult> SendAsync(ApiRequest request)
    {
        var (session, response) = (Find(request), request.Context.Response);
        if (
            !int.TryParse(request.Query("source"), CultureInfo.InvariantCulture, out var index)
            || session.Sources.ElementAtOrDefault(index) is not { } source
            || !Lsn.TryParse(request.Query("from"), out var from)
        )
            throw new RequestException(400, "'source' must be an index of the offer, and 'from' a WAL position.");
        var name = source.Description.Name;
        Audit(request, session, "catch-up.transfer", $"reads the WAL after {from} from {name}");
        session.Reservation?.Renew(isUsed: true);
        response.ContentType = ContentType;
        try
        {
            await source.CopyAsync(from, response.Body, request.Aborted);
        }
        catch (Exception) when (request.Aborted.IsCancellationRequested)
        {
            // The standby disconnects at the end of the valid WAL.
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault) || fault is UnauthorizedAccessException)
        {
            LogUnread(session.Cluster, name, fault.Message);
            // Otherwise the response ends regularly, because the standby can use what was sent.
            if (!response.HasStarted)
                throw new RequestException(409, fault.Message);
        }
        return TypedResults.Empty;
    }

    async Task<CatchUpReplay> AwaitReplayAsync(ApiRequest request, CatchUpReplayRequest body)
    {
        var session = Find(request);
        if (!Lsn.TryParse(body.Record, out var record) || body.WaitMilliseconds is <= 0 or > WaitMillisecondsMax)
            throw new RequestException(
                422,
                $"'record' must be a WAL position, and 'waitMilliseconds' between 1 and {WaitMillisecondsMax}."
            );
        session.Reservation?.Renew(isUsed: true);
        try
        {
            var wait = TimeSpan.FromMilliseconds(body.WaitMilliseconds);
            return await ReplayWatch.WaitAsync(session.Connection, record, wait, time, request.Aborted);
        }
        catch (Exception fault) when (!request.Aborted.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            throw new RequestException(409, $"The replay cannot be checked: {ConnectionErrors.Describe(fault)}.");
        }
    }

    CatchUpResult End(ApiRequest request, CatchUpResult body)
    {
        var session = Find(request);
        if (!Lsn.TryParse(body.End, out var end) || body.Transactions is < 0 or > uint.MaxValue)
            throw new RequestException(422, "'end' must be a WAL position, and 'transactions' a count.");
        if (body.Transactions > 0)
            losses.AddReceipt(session.Cluster, new(session.Standby, end, body.Transactions));
        var received = $"received {HumanReadable.Count(body.Transactions, "transaction")}, up to {end}";
        Audit(
            request,
            session,
            AuditEntry.CatchUpAction,
            body.Refused ? $"{received}, and refuses its promotion" : received
        );
        return body;
    }

    IEnumerable<ClusterOptions> ListAllowed(ApiRequest request)
    {
        if (policy.IsDisabled)
            throw new RequestException(403, "Catching up is disabled by 'repair: off'.");
        var only = request.Context.Features.Get<MemberIdentity>()?.Cluster;
        return clusters().Where(one => one.RepairOptions.AllowsCatchUp && (only ?? one.Name) == one.Name);
    }

    CatchUpSession Find(ApiRequest request) =>
        service.Find(request.Id) is { } session && ListAllowed(request).Any(one => one.Name == session.Cluster)
            ? session
            : throw new RequestException(404, "There is no such catch-up.");

    void Audit(ApiRequest request, CatchUpSession session, string action, string text) =>
        audit.Save(
            new AuditEntry(time.GetUtcNow(), request.Actor, action, session.Cluster, $"{session.Standby.Id} {text}."),
            null
        );

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: reading {Source} for a catch-up failed: {Reason}")]
    partial void LogUnread(string cluster, string source, string reason);
}

/// <summary>The cluster whose credential a request has, stored as a feature of the request.</summary>
internal sealed record MemberIdentity(string Cluster);
