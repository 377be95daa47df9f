using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Asks the gate in advance what automation would do in each kind of split.</summary>
/// <param name="members">The requirements of each member, of which fence and rejoin count here.</param>
internal sealed class AutomationOutlook(RepairContext context, ClusterView view, MemberRepairReadiness[] members)
{
    bool HasQuorum => view.Evidence.ManagerReports.Any(report => report.CanHaveQuorum);

    public EquatableArray<SplitOutlook> Describe() =>
        [
            Describe("passed-over", SplitKind.PassedOver),
            Describe("returned", SplitKind.Returned),
            Describe("unused-primary", SplitKind.UnusedPrimary),
            Describe("writes-on-both", SplitKind.WritesOnBoth),
        ];

    SplitOutlook Describe(string name, SplitKind kind)
    {
        if (!context.Rules.IsAutomatic)
            return new(name, false, "An operator approves a plan. For automation, set 'repair: protect'.");
        var action = context.Rules.FenceFor(HasQuorum ? SplitKind.PassedOver : kind);
        if (FindObjection(action ?? RepairAction.Fence) is { } objection)
            return new(name, false, objection.Reason);
        if (Lacking("fence") is [_, ..] open)
            return new(name, false, $"There is no fence for {HumanReadable.List(open)}.");
        return (action, kind, HasQuorum) switch
        {
            (null, _, _) => new(name, false, "An operator decides."),
            (_, SplitKind.PassedOver, false) => new(name, false, "No HA manager with a quorum is configured."),
            (_, SplitKind.UnusedPrimary or SplitKind.WritesOnBoth, true) => new(
                name,
                true,
                "The quorum decides, as for passed-over."
            ),
            (RepairAction.UrgentFence, _, _) => new(name, true, $"Fenced at once. {DescribeRejoin()}"),
            _ => new(name, true, $"Fenced after {HumanReadable.Elapsed(context.Options.VetoTime)}{DescribeRest(kind)}"),
        };
    }

    Objection? FindObjection(RepairAction action) =>
        RepairGate.Check(action, RepairAuthority.Automation, context, view).FirstOrDefault(one => !one.IsTransient);

    string DescribeRest(SplitKind kind)
    {
        var options = context.Options;
        if (HasQuorum)
            return $"{(options.FencesOverLimit ? "" : $" {Limit}")}. {DescribeRejoin()}";
        if (kind is SplitKind.Returned)
            return $", only if it has no client transaction. {DescribeRejoin()}";
        var wait =
            context.Rules.FencesFirst || context.Managers.Listed is not HaManagers.None
                ? $" A new primary is only fenced if clients keep using the old one for {HumanReadable.Elapsed(options.RouterTime)}."
                : "";
        return $".{wait} "
            + (
                context.Managers.InPods
                    ? DescribeRejoin()
                    : "If a standby follows it, an operator has to complete the repair."
            );
    }

    string Limit => $"if it has at most {HumanReadable.ClientCommits(context.Options.MaxLostTransactions)}";

    string DescribeRejoin()
    {
        if (context.Options.RejoinCommand.Count == 0 && view.FindLockManager() is { } manager)
            return $"{manager} rejoins it.";
        if (
            context is { Rules.FencesFirst: true, Options.RejoinCommand.Count: 0 }
            && ManagerStatement.FindEvident(view).HasFlag(HaManagers.Patroni)
        )
            return "Patroni rejoins it.";
        if (!context.Rules.Rejoins || Lacking("rejoin").Length > 0)
            return "An operator rejoins it.";
        return FindObjection(RepairAction.Rejoin) is { } brake
            ? $"An operator rejoins it. {brake.Reason}"
            : $"Rejoined {Limit}.{DescribeProbes()}";
    }

    string DescribeProbes() =>
        context.Options is { VetoTimeMax: { } longest } options && options.VetoTime > longest
            ? " Probes may restart the primary to keep before that: raise their failureThreshold, or lower 'vetoTime' "
                + $"to {HumanReadable.Elapsed(longest)}."
            : "";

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
