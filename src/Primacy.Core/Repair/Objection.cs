namespace Primacy.Repair;

/// <summary>A reason why automation does not act.</summary>
/// <param name="Code">The name in JSON and metrics: "manager-paused".</param>
/// <param name="Reason">The reason, in sentences.</param>
/// <param name="IsTransient">True if it is expected to pass by itself, so that no refusal is announced.</param>
internal sealed record Objection(string Code, string Reason, bool IsTransient = false)
{
    public static Objection Of(Refusal refusal) => new(refusal.Slug, refusal.Reason, refusal.IsTransient);

    public static Objection Waiting(string code, string reason) => new(code, reason, IsTransient: true);
}

/// <summary>The codes of objections. Those of <see cref="Refusal"/> occur, too.</summary>
internal static class ObjectionCodes
{
    public const string NotConfigured = "not-configured";
    public const string Shadow = "shadow";
    public const string Vetoed = "vetoed";
    public const string NotAllowed = "not-allowed";
    public const string Maintenance = "maintenance";
    public const string Muted = "muted";
    public const string OtherCluster = "other-cluster";
    public const string Disarmed = "disarmed";
    public const string RecentRepair = "recent-repair";
    public const string Retry = "retry";
    public const string RejoinWaits = "rejoin-waits";
    public const string ManagerUnstated = "manager-unstated";
    public const string ManagerUnlisted = "manager-unlisted";
    public const string ManagerPaused = "manager-paused";
    public const string ManagerSilent = "manager-silent";
    public const string Switchover = "switchover";
    public const string Inconclusive = "inconclusive";
    public const string Incumbent = "incumbent";
    public const string RecoveredCopy = "recovered-copy";
    public const string Leaking = "leaking";
    public const string MorePrimaries = "more-primaries";
    public const string NewPrimary = "new-primary";
    public const string NoClientWork = "no-client-work";
    public const string Router = "router";
    public const string NotCounted = "not-counted";
    public const string OverLimit = "over-limit";
    public const string RowsNotSaved = "rows-not-saved";
    public const string NoRejoin = "no-rejoin";
    public const string LeftToManager = "left-to-manager";
    public const string Checking = "checking";
}
