using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Notifications.Messages;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Topology;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>Receives the results of rescues, before, after or without a failover that the service has seen.</summary>
internal sealed class RescueRoutes(
    LossRegistry losses,
    SnapshotFeed feed,
    IRepairStore audit,
    Authorization authorization,
    TimeProvider time
)
{
    const int TablesMax = 100;
    const int GapsMax = 20;
    const int TextMax = 500;

    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation(
            "POST",
            "/api/v1/rescues",
            "reportRescue",
            "Report a rescue, and get the open losses of its cluster."
        )
            .Requires(Permission.Report)
            .Fails(404, 409)
            .Returns((RescueRoutes routes, ApiRequest request, RescueRequest body) => routes.Add(body, request)),
    ];

    IReadOnlyList<LossReport> Add(RescueRequest body, ApiRequest request)
    {
        var rescue = Read(body);
        var view = FindCluster(body.System, rescue);
        authorization.RequireCluster(request.Context, view.Cluster);
        view = feed.AcrossSites.Newest.GetValueOrDefault(view.Cluster)?.View ?? view;
        if (view.Primaries is [var primary])
            rescue = rescue with { Kept = primary.Id };
        var result = rescue.Copies.Failure ?? $"Commits after the fork on {rescue.Instance}: {body.Commits}.";
        if (!losses.LedgerOf(view.Cluster).Admits(rescue, view))
            throw new RequestException(
                409,
                $"No history of {view.Cluster} has this fork, and another such report is open."
            );
        // The ledger keeps the report even if the journal is full, because it is not repeated.
        losses.Change(
            view.Cluster,
            ledger =>
                ledger.AddRescue(
                    rescue with
                    {
                        Branch = rescue.Branch with { System = view.System },
                    },
                    view,
                    body.OnlyMerges is true
                )
        );
        audit.Save(
            new AuditEntry(time.GetUtcNow(), request.Actor, AuditEntry.RescueAction, view.Cluster, result),
            null
        );
        return LossReport.Of(losses.Of(view.Cluster).Where(one => one.ResolvedAt is null));
    }

    /// <summary>Clusters that were cloned from each other share their system identifier.</summary>
    ClusterView FindCluster(string? system, Loss rescue)
    {
        var views = feed.Newest.Values.Select(one => one.View).Where(one => one.System?.ToString() == system).ToArray();
        if (views.Length == 0)
            throw new RequestException(404, $"No monitored cluster has the system identifier '{system}'.");
        return (views.Length == 1 ? views : Array.FindAll(views, HasBranch)) is [var only]
            ? only
            : throw new RequestException(
                409,
                $"Several clusters have the system identifier {system}, and the fork selects none."
            );

        bool HasBranch(ClusterView view) => losses.LedgerOf(view.Cluster).Knows(rescue, view);
    }

    static Loss Read(RescueRequest body)
    {
        if (body is not { System.Length: > 0, Host.Length: > 0, Timeline: > 0 and <= uint.MaxValue and var timeline })
            throw new RequestException(422, "'system', 'host' and a positive 'timeline' are required.");
        if (body is not ({ Commits: 0 } or { Commits: > 0, Path: not null } or { Commits: null, Error: not null }))
            throw new RequestException(422, "Either 'commits', at least 0, with a 'path', or an 'error' is required.");
        var host = Clean(body.Host);
        var kept = body.Path is null ? "" : $" See {Clean(body.Path)} there.";
        EquatableArray<string> gaps = [.. (body.Gaps ?? []).Take(GapsMax).Select(Clean)];
        LossReading reading = new(ReadingSource.Export, body.Commits)
        {
            ReachesEnd = body.Error is null && gaps.Count == 0,
            Tables = [.. (body.Tables ?? []).Take(TablesMax).Select(ReadTable)],
            Databases = body.Databases is { Count: <= TablesMax } all ? [.. all.Select(Clean)] : [],
            Prepared = [.. (body.Prepared ?? []).Take(TablesMax).Select(Clean)],
        };
        return new(new(host), new("the primary"), new((uint)timeline), ReadFork(body.Fork))
        {
            Readings = body.Commits is null ? [] : [reading],
            Copies = new()
            {
                Exports = body.Commits is > 0 and var commits ? [new(host, Clean(body.Path), commits, gaps)] : [],
                Failure = body.Error is null
                    ? null
                    : $"The rescue on {host} failed: {Clean(body.Error).TrimEnd('.')}.{kept}",
            },
        };
    }

    static Lsn? ReadFork(string? text) =>
        text is null ? null
        : Lsn.TryParse(text, out var fork) ? fork
        : throw new RequestException(422, $"'fork' must be a position such as 0/3000060, got '{text}'.");

    static LostTable ReadTable(LostTable? table) =>
        table is { Inserted: >= 0, Updated: >= 0, Deleted: >= 0 }
            ? table with
            {
                Database = Clean(table.Database),
                Name = Clean(table.Name),
            }
            : throw new RequestException(422, "Each of 'tables' must be an object whose counts are at least 0.");

    static string Clean(string? text) => TextSanitizer.ToSingleLine(text ?? "", TextMax);
}
