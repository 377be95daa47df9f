using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Describes in advance what automation would do in each kind of split.</summary>
internal static class AutomationOutlook
{
    /// <param name="context">The configuration and the last automatic repair.</param>
    /// <param name="members">The requirements of each member, of which fence and rejoin count here.</param>
    public static EquatableArray<SplitOutlook> Of(
        AutomationContext context,
        ClusterView view,
        EquatableArray<MemberRepairReadiness> members
    )
    {
        var obstacle = FindObstacle(context, view, members);
        var hasQuorum = view.Evidence.ManagerReports.Any(report => report.CanHaveQuorum);
        var (protects, options) = (context.Mode is RepairMode.Protect, context.Options);
        var veto = $"after {HumanReadable.Elapsed(options.VetoTime)}";
        var rejoin = DescribeRejoin(context, view, members);
        var overLimit = options.FencesOverLimit
            ? ""
            : $" if it has at most {HumanReadable.ClientCommits(options.MaxLostTransactions)}";
        var waits = protects || context.Managers.Listed is not HaManagers.None;
        var quorum = protects ? $"Fenced at once.{rejoin}" : $"Fenced {veto}{overLimit}.{rejoin}";
        return
        [
            Outlook("passed-over", hasQuorum, hasQuorum ? quorum : "No HA manager with a quorum is configured."),
            Outlook(
                "returned",
                true,
                protects || hasQuorum ? quorum : $"Fenced {veto}, only if it has no client transaction.{rejoin}"
            ),
            Outlook(
                "unused-primary",
                true,
                hasQuorum
                    ? "The quorum decides, as for passed-over."
                    : $"Fenced {veto}"
                        + (
                            waits
                                ? $". A new primary is only fenced if clients keep using the old one for {HumanReadable.Elapsed(options.RouterTime)}."
                                : "."
                        )
                        + (
                            context.Managers.InPods
                                ? rejoin
                                : " If a standby follows it, an operator has to complete the repair."
                        )
            ),
            Outlook(
                "writes-on-both",
                hasQuorum,
                hasQuorum ? "The quorum decides, as for passed-over." : "An operator decides."
            ),
        ];

        SplitOutlook Outlook(string kind, bool acts, string detail) =>
            obstacle is null ? new(kind, acts, detail) : new(kind, false, obstacle);
    }

    static string? FindObstacle(
        AutomationContext context,
        ClusterView view,
        EquatableArray<MemberRepairReadiness> members
    )
    {
        if (context.Mode < RepairMode.Fence)
            return "An operator approves a plan. For automation, set 'repair: protect'.";
        if (context.Options.IsShadow)
            return "Automation only records what it would do.";
        if (context.Managers.Check(view, context.Mode) is { } manager)
            return manager.Reason;
        if (context.Mode is not RepairMode.Protect && view.Members.Count < AutomationPolicy.MembersMin)
            return $"This mode needs {AutomationPolicy.MembersMin} members; 'repair: protect' does not.";
        if (view.Evidence.ManagerReports.FirstOrDefault(report => report.IsPaused) is { } paused)
            return $"{paused.DisplayName} is paused.";
        return Lacking(members, "fence") is [_, ..] open ? $"There is no fence for {HumanReadable.List(open)}." : null;
    }

    static string DescribeRejoin(
        AutomationContext context,
        ClusterView view,
        EquatableArray<MemberRepairReadiness> members
    )
    {
        if (
            context.Mode is RepairMode.Protect
            && context.Options.RejoinCommand.Count == 0
            && ManagerStatement.FindEvident(view).HasFlag(HaManagers.Patroni)
        )
            return " Patroni rejoins it.";
        return context.Mode is RepairMode.Fence || Lacking(members, "rejoin").Length > 0
            ? " An operator rejoins it."
            : $" Rejoined if it has at most {HumanReadable.ClientCommits(context.Options.MaxLostTransactions)}.";
    }

    static InstanceId[] Lacking(EquatableArray<MemberRepairReadiness> members, string requirement) =>
        [
            .. members
                .Where(member => member.Requirements.Any(one => one.Name == requirement && !one.IsMet))
                .Select(member => member.Instance),
        ];
}

/// <summary>The reaction of automation to one kind of split.</summary>
/// <param name="Kind">passed-over, returned, unused-primary or writes-on-both.</param>
/// <param name="Acts">True if it would fence a server.</param>
/// <param name="Detail">The action, or the reason why there is none.</param>
internal sealed record SplitOutlook(string Kind, bool Acts, string Detail);
