using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>The jobs that take recordings to their rows, and bring the ledger up to date.</summary>
internal static class CopyJobs
{
    /// <summary>The pause between two readings is this part of the age of a loss, and no shorter than one.</summary>
    const int PausesPerAge = 20;

    static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);
    static readonly TimeSpan ReadingPauseMax = TimeSpan.FromSeconds(30);
    static readonly TimeSpan RetryPauseMax = TimeSpan.FromMinutes(10);

    /// <summary>The time after a merge in which its undo is noticed without a request.</summary>
    static readonly TimeSpan UndoTime = TimeSpan.FromDays(1);

    /// <summary>The time after a proof in which settings and late exports are still compared with it.</summary>
    static readonly TimeSpan ReviewTime = TimeSpan.FromMinutes(5);

    public static bool NeedsEvidence(Incident incident, DateTimeOffset now) =>
        incident.Loss?.Outcome?.Kind switch
        {
            null => true,
            LossEnding.Merged => now - incident.ResolvedAt < UndoTime,
            LossEnding.NothingLost => now - incident.ResolvedAt < ReviewTime,
            _ => false,
        };

    /// <summary>Returns false if the losses of the cluster are settled, and so cost no reading.</summary>
    public static bool ReadEvidence(SavingStep step)
    {
        if (FindNewest(step.Facts.Ledger) is not { } newest)
            return false;
        var ofAge = (step.Facts.Ledger.Now - newest.Since).Ticks / PausesPerAge;
        if (!step.State.IsAnyRunning(job => job is SavingJob.ReadEvidence))
            step.TryStart(
                new SavingJob.ReadEvidence(newest.Key),
                last => new(Math.Clamp(Math.Max(ofAge, last.Took.Ticks), PauseMin.Ticks, ReadingPauseMax.Ticks))
            );
        return true;
    }

    /// <summary>Checks whether the servers have yet to be asked about the newest loss.</summary>
    public static bool AwaitsEvidence(SavingState state, LossLedger ledger) =>
        FindNewest(ledger) is { } newest && !state.HasEnded(new SavingJob.ReadEvidence(newest.Key));

    /// <summary>Checks for a history that no listing has compared with the copies, which may show a loss.</summary>
    public static bool HasNewHistory(SavingState state, ClusterView view, BranchTracker branches) =>
        OrphanedCopies.FindHistory(view, branches) is { } history && history != state.ListedFor;

    public static void List(SavingStep step)
    {
        if (HasNewHistory(step.State, step.Facts.View, step.Facts.Branches))
            step.State = step.State with
            {
                Listing = Listing.Outdated,
                ListedFor = OrphanedCopies.FindHistory(step.Facts.View, step.Facts.Branches),
            };
        if (
            step.State.Listing is Listing.Outdated
            && step.TryStart(
                new SavingJob.List(),
                last => last.Failures == 0 ? TimeSpan.Zero : last.BackOff(PauseMin, ReadingPauseMax)
            )
        )
            step.State = step.State with { Listing = Listing.Requested };
    }

    /// <summary>
    /// Takes a listing, unless files have changed since it began, and forgets the jobs that are over.
    /// </summary>
    public static SavingState WithListing(SavingState state, JobResult result, TimeSpan clock)
    {
        if (result.Outcome is not JobOutcome.Done || state.Listing is not Listing.Requested)
            return state with { Listing = Listing.Outdated };
        var over =
            from one in state.Attempts
            let isDeleted = one.Key is SavingJob.Advance job && result.Recordings.All(kept => kept.Wal.Path != job.Path)
            where !one.Value.IsRunning && (isDeleted || clock - one.Value.At > FetchPolicy.ClosedAgeMax)
            select one.Key;
        var unclosed =
            from one in result.Recordings
            where one.State is RecordingState.Streaming
            where state.Unclosed.Contains(one.Wal.Path) || !state.IsAnyRunning(job => job is SavingJob.Record)
            select one.Wal.Path;
        return state with
        {
            Listing = Listing.Current,
            Unclosed = [.. unclosed],
            Recordings = result.Recordings,
            Attempts = state.Attempts.RemoveRange(over),
        };
    }

    /// <summary>Changes one recording at a time, because a decoder also reads those that it continues.</summary>
    public static void Advance(SavingStep step)
    {
        if (
            step.State is not { Listing: Listing.Current, Recordings.Count: > 0 }
            || step.State.IsAnyRunning(job => job is SavingJob.Advance)
        )
            return;
        foreach (var job in ListDue(step.State, step.Facts).OrderBy(one => one.Step))
        {
            var isBlocked = job.Step is RecordingStep.Decode && step.Facts.IsDecoding;
            if (!isBlocked && step.TryStart(job, last => last.BackOff(PauseMin, RetryPauseMax)))
                return;
        }
    }

    /// <summary>Checks whether a recording is about to add to the ledger.</summary>
    public static bool IsPending(SavingState state, SavingFacts facts) =>
        facts.View.Primaries.Count > 0
        && (
            facts.Branches.WaitingSince is not null
            || AwaitsListing(state)
            || state.IsAnyRunning(job =>
                job is SavingJob.Record { Target: var target }
                && facts.View.Primaries.All(one => one.KnownStart != target.StartedAt)
            )
            || ListDue(state, facts).Any(job => job.Step <= RecordingStep.Decode && state.CountFailures(job) == 0)
        );

    /// <summary>Checks for a recording of a loss that has ended, and is still to be searched for damage.</summary>
    public static bool HasUnread(SavingState state, SavingFacts facts, Loss loss) =>
        AwaitsListing(state)
        || ListDue(state, facts)
            .Any(job =>
                job.Step is RecordingStep.Survey
                && state.CountFailures(job) == 0
                && state.Recordings.Any(one => one.Wal.Path == job.Path && one.Wal.IsOf(loss))
            );

    static bool AwaitsListing(SavingState state) =>
        state.Listing is not Listing.Current && state.CountFailures(new SavingJob.List()) == 0;

    static Incident? FindNewest(LossLedger ledger) =>
        ledger.Incidents.LastOrDefault(one => NeedsEvidence(one, ledger.Now));

    static IEnumerable<SavingJob.Advance> ListDue(SavingState state, SavingFacts facts)
    {
        var policy = new RecordingPolicy(state, facts);
        foreach (var recording in state.Recordings)
        {
            if (policy.Decide(recording) is { } step)
                yield return new(recording.Wal.Path, step);
        }
    }
}
