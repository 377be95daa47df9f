using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Follows the client transactions of a fenced primary, which must not grow.</summary>
/// <param name="Since">The time at which the fence was first observed.</param>
/// <param name="Baseline">The count when the sessions of clients had ended; null until then.</param>
internal sealed record FenceLeak(DateTimeOffset Since, long? Baseline = null)
{
    /// <summary>Transactions that were open when the fence was set end within this time.</summary>
    static readonly TimeSpan SettleTime = TimeSpan.FromMilliseconds(500);

    /// <summary>The end of the WAL after that time. A count that ends before it is still catching up.</summary>
    public Lsn? SettledAt { get; init; }

    /// <summary>The start of the count that is the baseline.</summary>
    public Lsn? From { get; init; }

    /// <summary>Returns the next state, and whether a client has committed since the last one.</summary>
    public (FenceLeak Next, bool HasLeaked) After(ClusterView view, Member fenced)
    {
        if (view.At - Since < SettleTime || (SettledAt ?? fenced.State?.Lsn) is not { } settled)
            return (this, false);
        var counts =
            from other in view.Primaries
            where other.Id != fenced.Id
            let written = view.WalComparisonOf(fenced, other)?.OneWrote
            where written is not null && written.To >= settled
            select written;
        if (counts.MaxBy(one => one.ClientCommits) is not { } count)
            return (this with { SettledAt = settled }, false);
        // A count that starts again does not lower the baseline, unless the WAL at its former start is gone.
        var known = count.From == From ? Baseline : null;
        var next = this with
        {
            SettledAt = settled,
            From = count.From,
            Baseline = Math.Max(count.ClientCommits, known ?? 0),
        };
        return (next, count.ClientCommits > known);
    }
}
