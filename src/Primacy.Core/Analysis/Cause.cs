using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>
/// One reason for a verdict. Code decides by it, because a verdict's sentences are made last, and may be reworded while
/// its incident is open.
/// </summary>
/// <param name="Subjects">The members that it is about; empty if it is about none.</param>
/// <param name="Sentence">
/// Its description for people, if a page shows it apart from the verdict's summary; otherwise null.
/// </param>
internal sealed record Cause(CauseCode Code, EquatableArray<InstanceId> Subjects = default, string? Sentence = null);

/// <summary>The kinds of cause. They are stored by name, so a name never changes.</summary>
internal enum CauseCode
{
    /// <summary>no-primary: members do not respond, and one of them may serve the clients on its side.</summary>
    MembersUnreachable,

    /// <summary>no-primary: the standbys still wait for a primary that is down or cut off.</summary>
    PrimarySilent,

    /// <summary>no-primary: every primary has default_transaction_read_only.</summary>
    PrimaryReadOnly,

    /// <summary>no-primary: the HA manager reports why it promotes no standby.</summary>
    PromotionWithheld,

    /// <summary>no-primary: the last primary was failing to archive its WAL.</summary>
    ArchivingFailed,

    /// <summary>no-primary: Patroni cannot read its DCS, or that no longer lets the leader's lock expire.</summary>
    DcsUnavailable,

    /// <summary>no-primary: repmgrd has no majority without these members, which do not respond.</summary>
    MajorityLost,

    /// <summary>standby-on-losing-branch: this standby is past a promotion, and a rejoin repairs it.</summary>
    RejoinPossible,

    /// <summary>no-primary: a standby was promoted since, and these old primaries may still accept writes.</summary>
    SilentPrimaryReplaced,

    /// <summary>This new primary accepts writes, but the application's address does not work yet.</summary>
    AwaitsAddress,

    /// <summary>replication-broken: the upstream has removed WAL that the slot of a standby was to keep.</summary>
    SlotLost,

    /// <summary>replication-broken: Patroni cannot start an old primary, which it has to rewind.</summary>
    RewindFailed,

    /// <summary>multiple-primaries: Patroni has chosen a new leader, but is silent on the old one.</summary>
    ReplacedByPatroni,

    /// <summary>failover: a probe of the old primary has failed before the promotion.</summary>
    ProbeFailed,

    /// <summary>failover: an HA manager has reported the reason for the promotion.</summary>
    PromotionReported,

    /// <summary>writes-blocked: every primary is fenced, or the clients arrive at a fenced one.</summary>
    Fenced,

    /// <summary>writes-blocked: the primary refuses writes, as with a full disk.</summary>
    WritesRefused,

    /// <summary>writes-blocked: commits wait for synchronous standbys.</summary>
    CommitsWait,

    /// <summary>writes-blocked: the primary admits no new session, while open ones may work.</summary>
    LoginsFail,

    /// <summary>writes-blocked: logins at an address of the application fail, as those at the primary do.</summary>
    LoginsFailAtAddress,

    /// <summary>writes-blocked: no client has committed since the promotion. They may be idle.</summary>
    NoCommitSeen,

    /// <summary>An address of the application leads to no primary that accepts writes.</summary>
    AddressFails,

    /// <summary>The primary has been written to since that address began to fail, so only new sessions do.</summary>
    WritesContinue,

    /// <summary>Those writes have ended, too.</summary>
    WritesEnded,

    /// <summary>The pooler at that address serves its clients, and only has no connection left for Primacy.</summary>
    PoolerBusy,

    /// <summary>That address has also worked in between, so that a pause in its failures proves little.</summary>
    AddressIntermittent,

    /// <summary>
    /// A router or an HA manager leads clients away from the primary, which explains a failing address.
    /// </summary>
    Misrouted,

    /// <summary>
    /// The application's addresses lead to these writable primaries, of which Primacy cannot reach at least one.
    /// </summary>
    AddressLeadsTo,

    /// <summary>isolated-primary-suspected: the addresses that work lead to none of these old primaries.</summary>
    AddressHasLeft,
}
