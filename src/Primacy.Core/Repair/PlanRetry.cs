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
        if (!context.Rules.FencesFirst || context.LastRun?.Incident != context.Incident || attempts >= AttemptsMax)
            return null;
        return context.LastRun?.GaveUpAt + (FirstPause * Math.Pow(PauseFactor, attempts - 1));
    }
}
