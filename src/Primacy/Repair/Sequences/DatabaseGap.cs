using Primacy.Postgres;

namespace Primacy.Repair.Sequences;

/// <summary>The gaps in one database. Clients write already, so the most urgent ones come first.</summary>
internal sealed class DatabaseGap(string database, SequenceMove move, RepairOptions options)
{
    const int BusiestMax = 25;

    /// <summary>The draws of each round; null until the sequences are read.</summary>
    ILookup<GapRound, Draw>? _draws;

    public string Database => database;

    public bool HasWorkIn(GapRound round) => _draws?.Contains(round) ?? round is GapRound.Busiest;

    public async Task RunAsync(PostgresConnection session, GapRound round)
    {
        _draws ??= Plan(await SequenceCatalog.ReadAsync(session)).ToLookup(one => one.Round);
        foreach (var (_, sequence, planned, isLast) in _draws[round])
        {
            var count = planned;
            // The position of an unused sequence shows only in its first number.
            if (sequence.Last is null && await move.DrawAsync(session, database, sequence, 1, false) is { } first)
                count = CountOf(sequence with { Last = first });
            await move.DrawAsync(session, database, sequence, count, isLast);
        }
    }

    /// <param name="sequences">The most used first.</param>
    IEnumerable<Draw> Plan(IEnumerable<SequenceState> sequences)
    {
        var used = 0;
        foreach (var sequence in sequences)
        {
            if (SequenceMove.FindReasonAgainstGap(sequence) is { } reason)
                move.Skip(database, sequence, reason);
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
        var count = Math.Min(increments, sequence.CountBetween(sequence.Last ?? sequence.Start, sequence.End) / 100);
        if (count <= 0)
            move.Skip(database, sequence, SequenceMove.IsNearlyUsedUp);
        return count;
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
