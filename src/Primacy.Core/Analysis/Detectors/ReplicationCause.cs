using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>Finds the reason why a member does not replicate, as far as another server or Patroni shows one.</summary>
internal static class ReplicationCause
{
    /// <summary>Returns the reason; null if none was observed.</summary>
    /// <param name="primary">The only primary; null in a standby cluster.</param>
    public static ReplicationFault? Find(ClusterView view, Member member, Member? primary) =>
        FindLostSlot(view, member) ?? FindFailedRewind(view, member, primary);

    /// <summary>A diverged standby may have the last copy of commits, and must not be rebuilt.</summary>
    static ReplicationFault? FindLostSlot(ClusterView view, Member member)
    {
        if (
            member.State?.Setup?.PrimarySlotName is not { } slot
            || !view.Standbys.Contains(member)
            || view.DivergedMembers.Any(one => one.Instance == member.Id)
        )
            return null;
        // A standby that does not stream shows no upstream. Some managers copy all slots to every member.
        var upstream = view
            .Primaries.Concat(view.Standbys)
            .FirstOrDefault(one => one.Id != member.Id && one.State!.Setup?.LostSlots.Contains(slot) is true);
        return upstream is null
            ? null
            : new(
                new(CauseCode.SlotLost, [member.Id]),
                $"has lost its replication slot {slot} on {upstream.Id}, which has removed WAL that it needs",
                // Neither Patroni nor pg_basebackup creates a dropped slot again.
                $"On {upstream.Id}, run SELECT pg_drop_replication_slot('{slot}'), and then SELECT "
                    + $"pg_create_physical_replication_slot('{slot}', true). Then, unless lost-commits names "
                    + $"{member.Id}, {PlatformAdvice.Rebuild(view.Platform, slot)}."
            );
    }

    /// <summary>
    /// Patroni reports no rewind, and the hook's files can only be read while the server runs. Patroni may start an old
    /// primary as a standby before it rewinds it. A start also fails for other reasons, such as a full disk.
    /// </summary>
    static ReplicationFault? FindFailedRewind(ClusterView view, Member member, Member? primary) =>
        member
            is {
                State: null,
                LastKnown: { Timeline: { } own } and ({ Role: ServerRole.Primary } or { RoleChanged: true })
            }
        && primary?.State!.Timeline is { } current
        && own != current
        && view.ReportsOn(member).Any(one => one.Entry.HasFailedToStart)
            ? new(
                new(CauseCode.RewindFailed, [member.Id]),
                "was a primary, and Patroni cannot start it",
                PlatformAdvice.AfterFailedRewind(view.Platform, member.Id)
            )
            : null;
}

/// <summary>A reason why a member does not replicate.</summary>
/// <param name="Reason">The end of a sentence that starts with the member.</param>
/// <param name="Advice">The remedy, in sentences.</param>
internal sealed record ReplicationFault(Cause Cause, string Reason, string Advice);
