using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Compares the hooks of the members with those that the cluster should have. Hooks are optional, but one that a member
/// has ever had is expected on all, until the operator removes it.
/// </summary>
/// <param name="members">The members that have answered.</param>
/// <param name="remembered">The stored names, among them the last <see cref="Remembered"/>.</param>
internal sealed class HookCoverage(
    IReadOnlyList<MemberHooks> members,
    EquatableArray<string> remembered,
    CatchUpAccess? access,
    ClusterPlatform platform,
    string cluster
)
{
    const string Prefix = "hook:";

    /// <summary>The names under which the expected hooks are stored.</summary>
    public IEnumerable<string> Remembered => Expected.Select(hook => Prefix + hook);

    IEnumerable<string> Expected =>
        MemberHooks.Names.Where(hook =>
            members.Any(one => one.StateOf(hook) is HookState.Installed || IsBrokenByAccident(one, hook))
            || (remembered.Contains(Prefix + hook) && !IsRemoved(hook))
        );

    /// <summary>Checks that the operator has neither installed nor declined a hook.</summary>
    public bool IsUndecided(string hook) => members.Count > 0 && !Expected.Contains(hook) && !IsRemoved(hook);

    /// <summary>Describes hosts whose manager runs pg_rewind, and that have never had the hook; else null.</summary>
    public HookFault? FindNeverInstalled()
    {
        if (platform is not (ClusterPlatform.Patroni or ClusterPlatform.Repmgr) || !IsUndecided(MemberHooks.RewindName))
            return null;
        EquatableArray<InstanceId> hosts =
        [
            .. members.Where(one => one.Rewind is HookState.Missing).Select(one => one.Instance),
        ];
        return hosts.Count == 0 ? null : new(MemberHooks.RewindName, hosts, null, platform, cluster);
    }

    public bool IsRemoved(string hook) => members.Any(one => one.Removed.Contains(hook));

    public static bool IsHook(string storedName) => storedName.StartsWith(Prefix, StringComparison.Ordinal);

    /// <summary>Counts a catch-up hook that the service would not serve as broken.</summary>
    public MemberHooks Judge(MemberHooks member) =>
        member.CatchUp is HookState.Installed && FindRefusal(member) is not null
            ? member with
            {
                CatchUp = HookState.Broken,
            }
            : member;

    /// <summary>Members with the same finding share a fault.</summary>
    public IEnumerable<HookFault> FindFaults() =>
        from hook in Expected
        from member in members
        where Judge(member).StateOf(hook) is not HookState.Installed
        group member.Instance by (Hook: hook, Obstacle: FindObstacle(member, hook)) into same
        select new HookFault(same.Key.Hook, [.. same], same.Key.Obstacle, platform, cluster);

    /// <summary>The marker of a pod stays on its volume after the removal.</summary>
    static bool IsBrokenByAccident(MemberHooks member, string hook) =>
        member.StateOf(hook) is HookState.Broken && !member.Removed.Contains(hook);

    string? FindObstacle(MemberHooks member, string hook) =>
        member.StateOf(hook) switch
        {
            HookState.Installed => FindRefusal(member),
            HookState.Unknown =>
                $"Primacy's role may not see it. To allow that, {PlatformAdvice.Grant(platform.IsPods())}.",
            _ => null,
        };

    string? FindRefusal(MemberHooks member) =>
        access switch
        {
            { Fault: { } fault } => fault,
            { TokenDigest: { } digest } when (member.TokenDigest ?? digest) != digest =>
                $"The service has another token. Copy its file to them. {PlatformAdvice.InstallCatchUp(platform)}",
            _ => null,
        };
}

/// <summary>A hook that some members should have, and cannot use.</summary>
/// <param name="Obstacle">The cause with its remedy; null if the hook is missing.</param>
internal sealed record HookFault(
    string Hook,
    EquatableArray<InstanceId> Members,
    string? Obstacle,
    ClusterPlatform Platform,
    string Cluster
)
{
    public string Detail =>
        Obstacle is not null ? $"The {Hook} hook cannot be used on {Names}. {Obstacle}"
        : Hook is MemberHooks.RewindName
            ? $"The rewind hook is missing on {Names}, so a rewind may discard commits. "
                + PlatformAdvice.InstallHook(Platform, Cluster)
        : $"The catch-up hook is missing on {Names}. {PlatformAdvice.InstallCatchUp(Platform)}";

    /// <summary>True if 'primacy hooks install' without options is the remedy.</summary>
    public bool IsFixedByInstall => Hook is MemberHooks.RewindName && Obstacle is null;

    string Names => HumanReadable.List([.. Members]);
}

/// <summary>The service's side of the catch-ups of a cluster.</summary>
/// <param name="Fault">The reason why it serves none, with the remedy; null if it does.</param>
internal sealed record CatchUpAccess(string? Fault, string? TokenDigest);
