using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Follows the client transactions of a fenced primary, which must not grow.</summary>
/// <param name="Since">The time at which the fence was first observed.</param>
/// <param name="Baseline">The count when the sessions of clients had ended; null until then.</param>
internal sealed record FenceLeak(DateTimeOffset Since, long? Baseline = null)
{
    /// <summary>Transactions that were open when the fence was set end within this time.</summary>
    static readonly TimeSpan SettleTime = TimeSpan.FromMilliseconds(500);

    /// <summary>Returns the next state, and whether a client has committed since the last one.</summary>
    public (FenceLeak Next, bool HasLeaked) After(ClusterView view, Member fenced)
    {
        var counts =
            from other in view.Primaries
            where other.Id != fenced.Id
            let comparison = view.WalComparisonOf(fenced, other)
            where comparison is { OneWrote: not null } && comparison.At - Since >= SettleTime
            select (long?)comparison.OneWrote!.ClientCommits;
        return counts.Max() is { } commits ? (this with { Baseline = commits }, commits > Baseline) : (this, false);
    }
}
