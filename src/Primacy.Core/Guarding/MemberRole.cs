namespace Primacy.Guarding;

/// <summary>The role of another member, as it concerns the guard of a primary.</summary>
internal enum MemberRole
{
    /// <summary>It does not respond, and may have any role.</summary>
    Unknown,
    Standby,

    /// <summary>A primary that has lost a split, and accepts no writes.</summary>
    Fenced,

    /// <summary>A standby on a later timeline.</summary>
    FollowsSuccessor,

    /// <summary>A primary on a later timeline.</summary>
    Successor,

    /// <summary>A primary on the same or an earlier timeline.</summary>
    OtherPrimary,

    /// <summary>It has another system identifier, so that one of the servers was initialized again.</summary>
    Foreign,

    /// <summary>It has another system identifier, and more members have that of the guarded server.</summary>
    Outvoted,
}

/// <summary>The roles of members, which are the same for the guard at a start and beside a running server.</summary>
internal static class MemberRoles
{
    /// <summary>Returns the role of a member that responds.</summary>
    /// <param name="isLater">True if its timeline is later than that of the guarded server.</param>
    public static MemberRole Of(bool isSameSystem, bool isStandby, bool isLater, bool isFenced) =>
        (isSameSystem, isStandby) switch
        {
            (false, _) => MemberRole.Foreign,
            (_, true) => isLater ? MemberRole.FollowsSuccessor : MemberRole.Standby,
            _ when isFenced => MemberRole.Fenced,
            _ => isLater ? MemberRole.Successor : MemberRole.OtherPrimary,
        };

    /// <summary>Corrects the role of each member by the responses of the others.</summary>
    public static MemberRole[] Reconcile(IReadOnlyList<(MemberRole Role, uint Timeline)> members)
    {
        // The standby of a primary that has lost shows no successor.
        var lost = members.Where(one => one.Role is MemberRole.Fenced).Select(one => one.Timeline).ToArray();
        // A single member that was initialized again must not keep the rest of the cluster from starting.
        var foreign = members.Count(one => one.Role is MemberRole.Foreign);
        var isOutvoted = foreign <= members.Count(one => one.Role is not (MemberRole.Foreign or MemberRole.Unknown));
        return
        [
            .. members.Select(one =>
                one.Role switch
                {
                    MemberRole.FollowsSuccessor when lost.Contains(one.Timeline) => MemberRole.Standby,
                    MemberRole.Foreign when isOutvoted => MemberRole.Outvoted,
                    var role => role,
                }
            ),
        ];
    }
}
