using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Saving;
using Primacy.Saving.Copies;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>The route that frees space in the state directory of this replica.</summary>
internal sealed class PruneRoutes(
    SplitStore store,
    SnapshotFeed feed,
    IServerLookup lookup,
    IRepairStore audit,
    TimeProvider time
)
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("POST", "/api/v1/prune", "prune", "Delete saved copies that are no longer needed.")
            .Requires(Permission.Approve)
            .Fails(404, 409)
            .Returns((PruneRoutes routes, ApiRequest request, PruneBody body) => routes.Prune(body, request.Actor)),
    ];

    PruneReport Prune(PruneBody body, Actor actor)
    {
        if (body is { Force: true, Cluster: null })
            throw new RequestException(422, "'force' needs the name of a cluster.");
        if (body.OlderThanSeconds is < 0 or > uint.MaxValue * 2L)
            throw new RequestException(422, $"'olderThanSeconds' must be an age, got {body.OlderThanSeconds}.");
        string[] entries = [.. body.Cluster is null ? store.AllEntries : ListEntries(body.Cluster)];
        if (body.Cluster is { } name && entries is [] && lookup.FindCluster(name) is null)
            throw new RequestException(404, $"'{name}' is not a cluster, and has no saved copies.");
        if (body is { Force: true, Cluster: { } cluster } && !IsSettled(cluster))
            throw new RequestException(
                409,
                $"It is not known yet what '{cluster}' has lost. Repeat this when its failover or split is over."
            );
        if (!body.DryRun)
            Audit(body, actor);
        return new(body.DryRun, [.. entries.Order(StringComparer.Ordinal).Select(entry => Prune(entry, body))]);
    }

    IEnumerable<string> ListEntries(string cluster) => store.FindEntries(cluster).Select(entry => entry.Path);

    /// <summary>Until a failover or a split has ended, the ledger does not protect its copies.</summary>
    bool IsSettled(string cluster) =>
        lookup.FindCluster(cluster) is null
        || (
            feed.AcrossSites.Newest.GetValueOrDefault(cluster) is { IsComplete: true, View.Primaries.Count: 1 } snapshot
            && snapshot.FindSplit() is null
            && snapshot.Branches is { Undisputed: not null, WaitingSince: null }
        );

    void Audit(PruneBody body, Actor actor)
    {
        try
        {
            audit.Save(
                new AuditEntry(
                    time.GetUtcNow(),
                    actor,
                    "store.prune",
                    body.Cluster ?? "all clusters",
                    body.Force ? "forced" : ""
                ),
                null
            );
        }
        catch (JournalException) when (store.FindDiskFault() is not null)
        {
            // On a full disk, the journal works again only after this request.
        }
    }

    PrunedEntry Prune(string entry, PruneBody body)
    {
        try
        {
            var bytes = SplitStore.Measure(entry);
            if (body.OlderThanSeconds > 0 && !store.IsOlderThan(entry, TimeSpan.FromSeconds(body.OlderThanSeconds)))
                return new(store.NameOf(entry), PrunedEntry.Recent, bytes, 0);
            var (state, freed) = store.Prune(entry, body.Force, body.DryRun);
            var word = state switch
            {
                EntryState.InUse => "in-use",
                EntryState.OpenLoss => "open-loss",
                EntryState.Spare => "spare",
                EntryState.Linked => PrunedEntry.Linked,
                EntryState.Merged => "merged",
                _ => "unmerged",
            };
            return new(store.NameOf(entry), word, bytes, freed);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            throw new RequestException(409, $"{entry} cannot be deleted: {fault.Message}");
        }
    }
}

/// <summary>A request to free space.</summary>
/// <param name="Cluster">Null for all. It need not be monitored any more.</param>
/// <param name="Force">True to delete unmerged data, too. That of open losses always stays.</param>
/// <param name="OlderThanSeconds">The age below which data stays.</param>
internal sealed record PruneBody(
    string? Cluster = null,
    bool Force = false,
    bool DryRun = false,
    long OlderThanSeconds = 0
);

/// <summary>The saved data, and how much of it was deleted.</summary>
internal sealed record PruneReport(bool DryRun, IReadOnlyList<PrunedEntry> Entries);

/// <summary>A recording or an export.</summary>
/// <param name="Path">Its directory within the state directory.</param>
/// <param name="State">in-use, open-loss, unmerged, spare, merged, recent or linked.</param>
internal sealed record PrunedEntry(string Path, string State, long Bytes, long FreedBytes)
{
    public const string Recent = "recent";
    public const string Linked = "linked";
}
