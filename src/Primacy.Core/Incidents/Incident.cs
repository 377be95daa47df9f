using System.Globalization;
using Primacy.Analysis;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// A verdict over time: one incident per verdict code and cluster, from its first to its last observation.
/// </summary>
internal sealed record Incident
{
    /// <summary>Format of the time at the end of a key: the first observation, in UTC.</summary>
    public const string KeyTimeFormat = "yyyyMMdd'T'HHmmss.fff'Z'";

    /// <summary>
    /// Identifies all notifications of this incident, also across restarts. Receivers use it for deduplication.
    /// </summary>
    public required string Key { get; init; }

    public required string Cluster { get; init; }

    /// <summary>The newest verdict.</summary>
    public required Verdict Verdict { get; init; }

    public VerdictCode Code => Verdict.Code;

    public required IncidentPhase Phase { get; init; }

    public bool IsFiringSplit => Code is VerdictCode.MultiplePrimaries && Phase is IncidentPhase.Firing;

    public bool IsOpenPage => Phase is IncidentPhase.Firing && Verdict.Severity is Severity.Critical;

    /// <summary>Time at which the condition was first observed.</summary>
    public required DateTimeOffset Since { get; init; }

    /// <summary>Time of the first notification; null while pending.</summary>
    public DateTimeOffset? FiredAt { get; init; }

    /// <summary>Time at which the condition was last observed or could not be ruled out.</summary>
    public required DateTimeOffset LastSeen { get; init; }

    public DateTimeOffset? ResolvedAt { get; init; }

    /// <summary>
    /// Observed duration of the condition while pending, or of its absence while firing. It is compared with the
    /// configured durations. Time in which Primacy was down or frozen does not count, nor do changes of its clock.
    /// </summary>
    public TimeSpan ObservedFor { get; init; }

    /// <summary>
    /// The part of an outage's time in which writes may have worked: it was absent in between, or Primacy was down.
    /// </summary>
    public TimeSpan PausedFor { get; init; }

    /// <summary>The time for which an outage is known to have lasted.</summary>
    public TimeSpan Duration => LastSeen - Since > PausedFor ? LastSeen - Since - PausedFor : TimeSpan.Zero;

    /// <summary>True if an earlier verdict since the alert has named the cause of this outage.</summary>
    public bool HadCause { get; init; }

    /// <summary>The most members with broken replication at one time, once fewer are left; otherwise 0.</summary>
    public int MostSubjects { get; init; }

    /// <summary>True if a poll has made it critical after it had fired as a warning.</summary>
    public bool WasWarning { get; init; }

    /// <summary>True if its critical alert replaces a warning.</summary>
    public bool IsEscalated => WasWarning || Loss is { IsEscalated: true };

    /// <summary>True if the page about an outage, or a silent or outdated primary, was open when it fired.</summary>
    public bool FollowsPage { get; init; }

    /// <summary>Progress of a repair; null in events that are not about one. It is not part of the state.</summary>
    public RepairProgress? Repair { get; init; }

    /// <summary>The cluster's other findings at an event, as sentences; null if there were none.</summary>
    public string? OtherFindings { get; init; }

    /// <summary>The primary in use at its end; null before that, or if there was none.</summary>
    public InstanceId? Kept { get; init; }

    /// <summary>The transactions of a split that merges have applied or left out for good before its end.</summary>
    public long MergedCommits { get; init; }

    /// <summary>The part of <see cref="MergedCommits"/> that was left out.</summary>
    public long SkippedCommits { get; init; }

    /// <summary>True if the ledger had an open entry for this split or outage at its end.</summary>
    public bool HasOpenLoss { get; init; }

    /// <summary>True if the ledger had proof at the end of an outage that its failover has lost no commit.</summary>
    public bool IsLossless { get; init; }

    /// <summary>True if it ended because its cluster is no longer monitored. The fault may still exist.</summary>
    public bool IsClusterRemoved { get; init; }

    /// <summary>The lost commits; null unless that is its code. A cluster can have several such incidents.</summary>
    public Loss? Loss { get; init; }

    /// <summary>Distinguishes the incidents that a cluster can have at the same time.</summary>
    public string Topic => Loss is null ? Code.Slug : $"{Code.Slug}/{Loss.Label}";

    /// <summary>Notes which primary is left in a view: one of those of a split, or else a writable one.</summary>
    public Incident WithKept(ClusterView view)
    {
        if (view.Primaries is not [var only])
            return this is { Phase: IncidentPhase.Resolved, Verdict.IsOutage: true } ? WithPrimaryInUse(view) : this;
        var isKept = Verdict.Split is not null
            ? Verdict.Subjects.Contains(only.Id)
            : this is { Phase: IncidentPhase.Resolved, FiredAt: not null, Code: not VerdictCode.MultiplePrimaries }
                && only.State is { IsFenced: false, IsReadOnly: false };
        return isKept ? this with { Kept = only.Id } : this;
    }

