using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Describes in advance what automation would do in each kind of split.</summary>
/// <param name="context">The configuration and the last automatic repair.</param>
/// <param name="members">The requirements of each member, of which fence and rejoin count here.</param>
internal sealed class AutomationOutlook(AutomationContext context, ClusterView view, MemberRepairReadiness[] members)
{
    public EquatableArray<SplitOutlook> Describe()
    {
        var obstacle = FindObstacle();
        var hasQuorum = view.Evidence.ManagerReports.Any(report => report.CanHaveQuorum);
        var (protects, options) = (context.Mode is RepairMode.Protect, context.Options);
        var veto = $"after {HumanReadable.Elapsed(options.VetoTime)}";
        var rejoin = DescribeRejoin();
        var overLimit = options.FencesOverLimit
            ? ""
            : $" if it has at most {HumanReadable.ClientCommits(options.MaxLostTransactions)}";
        var waits = protects || context.Managers.Listed is not HaManagers.None;
        var quorum = protects ? $"Fenced at once.{rejoin}" : $"Fenced {veto}{overLimit}.{rejoin}";
        var returned = protects || hasQuorum ? quorum : $"Fenced {veto}, only if it has no client transaction.{rejoin}";
        var routerWait = waits
            ? $" A new primary is only fenced if clients keep using the old one for {HumanReadable.Elapsed(options.RouterTime)}."
            : "";
        var rest = context.Managers.InPods
            ? rejoin
            : " If a standby follows it, an operator has to complete the repair.";
        const string ByQuorum = "The quorum decides, as for passed-over.";
        return
        [
            Outlook("passed-over", hasQuorum, hasQuorum ? quorum : "No HA manager with a quorum is configured."),
            Outlook("returned", true, returned),
            Outlook("unused-primary", true, hasQuorum ? ByQuorum : $"Fenced {veto}.{routerWait}{rest}"),
            Outlook("writes-on-both", hasQuorum, hasQuorum ? ByQuorum : "An operator decides."),
        ];

        SplitOutlook Outlook(string kind, bool acts, string detail) =>
            obstacle is null ? new(kind, acts, detail) : new(kind, false, obstacle);
    }

    string? FindObstacle()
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
        return Lacking("fence") is [_, ..] open ? $"There is no fence for {HumanReadable.List(open)}." : null;
    }

    string DescribeRejoin()
    {
        if (
            context.Mode is RepairMode.Protect
            && context.Options.RejoinCommand.Count == 0
            && ManagerStatement.FindEvident(view).HasFlag(HaManagers.Patroni)
        )
            return " Patroni rejoins it.";
        return context.Mode is RepairMode.Fence || Lacking("rejoin").Length > 0
            ? " An operator rejoins it."
            : $" Rejoined if it has at most {HumanReadable.ClientCommits(context.Options.MaxLostTransactions)}.";
    }

    InstanceId[] Lacking(string requirement) =>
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
