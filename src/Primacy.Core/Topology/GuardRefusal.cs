namespace Primacy.Topology;

/// <summary>A start that <c>primacy guard</c> has refused, as its session on another member shows it.</summary>
/// <param name="Address">The address from which the guard has connected; null for a Unix socket.</param>
/// <param name="Port">The port of the stopped server.</param>
internal sealed record GuardRefusal(GuardReason Reason, string? Address, int Port);

/// <summary>The reasons for a refusal. Guards and services of different versions exchange these names.</summary>
internal enum GuardReason
{
    /// <summary>No standby follows the new primary yet, or the members disagree about it.</summary>
    NewPrimaryDisputed,

    /// <summary>No client has committed on the new primary yet.</summary>
    NewPrimaryUnused,

    /// <summary>A standby or an earlier refusal shows another primary, which does not respond.</summary>
    OtherPrimarySilent,

    /// <summary>The WAL of the new primary could not be read.</summary>
    NotCompared,

    /// <summary>No member responds, and the operator has chosen not to start then.</summary>
    Alone,

    /// <summary>The other primary of an earlier attempt is fenced or has become a standby.</summary>
    OtherPrimaryGone,

    /// <summary>The server was replaced, and the guard may not rejoin it.</summary>
    Replaced,

    /// <summary>The server may be the one to keep.</summary>
    NeedsChoice,

    /// <summary>The other members have another system identifier.</summary>
    OtherCluster,

    /// <summary>A rejoin has failed or is unfinished.</summary>
    RejoinFailed,
}

/// <summary>The properties of a <see cref="GuardReason"/>.</summary>
internal static class GuardReasons
{
    extension(GuardReason reason)
    {
        /// <summary>True if it can end without work on the stopped server, so that the guard tries again.</summary>
        public bool CanPass =>
            reason
                is not (
                    GuardReason.Replaced
                    or GuardReason.NeedsChoice
                    or GuardReason.OtherCluster
                    or GuardReason.RejoinFailed
                );
    }
}
