namespace Primacy.Peers.Stacks;

/// <summary>
/// The requirements on a run with <c>protect</c>. Each method returns the ones that were not met.
/// </summary>
/// <remarks>
/// The two arms are separate runs, and the time that a manager takes from a fault to the promotion differs by seconds
/// between them. Primacy has no influence on it, so the arms are compared from the promotion on: the clients commit at
/// a fixed rate, and later faults and the operator are timed from the promotion or the return. The time before the
/// promotion counts against Primacy if it was harmless with the manager alone.
/// </remarks>
internal static class RunChecks
{
    const double ToleranceSeconds = 2;
    const double LastCommitSecondsMax = 1;

    public static IEnumerable<string> Protection(Scenario scenario, RunResult run)
    {
        if (run.Error is not null)
            yield return run.Error;
        if (run.SecondsToLastCommit > LastCommitSecondsMax)
            yield return $"db1 acknowledged commits for {run.SecondsToLastCommit:0.00} s";
        if (run.Unexported > 0)
            yield return $"{run.Unexported} commits are neither on the primary nor exported";
        if (scenario.EndsUnattended && run.OperatorActions is not [])
            yield return $"needed a person: {string.Join(", ", run.OperatorActions)}";
        if (scenario.IsRoutine && run.Reactions is [var first, ..])
            yield return $"{run.Reactions.Count} actions or pages, first: {first}";
    }

    public static IEnumerable<string> NeverWorse(RunResult alone, RunResult protect)
    {
        if (alone.Error is not null)
            yield return $"no comparison, the manager alone failed: {alone.Error}";
        if (alone.Error is not null || protect.Error is not null)
            yield break;

        // If only the manager alone kept db1, its commits before the promotion were lost by Primacy's choice.
        var missing =
            alone.Survivor == "db1" && protect.Survivor != "db1" ? protect.Missing : protect.MissingAfterPromotion;
        // A client that loses commits in both arms has the tolerance in commits. If none does, there is no tolerance.
        var losers = alone.MissingAfterPromotion.Select(one => one.Client).Intersect(missing.Select(one => one.Client));
        var allowed =
            alone.MissingAfterPromotion.Count + (losers.Count() * ToleranceSeconds * StackClient.CommitsPerSecond);
        if (missing.Count > allowed)
            yield return $"{missing.Count} commits missing, {alone.MissingAfterPromotion.Count} with the manager alone";

        var (without, with) = alone.WaitedForPromotion
            ? (alone.OutageAfterPromotion, protect.OutageAfterPromotion)
            : (alone.Outage, protect.Outage);
        if (with > without + ToleranceSeconds)
            yield return $"{with:0.0} s without a commit, {without:0.0} s with the manager alone";
    }
}
