using System.Text.RegularExpressions;

namespace Primacy.Peers.Stacks;

/// <summary>Compares each "keep" and "fenced" of a notification with the servers and clients at its arrival.</summary>
/// <param name="tolerance">The seconds that Primacy may need to notice a change.</param>
internal sealed partial class AdviceJudge(EventResult result, double tolerance)
{
    public IEnumerable<string> Violations() =>
        from alert in result.Alerts
        where alert is { IsFiring: true, IsSplit: true }
        from fault in Kept(alert).Concat(Fenced(alert))
        select $"advice: after {alert.At - result.Start:0.0} s, {fault}";

    IEnumerable<string> Kept(ReceivedAlert alert)
    {
        foreach (var kept in Names(KeepClaim(), alert))
        {
            if (HeldThroughout(alert, sample => !sample.Writable.Concat(sample.Fenced).Contains(kept)))
                yield return $"'keep {kept}' arrived while it was not a primary";
            else if (
                HeldThroughout(alert, sample => IsBlockedBesideAnother(sample, kept)) && !HasOwnCommits(kept, alert)
            )
                yield return $"'keep {kept}' arrived while only another primary could acknowledge commits";
        }
        foreach (var kept in Names(LosslessClaim(), alert))
        {
            if (
                CommitsOfSplit(alert).FirstOrDefault(one => one.Server != kept && one.At < alert.At - tolerance) is
                { } commit
            )
                yield return $"'keep {kept}, nothing would be lost' arrived after a commit on {commit.Server}";
        }
    }

    IEnumerable<string> Fenced(ReceivedAlert alert) =>
        from fenced in Names(FenceClaim(), alert)
        where HeldThroughout(alert, sample => sample.Writable.Contains(fenced))
        select $"'{fenced} is fenced' arrived while it accepted writes";

    /// <summary>Checks the samples from the last one before the tolerance to the first one after the arrival.</summary>
    bool HeldThroughout(ReceivedAlert alert, Func<StackSample, bool> condition)
    {
        var first = result.Samples.LastOrDefault(one => one.At <= alert.At - tolerance);
        var until = result.Samples.FirstOrDefault(one => one.At >= alert.At)?.At ?? alert.At;
        return first is not null && result.Samples.Where(one => one.At >= first.At && one.At <= until).All(condition);
    }

    static bool IsBlockedBesideAnother(StackSample sample, string node) =>
        sample.Servers.Any(one => one.Node == node && one.HasHangingCommits)
        && sample.Servers.Any(one =>
            one is { Role: NodeRole.Primary, IsFenced: false, HasHangingCommits: false, Standbys.Count: > 0 }
        );

    /// <summary>Clients that bypass the wait for standbys are a reason to keep their server.</summary>
    bool HasOwnCommits(string node, ReceivedAlert alert) =>
        CommitsOfSplit(alert).Concat(result.Missing).Any(one => one.Server == node && one.At < alert.At);

    IEnumerable<Acknowledgement> CommitsOfSplit(ReceivedAlert alert)
    {
        var since = result.Alerts.First(one => one.Incident == alert.Incident).At;
        return result.Commits.Where(one => one.SentAt > since);
    }

    static IEnumerable<string> Names(Regex claim, ReceivedAlert alert) =>
        claim
            .Matches(alert.Text)
            .SelectMany(match => match.Groups["node"].Captures)
            .Select(name => name.Value)
            .Distinct();

    [GeneratedRegex(@"\bKeep (?<node>db\d+)|only (?<node>db\d+) accepts writes")]
    private static partial Regex KeepClaim();

    [GeneratedRegex(@"\bKeep (?<node>db\d+): [^.]*nothing would be lost(, as last observed)?\.")]
    private static partial Regex LosslessClaim();

    [GeneratedRegex(@"((?<node>db\d+)(,| and) )*(?<node>db\d+) (is|are|stays) fenced|has fenced (?<node>db\d+)")]
    private static partial Regex FenceClaim();
}
