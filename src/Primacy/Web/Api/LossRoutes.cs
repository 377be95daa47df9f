using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications.Messages;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

internal sealed class LossRoutes(
    LossRegistry losses,
    CopyCatalog catalog,
    SnapshotFeed feed,
    IRepairStore audit,
    TimeProvider time
)
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("GET", "/api/v1/losses", "listLosses", "List the open losses of commits, newest first.")
            .Takes(
                ApiParameter.Query("cluster", "Only losses of this cluster."),
                ApiParameter.Query("closed", "With true, also the closed losses.")
            )
            .Returns(
                (LossRoutes routes, ApiRequest request) =>
                    routes.List(request.Query("cluster"), request.Query("closed") is "true")
            ),
        new ApiOperation("POST", "/api/v1/dismissals", "dismissLoss", "Accept a loss, which resolves its incident.")
            .Requires(Permission.Mute)
            .Fails(404, 409)
            .Returns(
                (LossRoutes routes, ApiRequest request, DismissalBody body) => routes.Dismiss(body, request.Actor)
            ),
        new ApiOperation(
            "GET",
            "/api/v1/dismissals",
            "listDismissals",
            "List the dismissed losses of which a copy was last known to exist, newest first."
        ).Returns((LossRoutes routes, ApiRequest _) => routes.ListDismissed()),
        new ApiOperation(
            "DELETE",
            "/api/v1/incidents/{id}/dismissal",
            "undoDismissal",
            "Take a dismissal back, which opens the loss again under a new key."
        )
            .Requires(Permission.Mute)
            .Takes(ApiParameter.Reason)
            .Returns((LossRoutes routes, ApiRequest request) => routes.Undo(request.Id, request.Reason, request.Actor)),
    ];

    public LossReport Dismiss(DismissalBody body, Actor actor)
    {
        var (key, comment) = (body.Incident, body.Comment);
        if (MuteValidation.FindErrors("comment", comment).FirstOrDefault() is { } error)
            throw new RequestException(422, error);
        if (losses.All.FirstOrDefault(one => one.Key == key) is not { ResolvedAt: null } incident)
            throw new RequestException(404, $"There is no open loss '{key}'. /api/v1/losses lists them.");
        var reason = TextSanitizer.ToSingleLine(comment, TextSanitizer.ReasonLengthMax);
        var ledger = losses.Change(incident.Cluster, DismissIfSeen);
        return LossReport.Of(ledger.Incidents.Where(one => one.Key == key))[0];

        // No evidence can arrive between this comparison and the change.
        LossLedger DismissIfSeen(LossLedger newest)
        {
            var loss = newest.Incidents.First(one => one.Key == key).Loss!;
            if (loss.FindCountToConfirm() > body.Transactions)
                throw new RequestException(
                    409,
                    $"The loss is larger than the {body.Transactions} transactions that you accept, and stays open. "
                        + LossDescription.VerdictOf(loss).Summary
                );
            audit.Save(new AuditEntry(time.GetUtcNow(), actor, "loss.dismiss", key, comment), null);
            return newest.Dismiss(key, $"Dismissed by {actor.Name}: {reason}");
        }
    }

    LossReport Undo(string key, string? reason, Actor actor)
    {
        if (reason is not null && MuteValidation.FindErrors("why", reason).FirstOrDefault() is { } error)
            throw new RequestException(422, error);
        if (losses.All.FirstOrDefault(one => one.Key == key)?.Cluster is { } cluster)
            ReadCopies(cluster, key);
        if (FindDismissed().FirstOrDefault(one => one.Key == key) is not { Loss: { } loss } incident)
            throw new RequestException(404, $"'{key}' is not a dismissed loss, or no copy of its commits is left.");
        audit.Save(new AuditEntry(time.GetUtcNow(), actor, "loss.undo-dismissal", key, reason ?? "none given"), null);
        var ledger = losses.Change(incident.Cluster, one => one.UndoDismissal(key));
        return LossReport.Of([ledger.Find(loss) ?? incident])[0];
    }

    /// <summary>The copies of a closed loss are not followed.</summary>
    void ReadCopies(string cluster, string key)
    {
        try
        {
            catalog.Synchronize(cluster);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            throw new RequestException(503, $"The saved copies cannot be read: {fault.Message}");
        }
        if (feed.Newest.GetValueOrDefault(cluster)?.View is { } view)
            losses.Change(
                cluster,
                ledger =>
                    ledger.Update(
                        key,
                        loss => loss with { Copies = loss.Copies with { Holders = loss.WithView(view).Copies.Holders } }
                    )
            );
    }

    IEnumerable<Incident> FindDismissed() =>
        from cluster in losses.Clusters
        from entry in losses.LedgerOf(cluster).Entries
        where entry.Loss.MayUndoDismissal()
        select entry.Incident;

    IReadOnlyList<LossReport> ListDismissed() => LossReport.Of(FindDismissed());

    IReadOnlyList<LossReport> List(string? cluster, bool withClosed) =>
        LossReport.Of(
            (cluster is null ? losses.All : losses.Of(cluster)).Where(one => withClosed || one.ResolvedAt is null)
        );
}

