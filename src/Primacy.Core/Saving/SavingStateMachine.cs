using Primacy.Ledger;
using Primacy.Repair;

namespace Primacy.Saving;

/// <summary>
/// Decides what is recorded, retained, fetched, exported, decoded and released for one cluster. It has no I/O and no
/// clock, so that a simulation can restart it, and fail its jobs, at any step.
/// </summary>
internal static class SavingStateMachine
{
    /// <summary>Servers are decided about at every step, and copies after a change or this time.</summary>
    static readonly TimeSpan ReviewInterval = TimeSpan.FromMilliseconds(400);

    public static SavingStep Step(SavingState state, SavingFacts facts)
    {
        var step = new SavingStep(state, facts);
        ServerJobs.Record(step);
        ServerJobs.Retain(step);
        RevertJobs.KeepSegments(step);
        var incidents = facts.Ledger.Incidents.Count;
        if (state.Review is { } last && last.Incidents == incidents && facts.Clock - last.At < ReviewInterval)
            return step;
        step.State = step.State with { Review = (facts.Clock, incidents) };
        ServerJobs.Export(step);
        CopyJobs.List(step);
        if (!facts.IsComplete)
            return step;
        step.ReportsToLedger = CopyJobs.ReadEvidence(step) || facts.Ledger.Losses.Any(Reverts.HasHolders);
        RevertJobs.Verify(step);
        RestartJobs.Inspect(step);
        FetchJobs.Start(step);
        EarlierCopyJobs.Search(step);
        CopyJobs.Advance(step);
        return step;
    }

    /// <summary>Returns the state after a job has ended.</summary>
    public static SavingState End(SavingState state, SavingJob job, JobResult result, TimeSpan clock)
    {
        var before = state.Attempts[job];
        var ended = new Attempt(clock)
        {
            Outcome = before.IsStopping ? JobOutcome.Interrupted : result.Outcome,
            Took = clock - before.At,
            Failures = result.IsFailure ? before.Failures + 1 : 0,
        };
        var mayHaveChangedFiles = job is SavingJob.Record or SavingJob.Advance || result.HasSaved;
        var isNewLoss = job is SavingJob.ReadEvidence && before.Outcome is null;
        state = state with
        {
            Attempts = state.Attempts.SetItem(job, ended),
            Listing = mayHaveChangedFiles || isNewLoss ? Listing.Outdated : state.Listing,
            Review = null,
        };
        return job switch
        {
            SavingJob.List => CopyJobs.WithListing(state, result, clock),
            SavingJob.Fetch fetch => FetchJobs.WithResult(state, fetch, result),
            _ => state,
        };
    }

    /// <summary>Ends the pauses after failed fetches, and reads the disk again, for a person who waits.</summary>
    public static SavingState Hurry(SavingState state)
    {
        var failed = state.Attempts.Where(one => one is { Key: SavingJob.Fetch, Value.Failures: > 0 });
        return state with
        {
            Attempts = state.Attempts.SetItems(
                failed.Select(one => KeyValuePair.Create(one.Key, one.Value with { IsRequested = true }))
            ),
            Listing = Listing.Outdated,
            Review = null,
        };
    }

    /// <summary>Checks whether a fetch or a recording is about to add to the ledger.</summary>
    public static bool IsPending(SavingState state, SavingFacts facts) =>
        FetchJobs.IsPending(state, facts) || CopyJobs.IsPending(state, facts);

    /// <summary>
    /// Returns the ledger with the view and the progress of the jobs, and with the alerts that are due.
    /// </summary>
    public static LossLedger Report(SavingState state, SavingFacts facts)
    {
        facts = facts with { Ledger = facts.Ledger.Observe(facts.View, facts.Branches) };
        var isReading = CopyJobs.AwaitsEvidence(state, facts.Ledger) || IsPending(state, facts);
        // Changes are held back during a reading, and notified together at its end.
        var ledger = FetchJobs.Report(
            state,
            isReading ? facts with { Ledger = facts.Ledger.WithReading(true) } : facts
        );
        return ledger.WithReading(isReading).Fire(facts.Branches);
    }
}

/// <summary>The result of a step while it is built: the next state, and the jobs to start and to stop.</summary>
internal sealed class SavingStep(SavingState state, SavingFacts facts)
{
    public SavingState State { get; set; } = state;

    public SavingFacts Facts => facts;

    public EquatableArray<SavingJob> Started { get; private set; }

    public EquatableArray<SavingJob> Stopped { get; private set; }

    /// <summary>True if <see cref="SavingStateMachine.Report"/> is due, before the jobs start.</summary>
    public bool ReportsToLedger { get; set; }

    /// <summary>Starts a job, unless it runs or its pause is not over.</summary>
    public bool TryStart(SavingJob job, Func<Attempt, TimeSpan> pauseAfter)
    {
        var last = State.Attempts.GetValueOrDefault(job);
        var hasPause = last is { IsRequested: false, Outcome: not JobOutcome.Interrupted };
        if (last is not null && (last.IsRunning || (hasPause && facts.Clock - last.At < pauseAfter(last))))
            return false;
        Set(job, (last ?? new(facts.Clock)) with { At = facts.Clock, IsRunning = true });
        Started = [.. Started, job];
        return true;
    }

    /// <summary>Stops a job if it runs, and otherwise forgets its pause.</summary>
    public void Cancel(SavingJob job)
    {
        if (State.Attempts.GetValueOrDefault(job) is not { IsStopping: false } last)
            return;
        if (!last.IsRunning)
        {
            State = State with { Attempts = State.Attempts.Remove(job) };
            return;
        }
        Set(job, last with { IsStopping = true });
        Stopped = [.. Stopped, job];
    }

    void Set(SavingJob job, Attempt attempt) => State = State with { Attempts = State.Attempts.SetItem(job, attempt) };
}
