using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Asks the gate in advance what automation would do in each kind of split.</summary>
/// <param name="members">The requirements of each member, of which fence and rejoin count here.</param>
internal sealed class AutomationOutlook(RepairContext context, ClusterView view, MemberRepairReadiness[] members)
{
    bool HasQuorum => view.Evidence.ManagerReports.Any(report => report.CanHaveQuorum);

    /// <summary>One of two members is never a majority.</summary>
    bool CanBeLeftBehind => view.Members.Count > 2 && view.Evidence.Addresses.Any(report => report.HasWorked);

    string Stops =>
        $"Primacy stops the writes on the {(HasQuorum ? "primary that is not the leader" : "second primary")}";

    public EquatableArray<SplitOutlook> Describe() =>
        [
            Describe("passed-over", SplitKind.PassedOver),
            Describe("returned", SplitKind.Returned),
            Describe("unused-primary", SplitKind.UnusedPrimary),
            Describe("writes-on-both", CanBeLeftBehind ? SplitKind.LeftBehind : SplitKind.WritesOnBoth),
        ];

    SplitOutlook Describe(string name, SplitKind kind)
    {
        if (!context.IsAutomatic)
            return new(name, false, "Primacy alerts, and waits for you. To let it act, set 'repair: protect'.");
        var action = (HasQuorum ? SplitKind.PassedOver : kind).FindFence();
        if (FindObjection(action ?? RepairAction.Fence) is { } objection)
            return new(name, false, objection.Reason);
        if (Lacking("fence", isUnknown: false) is [_, ..] open)
            return new(name, false, $"Primacy cannot stop the writes on {HumanReadable.List(open)}.");
        if (Lacking("fence") is [_, ..] slow)
            return new(name, false, $"That is unknown, because the check of {HumanReadable.List(slow)} was too slow.");
        return (action, kind, HasQuorum) switch
        {
            (null, _, _) => new(name, false, "Primacy alerts, and you choose the primary to keep."),
            (_, SplitKind.PassedOver, false) => new(
                name,
                false,
                "This does not apply: no HA manager with a leader lock is configured."
            ),
            (_, SplitKind.LeftBehind, false) => new(
                name,
                true,
                "Primacy stops the writes on the old primary once most members and the application's address have left "
                    + $"it. {DescribeRejoin()} Until they have, Primacy alerts, and you choose the primary to keep."
            ),
            (RepairAction.UrgentFence, _, _) => new(
                name,
                true,
                $"{Stops} at once.{UrgentCondition} {DescribeRejoin()}"
            ),
            _ => new(name, true, $"{Stops} after {HumanReadable.Elapsed(FenceDelay)}. {DescribeUnusedPrimary()}"),
        };
    }

    Objection? FindObjection(RepairAction action, bool isLossless = false) =>
        RepairGate
            .Check(action, RepairAuthority.Automation, context, view, isLossless)
            .FirstOrDefault(one => !one.IsTransient);

    string DescribeUnusedPrimary() =>
        "If that is the new primary, clients must first stay with the old one for "
        + $"{HumanReadable.Elapsed(context.Options.RouterTime)}. {DescribeIncumbent()} "
        + (context.Managers.InPods ? DescribeRejoin() : "If a standby follows it, you have to complete the repair.");

    /// <summary>A promotion beside a running primary may be a drill. One of two members is never a majority.</summary>
    string DescribeIncumbent()
    {
        const string Subject = "An old primary that never failed is";
        const string Remedy = "If you use pgpool, add it under 'managers'.";
        return (context.Managers.InPods || Incumbent.HasRouter(view), view.Members.Count > 2) switch
        {
            (true, true) => $"{Subject} fenced only once the router or most members have left it.",
            (true, false) => $"{Subject} fenced only once the router has left it.",
            (false, true) => $"{Subject} fenced only once most members have left it. {Remedy}",
            (false, false) =>
                $"{Subject} not fenced without your approval, because the promotion may be a drill. {Remedy}",
        };
    }

    /// <summary>Without a router, only the clients show that the fence leaves them a server.</summary>
    string UrgentCondition =>
        HasQuorum || context.Managers.InPods || Incumbent.HasRouter(view)
            ? ""
            : " Clients must have reached the new primary first.";

    TimeSpan FenceDelay =>
        view.Evidence.ManagerReports.Any(report => report.IsRouter && (context.Managers.InPods || report.CanBeMoved))
            ? AutomationCountdown.SteadyTime
            : context.Options.VetoTime;

    string Limit =>
        context.Options.MaxLostTransactions is RepairOptions.Unlimited
            ? "whatever the number of its client transactions"
            : $"if it has at most {HumanReadable.ClientCommits(context.Options.MaxLostTransactions)}";

    string DescribeRejoin()
    {
        if (context.Options.RejoinCommand.Count == 0 && view.FindLockManager() is { } manager)
            return $"{manager} makes it a standby.";
        if (context.Options.RejoinCommand.Count == 0 && ManagerStatement.FindEvident(view).HasFlag(HaManagers.Patroni))
            return "Patroni makes it a standby.";
        if (Lacking("rejoin").Length > 0)
            return "You make it a standby.";
        if (FindObjection(RepairAction.Rejoin, isLossless: true) is { } brake)
            return $"You make it a standby. {brake.Reason}";
        return FindObjection(RepairAction.Rejoin) is { } recent
            ? $"Primacy makes it a standby only if it has no client transaction. {recent.Reason}"
            : $"Primacy makes it a standby {Limit}.{DescribeProbes()}";
    }

    string DescribeProbes() =>
        context.Options is { VetoTimeMax: { } longest } options && options.VetoTime > longest
            ? " Probes may restart the primary to keep before that: raise their failureThreshold, or lower 'vetoTime' "
                + $"to {HumanReadable.Elapsed(longest)}."
            : "";

    InstanceId[] Lacking(string requirement, bool? isUnknown = null) =>
        [
            .. members
                .Where(member =>
                    member.Requirements.Any(one =>
                        one.Name == requirement && !one.IsMet && one.IsUnknown == (isUnknown ?? one.IsUnknown)
                    )
                )
                .Select(member => member.Instance),
        ];
}

/// <summary>The reaction of automation to one kind of split.</summary>
/// <param name="Kind">passed-over, returned, unused-primary or writes-on-both.</param>
/// <param name="Acts">True if it would fence a server.</param>
/// <param name="Detail">The action, or the reason why there is none.</param>
internal sealed record SplitOutlook(string Kind, bool Acts, string Detail);