/// <param name="Incident">The key of the loss.</param>
/// <param name="Comment">The reason, for the audit log and the receivers.</param>
/// <param name="Transactions">The most missing transactions that it accepts; null for any number.</param>
internal sealed record DismissalBody(string Incident, string Comment, long? Transactions = null);

/// <summary>The commits that a failover or a split has left behind.</summary>
/// <param name="Key">The key of its incident.</param>
/// <param name="Phase">pending, firing or resolved.</param>
/// <param name="From">The former primary.</param>
/// <param name="To">The primary that lacks the commits.</param>
/// <param name="Commits">The number of transactions; null if unknown.</param>
/// <param name="Exact">False if there may be more.</param>
/// <param name="Bytes">The WAL that was observed after the fork.</param>
/// <param name="Holders">The members that still have the branch.</param>
/// <param name="ExportHost">The host of the export; null if the service has it, or there is none.</param>
/// <param name="Script">The name of the lost side's file in each database of the export; null if unknown.</param>
/// <param name="RecordingHost">The replica of Primacy that has its WAL; null for this one, or without WAL.</param>
/// <param name="Merged">
/// True if its known commits are back, or belong to another loss. An open loss is then a warning about later ones.
/// </param>
/// <param name="ToConfirm">The transactions that a dismissal should state; null if no commit is known.</param>
/// <param name="Grown">True if it is larger than in its first notification; null from version 0.5.</param>
/// <param name="Step">The kind of the next step: merge, rescue, wait or dismiss. Null if it is closed.</param>
/// <param name="Dismissal">The user and the reason, if it was dismissed.</param>
internal sealed record LossReport(
    string Key,
    string Cluster,
    string Phase,
    DateTimeOffset Since,
    string From,
    string To,
    string? Fork,
    long? Commits,
    bool Exact,
    ulong Bytes,
    IReadOnlyList<string> Holders,
    string? ExportHost,
    string? ExportPath,
    IReadOnlyList<LostTable> Tables,
    IReadOnlyList<LossMerge> Merges,
    StateReport State,
    string? Script = null,
    string? RecordingHost = null,
    string? RecordingPath = null,
    bool Merged = false,
    long? ToConfirm = null,
    bool? Grown = null,
    string? Step = null,
    string? Dismissal = null
)
{
    public const string Rescue = "rescue";
    public const string Wait = "wait";

    /// <summary>Describes losses, newest first.</summary>
    public static IReadOnlyList<LossReport> Of(IEnumerable<Incident> incidents) =>
        [.. incidents.OrderByDescending(one => one.Since).Select(Describe).OfType<LossReport>()];

    static LossReport? Describe(Incident incident) =>
        incident.Loss is not { } loss
            ? null
            : new(
                incident.Key,
                incident.Cluster,
                incident.Phase.Word,
                incident.Since,
                loss.Instance.Name,
                loss.Kept.Name,
                loss.Fork?.ToString(),
                loss.Transactions,
                loss.IsExact,
                loss.Bytes,
                [.. loss.Copies.Holders.Select(one => one.Name)],
                loss.Export?.Host,
                loss.Export?.Path,
                [.. loss.Count.Tables],
                [.. loss.Merges],
                StateReport.From(IncidentStatus.Of(incident)),
                loss.Export is { Side: { } side } export ? CopyCatalog.FindFileName(export.Path, side) : null,
                loss.Copies.Recording?.Replica,
                loss.Copies.Recording?.Path,
                loss.IsMerged || (loss.IsUnknownRestOfAnother && LossDescription.StepOf(loss) is not LossStep.Merge),
                loss.FindCountToConfirm(),
                loss.ExceedsFirstNotification(),
                loss.Outcome is null ? WordOf(LossDescription.StepOf(loss)) : null,
                loss.Outcome is { Kind: LossEnding.Accepted } outcome ? outcome.Text : null
            );

    static string WordOf(LossStep step) =>
        step switch
        {
            LossStep.Merge => "merge",
            LossStep.Rescue => Rescue,
            LossStep.Wait => Wait,
            _ => "dismiss",
        };
}
