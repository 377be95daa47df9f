using System.Collections.Concurrent;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>
/// Reads evidence that probes cannot provide: the history of timelines, and where the WAL of two servers differs. It is
/// read-only, uses no replication slot and reports no positions, so that no server waits for it or counts on it.
/// </summary>
internal sealed class WalEvidenceReader(
    IReadOnlyDictionary<InstanceId, ConnectionSettings> instances,
    TimeProvider time
)
{
    readonly ConcurrentDictionary<InstanceId, TimelineHistoryReader> _histories = new();

    /// <summary>Time limit of one comparison; the next call reads the rest.</summary>
    public static readonly TimeSpan Deadline = TimeSpan.FromSeconds(30);

    /// <summary>A catalog that stays locked must not keep a long comparison from ever ending.</summary>
    const int RecountsMax = 2;

    readonly ConcurrentDictionary<(InstanceId, InstanceId), ComparisonProgress> _progress = new();

    /// <summary>The bookkeeping of the last promoted primary, which is read before its predecessor returns.</summary>
    volatile PreparedServer? _prepared;

    /// <summary>The tables whose changes are not the work of clients, in addition to those of repmgr.</summary>
    public EquatableArray<TablePattern> Bookkeeping { get; init; }

    public OperatorWrites OperatorWrites { get; init; }

    /// <summary>The WAL that is read where a server has removed its own; null if none is saved.</summary>
    public FindSavedWal? FindSaved { get; init; }

    /// <summary>Reads the history of an instance's timeline; null if that fails.</summary>
    public Task<TimelineHistory?> ReadHistoryAsync(InstanceId instance, CancellationToken cancellation) =>
        _histories.GetOrAdd(instance, id => new(id, instances[id], time)).ReadAsync(cancellation);

    /// <summary>Returns a reader of the commits around the promotion of a primary.</summary>
    public CommitPauseReader CreatePauseReader(InstanceId primary, Lsn fork)
    {
        return new(primary, instances[primary], fork, ReadBookkeepingAsync, time);

        async Task<Bookkeeping> ReadBookkeepingAsync(ComparedServer server, CancellationToken cancellation) =>
            new(
                _prepared is { } known && known.Is(server)
                    ? known.Files
                    : await new BookkeepingReader(Bookkeeping, time).ReadAsync([server], cancellation),
                OperatorWrites
            );
    }

    /// <summary>
    /// Reads the bookkeeping of a primary in advance. That takes a login for each database, for which a fence would
    /// wait. It stays valid, because only files from before the fork are on both sides.
    /// </summary>
    public async Task PrepareAsync(InstanceId primary, CancellationToken cancellation)
    {
        using var deadline = new Deadline(Deadline, time, cancellation);
        await using var server = new ComparedServer(primary, instances[primary], Deadline, time);
        await server.IdentifyAsync(deadline.Token);
        if (server is not { Error: null, Info: { } info })
            return;
        var bookkeeping = new BookkeepingReader(Bookkeeping, time);
        var files = await bookkeeping.ReadAsync([server], deadline.Token);
        if (bookkeeping is { HasFailed: false, HasTimedOut: false })
            _prepared = new(primary, info, files);
    }

    /// <summary>
    /// Finds where two instances diverged and counts what each has written since, as far as the WAL can be read before
    /// the deadline. A postmaster whose start time could not be read has the default time. A pair has one comparison at
    /// a time.
    /// </summary>
    /// <param name="earlier">The result of the last call, where reading continues.</param>
    /// <param name="cancellation">Ends the comparison with an exception.</param>
    public async Task<WalComparison> CompareAsync(
        EvidenceRequest.CompareWal pair,
        WalComparison? earlier,
        CancellationToken cancellation
    )
    {
        using var deadline = new Deadline(Deadline, time, cancellation);
        await using var one = new ComparedServer(pair.One, instances[pair.One], Deadline, time);
        await using var other = new ComparedServer(pair.Other, instances[pair.Other], Deadline, time);
        var comparison = await CompareAsync(new WalPairReader(one, other), pair.PresumedFork, earlier, deadline);
        cancellation.ThrowIfCancellationRequested();
        return comparison;
    }

    async Task<WalComparison> CompareAsync(WalPairReader reader, Lsn? fork, WalComparison? earlier, Deadline deadline)
    {
        var (one, other, cancellation) = (reader.One, reader.Other, deadline.Token);
        var obstacle = await reader.IdentifyAsync(cancellation);
        var key = (one.Instance, other.Instance);
        var progress = _progress.TryRemove(key, out var kept) && kept.Result == earlier ? kept : null;
        if (obstacle is { })
            return KeepLastResult(key, progress, Describe(one, other, null, FindTimeout(deadline) ?? obstacle));
        if (progress?.AppliesTo(one.Info!, other.Info!) is not true)
            progress = await StartAsync(reader, fork, RecountsMax, cancellation);
        else if (progress.Recounts > 0)
            progress = await StartAsync(reader, fork, progress.Recounts - 1, cancellation);
        (one.Recording, other.Recording) = progress.Saved;
        var (comparer, recycled) = (progress.Comparer, progress.Recycled);
        if (recycled is { IsIntact: true })
            await recycled.ContinueAsync(reader, cancellation);
        if (comparer is { } && recycled is not { IsIntact: true })
            await reader.ContinueAsync(comparer, cancellation);
        var result = Describe(one, other, comparer, FindTimeout(deadline) ?? reader.Error ?? reader.FindFailure(null));
        result = recycled?.Complete(result) ?? result;
        // A record that was rejected may be the torn end of WAL before a crash, overwritten since: it is read again.
        if (comparer is { One.Error: null, Other.Error: null } || recycled is { IsIntact: true })
            _progress[key] = progress with { One = one.Info!, Other = other.Info!, Result = result };
        return result;
    }

    async Task<ComparisonProgress> StartAsync(
        WalPairReader reader,
        Lsn? fork,
        int recounts,
        CancellationToken cancellation
    )
    {
        var (one, other) = (reader.One, reader.Other);
        // Files that were read after a promotion are outdated for a later fork, which has a higher timeline.
        var prepared =
            _prepared is { } known
            && (known.Is(one) || known.Is(other))
            && (known.Is(one) ? other : one).Info?.Timeline < known.Info.Timeline
                ? known
                : null;
        var bookkeeping = new BookkeepingReader(Bookkeeping, time) { Known = prepared?.Files };
        ComparedServer[] unread = prepared is null ? [one, other] : [prepared.Is(one) ? other : one];
        var files = await bookkeeping.ReadAsync(unread, cancellation);
        reader.Bookkeeping = new(files, OperatorWrites);
        var comparer = await reader.StartAsync(fork, cancellation);
        // A fence waits for this comparison, so the saved WAL is only searched if it is needed.
        if (LacksWal() && await Task.WhenAll(TryAttachAsync(one), TryAttachAsync(other)) is not [false, false])
            comparer = await reader.StartAsync(fork, cancellation);
        var recycled = LacksWal() ? await RecycledFork.FindAsync(reader, comparer?.One.Start, cancellation) : null;
        // Only a new start searches the saved WAL and the histories again.
        var wasInterrupted = comparer is not { HasCommonPast: true } && (one.Error ?? other.Error) is not null;
        return new(comparer, recycled, one.Info!, other.Info!)
        {
            Recounts = bookkeeping.HasTimedOut || wasInterrupted ? recounts : 0,
            Saved = (one.Recording, other.Recording),
        };

        bool LacksWal() => comparer is not { HasCommonPast: true } && reader.FindFailure(comparer) is null;

        async Task<bool> TryAttachAsync(ComparedServer server) =>
            FindSaved?.Invoke(server.Instance, server.Info!) is { } saved
            && await saved.AttachAsync(server, cancellation) is { Count: > 0 };
    }

    /// <summary>Keeps the last result while a server cannot be read; reading continues later.</summary>
    WalComparison KeepLastResult((InstanceId, InstanceId) key, ComparisonProgress? progress, WalComparison current)
    {
        if (progress?.Result is not { } last)
            return current;
        progress.Result = last with
        {
            UnknownReason = current.UnknownReason,
            MissingPrivileges = current.MissingPrivileges,
        };
        _progress[key] = progress;
        return progress.Result;
    }

    static string? FindTimeout(Deadline deadline) =>
        deadline.HasExpired
            ? $"reading did not finish within {Deadline.TotalSeconds:0} s and continues with the next check"
            : null;

    WalComparison Describe(ComparedServer one, ComparedServer other, WalComparer? comparer, string? why) =>
        new()
        {
            One = one.Instance,
            Other = other.Instance,
            At = time.GetUtcNow(),
            OneStartedAt = one.Info?.StartedAt ?? default,
            OtherStartedAt = other.Info?.StartedAt ?? default,
            Relation = comparer?.ProvenRelation ?? WalRelation.Unknown,
            Fork = comparer?.Relation switch
            {
                WalRelation.Forked => comparer.To,
                WalRelation.Apart => comparer.From,
                _ => null,
            },
            From = comparer?.From,
            To = comparer?.To,
            OneWrote = comparer?.OneSinceFork?.ListCommits(),
            OtherWrote = comparer?.OtherSinceFork?.ListCommits(),
            UnknownReason = why,
            MissingPrivileges = Missing(one).Concat(Missing(other)).Distinct().ToEquatableArray(),
        };

    static IEnumerable<MissingPrivilege> Missing(ComparedServer side) =>
        side.MissingPrivilege is { } missing ? [missing] : [];

    sealed record PreparedServer(InstanceId Instance, WalServerInfo Info, IReadOnlySet<RelationFile> Files)
    {
        public bool Is(ComparedServer server) =>
            (server.Instance, server.Info?.StartedAt, server.Info?.Timeline)
            == (Instance, Info.StartedAt, Info.Timeline);
    }
}

/// <summary>Progress of reading the WAL of a pair, kept between comparisons.</summary>
/// <param name="One">Postmaster and timeline of the first server.</param>
/// <param name="Other">Postmaster and timeline of the second server.</param>
internal sealed record ComparisonProgress(
    WalComparer? Comparer,
    RecycledFork? Recycled,
    WalServerInfo One,
    WalServerInfo Other
)
{
    public WalComparison? Result { get; set; }

    /// <summary>The attempts that are left to start over, if bookkeeping or fork were not read in time.</summary>
    public int Recounts { get; init; }

    /// <summary>The saved WAL that is read instead of each server's; null if none is needed.</summary>
    public (RecordedWal? One, RecordedWal? Other) Saved { get; init; }

    /// <summary>Returns whether both servers are still the same, on the same timelines.</summary>
    public bool AppliesTo(WalServerInfo one, WalServerInfo other) => IsSame(One, one) && IsSame(Other, other);

    static bool IsSame(WalServerInfo then, WalServerInfo now) =>
        then.StartedAt == now.StartedAt
        && then.Timeline == now.Timeline
        && then.System == now.System
        && then.FlushedLsn <= now.FlushedLsn;
}
