namespace Primacy.Repair;

/// <summary>The kinds of splits, by the evidence against the losing primary.</summary>
internal enum SplitKind
{
    /// <summary>An HA manager with a quorum names another primary.</summary>
    PassedOver,

    /// <summary>It was down while its successor was promoted.</summary>
    Returned,

    /// <summary>The majority of the members and the application's addresses have both left it.</summary>
    LeftBehind,

    /// <summary>It has no client work.</summary>
    UnusedPrimary,

    WritesOnBoth,
}

/// <summary>The reaction of automation to each kind of split.</summary>
internal static class SplitKinds
{
    /// <summary>Returns the fence that a kind of split gets; null if a person decides.</summary>
    public static RepairAction? FindFence(this SplitKind kind) =>
        kind switch
        {
            SplitKind.PassedOver or SplitKind.Returned or SplitKind.LeftBehind => RepairAction.UrgentFence,
            SplitKind.UnusedPrimary => RepairAction.Fence,
            _ => null,
        };
}
