using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>Adds a revert after which the primary was never seen behind its last observed position.</summary>
internal static class UnseenReverts
{
    /// <summary>
    /// Compares the primary with the last answer of its former postmaster. A shutdown or a crash recovery writes a
    /// checkpoint after all earlier WAL, so an older checkpoint proves a revert.
    /// </summary>
    public static LossLedger VerifyRestart(
        this LossLedger ledger,
        ClusterView view,
        Member primary,
        LiveBranch former,
        PrimaryWal wal
    )
    {
        var fork = wal.Checkpoint is { } checkpoint && former.IsBeyond(checkpoint) ? checkpoint : wal.RecordAcross;
        return fork is null ? ledger : ledger.Add(former.AbandonFor(view, primary, fork));
    }

    /// <summary>Compares the primary with the end of the last record that a standby has replayed.</summary>
    public static LossLedger VerifyStandby(
        this LossLedger ledger,
        ClusterView view,
        Member primary,
        LastKnownState standby,
        PrimaryWal wal
    )
    {
        var differsBy = wal.End < standby.Lsn ? wal.End : wal.RecordAcross;
        if (differsBy is not { } fork || primary.LastKnown is not { } known)
            return ledger;
        if (wal is { IsCheckpointOfStart: true, Checkpoint: { } start })
            fork = Lsn.Min(fork, start);
        var (incident, _) = ledger.Entries.LastOrDefault(one =>
            one.Loss.Timeline == known.Timeline && one.Loss.Branch.Revert?.At >= known.StartObservedAt
        );
        if (incident is not null)
            return ledger.Update(incident.Key, one => WithHolder(one, standby, fork));
        var branch = new LiveBranch(primary.Id, known.System, known.Timeline)
        {
            Reached = standby.Lsn,
            SeenAt = known.PreviousPostmasterSeenAt ?? known.RoleSince,
            // A snapshot with memory keeps its postmaster, so only the standby shows the time.
            WentBackAt = known.StartObservedAt > standby.LsnAdvancedAt ? known.StartObservedAt : standby.LsnAdvancedAt,
        };
        var loss = branch.AbandonFor(view, primary, fork);
        return ledger.Add(loss with { Copies = new() { Holders = [standby.Instance] } });
    }

    /// <summary>The fork is an upper bound until a copy is compared and counted.</summary>
    static Loss WithHolder(Loss loss, LastKnownState standby, Lsn fork) =>
        loss with
        {
            Fork = loss.Count.Commits is null && fork < loss.Fork ? fork : loss.Fork,
            Branch = loss.Branch with { Reached = Lsn.Max(loss.Branch.Reached ?? default, standby.Lsn) },
            Copies = loss.Copies with { Holders = [.. loss.Copies.Holders.Union([standby.Instance])] },
        };
}

/// <summary>The WAL of a primary, read after a record was seen to end at some position of its timeline.</summary>
/// <param name="End">The end of all that it has written.</param>
/// <param name="Checkpoint">The start of its last checkpoint; null if the role may not read that.</param>
/// <param name="IsCheckpointOfStart">True if that is the checkpoint of a shutdown or a crash recovery.</param>
internal sealed record PrimaryWal(Lsn End, Lsn? Checkpoint, bool IsCheckpointOfStart)
{
    /// <summary>The start of its record that goes across that position; null if none was found.</summary>
    public Lsn? RecordAcross { get; init; }
}
