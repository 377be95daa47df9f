using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Losses;

/// <summary>
/// Decides when a member keeps its WAL since the last checkpoint. Lost updates are decoded with the page images in
/// that WAL. A standby has all of it, until its first checkpoint as a primary. That checkpoint begins with the
/// promotion, and a slot that is created later keeps only newer WAL. So keeping starts with the first sign of a loss.
/// </summary>
internal static class RetentionPolicy
{
    /// <summary>The time for which a new primary keeps WAL.</summary>
    static readonly TimeSpan PromotedTimeMax = TimeSpan.FromMinutes(15);

    /// <summary>A promotion may wait for a person. Until then, the slot keeps only one more checkpoint's WAL.</summary>
    static readonly TimeSpan StandbyTimeMax = TimeSpan.FromHours(24);

    /// <summary>The time from a promotion until the ledger has its loss.</summary>
    static readonly TimeSpan LedgerDelay = TimeSpan.FromSeconds(30);

    /// <summary>Returns the state after a check; null if the member has no reason to keep WAL.</summary>
    /// <param name="findWal">Returns the state of a primary's WAL; null if it is not followed.</param>
    /// <param name="awaitsRows">Checks whether rows of the cluster are still to be decoded.</param>
    public static Retention? Step(
        Retention? before,
        ClusterView view,
        Member member,
        Func<Member, UnreplicatedWal?> findWal,
        Func<bool> awaitsRows
    )
    {
        if (FindReason(before, view, member, findWal) is not { } reason)
            return null;
        if (reason != before?.Reason)
            // A promotion removes the WAL, so a slot that has ended is of no use after it.
            return new(reason, view.At) { IsOver = reason is RetentionReason.Promoted && before is { IsOver: true } };
        // A lag has no time limit while the member responds.
        if (reason is RetentionReason.Endangered && member.State is not null)
            return new(reason, view.At);
        var age = (view.At - before.Since).Duration();
        var isDone = reason is RetentionReason.Promoted && !before.IsOver && age > LedgerDelay && !awaitsRows();
        var limit = reason is RetentionReason.Promoted ? PromotedTimeMax : StandbyTimeMax;
        return before with { IsOver = before.IsOver || isDone || age > limit };
    }

    /// <summary>Checks for a loss whose rows may still have to be decoded.</summary>
    public static bool AwaitsRows(Loss loss) =>
        loss is { Outcome: null, IsMerged: false }
        && !(loss.LocalExport is { HasAllRows: true } && loss.FindUnexportedWal() is null);

    static RetentionReason? FindReason(
        Retention? before,
        ClusterView view,
        Member member,
        Func<Member, UnreplicatedWal?> findWal
    ) =>
        member.State switch
        {
            // One missed probe must not end it, but a smart shutdown would wait for its session.
            null => member.IsShuttingDown ? null : before?.Reason,
            { Role: ServerRole.Primary } => before is null ? null : RetentionReason.Promoted,
            _ when view.Primaries.Count == 0 => view.Members.Any(view.WasPrimary) ? RetentionReason.NoPrimary : null,
            { Upstream.IsStreaming: true } => view.Primaries.Any(one => findWal(one) is { IsEndangered: true })
                ? RetentionReason.Endangered
                : null,
            _ => RetentionReason.CutOff,
        };
}

/// <summary>The reason for which a member keeps WAL, since a time.</summary>
internal sealed record Retention(RetentionReason Reason, DateTimeOffset Since)
{
    /// <summary>True once a limit is reached or the WAL is not needed. Only another reason starts it again.</summary>
    public bool IsOver { get; init; }
}

/// <summary>The steps of a failover, as its new primary goes through them.</summary>
internal enum RetentionReason
{
    /// <summary>A member lacks WAL of the primary. One that was cut off reports a stream for another minute.</summary>
    Endangered,

    /// <summary>It does not stream, so it may be promoted while the primary still responds.</summary>
    CutOff,
    NoPrimary,
    Promoted,
}
