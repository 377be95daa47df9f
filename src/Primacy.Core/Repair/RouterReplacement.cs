using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Follows the pgpools in pods that may serve no client, and selects those whose pods are deleted. A new pgpool
/// attaches all servers, and searches for the primary again.
/// </summary>
/// <param name="Primary">The primary that they should lead to; null until there is one.</param>
internal sealed record RouterReplacement(RepairTarget? Primary = null)
{
    /// <summary>The replacements after which a person is asked. Further ones follow all the same.</summary>
    const int UnnotifiedMax = 2;

    /// <summary>A pgpool that does not hang carries out a request to attach the primary within this time.</summary>
    static readonly TimeSpan HangTime = TimeSpan.FromSeconds(2);

    /// <summary>Enough for a restart of the container, and the next readiness probe.</summary>
    static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(15);

    /// <summary>Enough for a new pod to get its image and start.</summary>
    static readonly TimeSpan StartTime = TimeSpan.FromSeconds(45);

    /// <summary>Only a ready pod has a name in DNS, and CoreDNS caches the lack of a name for this time.</summary>
    static readonly TimeSpan DnsCacheTime = TimeSpan.FromSeconds(30);

    /// <summary>The pause after the first replacement. It doubles with each further one.</summary>
    static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(10);

    static readonly TimeSpan PauseMax = TimeSpan.FromMinutes(5);

    /// <summary>A fault that comes later than this after the last one begins with the first pause again.</summary>
    static readonly TimeSpan CalmTime = TimeSpan.FromMinutes(1);

    /// <summary>The time between inspections once a fault has lasted for <see cref="CalmTime"/>.</summary>
    static readonly TimeSpan SlowInterval = TimeSpan.FromSeconds(5);

    /// <summary>The replacements in a row, including those that have failed.</summary>
    public int Count { get; private init; }

    public bool IsNotified { get; init; }

    /// <summary>True if nothing has to be remembered, so that no further step is needed.</summary>
    public bool IsIdle => Suspects.Count == 0 && Count == 0;

    /// <summary>True if several replacements have not helped, and the receivers have not been notified.</summary>
    public bool NeedsPerson => Count >= UnnotifiedMax && !IsNotified;

    EquatableArray<Suspect> Suspects { get; init; }

    DateTimeOffset? ReplacedAt { get; init; }

    DateTimeOffset? InspectedAt { get; init; }

    DateTimeOffset? SuspectedAt { get; init; }

    TimeSpan Pause => TimeSpan.FromTicks(Math.Min(FirstPause.Ticks << Math.Clamp(Count - 1, 0, 10), PauseMax.Ticks));

    /// <summary>Checks whether new clients may fail to reach a primary through a pod.</summary>
    public static bool IsSuspect(ClusterView view, RouterPod pod) =>
        !pod.IsReady || (FindReport(view, pod) is { } report && view.LeadsNowhere(report));

    /// <param name="primary">The only primary that accepts writes; null if there is none, or it is not clear.</param>
    public RouterReplacement Next(ClusterView view, PodStates pods, RepairTarget? primary, DateTimeOffset now)
    {
        var known = primary is null || primary == Primary ? this : new(primary);
        EquatableArray<Suspect> suspects =
        [
            .. from pod in pods.Routers
            where IsSuspect(view, pod)
            let suspect = known.Suspects.FirstOrDefault(one => one.Pod == pod.Name) ?? new(pod.Name, now)
            select suspect with
            {
                RefusesSince = FindReport(view, pod) is { RefusesSessions: true } ? suspect.RefusesSince ?? now : null,
            },
        ];
        if (suspects.Count > 0)
            return known with { Suspects = suspects, SuspectedAt = now };
        return (now - known.SuspectedAt)?.Duration() < CalmTime ? known with { Suspects = [] } : new(known.Primary);
    }

    /// <summary>Returns the pods that are to be inspected now.</summary>
    public EquatableArray<string> FindUninspected(DateTimeOffset now) =>
        Suspects.All(one => now - one.Since > CalmTime) && (now - InspectedAt)?.Duration() < SlowInterval
            ? []
            : [.. Suspects.Select(one => one.Pod)];

    /// <summary>Takes over the result of an inspection or a replacement.</summary>
    public RouterReplacement After(EffectResult result, PodStates pods, DateTimeOffset now)
    {
        if (result.Effect.Keep is not { } primary || primary != Primary)
            return this;
        if (result.Effect.Action is RepairAction.ReplaceRouter)
            return this with { Count = Count + 1, ReplacedAt = now, SuspectedAt = now };
        var hasName = pods.Members.Any(one => one.Id == primary.Instance && now - one.ReadySince >= DnsCacheTime);
        return this with { Suspects = [.. Suspects.Select(Update)], InspectedAt = now };

        Suspect Update(Suspect suspect)
        {
            // A new pgpool that cannot resolve the primary would detach it, too.
            if (
                result.Inspections.FirstOrDefault(one => one.Pod == suspect.Pod) is not { } found
                || !(found.ReachesPrimary ?? hasName)
            )
                return new(suspect.Pod, suspect.Since);
            var since = suspect.Inspection?.State == found.State ? suspect.UnchangedSince : now;
            return suspect with { Inspection = found, UnchangedSince = since };
        }
    }

