using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>Finds the last commit of a client before a promotion, and the first one after it.</summary>
/// <param name="start">The start of a segment before the fork.</param>
internal sealed class CommitPauseScan(Lsn start, Lsn fork, Bookkeeping? bookkeeping)
{
    /// <summary>A flow of commits is steady if it lasts this long, without a longer pause.</summary>
    static TimeSpan SteadyTime => TimeSpan.FromSeconds(10);

    /// <summary>The WAL that is read of a busy server may cover less than that time.</summary>
    const int SteadyCount = 100;

    readonly TransactionCounter _before = new(start, bookkeeping);

    TransactionCounter? _after;

    public WalReader Reader { get; } = new(start);

    /// <summary>Reads the available records. Returns false after an error or a commit past the fork.</summary>
    public bool Advance()
    {
        while (Reader.Read() == WalReadResult.Record)
        {
            var record = Reader.Current;
            (record.End <= fork ? _before : _after ??= _before.Branch(fork)).Add(record);
        }
        return Reader.Error is null && _after?.Counts.FirstCommitAt is null;
    }

    /// <summary>Returns what was found; null before the promotion is reached.</summary>
    public CommitPause? ResultOf(InstanceId primary, DateTimeOffset at)
    {
        if (_after is null)
            return null;
        DateTimeOffset[] times = [.. _before.ListCommits().Newest.Select(one => one.At).OfType<DateTimeOffset>()];
        return new(primary, fork, Reader.Position, at)
        {
            LastBefore = _before.Counts.LastCommitAt,
            WasSteady = IsSteady(times),
            FirstAfter = _after.Counts.FirstCommitAt,
        };
    }

    static bool IsSteady(DateTimeOffset[] times)
    {
        for (var index = times.Length - 2; index >= 0 && times[index + 1] - times[index] <= SteadyTime; index--)
        {
            if (times[^1] - times[index] >= SteadyTime || times.Length - index >= SteadyCount)
                return true;
        }
        return false;
    }
}
