using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>
/// The jobs that get an abandoned branch from members. <see cref="FetchPolicy"/> judges what they find.
/// </summary>
internal static class FetchJobs
{
    static readonly TimeSpan RetryPauseMin = TimeSpan.FromSeconds(2);
    static readonly TimeSpan RetryPauseMax = TimeSpan.FromMinutes(5);

    public static void Start(SavingStep step)
    {
        var isFetching = step.Facts.IsFetching;
        foreach (var (job, loss) in ListWanted(step.State, step.Facts))
        {
            // A standby overwrites its last segment when it connects again, so it waits for no other job.
            if (job.Kind is FetchKind.StandbyWal)
            {
                if (step.State.HasEnded(new SavingJob.List()))
                    step.TryStart(job, PauseAfter);
            }
            // Only an intact recording makes the member's copy needless.
            else if (!isFetching && !CopyJobs.HasUnread(step.State, step.Facts, loss))
                isFetching = step.TryStart(job, PauseAfter);
        }
    }

    /// <summary>A failed connection, or a search of fewer places, says nothing about an earlier obstacle.</summary>
    public static SavingState WithResult(SavingState state, SavingJob.Fetch job, JobResult result)
    {
        var others = state.Obstacles.Where(one =>
            (one.Job.Branch, one.Job.Member) != (job.Branch, job.Member)
            || (job.IsBeforeRejoin && !one.Job.IsBeforeRejoin)
        );
        return result.Outcome switch
        {
            JobOutcome.Done => state with { Obstacles = [.. others] },
            JobOutcome.Refused or JobOutcome.Unsaved => state with { Obstacles = [.. others, (job, result)] },
            _ => state,
        };
    }

    /// <summary>Checks whether the likeliest source of an open loss has yet to answer.</summary>
    public static bool IsPending(SavingState state, SavingFacts facts) =>
        ListLikeliest(state, facts).Any(job => !state.HasEnded(job) || state.Attempts[job].IsRequested);

    /// <summary>Notes in each entry what its fetch waits for.</summary>
    public static LossLedger Report(SavingState state, SavingFacts facts)
    {
        var searched = ListLikeliest(state, facts)
            .Where(job => !state.HasEnded(job))
            .Select(job => job.Branch)
            .ToList();
        return facts.Ledger.Entries.Aggregate(facts.Ledger, (ledger, entry) => ledger.Update(entry.Incident.Key, Mark));

        Loss Mark(Loss loss)
        {
            var branch = BranchKey.Of(loss);
            var isWanted = FetchPolicy.IsWanted(loss);
            var obstacles = state
                .Obstacles.Where(one =>
                    one.Job.Branch == branch && (isWanted || loss.Copies.Holders.Contains(one.Job.Member))
                )
                .ToList();
            var unsaved =
                from one in obstacles
                where one.Result.Outcome is JobOutcome.Unsaved && facts.View[one.Job.Member] is not null
                select $"{one.Job.Member} still has WAL of this loss, which Primacy could not fetch: "
                    + one.Result.Reason;
            var isSearching = searched.Contains(branch) && !loss.HasSavedCopy();
            return loss with
            {
                Copies = loss.Copies with
                {
                    AwaitsHook = isWanted && AwaitsHook(state, facts, loss),
                    MayHaveHiddenCopy =
                        isWanted
                        && !facts.View.InPods
                        && facts.Hooks.Any(one => one.Instance == loss.Instance && one.IsUnwritable),
                    FetchObstacle =
                        unsaved.FirstOrDefault()
                        ?? (isSearching ? "Primacy is still searching the members for its WAL." : null),
                    IsFetchRefused = obstacles.Exists(one =>
                        one.Result.Outcome is JobOutcome.Refused && IsLikeliest(one.Job, loss)
                    ),
                },
            };
        }
    }

    static TimeSpan PauseAfter(Attempt last) =>
        last.Outcome is JobOutcome.Done ? TimeSpan.MaxValue : last.BackOff(RetryPauseMin, RetryPauseMax);

    /// <summary>The hook is remembered while its member cannot answer.</summary>
    static bool AwaitsHook(SavingState state, SavingFacts facts, Loss loss)
    {
        var hasHook = facts.Hooks.Any(one => one.Instance == loss.Instance && one.Rewind is HookState.Installed);
        var hasAnswered = state.Attempts.Any(one =>
            one is { Key: SavingJob.Fetch { IsBeforeRejoin: false } job, Value.Outcome: JobOutcome.Done }
            && (job.Branch, job.Member) == (BranchKey.Of(loss), loss.Instance)
        );
        return (loss.Copies.AwaitsHook || (loss.Outcome is null && hasHook))
            && facts.MaySave
            && !loss.Copies.IsWriterGone
            && !hasAnswered;
    }

    static IEnumerable<SavingJob.Fetch> ListLikeliest(SavingState state, SavingFacts facts) =>
        from one in ListWanted(state, facts)
        where one.Loss.Outcome is null && IsLikeliest(one.Job, one.Loss)
        select one.Job;

    /// <summary>Any member may have written a branch that was never observed.</summary>
    static bool IsLikeliest(SavingJob.Fetch job, Loss loss) =>
        job.Member == loss.Instance || loss.Branch.Reached is null || job.Kind is FetchKind.StandbyWal;

    /// <summary>A cluster in a failover or a split gets no additional load.</summary>
    static IEnumerable<(SavingJob.Fetch Job, Loss Loss)> ListWanted(SavingState state, SavingFacts facts)
    {
        if (
            facts is not { MaySave: true, IsComplete: true, View: { Primaries: [var primary] } view }
            || facts.Ledger.Incidents is []
            || Lineage.Of(view, primary) is null
        )
            yield break;
        foreach (var (incident, loss) in facts.Ledger.Entries)
        {
            if (facts.Branches.IsLive(loss) || view.At - incident.ResolvedAt > FetchPolicy.ClosedAgeMax)
                continue;
            foreach (var member in view.Members.OrderBy(one => one.Id != loss.Instance))
            {
                if (member.State is not { } server || FindKind(state, loss, member) is not { } kind)
                    continue;
                var job = new SavingJob.Fetch(BranchKey.Of(loss), member.Id, server.StartedAt, kind)
                {
                    IsBeforeRejoin = kind is not FetchKind.StandbyWal && !FetchPolicy.HasRejoined(member),
                };
                yield return (job, loss);
            }
        }
    }

    static FetchKind? FindKind(SavingState state, Loss loss, Member member)
    {
        if (FetchPolicy.IsWanted(loss) && FetchPolicy.MayAsk(loss, member))
            return FetchPolicy.LacksRows(loss) ? FetchKind.PageImages : FetchKind.KeptFiles;
        var isUnsaved =
            loss is { Branch.Revert: not null, Outcome: null, IsMerged: false }
            && loss.Copies.Holders.Contains(member.Id)
            && member.State is { Role: ServerRole.Standby } standby
            && !state.Recordings.Any(one =>
                one.Standby == member.Id && one.Wal.IsOf(loss) && one.Wal.To >= standby.Lsn
            );
        return isUnsaved ? FetchKind.StandbyWal : null;
    }
}