    /// <summary>Returns the pods to delete, with reasons. Only an inspection that has just ended counts.</summary>
    public IEnumerable<(string Pod, string Reason)> FindDue(ClusterView view, PodStates pods, DateTimeOffset now) =>
        from suspect in Suspects
        where InspectedAt == now && ((now - ReplacedAt)?.Duration()).MayBeAtLeast(Pause)
        join pod in pods.Routers on suspect.Pod equals pod.Name
        let fault = FindFault(suspect, pod, FindReport(view, pod), now)
        where fault is not null
        select (pod.Name, $"pgpool in {pod.Name} {fault}.");

    /// <summary>A ready pod that is only silent is left alone, because it may reject no client but Primacy.</summary>
    string? FindFault(Suspect suspect, RouterPod pod, ManagerReport? report, DateTimeOffset now)
    {
        // The clients of the open sessions can connect to a new pgpool, but no others can connect to this one.
        var refusesSessions = now - suspect.RefusesSince >= RecoveryTime;
        if (suspect.Inspection is not { } found || (found.MayCarryCommits && !refusesSessions))
            return null;
        var lasted = now - suspect.UnchangedSince;
        if (found.State is RouterState.Hanging && lasted >= HangTime)
            return $"has detached {Primary!.Instance}, and has no primary";
        if (report is { IsStuck: true } && lasted >= HangTime)
            return report.Error;
        if (lasted < RecoveryTime || now - pod.CreatedAt < StartTime)
            return null;
        if (!pod.IsReady)
            return $"is not ready, although {Primary!.Instance} accepts writes";
        if (refusesSessions)
            return $"refuses new sessions, although {Primary!.Instance} accepts writes";
        return report is { Error: null } ? "has no primary" : null;
    }

    static ManagerReport? FindReport(ClusterView view, RouterPod pod) =>
        view.Evidence.ManagerReports.FirstOrDefault(report => report.Source == pod.Source);

    /// <param name="Since">The time since which it may serve no client.</param>
    sealed record Suspect(string Pod, DateTimeOffset Since)
    {
        /// <summary>The last inspection; null if there was none, or if the primary had no name in DNS then.</summary>
        public RouterInspection? Inspection { get; init; }

        /// <summary>The first of the inspections in a row that have found this state.</summary>
        public DateTimeOffset UnchangedSince { get; init; }

        /// <summary>The time since which it has refused each of Primacy's logins; null if not the last one.</summary>
        public DateTimeOffset? RefusesSince { get; init; }
    }
}

/// <summary>The pods of a cluster behind pgpool, as Kubernetes reports them.</summary>
/// <param name="Members">The members whose pods are ready.</param>
internal readonly record struct PodStates(EquatableArray<RouterPod> Routers, EquatableArray<ReadyMember> Members);

/// <summary>A pod of pgpool that is not being deleted.</summary>
/// <param name="Source">The address in its reports.</param>
/// <param name="IsReady">True if its Service sends clients there.</param>
internal sealed record RouterPod(string Name, string Source, bool IsReady, DateTimeOffset? CreatedAt);

/// <summary>A member whose pod is ready.</summary>
internal sealed record ReadyMember(InstanceId Id, DateTimeOffset ReadySince);

/// <summary>The state of a pgpool according to its pcp port and to the primary.</summary>
/// <param name="ReachesPrimary">True if pgpool resolves and reaches the primary; null if unknown.</param>
/// <param name="HasSessions">False if the primary has no session from its address that is in use.</param>
internal sealed record RouterInspection(string Pod, RouterState State, bool? ReachesPrimary, bool HasSessions)
{
    /// <summary>Open sessions can work while all new ones fail, as when num_init_children is used up.</summary>
    public bool MayCarryCommits => HasSessions && State is (RouterState.Unknown or RouterState.UsesPrimary);
}

/// <summary>The backends of a pgpool, in relation to the right primary.</summary>
internal enum RouterState
{
    /// <summary>Its pcp port is closed or does not respond, or it names no primary among attached backends.</summary>
    Unknown,
    UsesPrimary,

    /// <summary>It has another primary.</summary>
    Elsewhere,

    /// <summary>
    /// It has no primary, and has detached the right one. With search_primary_node_timeout = 0, it searches without
    /// end, and carries out no request.
    /// </summary>
    Hanging,
}
