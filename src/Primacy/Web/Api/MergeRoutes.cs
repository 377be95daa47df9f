using Primacy.Analysis;
using Primacy.Losses;
using Primacy.Merge;
using Primacy.Monitoring;
using Primacy.Notifications.Messages;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Saving;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>Adds merges to the audit log. Only the primary's own notes change the state of a loss.</summary>
internal sealed class MergeRoutes(
    ClusterLookup clusters,
    LossRegistry losses,
    MergeReader merges,
    IRepairStore audit,
    TimeProvider time
)
{
    const int BodyBytesMax = 512 << 10;
    const int LineMax = 25_000;

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "POST",
            "/api/v1/clusters/{name}/merges",
            "reportMerge",
            "Add a committed merge or undo to the audit log. Readers see it, so it must not contain values of rows."
        )
        {
            BodyBytesMax = BodyBytesMax,
        }
            .Requires(Permission.Approve)
            .Returns((MergeRoutes routes, ApiRequest request, CommittedMerge body) => routes.Add(request, body)),
    ];

    CommittedMerge Add(ApiRequest request, CommittedMerge merge)
    {
        var cluster = clusters.Get(request.Cluster).Cluster;
        if (merge.Decisions.Any(string.IsNullOrWhiteSpace))
            throw new RequestException(422, "'decisions' must not contain an empty line.");
        if (merge.Fork is { } fork)
            merges.Expect(fork, merge.Database);
        var lines = merge.Decisions.Prepend(Describe(merge)).Select(line => TextSanitizer.ToSingleLine(line, LineMax));
        var action = merge.Undo ? AuditEntry.UndoAction : AuditEntry.MergeAction;
        var target = FindLoss(cluster, merge) ?? cluster;
        audit.Save(new AuditEntry(time.GetUtcNow(), request.Actor, action, target, string.Join('\n', lines)), null);
        return merge;
    }

    /// <summary>The time of a commit also identifies the loss of another site.</summary>
    string? FindLoss(string cluster, CommittedMerge merge)
    {
        var keys =
            from incident in losses.All
            where incident.Loss?.Fork?.ToString() == merge.Fork
            let period = incident.Loss?.Count.Period
            let hasCommit = period?.First <= merge.FirstCommit && merge.FirstCommit <= period?.Last
            where hasCommit || incident.Cluster == cluster
            orderby hasCommit, incident.Cluster == cluster, incident.Since
            select incident.Key;
        return keys.LastOrDefault();
    }

    static string Describe(CommittedMerge merge) =>
        $"{HumanReadable.Count(merge.Applied, "transaction")} in {merge.Database} on {merge.Server}"
        + (merge.Held > 0 ? $"; {merge.Held} held back" : "")
        + (merge.Skipped > 0 ? $"; {merge.Skipped} skipped" : "")
        + $" (role {merge.Role}{(merge.Account is { } account ? $", system user {account}" : "")}).";
}
