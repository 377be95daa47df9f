namespace Primacy.Guarding;

/// <summary>
/// The cycles of the local Patroni since all other voices have ended. Patroni shows only when it has last read its DCS,
/// which an etcd without a quorum still allows. But if it begins another cycle as the leader, it has renewed its lock
/// in the one before.
/// </summary>
/// <param name="HasSeenStart">True if that cycle has begun during the silence.</param>
/// <param name="CountsUntil">The time by which the next cycle is overdue; null if no renewal is proven.</param>
internal sealed record LockRenewals(long Cycle, bool HasSeenStart = false, TimeSpan? CountsUntil = null)
{
    /// <summary>Patroni's default of loop_wait. A longer cycle may be one that waits for the DCS.</summary>
    const long CycleSecondsMax = 10;

    /// <summary>Patroni reports whole seconds, and is not asked continuously.</summary>
    static readonly TimeSpan Tolerance = 2 * GuardState.Silence;

    public static LockRenewals? After(LockRenewals? former, LeaderResponse? leader)
    {
        if (leader is null || leader.Cycle == former?.Cycle)
            return former;
        if (former is not { HasSeenStart: true })
            return new(leader.Cycle, HasSeenStart: former is not null);
        var length = TimeSpan.FromSeconds(Math.Clamp(leader.Cycle - former.Cycle, 0, CycleSecondsMax));
        return new(leader.Cycle, HasSeenStart: true, leader.At + length + Tolerance);
    }
}