    /// <summary>An outage that ends in a split has ended all the same if the application's address works.</summary>
    Incident WithPrimaryInUse(ClusterView view) =>
        AddressStatus.OfAll(view).FirstOrDefault(one => one is { State: AddressState.Works, CutOffPrimary: null })
            is { Member: { } used }
            ? this with
            {
                Kept = used.Id,
                Verdict = Verdict with { Primaries = [.. view.Primaries.Select(one => one.Id)] },
            }
            : this;

    /// <summary>
    /// Checks for the first moments of a split, in which its WAL is compared. A fence waits for that, and a server
    /// admits one replication login at a time, so exports stand back.
    /// </summary>
    public bool IsBeingCompared(DateTimeOffset now) =>
        Verdict.Recommendation is { IsPending: true } && (now - Since).Duration() < TimeSpan.FromSeconds(2);

    public static string KeyOf(string cluster, VerdictCode code, DateTimeOffset since) =>
        $"{cluster}/{code.Slug}/{since.UtcDateTime.ToString(KeyTimeFormat, CultureInfo.InvariantCulture)}";

    /// <summary>Corrects times that are in the future because the clock was set back.</summary>
    internal Incident ClampTo(DateTimeOffset now) =>
        LastSeen > now ? this with { Since = Since > now ? now : Since, LastSeen = now } : this;
}

/// <summary>Progress of the repair of an incident.</summary>
/// <param name="Summary">What has happened, in sentences. Only the verdict gives a recommendation.</param>
/// <param name="Next">What the operator does next, in sentences.</param>
/// <param name="Subject">The server that is or gets fenced, or a failure in a few words: "Rejoin failed."</param>
/// <param name="IsRetried">True for a failure that automation follows with another attempt.</param>
/// <param name="NextAfterMerge">The rest of the next steps if they begin with a merge; otherwise null.</param>
internal sealed record RepairProgress(
    string Summary,
    string Next,
    RepairPhase Phase = default,
    string? Subject = null,
    bool IsRetried = false,
    string? NextAfterMerge = null
)
{
    /// <summary>Checks whether Primacy takes no further step by itself.</summary>
    public bool NeedsPerson() =>
        Phase is RepairPhase.Declined or RepairPhase.Suspended or RepairPhase.ByHand
        || (Phase is RepairPhase.Failed && !IsRetried);
}

/// <summary>The phases of a repair that change the state of its incident.</summary>
internal enum RepairPhase
{
    None,
    Announced,
    Fencing,
    Fenced,
    Failed,
    Lifted,

    /// <summary>Automation leaves the rest to a person.</summary>
    Declined,

    /// <summary>The journal cannot be written, so neither automation nor an approved plan acts.</summary>
    Suspended,

    /// <summary>A step outside of a plan has failed, such as lifting a fence, and a person has to take it.</summary>
    ByHand,
}

/// <summary>A change of an incident. It is stored before receivers are notified.</summary>
/// <param name="Incident">The incident after the change.</param>
internal sealed record IncidentEvent(IncidentEventKind Kind, DateTimeOffset At, Incident Incident)
{
    /// <summary>True if its notification waits for <see cref="Delays.Update"/>.</summary>
    public bool IsDelayed { get; init; }

    public TimeSpan Delay => IsDelayed ? Delays.Update : TimeSpan.Zero;

    /// <summary>True if receivers are notified. A failover is notified once, even if its record changes.</summary>
    public bool IsNotified =>
        Kind is IncidentEventKind.Fired or IncidentEventKind.Resolved
        || (Kind is IncidentEventKind.Changed && Incident.Code is not VerdictCode.Failover);
}

/// <summary>The kinds of incident events. Receivers are notified of Fired, Changed and Resolved.</summary>
internal enum IncidentEventKind
{
    /// <summary>The condition was observed, and the incident is pending.</summary>
    Opened,

    /// <summary>The condition disappeared before the incident fired.</summary>
    Withdrawn,

    Fired,

    /// <summary>A firing incident or the record of a failover has changes that matter to the operator.</summary>
    Changed,

    Resolved,
}

/// <summary>Phases of an incident, named as in Prometheus.</summary>
internal enum IncidentPhase
{
    /// <summary>Observed, but not for the configured duration yet.</summary>
    Pending,

    /// <summary>Receivers are notified.</summary>
    Firing,

    Resolved,
}
