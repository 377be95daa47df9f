using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Finds the members that lack a running guard. The guard is optional, but once a member has it, every member needs it,
/// because each may be the primary.
/// </summary>
internal static class GuardCoverage
{
    /// <summary>A guard logs in just after its server's start, and a probe sees that with its next count.</summary>
    static readonly TimeSpan StartTime = TimeSpan.FromSeconds(15);

    /// <param name="isInstalled">True if a member is known to have been given a guard, which may not run.</param>
    public static EquatableArray<InstanceId> FindMissing(ClusterView view, bool isInstalled)
    {
        if (view.Members.Count < 2 || !(isInstalled || view.Members.Any(one => one.State?.Usage?.Guard is not null)))
            return [];
        return
        [
            .. from member in view.Members
            where
                member.State is { Usage.Guard: null } state && view.At + state.ClockOffset - state.StartedAt > StartTime
            select member.Id,
        ];
    }

    public static string Describe(ClusterView view, EquatableArray<InstanceId> missing) =>
        $"No guard runs on {HumanReadable.List([.. missing])}, so a primary there would acknowledge commits while it is "
        + "cut off. "
        + PlatformAdvice.StartGuard(view.Platform, view.Cluster);
}
