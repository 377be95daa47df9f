using Primacy.Analysis.Choice;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>Compares a fenced primary with every other copy, before it may take writes again.</summary>
internal static class ReopenAdvice
{
    /// <summary>Returns what lifting the fence would lose, and what to do instead; null if it loses nothing.</summary>
    public static string? FindWarning(ClusterView view, Member fenced)
    {
        if (FindBetterCopies(view, fenced) is not [_, ..] better)
            return null;
        var names = HumanReadable.List(better.Select(one => one.Id));
        return $"{fenced.Id} lacks the WAL that {names} {(better.Length == 1 ? "has" : "have")} since the fork, "
            + $"so lifting its fence would abandon those commits. {FindAlternative(view, better)}";
    }

    /// <summary>Returns the next step while every primary is fenced, as sentences that end with a command.</summary>
    /// <param name="isAlert">True to name no command that could lose commits.</param>
    public static string Describe(ClusterView view, bool isAlert)
    {
        var plan = $"primacy plan {view.Cluster}";
        if (view.Primaries is not [var only])
            return $"Choose the primary to keep, and lift its fence: {plan} --reopen --keep NAME";
        return FindWarning(view, only) switch
        {
            null => $"Lift the fence: {plan} --reopen",
            var warning when isAlert => $"{warning} If that is impossible, see: {plan}",
            var warning => $"{warning} Only if those commits are lost for good, lift the fence: {plan} --reopen",
        };
    }

    /// <summary>Returns the members of other branches that were not abandoned, the most advanced one first.</summary>
    public static Member[] FindBetterCopies(ClusterView view, Member fenced)
    {
        var isKept =
            MultiplePrimaries.Of(view) is { } split && PrimaryChoice.Of(split, SplitHistory.None).Kept == fenced.Id;
        return
        [
            .. from member in view.Members
            where member.Id != fenced.Id && member.LastKnown?.System == fenced.State!.System
            where !(isKept && view.Replication.RootOf(member) is { State.Role: ServerRole.Primary })
            where member.KnownTimeline > fenced.KnownTimeline || HasRivalBranch(view, member, fenced)
            orderby member.KnownTimeline?.Value ?? 0 descending, member.State?.WalEnd
                ?? member.LastKnown!.Lsn descending
            select member,
        ];
    }

    /// <summary>
    /// Checks for the other side of a split. A branch that had ended before the fenced primary took over is a loss
    /// already, and databases that were closed by hand indicate no split.
    /// </summary>
    static bool HasRivalBranch(ClusterView view, Member member, Member fenced) =>
        (fenced.State is { FenceSettings: not null } or { HasMarkedDatabases: true } || view.Primaries.Count > 1)
        && view.DivergedMembers.Any(one =>
            (one.Instance, one.OtherPrimary) == (member.Id, fenced.Id)
            && view[one.BranchPrimary] is { } writer
            && OutdatedPrimary.LedUntil(writer) >= fenced.LastKnown?.RoleSince
        );

    static string FindAlternative(ClusterView view, Member[] better)
    {
        if (Array.Find(better, one => one.State is { Role: ServerRole.Primary }) is { } primary)
            return primary.State!.IsFenced
                ? $"Compare the sides with 'primacy divergence {view.Cluster}'."
                : $"{primary.Id} accepts writes, so there would be two primaries again.";
        var former = better.Where(one => one.State is null && view.WasPrimary(one)).MaxBy(OutdatedPrimary.LedUntil);
        if (Array.Find(better, one => one.State is not null) is not { } standby)
            return former is not null && view.IsUnreachable(former)
                ? $"{former.Id} may still accept writes: restore the connection to it, or start it."
                : $"Start {(former ?? better[0]).Id}.";
        var promote = PlatformAdvice.Promote(view.Platform, standby.Id);
        return former is null ? $"Instead, {promote}."
            : view.IsUnreachable(former)
                ? $"{former.Id} may still accept writes: restore the connection to it, or make sure that it is stopped and {promote}."
            : $"Start {former.Id}, or else {promote}.";
    }
}
