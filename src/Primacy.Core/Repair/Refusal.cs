namespace Primacy.Repair;

/// <summary>A reason why there is no plan.</summary>
/// <param name="Reason">The problem, as a sentence.</param>
/// <param name="Remedy">The solution, as a sentence.</param>
/// <param name="IsTransient">True if it is expected to pass within seconds.</param>
internal sealed record Refusal(RefusalCode Code, string Reason, string Remedy, bool IsTransient = false)
{
    /// <summary>The name in JSON: "partners-disagree".</summary>
    public string Slug =>
        Code switch
        {
            RefusalCode.NoSplit => "nothing-to-mend",
            RefusalCode.Unreachable => "unreachable",
            RefusalCode.Undecidable => "undecidable",
            RefusalCode.NotAPrimary => "not-a-primary",
            RefusalCode.MembersDisagree => "partners-disagree",
            RefusalCode.LastPrimary => "last-primary",
            RefusalCode.ForkUnknown => "fork-unknown",
            RefusalCode.BranchNotKept => "branch-not-kept",
            RefusalCode.NoFence => "no-fence",
            RefusalCode.NotChecked => "not-checked",
            _ => throw new System.Diagnostics.UnreachableException(),
        };
}

/// <summary>All reasons that can prevent a plan.</summary>
internal enum RefusalCode
{
    /// <summary>There is no split that a plan could end.</summary>
    NoSplit,

    /// <summary>The server to stop is unreachable, so Primacy cannot fence it.</summary>
    Unreachable,

    /// <summary>The evidence does not decide which primary to keep, and the operator has not chosen one.</summary>
    Undecidable,

    /// <summary>The operator's choice is not one of the primaries.</summary>
    NotAPrimary,

    /// <summary>A member or HA manager supports another primary than the one to keep.</summary>
    MembersDisagree,

    /// <summary>
    /// The primary to keep does not accept writes, or is unreachable: the other one may be the last working primary.
    /// </summary>
    LastPrimary,

    /// <summary>The exact fork point is unknown, so the data of the losing primary cannot be saved.</summary>
    ForkUnknown,

    /// <summary>The WAL of the losing primary cannot be recorded.</summary>
    BranchNotKept,

    /// <summary>There is no way to stop the losing primary.</summary>
    NoFence,

    /// <summary>A check that the plan needs was too slow.</summary>
    NotChecked,
}
