using Primacy.Files;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Fetching;

/// <summary>Writes a sentence about a loss to the audit log. Throws <see cref="JournalException"/>.</summary>
internal delegate void AuditFetch(string incident, string text);

/// <summary>
/// Fetches abandoned WAL from the members that answer, and stores it like a recording, beside the rows that
/// their hooks have exported.
/// </summary>
internal sealed partial class WalFetcher(
    LossRegistry losses,
    IServerLookup lookup,
    SplitStore store,
    CopyCatalog catalog,
    FindSavingPolicy saving,
    AuditFetch audit,
    TimeProvider time,
    ILogger<WalFetcher> logger
)
{
    public async Task<JobResult> FetchAsync(Loss loss, Member member, ClusterView view, CancellationToken cancellation)
    {
        if (
            lookup.FindCluster(view.Cluster) is not { } cluster
            || lookup.FindInstance(view.Cluster, member.Id) is not { } instance
            || member.State is not { } state
            || Lineage.Of(view, view.Primaries[0]) is not { } lineage
        )
            return JobResult.Done;
        await using var files = await MemberFiles.OpenAsync(cluster, instance.Connection, cancellation);
        if (files is null)
            return loss.Outcome is null
                ? new(JobOutcome.Refused, LossDescription.DescribeRefusedFetch(cluster.Policy.InPods))
                : JobResult.Done;
        var request = new Request(view.Cluster, loss, member.Id, state, lineage);
        var (all, longest) = await FindLongestAsync(files, request, FetchPolicy.HasRejoined(member));
        var lackOfRows = await SaveRowsAsync(request, files, all, cluster.Policy.InPods);
        var result = lackOfRows is null ? JobResult.Done : new(JobOutcome.Failed, lackOfRows);
        if (longest is not var (branch, found))
            return result;
        losses.Change(view.Cluster, ledger => FetchPolicy.AddContinuation(ledger, loss, found));
        if (!Adds(request, found) || await SaveAsync(request, branch, found) is not { } obstacle)
            return result;
        if (found.LastCommit is not { } commit)
            return new(JobOutcome.Failed, obstacle);
        losses.Change(view.Cluster, ledger => FetchPolicy.AddUnsaved(ledger, loss, commit));
        return new(JobOutcome.Unsaved, obstacle);
    }

    bool Adds(Request request, FoundWal found) => FetchPolicy.Adds(found, request.Loss, catalog.List(request.Cluster));

    /// <summary>Checks for a complete export, beside which WAL before the fork would only fill the budget.</summary>
    bool HasRowsUpTo(Request request, Lsn commit) =>
        catalog
            .List(request.Cluster)
            .Exists(copy =>
                copy is { Kind: CopyKind.Export, Gaps.Count: 0 }
                && copy.Applicable == copy.Commits
                && copy.To >= commit
                && copy.IsOf(request.Loss)
            );

    /// <summary>Saves the fullest export of a hook. Returns why that has failed; null if it has not.</summary>
    async Task<string?> SaveRowsAsync(
        Request request,
        MemberFiles files,
        List<(RemoteBranch Branch, FoundWal Wal)> all,
        bool inPods
    )
    {
        if (!saving(request.Cluster).SavesRows)
            return null;
        List<(RowDownload Rows, Lsn? End)> exports = [];
        foreach (var (branch, wal) in all.Where(one => request.Loss.Outcome is null || Adds(request, one.Wal)))
        {
            if (!wal.IsLeftover && await RowDownload.OpenAsync(files, branch.Place, request.Loss) is { } download)
                exports.Add((download, wal.End));
        }
        // A hook keeps the rows without their WAL if that does not fit. Only member and fork then show their loss.
        var alike = losses
            .LedgerOf(request.Cluster)
            .Losses.Where(one => one.Instance == request.Member && one.Fork == request.Fork);
        var places =
            request.Loss.Outcome is null && request.Member == request.Loss.Instance && alike.Count() == 1
                ? await files.ListKeptAsync()
                : [];
        foreach (var place in places.Except(all.Select(one => one.Branch.Place)))
        {
            if (await RowDownload.OpenAsync(files, place, request.Loss) is { } download)
                exports.Add((download, null));
        }
        if (exports is [])
            return null;
        var (best, end) = CopyPolicy.FindBestOf(exports, one => one.Rows.Copy);
        var name = BranchDirectory.Sanitize($"{request.Member}-{best.Name}");
        var directory = Path.Combine(store.GetDirectory(request.Cluster), name);
        try
        {
            if (Directory.Exists(directory))
                return null;
            await best.SaveAsync(request.Loss, end, store, directory, inPods);
            LogFetchedRows(request.Cluster, request.Member, directory);
            Audit(request, $"the rows that the hook on {request.Member} had exported");
            return null;
        }
        catch (Exception fault) when (fault is BranchStorageException or IOException or UnauthorizedAccessException)
        {
            return fault.Message;
        }
    }

    /// <summary>Returns the directories that have the branch, and the one that reaches furthest.</summary>
    static async Task<(List<(RemoteBranch, FoundWal)> All, (RemoteBranch, FoundWal)? Longest)> FindLongestAsync(
        MemberFiles files,
        Request request,
        bool hasRejoined
    )
    {
        var (loss, all) = (request.Loss, new List<(RemoteBranch, FoundWal Wal)>());
        var places = new List<RemoteBranch>();
        // The proofs about pg_wal assume that its rewind is over.
        string[] leftovers = hasRejoined ? [MemberFiles.OwnWal] : [];
        foreach (var place in (await files.ListKeptAsync()).Concat(leftovers))
        {
            if (
                await RemoteBranch.OpenAsync(files, place, request.State.System, request.Timeline) is not { } branch
                || !FetchPolicy.IsOfBranch(branch.Lineage, loss, request.Primary)
            )
                continue;
            places.Add(branch);
            if (await branch.ScanAsync(request.Member, request.Fork) is { } found)
                all.Add((branch, found));
        }
        // Any commit after the fork is lost. After a revert, a copy without the fork may be of another branch.
        if (all.TrueForAll(one => one.Wal.LastCommit is null) && loss.Branch.Since is null)
        {
            List<(RemoteBranch, FoundWal Wal)> detached = [];
            foreach (var kept in places.Where(one => one.Place is not MemberFiles.OwnWal))
                detached.AddRange(
                    (await kept.ScanAfterGapsAsync(request.Member, request.Fork)).Select(one => (kept, one))
                );
            if (detached.Count > 0)
                return (all, detached.MaxBy(one => one.Wal.Commits));
        }
        if (all.Count == 0)
            return (all, null);
        var (longest, wal) = all.MaxBy(one => (one.Wal.End, FetchPolicy.IsComplete(one.Wal, loss)));
        // The server may have run again after this copy, until it had recycled the segment of the fork.
        foreach (var kept in places.Where(one => one.Place is not MemberFiles.OwnWal))
        {
            if (await kept.HasWalAfterAsync(wal.End))
                return (all, (longest, wal with { Ending = BranchEnding.Damage, HasLaterSegment = true }));
        }
        return (all, (longest, wal));
    }

    /// <summary>Returns why not all of the branch is saved; null if it is.</summary>
    async Task<string?> SaveAsync(Request request, RemoteBranch branch, FoundWal found)
    {
        var name = $"{BranchDirectory.Sanitize(request.Loss.Instance.Name)}-{request.Timeline}-fetched";
        var directory = Path.Combine(
            store.GetDirectory(request.Cluster),
            $"{name}-{time.GetUtcNow():yyyyMMdd-HHmmss-fff}"
        );
        var partial = directory + WalSegmentWriter.PartialSuffix;
        try
        {
            PrivateDirectory.Create(partial);
            var download = new BranchDownload(branch, found.From ?? request.Fork, store, partial);
            await download.CopyBranchAsync(found.End);
            var obstacle = download.Obstacle;
            var saved = obstacle is null ? found : found with { End = download.To, Ending = BranchEnding.Damage };
            if (obstacle is not null && (saved.End <= (found.From ?? request.Fork) || !Adds(request, saved)))
                return obstacle;
            var needsImages = found is { From: null, LastCommit: { } commit } && !HasRowsUpTo(request, commit);
            if (needsImages)
                await download.CopyEarlierAsync();
            Directory.Move(partial, directory);
            DurableFile.SyncDirectory(store.GetDirectory(request.Cluster));
            BranchDirectory.WriteManifest(
                directory,
                Describe(request, saved, download.From, branch.Files.SegmentBytes, obstacle) with
                {
                    EarlierWal = needsImages ? new(request.Member.Name, branch.Place) : null,
                }
            );
            LogFetched(request.Cluster, request.Member, request.Fork, saved.End, branch.Place, directory);
            Audit(
                request,
                MemberFiles.IsOfHook(branch.Place)
                    ? $"the WAL that the hook on {request.Member} had saved"
                    : $"the WAL that was left on {request.Member}"
            );
            return obstacle;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            return fault.Message;
        }
        finally
        {
            SplitStore.TryDelete(partial);
        }
    }

    void Audit(Request request, string copy)
    {
        try
        {
            if (losses.LedgerOf(request.Cluster).Find(request.Loss) is { } incident)
                audit(incident.Key, $"Primacy fetched {copy}.");
        }
        // The copy is saved and logged, and the errors of the journal are reported elsewhere.
        catch (JournalException) { }
    }

    BranchManifest Describe(Request request, FoundWal saved, Lsn from, ulong segmentBytes, string? obstacle)
    {
        var (now, isComplete) = (time.GetUtcNow(), FetchPolicy.IsComplete(saved, request.Loss));
        var extent = isComplete ? "It has all WAL since the fork." : obstacle ?? "Later WAL may have been lost.";
        return new()
        {
            Cluster = request.Cluster,
            Instance = request.Loss.Instance.Name,
            SystemIdentifier = $"{request.State.System}",
            // Its postmaster is unknown. With this time, it is not taken for a part of any recording.
            ServerStartedAt = now,
            Timeline = request.Timeline.Value,
            Fork = $"{request.Fork}",
            From = $"{from}",
            HeldUpTo = $"{saved.End}",
            SegmentBytes = segmentBytes,
            BeganAt = now,
            CurrentAt = request.Loss.Branch.SeenAt,
            WrittenAt = now,
            State = isComplete ? BranchManifest.Complete : "incomplete",
            Why = $"It was fetched from {request.Member} after its rejoin. {extent}",
            // Such WAL is deleted once the ledger has its proof.
            Precaution = saved.LastCommit is null,
        };
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: fetched the WAL of {Member} from {Fork} to {End} out of PGDATA{Place}, into {Directory}"
    )]
    partial void LogFetched(string cluster, InstanceId member, Lsn fork, Lsn end, string place, string directory);

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: fetched the rows that the hook of {Member} has exported, into {Directory}"
    )]
    partial void LogFetchedRows(string cluster, InstanceId member, string directory);

    /// <summary>A loss that a member may have WAL of.</summary>
    /// <param name="Primary">The history of the current primary.</param>
    sealed record Request(string Cluster, Loss Loss, InstanceId Member, ServerState State, Lineage Primary)
    {
        public Lsn Fork => Loss.Fork.GetValueOrDefault();

        public TimelineId Timeline => Loss.Timeline.GetValueOrDefault();
    }
}
