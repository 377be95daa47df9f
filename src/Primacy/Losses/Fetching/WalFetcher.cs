using System.Collections.Concurrent;
using Primacy.Files;
using Primacy.Ledger;
using Primacy.Losses.Copies;
using Primacy.Losses.Recording;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Losses.Fetching;

/// <summary>
/// Fetches abandoned WAL from the members that have rejoined, and stores it like a recording, beside the rows that
/// their hooks have exported. Each member is asked about a loss once after each of its starts, and again if the export
/// turns out to lack rows.
/// </summary>
internal sealed partial class WalFetcher(
    LossRegistry losses,
    SnapshotFeed feed,
    IServerLookup lookup,
    SplitStore store,
    CopyCatalog catalog,
    EndedRecordings recordings,
    FindSavingPolicy saving,
    TimeProvider time,
    ILogger<WalFetcher> logger
)
{
    static readonly TimeSpan RetryPauseMin = TimeSpan.FromSeconds(2);
    static readonly TimeSpan RetryPauseMax = TimeSpan.FromMinutes(5);

    /// <summary>The end of the last attempt, and the pause until the next one.</summary>
    readonly ConcurrentDictionary<Question, (long At, TimeSpan Pause)> _attempts = [];

    /// <summary>The reason why commits that a member has are not saved. It outlasts a restart of the member.</summary>
    readonly ConcurrentDictionary<(string Cluster, string Branch, Lsn? Fork, InstanceId Member), string> _unsaved = [];

    /// <summary>Checks whether the former primary of an open loss has yet to answer for the first time.</summary>
    public bool IsPending(string cluster) => ListPending(cluster).Any();

    /// <summary>Ends the pauses after failed attempts, because a person may have removed the cause.</summary>
    public void RetryNow(string cluster)
    {
        foreach (var (question, attempt) in _attempts)
        {
            if (question.Cluster == cluster && attempt.Pause != TimeSpan.MaxValue)
                _attempts.TryRemove(question, out _);
        }
    }

    /// <summary>Asks one member at a time.</summary>
    public async Task FetchDueAsync(CancellationToken cancellation)
    {
        var requests = losses.Clusters.SelectMany(ListRequests).ToList();
        foreach (var (question, attempt) in _attempts)
        {
            if (time.GetElapsedTime(attempt.At) > FetchPolicy.ClosedAgeMax)
                _attempts.TryRemove(question, out _);
        }
        foreach (var request in requests)
        {
            if (_attempts.TryGetValue(request.Question, out var last) && time.GetElapsedTime(last.At) < last.Pause)
                continue;
            // Only an intact recording makes the member's copy needless.
            if (recordings.HasUnread(request.Cluster, request.Loss))
                continue;
            var obstacle = await TryFetchAsync(request, cancellation);
            if (obstacle is not null && last.Pause == default)
                LogUnread(request.Cluster, request.Member, obstacle);
            var pause = TimeSpan.FromTicks(Math.Clamp(2 * last.Pause.Ticks, RetryPauseMin.Ticks, RetryPauseMax.Ticks));
            _attempts[request.Question] = (time.GetTimestamp(), obstacle is null ? TimeSpan.MaxValue : pause);
        }
    }

    /// <summary>
    /// Sets <see cref="LossCopies.AwaitsHook"/> and <see cref="LossCopies.FetchObstacle"/>.
    /// They outlast the checks that the member
    /// cannot answer.
    /// </summary>
    public void MarkAwaited(ClusterSnapshot snapshot)
    {
        foreach (var (incident, loss) in losses.LedgerOf(snapshot.Cluster).Entries)
        {
            var hook = snapshot.Protection?.Hooks.FirstOrDefault(one => one.Instance == loss.Instance)?.Rewind;
            var awaits =
                (loss.Copies.AwaitsHook || (loss.Outcome is null && hook is HookState.Installed))
                && saving(snapshot.Cluster).HasBudget
                && FetchPolicy.IsWanted(loss)
                && !HasAnswered(snapshot.Cluster, loss);
            var obstacle = FetchPolicy.IsWanted(loss) ? FindObstacle(snapshot.Cluster, loss) : null;
            if (awaits != loss.Copies.AwaitsHook || obstacle != loss.Copies.FetchObstacle)
                losses.Change(snapshot.Cluster, ledger => ledger.Update(incident.Key, Mark));

            Loss Mark(Loss one) =>
                one with
                {
                    Copies = one.Copies with { AwaitsHook = awaits, FetchObstacle = obstacle },
                };
        }
    }

    string? FindObstacle(string cluster, Loss loss) =>
        _unsaved
            .Where(one => one.Key.Cluster == cluster && one.Key.Branch == loss.Label && one.Key.Fork == loss.Fork)
            .Select(one => $"{one.Key.Member} still has WAL of this loss, which Primacy could not fetch: {one.Value}")
            .FirstOrDefault()
        ?? (
            !loss.HasSavedCopy() && ListPending(cluster).Any(loss.IsSameBranch)
                ? "Primacy is still searching the members for its WAL."
                : null
        );

    /// <summary>Any member may have written a branch that was never observed.</summary>
    IEnumerable<Loss> ListPending(string cluster) =>
        from one in ListRequests(cluster)
        where one.Loss.Outcome is null && (one.Member == one.Loss.Instance || one.Loss.Branch.Reached is null)
        where !_attempts.ContainsKey(one.Question)
        select one.Loss;

    bool HasAnswered(string cluster, Loss loss) =>
        _attempts.Any(one =>
            one.Value.Pause == TimeSpan.MaxValue
            && (one.Key.Cluster, one.Key.Branch, one.Key.Member) == (cluster, loss.Label, loss.Instance)
            && one.Key.Fork == loss.Fork
        );

    /// <summary>A cluster in a failover or a split gets no additional load.</summary>
    IEnumerable<Request> ListRequests(string cluster)
    {
        if (
            !saving(cluster).HasBudget
            || feed.Newest.GetValueOrDefault(cluster)
                is not { IsComplete: true, View: { Primaries: [var primary] } view } snapshot
            || Lineage.Of(view, primary) is not { } lineage
        )
            return [];
        return from entry in losses.LedgerOf(cluster).Entries
            where FetchPolicy.IsWanted(entry.Loss) && !snapshot.Branches.IsLive(entry.Loss)
            where !(view.At - entry.Incident.ResolvedAt > FetchPolicy.ClosedAgeMax)
            from member in view.Members
            where FetchPolicy.MayAsk(entry.Loss, member)
            orderby member.Id == entry.Loss.Instance descending
            select new Request(cluster, entry.Loss, member.Id, member.State!, lineage);
    }

    /// <summary>Returns why another attempt is needed, as a sentence; null if none is.</summary>
    async Task<string?> TryFetchAsync(Request request, CancellationToken cancellation)
    {
        if (
            lookup.FindCluster(request.Cluster) is not { } cluster
            || lookup.FindInstance(request.Cluster, request.Member) is not { } instance
        )
            return null;
        try
        {
            await using var files = await MemberFiles.OpenAsync(cluster, instance.Connection, cancellation);
            if (files is null)
                return request.Loss.Outcome is null ? MemberFiles.DescribeNoAccess(cluster.Policy.InPods) : null;
            var key = (request.Cluster, request.Loss.Label, request.Loss.Fork, request.Member);
            var (all, longest) = await FindLongestAsync(files, request);
            var lackOfRows = await SaveRowsAsync(request, files, all);
            if (longest is var (_, wal))
                losses.Change(request.Cluster, ledger => FetchPolicy.AddContinuation(ledger, request.Loss, wal));
            if (
                longest is var (branch, found)
                && Adds(request, found)
                && await SaveAsync(request, branch, found) is { } obstacle
            )
            {
                if (found.LastCommit is { } commit)
                {
                    _unsaved[key] = obstacle;
                    losses.Change(request.Cluster, ledger => FetchPolicy.AddUnsaved(ledger, request.Loss, commit));
                }
                return obstacle;
            }
            _unsaved.TryRemove(key, out _);
            return lackOfRows;
        }
        // Whatever has failed, the WAL is still on the member.
        catch (Exception fault) when (!cancellation.IsCancellationRequested)
        {
            logger.LogIfDefect("Fetching WAL", fault);
            return fault.Message;
        }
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
    async Task<string?> SaveRowsAsync(Request request, MemberFiles files, List<(RemoteBranch Branch, FoundWal Wal)> all)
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
            await best.SaveAsync(request.Loss, end, store, directory);
            LogFetchedRows(request.Cluster, request.Member, directory);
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
        Request request
    )
    {
        var (loss, all) = (request.Loss, new List<(RemoteBranch, FoundWal Wal)>());
        var places = new List<RemoteBranch>();
        foreach (var place in (await files.ListKeptAsync()).Append(MemberFiles.OwnWal))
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
            var download = new BranchDownload(branch, request.Fork, store, partial);
            await download.CopyBranchAsync(found.End);
            var obstacle = download.Obstacle;
            var saved = obstacle is null ? found : found with { End = download.To, Ending = BranchEnding.Damage };
            if (obstacle is not null && (saved.End <= request.Fork || !Adds(request, saved)))
                return obstacle;
            var needsImages = found.LastCommit is { } commit && !HasRowsUpTo(request, commit);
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
            recordings.Add(request.Cluster);
            catalog.Synchronize(request.Cluster);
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

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: fetching abandoned WAL from {Member} failed, will retry: {Reason}"
    )]
    partial void LogUnread(string cluster, InstanceId member, string reason);

    /// <summary>A loss that a member may have WAL of.</summary>
    /// <param name="Primary">The history of the current primary.</param>
    sealed record Request(string Cluster, Loss Loss, InstanceId Member, ServerState State, Lineage Primary)
    {
        public Lsn Fork => Loss.Fork.GetValueOrDefault();

        public TimelineId Timeline => Loss.Timeline.GetValueOrDefault();

        public Question Question =>
            new(Cluster, Loss.Label, Fork, Member, State.StartedAt, FetchPolicy.LacksRows(Loss));
    }

    /// <summary>The identity of a request.</summary>
    sealed record Question(
        string Cluster,
        string Branch,
        Lsn Fork,
        InstanceId Member,
        DateTimeOffset StartedAt,
        bool LacksRows
    );
}
