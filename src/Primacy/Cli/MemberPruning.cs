using Primacy.Analysis;
using Primacy.Cli.Recover;
using Primacy.DataDirectory;
using Primacy.Files;
using Primacy.Hooks;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy prune -D DIR</c> deletes what the hook has saved on a member.</summary>
internal static class MemberPruning
{
    /// <summary>The time that the service gets for its fetch, which finds the hook's rows by their WAL.</summary>
    public const int FetchDays = 7;

    /// <summary>Returns null after an error.</summary>
    public static async Task<PruneReport?> RunAsync(CommandCall call, string data, PruneBody body)
    {
        try
        {
            // The owner of the directory can replace its entries by links.
            LocalServer.RefuseRoot();
            if (!Directory.Exists(data))
                throw new RejoinException($"{data} is not a directory");
            var mayBeNeeded = body.Force || TimeSpan.FromSeconds(body.OlderThanSeconds).TotalDays < FetchDays;
            var before = call.Time.GetUtcNow().AddSeconds(-body.OlderThanSeconds);
            var kept = KeptRescue.List($"{RejoinDirectories.ResolveLinks(Path.GetFullPath(data))}.rescue");
            if (mayBeNeeded && !await IsPermittedAsync())
                return null;
            return new(body.DryRun, PruneAll(body));

            async Task<bool> IsPermittedAsync() =>
                body.Cluster is { } cluster
                    ? await IsMemberAsync(call, data, cluster) && await AreLossesClosedAsync(call, body)
                    : body.DryRun || await ConfirmAsync(call, PruneAll(body with { DryRun = true }));

            List<PrunedEntry> PruneAll(PruneBody how) => kept.ConvertAll(one => Prune(one, how, one.SavedAt <= before));
        }
        catch (Exception fault) when (fault is RejoinException or IOException or UnauthorizedAccessException)
        {
            call.Report(ConsoleOutput.Sanitize(fault.Message));
            return null;
        }
    }

    /// <summary>Without the service, only the operator can know that no loss is open.</summary>
    static async Task<bool> ConfirmAsync(CommandCall call, List<PrunedEntry> entries)
    {
        var prompt = new Prompt(call);
        // The address of a service shows that the operator expects its check.
        if (!prompt.MayAsk || call.Arguments.GetResult(SharedOptions.Url) is { Implicit: false })
            throw new RejoinException(
                $"with --force or an age under {FetchDays}d, name the cluster, so that its open losses are checked. "
                    + "If the service cannot be reached from here, run this command in a terminal, without --url"
            );
        var rows = entries
            .FindAll(one => one.FreedBytes > 0)
            .ConvertAll(one => new[] { one.Path, HumanReadable.Bytes((ulong)one.FreedBytes), one.State });
        if (rows is [])
            return true;
        call.Screen.Table(["DIRECTORY", "TO DELETE", "STATE"], rows);
        call.Screen.Paragraph(
            "The service was not asked, and this data may be the only copy of lost commits. "
                + "Run 'primacy status' on the host of the service, and continue only if this cluster has "
                + "one primary and no open loss."
        );
        if (await prompt.ConfirmAsync("Delete this data for good?"))
            return true;
        call.Report("nothing was deleted");
        return false;
    }

    /// <summary>The closed losses of another cluster say nothing about this directory.</summary>
    static async Task<bool> IsMemberAsync(CommandCall call, string data, string cluster)
    {
        var path = $"/api/v1/clusters/{Uri.EscapeDataString(cluster)}";
        if (await call.Api.GetAsync(path, ApiJson.Compact.ClusterReport) is not { } report)
            return false;
        var system =
            ControlFile.ReadSystem(data)?.ToString()
            ?? throw new RejoinException($"{data} has no server, so its cluster is unknown: let it rejoin first");
        return report.Instances.Any(member => member.SystemIdentifier == system)
            ? true
            : throw new RejoinException(
                $"{data} is of another database system than the members of {cluster} that respond: "
                    + "name its own cluster, which 'primacy status' lists"
            );
    }

    /// <summary>A member cannot know which rows were recovered. The dry run fails during a failover or split.</summary>
    static async Task<bool> AreLossesClosedAsync(CommandCall call, PruneBody body)
    {
        var trial = body with { DryRun = true };
        var request = ServiceRequest.Send(HttpMethod.Post, "/api/v1/prune", trial, ApiJson.Compact.PruneBody);
        if (await call.Api.RequestAsync(request, ApiJson.Compact.PruneReport) is null)
            return false;
        var path = RecoveryService.LossesOf(body.Cluster!);
        return await call.Api.GetAsync(path, ApiJson.Compact.IReadOnlyListLossReport) switch
        {
            null => false,
            [] => true,
            _ => throw new RejoinException(
                $"{body.Cluster} has an open loss, which may need this data: see 'primacy status'"
            ),
        };
    }

    static PrunedEntry Prune(KeptRescue kept, PruneBody body, bool isOld)
    {
        if (kept.IsForeignLink || new DirectoryInfo($"{kept.Path}/pg_wal").LinkTarget is not null)
            return new(kept.Path, PrunedEntry.Linked, 0, 0);
        var (bytes, state) = ((long)kept.Bytes, kept.IsExported ? "spare" : "unmerged");
        var target =
            !isOld ? null
            : body.Force || kept.HasNoCommits ? kept.Path
            : kept.IsExported ? $"{kept.Path}/pg_wal"
            : null;
        if (!Directory.Exists(target))
            return new(kept.Path, isOld ? state : PrunedEntry.Recent, bytes, 0);
        var freed = (long)new KeptRescue(target).Bytes;
        // With PRIMACY_RESCUE_DIR, the entry is a link.
        foreach (var path in body.DryRun ? [] : new[] { RejoinDirectories.ResolveLinks(target), target }.Distinct())
        {
            if (new FileInfo(path).LinkTarget is not null)
                File.Delete(path);
            else if (Directory.Exists(path))
                Directory.Delete(path, recursive: true);
        }
        return new(kept.Path, state, bytes, freed);
    }
}
