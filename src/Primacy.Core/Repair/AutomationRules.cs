namespace Primacy.Repair;

/// <summary>The extent of automation. Each mode is a preset.</summary>
/// <param name="IsAutomatic">True if a split is repaired without an approval.</param>
/// <param name="Rejoins">True if the loser is also made a standby.</param>
/// <param name="FencesFirst">
/// True if a fence by SQL and the export of rows come before any plan. Otherwise the fence is a step of a plan, and
/// has the same brakes.
/// </param>
/// <param name="MembersMin">The least number of members, most of which have to answer; 0 for no such condition.</param>
internal sealed record AutomationRules(bool IsAutomatic, bool Rejoins, bool FencesFirst, int MembersMin)
{
    public static AutomationRules Of(RepairMode mode) =>
        mode switch
        {
            RepairMode.Fence => new(IsAutomatic: true, Rejoins: false, FencesFirst: false, MembersMin: 3),
            RepairMode.Rejoin => new(IsAutomatic: true, Rejoins: true, FencesFirst: false, MembersMin: 3),
            RepairMode.Protect => new(IsAutomatic: true, Rejoins: true, FencesFirst: true, MembersMin: 0),
            _ => new(IsAutomatic: false, Rejoins: false, FencesFirst: false, MembersMin: 0),
        };

    /// <summary>Returns the fence that a kind of split gets; null if a person decides.</summary>
    public RepairAction? FenceFor(SplitKind kind) =>
        kind switch
        {
            SplitKind.WritesOnBoth => null,
            SplitKind.PassedOver or SplitKind.Returned when FencesFirst => RepairAction.UrgentFence,
            _ => RepairAction.Fence,
        };
}

/// <summary>The kinds of splits, by the evidence against the losing primary.</summary>
internal enum SplitKind
{
    /// <summary>An HA manager with a quorum names another primary.</summary>
    PassedOver,

    /// <summary>It was down while its successor was promoted.</summary>
    Returned,

    /// <summary>It has no client work.</summary>
    UnusedPrimary,

    WritesOnBoth,
}
