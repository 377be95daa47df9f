using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>A condition that would make a failover fail or cause damage.</summary>
/// <param name="Code">The name in JSON, metrics and documentation: "slot-lost".</param>
/// <param name="Fix">The setting or command that removes it.</param>
internal sealed record FailoverObstacle(string Code, InstanceId Instance, string Problem, string Fix);

/// <summary>Finds the obstacles to a failover from the only primary.</summary>
internal static class FailoverObstacles
{
    public const string ManagerStopped = "manager-stopped";

    /// <summary>One WAL segment. Less is normal under load, also because servers are not read at one instant.</summary>
    const ulong LossBytesMax = 16 * 1024 * 1024;

    /// <summary>About as much as a standby replays within a second or two.</summary>
    const ulong PendingBytesMax = 64 * 1024 * 1024;

    const int FirstVersionWithSlotSync = 170000;

    public static IEnumerable<FailoverObstacle> Find(ClusterView view, Member primary, FailoverCandidate[] candidates)
    {
        if (candidates is not [var best, ..])
        {
            yield return NoCandidate(view, primary);
            yield break;
        }
        ManagerReport[] managers = [.. view.Evidence.ManagerReports.Where(report => report.IsFresh(view.At))];
        var rules = managers.Select(report => report.Rules).FirstOrDefault(found => found is { });
        if (Array.Find(managers, report => report.IsPaused) is { } paused)
            yield return new(
                "manager-paused",
                primary.Id,
                $"{paused.Manager} is paused, and would promote no standby.",
                PlatformAdvice.Resume(view.Platform)
            );
        // repmgr can report a running repmgrd as stopped on a server that was promoted soon after its start. Only
        // standbys take part in a failover, so the primary is not checked.
        foreach (var member in view.Standbys.Where(one => view.IsRepmgrdStopped(one.Id)))
            yield return new(
                ManagerStopped,
                member.Id,
                $"repmgrd does not run on {member.Id}, which therefore takes no part in a failover.",
                $"Start repmgrd on {member.Id}."
            );
        if (best.LossBytes > LossBytesMax || best.MissingBytes > rules?.LagBytesMax)
            yield return new(
                "standby-behind",
                best.Member.Id,
                $"{best.Member.Id} has not received {HumanReadable.Bytes(best.MissingBytes)} of WAL"
                    + (best.MissingBytes > rules?.LagBytesMax ? ", more than maximum_lag_on_failover." : "."),
                "Check its network and disk."
            );
        if (best.IsBlocked || best.PendingBytes > PendingBytesMax)
            yield return new(
                "replay-behind",
                best.Member.Id,
                $"{best.Member.Id} has to replay {HumanReadable.Bytes(best.PendingBytes)} of WAL first"
                    + (best.IsBlocked ? ", and a query holds that up." : "."),
                best.IsBlocked ? "End the query, or lower max_standby_streaming_delay." : "Check its disk and load."
            );
        foreach (var obstacle in candidates.SelectMany(one => SuccessorObstacles.Find(view, primary, one, rules)))
            yield return obstacle;
        foreach (var obstacle in OfSlots(primary, candidates))
            yield return obstacle;
        if (!primary.State!.Setup!.IsRewindable)
            yield return new(
                "not-rewindable",
                primary.Id,
                $"pg_rewind could not rewind {primary.Id} afterwards, so it would need a new base backup.",
                "Set wal_log_hints = on and full_page_writes = on, and restart."
            );
    }

    static FailoverObstacle NoCandidate(ClusterView view, Member primary)
    {
        var exclusions = view
            .Members.Where(m => m.Id != primary.Id)
            .Select(m => $"{m.Id} {FailoverCandidate.FindExclusion(view, primary, m)}.");
        var (problem, fix) =
            view.Members.Count == 1
                ? ($"{primary.Id} has no standby.", PlatformAdvice.AddStandby(view.Platform))
                : (string.Join(' ', exclusions), "Remove that reason for one standby, or add another.");
        return new("no-candidate", primary.Id, problem, fix);
    }

    /// <summary>Checks every candidate, because an HA manager may choose any of them.</summary>
    static IEnumerable<FailoverObstacle> OfSlots(Member primary, FailoverCandidate[] candidates)
    {
        foreach (var candidate in candidates)
        {
            foreach (var slot in candidate.Slots.Where(slot => !slot.Survives))
                yield return new(
                    "slot-lost",
                    candidate.Member.Id,
                    $"The logical slot {slot.Original.Name} would not survive a failover to {candidate.Member.Id}.",
                    FixOf(slot, candidate.Member)
                );
            foreach (var slot in candidate.Slots.Where(slot => slot.LagBytes > LossBytesMax))
                yield return new(
                    "slot-behind",
                    candidate.Member.Id,
                    $"The copy of the logical slot {slot.Original.Name} on {candidate.Member.Id} is "
                        + $"{HumanReadable.Bytes(slot.LagBytes!.Value)} behind: its consumer would receive that twice.",
                    $"Check that it is still synchronized, as by sync_replication_slots = on on {candidate.Member.Id}."
                );
        }
        if (
            primary.State!.Setup is { SynchronizedStandbySlots: "" } setup
            && setup.LogicalSlots.Any(slot => slot.IsFailover)
        )
            yield return new(
                "subscriber-ahead",
                primary.Id,
                "Logical subscribers can receive changes that no standby has yet.",
                $"List the physical slots of the standbys in synchronized_standby_slots on {primary.Id}."
            );
    }

    static string FixOf(SlotCopy slot, Member standby) =>
        slot switch
        {
            { Copy.IsSynced: false } =>
                $"Remove the unusable slot on {standby.Id}: SELECT pg_drop_replication_slot('{slot.Original.Name}').",
            _ when standby.State!.Version < FirstVersionWithSlotSync =>
                "Before PostgreSQL 17, use permanent slots of Patroni or the extension pg_failover_slots.",
            { Original.IsFailover: false } =>
                "Run ALTER SUBSCRIPTION … SET (failover = true) on the disabled subscription, or create the slot with failover.",
            _ => $"On {standby.Id}, set sync_replication_slots = on, hot_standby_feedback = on, primary_slot_name, "
                + "and a dbname in primary_conninfo. If they are set, let the consumer advance the slot.",
        };
}
