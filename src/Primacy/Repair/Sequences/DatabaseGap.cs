using Primacy.Postgres;

namespace Primacy.Repair.Sequences;

/// <summary>Stores the last numbers of planned gaps, by OID. It is called before their draws.</summary>
internal delegate void GapEndsWriter(string database, IReadOnlyDictionary<long, long> ends);

/// <summary>The gaps in one database. Clients write already, so the most urgent ones come first.</summary>
/// <param name="earlier">The work of earlier attempts, which is not repeated.</param>
/// <param name="write">Null if the plan need not outlast the process.</param>
internal sealed class DatabaseGap(
    string database,
    SequenceMove move,
    RepairOptions options,
    GapProgress earlier,
    GapEndsWriter? write = null
)
{
    const int BusiestMax = 25;

    /// <summary>The draws that share a round trip. A veto cannot stop those that were sent.</summary>
    const int DrawsPerTrip = 20;

    /// <summary>The part of <see cref="Ends"/> that is not stored yet.</summary>
    readonly Dictionary<long, long> _unwritten = [];

    /// <summary>The draws of each round; null until the sequences are read.</summary>
    ILookup<GapRound, Draw>? _draws;

    public string Database => database;

    /// <summary>The entries of <see cref="GapProgress.Ends"/> that this attempt has planned.</summary>
    public Dictionary<(string Database, long Sequence), long> Ends { get; } = [];

    /// <summary>Plans the gaps, and omits those that could not be left. It changes nothing.</summary>
    public async Task TryAsync(PostgresConnection session)
    {
        foreach (var draw in Plan(await SequenceCatalog.ReadAsync(session, isTrial: true, skipsLocked: true)))
            move.MayDraw(database, draw.Sequence);
    }

    public bool HasWorkIn(GapRound round) => _draws?.Contains(round) ?? round is GapRound.Busiest;

    /// <summary>Plans the gaps in advance, so that a round only has to draw. It changes nothing.</summary>
    public async Task PrepareAsync(PostgresConnection session) => _draws = await ReadDrawsAsync(session);

    public async Task RunAsync(PostgresConnection session, GapRound round)
    {
        _draws ??= await ReadDrawsAsync(session);
        var isSlow = _draws[round].Any(one => one.Sequence.Method is JumpMethod.Nextval);
        foreach (var draws in _draws[round].Chunk(isSlow ? 1 : DrawsPerTrip))
        {
            // The position of an unused sequence shows only in its first number.
            var firsts = await DrawAsync(
                session,
                draws.Select(one => one with { Count = one.Sequence.Last is null ? 1 : 0, IsLast = false })
            );
            var sized = draws
                .Zip(
                    firsts,
                    (one, first) =>
                        first is null ? one : one with { Count = CountOf(one.Sequence with { Last = first }) }
                )
                .ToList();
            WriteEnds();
            await DrawAsync(session, sized);
        }
    }

    async Task<ILookup<GapRound, Draw>> ReadDrawsAsync(PostgresConnection session)
    {
        var draws = Plan(await SequenceCatalog.ReadAsync(session, skipsLocked: true)).ToLookup(one => one.Round);
        WriteEnds();
        return draws;
    }

    void WriteEnds()
    {
        if (_unwritten.Count > 0)
            write?.Invoke(database, _unwritten);
        _unwritten.Clear();
    }

    Task<long?[]> DrawAsync(PostgresConnection session, IEnumerable<Draw> draws) =>
        Task.WhenAll(draws.Select(one => move.DrawAsync(session, database, one.Sequence, one.Count, one.IsLast)));

    /// <param name="sequences">The most used first.</param>
    IEnumerable<Draw> Plan(IEnumerable<SequenceState> sequences)
    {
        var used = 0;
        foreach (var sequence in sequences)
        {
            if (SequenceMove.FindReasonAgainstGap(sequence) is { } reason)
                move.Skip(database, sequence, reason);
            else if (sequence is { IsLocked: true, IsUsable: true })
                move.OmitLocked(database, sequence);
            else if (sequence.Last is null)
                yield return new(GapRound.Unused, sequence, 0, IsLast: true);
            else
            {
                var (round, count) = (used++ < BusiestMax ? GapRound.Busiest : GapRound.Used, CountOf(sequence));
                var early = sequence.Method is JumpMethod.Nextval ? count / 100 : count;
                yield return new(round, sequence, early, IsLast: early == count);
                if (early < count)
                    yield return new(GapRound.Rest, sequence, count - early, IsLast: true);
            }
        }
    }

    /// <summary>A gap takes at most a hundredth of the remaining numbers, as there may be many promotions.</summary>
    long CountOf(SequenceState sequence)
    {
        var increments = Math.Max(1, Math.Abs(SequenceGaps.SizeOf(options, sequence.Used) / sequence.Increment));
        var last = sequence.Last ?? sequence.Start;
        var whole = Math.Min(increments, sequence.CountBetween(last, sequence.End) / 100);
        if (whole <= 0)
        {
            move.Skip(database, sequence, SequenceMove.IsNearlyUsedUp);
            return 0;
        }
        var key = (database, sequence.Oid);
        if (!earlier.Ends.ContainsKey(key))
            Ends[key] = _unwritten[sequence.Oid] = last + whole * sequence.Increment;
        var missing = earlier.CountMissing(key, last, sequence.Increment, whole);
        if (missing == 0)
            move.CountAsMoved(database, sequence);
        return missing;
    }

    sealed record Draw(GapRound Round, SequenceState Sequence, long Count, bool IsLast);
}

/// <summary>The rounds of a gap, in their order. Each ends in all databases before the next one begins.</summary>
internal enum GapRound
{
    Busiest,
    Used,

    /// <summary>If each number takes a call, the rounds before this one leave only a hundredth of a gap.</summary>
    Rest,
    Unused,
}
