using Primacy.Topology;
using static Primacy.Repair.SplitCluster;

namespace Primacy.Repair;

/// <summary>Typical splits under <c>repair: protect</c>, and the decision about one.</summary>
internal static class ProtectedSplits
{
    public static readonly ActionAvailability Yes = new ActionAvailability.Possible("Does it.", "");
    public static readonly AvailableActions Actions = new(Yes, [new("sql", FenceEffect.BlocksWrites, Yes)])
    {
        Rejoins = [new("command", null, Yes)],
    };
    public static readonly RepairContext Protect = new(RepairMode.Protect, RepairOptions.Default)
    {
        Managers = new(true, HaManagers.None),
    };

    /// <summary>Two members, and clients have committed on both. a never stopped.</summary>
    public static readonly SplitCluster Both = new()
    {
        Members = [Established(Primary("a", 3, 0x5040)), Promoted(Primary("b", 4, 0x5100))],
        Comparisons = [Forked("a", "b", 0x5000, 2, 0x40)],
    };

    public static readonly SplitCluster Returned = Both.With(Restarted(Both.Members[0]));

    /// <summary>Clients stay on a, and b has only just been promoted.</summary>
    public static readonly SplitCluster Unused = Both with
    {
        Comparisons = [Both.Comparisons[0] with { OtherWrote = new(new(0x5000), new(0x5100), 3, 0, null, null) }],
    };

    public static readonly ManagerReport Quorum = Report("Patroni", "etcd", ("b", ServerRole.Primary, "leader")) with
    {
        HasQuorum = true,
        CanHaveQuorum = true,
    };
    public static readonly ManagerReport Pgpool = Report("pgpool", "pool:9999", ("a", ServerRole.Primary, "up")) with
    {
        IsRouter = true,
    };

    public static TimelineHistory HistoryOfB(string reason) =>
        new()
        {
            Instance = new("b"),
            At = Noon,
            StartedAt = Noon.AddHours(-1),
            Timeline = new(4),
            Switches = [new(new(3), new(0x5000), reason)],
        };

    public static Member Established(Member member) =>
        member with
        {
            LastKnown = member.LastKnown! with { RoleSince = Noon.AddHours(-1) },
        };

    public static Member Promoted(Member member) =>
        member with
        {
            LastKnown = member.LastKnown! with { RoleChanged = true, RoleSince = Noon.AddSeconds(-10) },
        };

    public static Member Restarted(Member member) =>
        member with
        {
            LastKnown = member.LastKnown! with
            {
                PreviousPostmasterSeenAt = Noon.AddSeconds(-20),
                StartObservedAt = Noon.AddSeconds(-1),
            },
        };

    public static Member Fenced(Member member) =>
        Change(member, state => state with { IsReadOnly = true, SynchronousStandbyNames = FenceSettings.Mark });

    public static Member Change(Member member, Func<ServerState, ServerState> change) =>
        member with
        {
            Newest = member.Newest! with { Outcome = new ProbeOutcome.Answered(change(member.State!)) },
        };

    public static AutomationDecision Decide(SplitCluster cluster, RepairContext? context = null) =>
        new AutomationPolicy(
            context ?? Protect,
            cluster.View,
            cluster.Assessment,
            cluster.Incidents,
            _ => Actions
        ).Decide();

    public static string Outcome(SplitCluster cluster, RepairContext? context = null) =>
        OutcomeOf(Decide(cluster, context));

    public static string OutcomeOf(AutomationDecision decision) =>
        decision switch
        {
            { Effect: { Plan: null } fence, IsUrgent: var isUrgent } =>
                $"fence {fence.Server.Instance} {(isUrgent ? "now" : "later")}",
            var other => string.Join(" ", other.Objections.Select(one => one.Code)),
        };
}
