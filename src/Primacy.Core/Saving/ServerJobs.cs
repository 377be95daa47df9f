using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Repair;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving;

/// <summary>
/// The jobs on running servers. These remove their WAL within minutes, and an HA manager may rewind one before an
/// operator has seen the alert.
/// </summary>
internal static class ServerJobs
{
    static readonly TimeSpan RecordingPause = TimeSpan.FromMinutes(1);
    static readonly TimeSpan SlotPause = TimeSpan.FromSeconds(10);
    static readonly TimeSpan RoomPause = TimeSpan.FromSeconds(5);

    /// <summary>Records every primary of a split, and a primary whose WAL a member lacks.</summary>
    public static void Record(SavingStep step)
    {
        var facts = step.Facts;
        var isActive = facts is { MaySave: true, IsLeader: true };
        foreach (var (target, stream) in step.State.Streams)
        {
            if (isActive && !IsOver(step, target, stream))
                Want(step, target, stream.Need);
            else
                End(step, target);
        }
        foreach (var primary in facts.View.Primaries)
        {
            var wal = Follow(step, primary);
            if (isActive && RepairCaseFinder.Target(facts.View, primary) is { } target)
                Decide(step, FindRecorded(step.State, target) ?? target, wal);
        }
    }

    public static void Retain(SavingStep step)
    {
        var (facts, before) = (step.Facts, step.State);
        var (view, isComplete) = facts.Site ?? (facts.View, facts.IsComplete);
        var isActive = facts is { Policy.SavesRows: true, IsLeader: true } && view.Members.Count > 1;
        foreach (var member in before.Retentions.Keys.Where(one => !isActive || view[one] is null))
            Hold(step, member, null, isAnswering: false);
        foreach (var member in isActive ? view.Members : [])
        {
            var former = before.Retentions.GetValueOrDefault(member.Id);
            // A check that lacks a member's answer starts no slot. It must end none, as after a change of an address.
            if (!isComplete && former is null)
                continue;
            var next = RetentionPolicy.Step(former, view, member, before.FindWal, AwaitsRows);
            if (next is not null || former is not null)
                Hold(step, member.Id, next, isAnswering: member.State is not null);
        }

        bool AwaitsRows() =>
            facts.Split is not null
            || facts.Ledger.Losses.Any(RetentionPolicy.AwaitsRows)
            || CopyJobs.IsPending(before, facts);
    }

    public static void Export(SavingStep step)
    {
        var facts = step.Facts;
        if (facts.Sides is not { } sides || facts.Split?.IsBeingCompared(facts.View.At) is true)
            return;
        if (ExportPolicy.IsReadingDue(facts.Policy, sides, facts.Site?.View ?? facts.View))
            step.TryStart(new SavingJob.Export(), _ => TimeSpan.Zero);
        // The pause for load may last many minutes, in which the servers have the last copy.
        else if (sides.LackedRoom && sides.Age >= RoomPause)
            ExportOnceThereIsRoom(step);
    }

    static void ExportOnceThereIsRoom(SavingStep step)
    {
        var check = new SavingJob.CheckRoom();
        if (step.State.Attempts.GetValueOrDefault(check) is not { IsRunning: false, Outcome: JobOutcome.Done })
            step.TryStart(check, _ => RoomPause);
        else if (step.TryStart(new SavingJob.Export(), _ => TimeSpan.Zero))
            step.Cancel(check);
    }

    static UnreplicatedWal? Follow(SavingStep step, Member primary)
    {
        if (!step.Facts.Policy.RecordsUnreplicatedWal || primary.State is not { } server)
            return null;
        // The positions of a postmaster that has gone back are those of another branch.
        var before = step.State.FindWal(primary) is { } known && known.Awaited <= server.Lsn ? known : null;
        // After a change of an address, a check lacks a member's answer. That member may still lack WAL.
        if (!step.Facts.IsComplete)
            return before;
        var wal = UnreplicatedWal.Step(before, step.Facts.View, server, step.Facts.Ledger.ListHolders());
        step.State = step.State with
        {
            Primaries = step.State.Primaries.SetItem(primary.Id, new(server.StartedAt, wal)),
        };
        return wal;
    }

    /// <summary>A server that answers at another address keeps the recording that began at the former one.</summary>
    static RepairTarget? FindRecorded(SavingState state, RepairTarget server) =>
        state.Streams.Keys.FirstOrDefault(one => (one with { Host = server.Host, Port = server.Port }) == server);

    static void Decide(SavingStep step, RepairTarget target, UnreplicatedWal? wal)
    {
        var (facts, job) = (step.Facts, new SavingJob.Record(target));
        var current = step.State.Streams.GetValueOrDefault(target)?.Need;
        // Its former recording is still being stopped.
        if (current is null && step.State.IsRunning(job))
            return;
        var need = RecordingNeed.Decide(
            current,
            facts.View,
            target.Instance,
            facts.Split,
            wal,
            facts.Policy.RecordsContinuously,
            facts.Policy.AfterLag
        );
        if (need is null)
        {
            if (current is not null)
                End(step, target);
            return;
        }
        // A split gives a recording that has failed another attempt.
        if (need.IsSplit && current is { IsSplit: false } && !step.State.IsRunning(job))
            step.Cancel(job);
        Want(step, target, need);
        step.TryStart(job, last => last.Outcome is JobOutcome.Done ? TimeSpan.MaxValue : RecordingPause);
    }

    /// <summary>A primary that does not respond keeps its recording: its clients may still commit.</summary>
    static bool IsOver(SavingStep step, RepairTarget target, WantedStream stream)
    {
        if (step.Facts.Ledger.Incidents.Any(HasReverted))
            return true;
        // The members of another site are missing until its check is complete.
        if (step.Facts.View[target.Instance] is not { } member)
            return step.Facts.IsComplete;
        return step.State.Attempts.GetValueOrDefault(new SavingJob.Record(target)) is not { } last
            || (!last.IsRunning && (last.Outcome is JobOutcome.Interrupted || member.KnownStart != target.StartedAt));

        // The stream would append the WAL of the new branch to that of the lost one.
        bool HasReverted(Incident incident) =>
            incident.Loss?.Branch.Revert is { } revert
            && revert.FormerStart == target.StartedAt
            && revert.At > stream.Since;
    }

    static void Want(SavingStep step, RepairTarget target, RecordingNeed need)
    {
        var since = step.State.Streams.GetValueOrDefault(target)?.Since ?? step.Facts.View.At;
        var stream = new WantedStream(need with { EndsWhenCurrent = step.Facts.TakenOver.Contains(target) }, since);
        step.State = step.State with { Streams = step.State.Streams.SetItem(target, stream) };
    }

    static void End(SavingStep step, RepairTarget target)
    {
        step.State = step.State with { Streams = step.State.Streams.Remove(target) };
        step.Cancel(new SavingJob.Record(target));
    }

    static void Hold(SavingStep step, InstanceId member, Retention? next, bool isAnswering)
    {
        var (job, all) = (new SavingJob.Retain(member), step.State.Retentions);
        var isNewReason = next?.Reason != all.GetValueOrDefault(member)?.Reason;
        step.State = step.State with { Retentions = next is null ? all.Remove(member) : all.SetItem(member, next) };
        if (next is not { IsOver: false } || (isNewReason && !step.State.IsRunning(job)))
            step.Cancel(job);
        // A slot that is created after the promotion keeps only newer WAL.
        if (isAnswering && next is { IsOver: false, Reason: not RetentionReason.Promoted })
            step.TryStart(job, _ => SlotPause);
    }
}
