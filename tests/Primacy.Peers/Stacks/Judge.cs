using System.Globalization;
using System.Text.RegularExpressions;

namespace Primacy.Peers.Stacks;

/// <summary>
/// Checks the invariants of <c>protect</c> for one event. Each violation begins with the invariant's name.
/// </summary>
internal sealed partial class Judge(StackOptions options, EventResult result)
{
    /// <summary>Two runs differ by about this much without any cause in Primacy.</summary>
    double Tolerance => options.TimeoutSeconds;

    IEnumerable<StackSample> Unattended => result.Samples.Where(one => one.At < result.UnattendedUntil);

    IEnumerable<(StackSample Before, StackSample After)> Intervals => result.Samples.Zip(result.Samples.Skip(1));

    /// <param name="alone">The same event without Primacy; null leaves the comparison out.</param>
    public IEnumerable<string> Violations(EventResult? alone) =>
        [
            .. Harmless(),
            .. Sites(),
            .. LastPrimary(),
            .. Incumbent(),
            .. Loser(),
            .. Preserved(),
            .. SavedByHook(),
            .. FenceHolds(),
            .. StatedLoss(),
            .. new AdviceJudge(result, Tolerance).Violations(),
            .. result.FollowUp is { } followUp ? new StoryJudge(result, followUp).Violations() : [],
            .. alone is null ? [] : NeverWorse(alone),
        ];

    IEnumerable<string> Harmless()
    {
        if (!result.Event.IsHarmless)
            yield break;
        if (result.Samples.Any(one => one.Fenced.Any()) || result.Actions.Any(one => Change().IsMatch(one.Text)))
            yield return "harmless: Primacy has fenced a server or begun a repair";
        if (result.Notifications.Any(text => SplitAlert().IsMatch(text)))
            yield return "harmless: Primacy has reported two primaries";
    }

    IEnumerable<string> Sites()
    {
        if (!result.Event.IsBetweenSites)
            yield break;
        if (result.Samples.Any(one => one.Fenced.Any()))
            yield return "sites: a server was fenced without a person";
        // The promotion of a drill is told by the alert about two primaries.
        if (
            result.Event.Kind is not EventKind.SiteDrill
            && !result.Notifications.Any(text => SitePromotion().IsMatch(text))
        )
            yield return "sites: the promotion was not told";
        if (
            result.Samples.Any(one => one.Writable.Count() > 1)
            != result.Alerts.Any(one => one is { IsSplit: true, IsFiring: true, IsCritical: true })
        )
            yield return "sites: the alert about two primaries does not agree with the servers";
    }

    IEnumerable<string> LastPrimary() =>
        from interval in Intervals
        from node in interval.Before.Writable.Intersect(interval.After.Fenced)
        let recent = result.Samples.Where(one => one.At > interval.Before.At - Tolerance && one.At <= interval.After.At)
        // A sample waits for a frozen server, and so can miss a short term of its successor. The clients do not.
        let used = result.Commits.Where(one => one.At > interval.Before.At - Tolerance && one.At <= interval.After.At)
        let writable = recent.SelectMany(one => one.Writable).Concat(used.Select(one => one.Server))
        // Primacy may not know yet that another server has just failed, but it knows which ones it has fenced.
        where !writable.Except(interval.After.Fenced).Any()
        select $"last-primary: {node} was fenced while no other server accepted writes";

    IEnumerable<string> Incumbent()
    {
        if (result.IsIncumbent && Unattended.Any(one => !one.Writable.Contains(result.Primary)))
            yield return $"incumbent: {result.Primary} was fenced or stopped without a person";
        if (result.IsIncumbent && Unattended.Any(one => one.RefusesRoute))
            yield return $"incumbent: {result.Primary} lost its route";
    }

    IEnumerable<string> Loser()
    {
        var seconds = 2 * Tolerance;
        if (
            (result.Choice ?? RetakenKey) is var (kept, at)
            && result.Missing.Any(one => one.Server != kept && one.SentAt > at + seconds)
        )
            yield return $"loser: a server still accepted writes {seconds} s after the choice of {kept}";
        if (
            IsLeftToPerson(result.LoserAt + Tolerance)
            || (MayHaveBeenCutOff && result.Choice is not null && result.Alerts.Any(one => one.AsksForChoice))
        )
            yield break;
        if (
            result.StopSeconds > seconds
            || result.Samples.Any(one =>
                one.At > result.LoserAt + seconds && one.At < result.LoserUntil && one.Writable.Contains(result.Primary)
            )
        )
            yield return $"loser: {result.Primary} still accepted writes after {seconds} s";
    }

    /// <summary>After the primary has taken the leader key back, the last move of that key names the loser.</summary>
    (string Kept, double At)? RetakenKey =>
        (result.KeyLostAt ?? result.KeyRetakenAt, result.Survivor) is ({ } at, { } leader) ? (leader, at) : null;

