using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Evidence;
using Primacy.Guarding;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.DataDirectory;

/// <summary>Compares the client work of a stopped server with that of its successor. It changes nothing.</summary>
internal sealed class SuccessorComparison(LocalServer local, ControlData control, TimeSpan timeout, TimeProvider time)
{
    /// <summary>A successor may have run for weeks. It is counted this far beyond the other branch.</summary>
    const ulong SurplusBytesMax = 64 << 20;

    static readonly InstanceId Own = new("this server");

    readonly LocalWal _wal = new(local, control);

    /// <param name="answers">The answers of all members.</param>
    public async Task<Succession> CompareAsync(
        MemberAnswer successor,
        MemberAnswer[] answers,
        CancellationToken cancellation
    )
    {
        await using var server = new ComparedServer(successor.Id, successor.Connection, timeout, time);
        try
        {
            await server.IdentifyAsync(cancellation);
            var history = await new TimelineHistoryReader(successor.Id, successor.Connection, time).ReadAsync(
                cancellation
            );
            if (
                (server.Info, successor.State, history)
                is not
                ({ Timeline: { } timeline } info, { } state, { Switches: { } switches } known)
            )
                return NotCompared(successor, server.Error ?? "a query has failed");
            if (_wal.FindFork(timeline, switches) is not { } fork)
                return new(successor, "their histories show no fork");
            if (await FindRecoveredCopyAsync(successor.Id, switches, cancellation) is { } copy)
                return new(successor, copy);
            var pair = await CountAsync(server, info, fork, cancellation);
            Vote[] votes = [.. answers.Where(one => one.Id != successor.Id).Select(one => VoteOf(one, successor))];
            var stopped = new StoppedPrimary(control.Timeline, ReadShutdownTime());
            var objection = stopped.Recommend(pair, state, known, votes, time.GetUtcNow()) switch
            {
                { Basis: RecommendationBasis.IdleIncumbent } => "it ran during the promotion, which may be a drill",
                PrimaryRecommendation.Keep keep when keep.Instance == successor.Id => null,
                PrimaryRecommendation.Keep keep => $"it is the better copy: {keep.Reason}",
                var open => $"it may be the better copy: {open.Reason}",
            };
            return new(successor, objection) { Pair = pair, Reason = ReasonOf(pair, votes) };
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ReplicationErrors.IsExpected(fault))
        {
            return NotCompared(successor, ConnectionErrors.Describe(fault));
        }
    }

    static Succession NotCompared(MemberAnswer successor, string error) =>
        new(successor, $"their WAL cannot be compared ({error})") { Reason = GuardReason.NotCompared };

    /// <summary>Standbys and clients change sides after a promotion, and may then overrule an objection.</summary>
    static GuardReason ReasonOf(Divergence pair, Vote[] votes) =>
        pair.NewerWrote is { ClientCommits: 0 } ? GuardReason.NewPrimaryUnused
        : votes.Any(vote => vote.For != pair.Newer) ? GuardReason.NewPrimaryDisputed
        : GuardReason.NeedsChoice;

    /// <summary>A shutdown ends by writing the control file. So does the crash recovery of a rejoin.</summary>
    DateTimeOffset? ReadShutdownTime() =>
        control is { IsShutDown: true, IsInRecovery: false } && !StartGuard.IsSet(local.DataDirectory)
            ? File.GetLastWriteTimeUtc(Path.Combine(local.DataDirectory, DataFiles.Control))
            : null;

    static Vote VoteOf(MemberAnswer member, MemberAnswer successor)
    {
        InstanceId? side = member.Role switch
        {
            MemberRole.FollowsSuccessor when member.Timeline == successor.Timeline => successor.Id,
            MemberRole.Standby => Own,
            _ => null,
        };
        return new(member.Id.Name, side, member.Text, VoteWeight.Member);
    }

    /// <summary>Such a copy is kept for what it lacks, which no count of transactions shows.</summary>
    async Task<string?> FindRecoveredCopyAsync(
        InstanceId successor,
        EquatableArray<TimelineSwitch> theirs,
        CancellationToken cancellation
    )
    {
        var own = local.ReadSwitches(control.Timeline);
        if (own.Except(theirs).FirstOrDefault(one => one.IsAtTarget) is { } target)
            return $"it was recovered to a target ({target.Reason})";
        if (theirs.Except(own).FirstOrDefault(one => one.IsAtTarget) is { } theirTarget)
            return $"{successor} was recovered to a target ({theirTarget.Reason})";
        return await local.FindReplayLimitAsync(cancellation) is { } limit
            ? $"it has {limit}, and may be kept in the past on purpose"
            : null;
    }

    async Task<Divergence> CountAsync(
        ComparedServer server,
        WalServerInfo info,
        HistoryFork fork,
        CancellationToken cancellation
    )
    {
        var files = await new BookkeepingReader([], time).ReadAsync([server], cancellation);
        var bookkeeping = new Bookkeeping(files, OperatorWrites.None);
        var own = _wal.Count(fork.At, bookkeeping, cancellation);
        var bytes = own?.Bytes ?? Lsn.Max(control.ReplayEnd, _wal.FindLastRecord(cancellation)).BytesSince(fork.At);
        var theirs = new BranchCounter(fork.At, info.SegmentBytes, bookkeeping);
        var state = bytes > 0 ? DivergenceState.Diverged : DivergenceState.Overlap;
        return new(Own, server.Instance, fork.At, IsExact: true, bytes, info.FlushedLsn.BytesSince(fork.At), state)
        {
            Proof = ForkProof.History,
            IsNested = fork.IsNested,
            OlderWrote = own,
            NewerWrote = await ReadAsync(server, theirs, new(fork.At.Value + bytes + SurplusBytesMax), cancellation),
        };
    }

    /// <summary>Returns null if the server has removed the WAL, as it does by default within minutes.</summary>
    static async Task<TransactionCounts?> ReadAsync(
        ComparedServer server,
        BranchCounter counter,
        Lsn end,
        CancellationToken cancellation
    )
    {
        var reader = counter.Reader;
        try
        {
            while (reader.Position < end && await server.ReadIntoAsync(reader, cancellation) && counter.Advance()) { }
            return counter.Counts
                ?? throw new InvalidDataException(server.Error ?? reader.Error ?? "it has no such fork");
        }
        catch (ServerErrorException fault) when (ReplicationErrors.IsWalRemoved(fault))
        {
            return null;
        }
    }
}

/// <summary>The result of comparing a stopped server with its successor.</summary>
/// <param name="Objection">The reason why a person has to choose; null if the successor is the one to keep.</param>
internal sealed record Succession(MemberAnswer Successor, string? Objection)
{
    public Divergence? Pair { get; init; }

    /// <summary>The kind of the objection, if there is one.</summary>
    public GuardReason Reason { get; init; } = GuardReason.NeedsChoice;

    /// <summary>The client work of both sides, as a sentence without a full stop; null if it is unknown.</summary>
    public string? Work =>
        Pair is { } pair
            ? $"since the fork at {pair.Fork}, {pair.Older} has {Describe(pair.OlderWrote, pair.OlderBytes)}, and "
                + $"{pair.Newer} has {Describe(pair.NewerWrote, pair.NewerBytes)}"
            : null;

    static string Describe(TransactionCounts? counts, ulong bytes) =>
        counts is null
            ? $"{HumanReadable.Bytes(bytes)} of WAL that cannot be counted"
            : $"{(counts.Bytes < bytes ? "at least " : "")}{HumanReadable.ClientCommits(counts.ClientCommits)}";
}
