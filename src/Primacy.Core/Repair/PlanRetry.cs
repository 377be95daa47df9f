namespace Primacy.Repair;

/// <summary>
/// Decides when <c>protect</c> tries again after a plan that has not ended its split. A new plan needs the loser to
/// answer as a primary still, and repeats every check, so it is as safe as the first one.
/// </summary>
internal static class PlanRetry
{
    /// <summary>Each plan records the loser's WAL again, which takes room.</summary>
    public const int AttemptsMax = 6;

    const int PauseFactor = 3;

    static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(10);

    /// <summary>Returns the time from which the next attempt may begin; null if there will be none.</summary>
    public static DateTimeOffset? FindTime(RepairContext context)
    {
        var attempts = Math.Max(1, context.Memory.Plans);
        if (context.LastRun?.Incident != context.Incident || attempts >= AttemptsMax)
            return null;
        return context.LastRun?.GaveUpAt + (FirstPause * Math.Pow(PauseFactor, attempts - 1));
    }

    /// <summary>Checks for an operator's replacement of pods that has failed, and has attempts left.</summary>
    public static bool MayRepeatApproval(PlanRun ended) =>
        ended
            is {
                Record: { IsAutomatic: false, State: RepairRunState.Stopped or RepairRunState.NotVerified },
                Plan.Case.Pods: not null,
                Approval.Attempt: < AttemptsMax
            };

    /// <summary>
    /// Checks whether a person's approval also covers a later plan. It does if the loser's pod has only been restarted
    /// behind its fence, as in a partition: the choice, the steps and the rows at stake are the same.
    /// </summary>
    public static bool IsCoveredBy(RepairPlan approved, RepairPlan next)
    {
        var (before, now) = (approved.Case, next.Case);
        var isSameChoice =
            (now.Incident, now.Keep, now.Fork) == (before.Incident, before.Keep, before.Fork)
            && (now.Loser.Instance, now.Loser.Timeline) == (before.Loser.Instance, before.Loser.Timeline);
        var isRestartedBehindFence =
            now.Loser.StartedAt != before.Loser.StartedAt && now.LoserSide is { IsFenced: true, IsLeaking: false };
        var hasNewRisk =
            now.Remaining.Any()
            || now.Warnings.Except(before.Warnings).Any()
            || (before.LoserSide.ClientCommits == 0 && now.LoserSide.ClientCommits != 0);
        return isSameChoice
            && isRestartedBehindFence
            && !hasNewRisk
            && MethodsOf(next).SequenceEqual(MethodsOf(approved));
    }

    static IEnumerable<(PlanStepKind, string?)> MethodsOf(RepairPlan plan) =>
        plan.Steps.Select(step => (step.Kind, step.Method));
}