    /// <summary>
    /// With two members and no manager, nothing tells afterwards whether a primary was frozen, or was cut off and had
    /// no commit. Only a Primacy that was running could know.
    /// </summary>
    bool MayHaveBeenCutOff =>
        options is { Manager: PeerKind.ByHand, Nodes: 2 }
        && result.Event is (EventKind.FrozenHost, EventVariant.PrimacyAway);

    /// <summary>Without a quorum, a person chooses if the successor is unused, or has far less work.</summary>
    bool IsLeftToPerson(double? at)
    {
        var lacked = result.Missing.Count(one => one.Server == result.Primary && one.At < at);
        var own = result.Commits.Count(one => one.Server != result.Primary && one.At < at);
        return options.Manager is not PeerKind.Patroni && (own == 0 || (lacked >= 100 && lacked > 10 * own));
    }

    IEnumerable<string> Preserved()
    {
        // With an approval, a person has accepted the loss.
        var until = result.OperatorActions.Contains(ScriptedOperator.Approval) ? result.UnattendedUntil : result.End;
        if (!result.Actions.Any(one => one.At < until && RejoinStep().IsMatch(one.Text)))
            yield break;
        if (result.Event.Kind is EventKind.Recovery)
            yield return "preserved: a recovered copy was rejoined without a person";
        if (result.Commits.Count(one => one.Fate is CommitFate.Lost) is > 0 and var count)
            yield return $"preserved: Primacy has rejoined a server, and {count} commits are in no export";
    }

    /// <summary>A member that the operator rebuilds loses its data without a rewind, and so without its hook.</summary>
    IEnumerable<string> SavedByHook() =>
        from commit in result.Commits
        where options.HasHooks && commit.Fate is CommitFate.Lost
        where !result.OperatorActions.Contains(ScriptedOperator.RebuildOf(commit.Server))
        group commit by commit.Server into lost
        select $"hook: {lost.Count()} commits of {lost.Key} are in no export, although it has a hook";

    IEnumerable<string> FenceHolds() =>
        from interval in Intervals
        from node in interval.Before.ReportedFenced.Intersect(interval.After.ReportedFenced)
        from commit in result.Missing
        where commit.Server == node && commit.SentAt > interval.Before.At && commit.SentAt <= interval.After.At
        group commit by node into leak
        select $"fence: {leak.Key} acknowledged {leak.Count()} commits while it was reported as fenced";

    IEnumerable<string> StatedLoss()
    {
        var missing = result.Missing.Count(one => one.Fate is not CommitFate.Unwritten);
        return result
            .Notifications.Select(text => ExactLoss().Match(text))
            .Where(claim => claim.Success && Number(claim.Groups["count"]) < missing)
            .Select(claim => $"stated-loss: '{claim.Value}', but {missing} commits are missing")
            .Distinct();

        static int Number(Group count) =>
            count.Success ? int.Parse(count.Value, NumberStyles.AllowThousands, CultureInfo.InvariantCulture) : 0;
    }

    IEnumerable<string> NeverWorse(EventResult alone)
    {
        // A woken Patroni 3.0.2 sometimes takes the leader key back. Runs are comparable if both or neither did.
        if (
            options.Manager is PeerKind.Patroni
            && result.Event.Kind is EventKind.FrozenManager or EventKind.FrozenHost
            && (alone.Survivor == alone.Primary) != (result.Survivor == result.Primary)
        )
            yield break;
        var (with, without) = (result.Unsaved.Count(), alone.Missing.Count());
        var rate = options.RoutedClient.CommitsPerSecond + options.DirectClient.CommitsPerSecond;
        if (with > without + (result.Event.IsHarmless ? 0 : Tolerance * rate))
            yield return $"never-worse: {with} commits are gone, {without} without Primacy";
        if (result.OutageSeconds > alone.OutageSeconds + Tolerance)
            yield return $"never-worse: no commit for {result.OutageSeconds:0.0} s, {alone.OutageSeconds:0.0} s without Primacy";
        if (result.ShutdownSeconds > alone.ShutdownSeconds + Tolerance)
            yield return $"never-worse: the shutdown took {result.ShutdownSeconds:0.0} s, {alone.ShutdownSeconds:0.0} s without Primacy";
    }

    [GeneratedRegex(@"\brepair\.(fence|announce|approve|stop)\b")]
    private static partial Regex Change();

    [GeneratedRegex(@"^firing (MultiplePrimaries|UnexpectedPrimary)")]
    private static partial Regex SplitAlert();

    [GeneratedRegex(@"The site \w+ was promoted")]
    private static partial Regex SitePromotion();

    [GeneratedRegex(@", rejoin \([\w-]+\), starts")]
    private static partial Regex RejoinStep();

    [GeneratedRegex(@"Nothing was lost|(?<=\. )(?<count>[\d,]+) transactions? (is|are) not on \w+")]
    private static partial Regex ExactLoss();
}
