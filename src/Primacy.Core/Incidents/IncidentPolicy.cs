using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>Durations after which incidents fire and resolve.</summary>
internal sealed record IncidentPolicy
{
    /// <summary>Time for which a condition must be absent before its incident resolves.</summary>
    public TimeSpan KeepFiringFor { get; init; } = Delays.KeepFiring;

    /// <summary>The longest gap between two polls that counts as observed time.</summary>
    public TimeSpan MaxGap { get; init; } = ObservedTime.UsualGapMax;

    /// <summary>Time in which a primary that is down is expected to be started again, as a container is.</summary>
    public TimeSpan RestartTime { get; init; }

    /// <summary>
    /// True until the members have started for the first time. Until then, only conflicts are incidents.
    /// </summary>
    public bool IsInstalling { get; init; }

    /// <summary>The end of the last switchover or restart that an operator has announced; null if unknown.</summary>
    public DateTimeOffset? RestartsUntil { get; init; }

    /// <summary>True while all members are being stopped on purpose. Only conflicts are incidents then.</summary>
    public bool IsStopping { get; init; }

    /// <summary>The creation of the cluster's oldest object in Kubernetes; null if unknown.</summary>
    public DateTimeOffset? CreatedAt { get; init; }

    /// <summary>The time at which members were last added, which need time to start; null if unknown.</summary>
    public DateTimeOffset? GrownAt { get; init; }

    /// <summary>The last replacement of each member's pod, as in a rolling update.</summary>
    public EquatableArray<MemberReplacement> Replacements { get; init; }

    /// <summary>Configured durations that replace the defaults of <see cref="For"/>.</summary>
    public EquatableArray<VerdictDuration> ForOverrides { get; init; }

    /// <summary>Configured durations that replace <see cref="KeepFiringFor"/> for some codes.</summary>
    public EquatableArray<VerdictDuration> KeepFiringForOverrides { get; init; }

    /// <summary>
    /// Returns the observed part of the time between two polls; zero after a restart or if the clock was set back.
    /// </summary>
    public TimeSpan Observed(DateTimeOffset? before, DateTimeOffset now) =>
        ObservedTime.Between(before ?? now, now, MaxGap);

    /// <summary>Returns how long a condition must hold before its incident fires; null if it never does.</summary>
    public TimeSpan? For(VerdictCode code) => Find(ForOverrides, code) ?? Delays.Of(code);

    /// <summary>Checks whether the configuration sets that time, which then applies after a failover, too.</summary>
    public bool HasConfiguredDuration(VerdictCode code) => Find(ForOverrides, code) is not null;

    /// <summary>Returns that time for one incident. The effects of a planned restart get time to pass.</summary>
    public TimeSpan? ForIncident(Incident incident)
    {
        if (incident.Verdict.IsSplitAtAddress)
            return For(VerdictCode.MultiplePrimaries);
        if (Find(ForOverrides, incident.Code) is { } configured)
            return configured;
        if (incident.Verdict is { Code: VerdictCode.OutdatedPrimary, SubKind: SubKind.Empty })
            return Delays.EmptyPrimary;
        if (UnexpectedPrimary.IsBetweenSites(incident.Verdict))
            return Delays.OtherSite;
        if (incident.Verdict.IsBlockedAtAddress || incident.Verdict.Has(CauseCode.LoginsFailAtAddress))
            return Delays.Address;
        return incident.Since < RestartsUntil && IsEffectOfRestart(incident.Code)
            ? Delays.Settling
            : Delays.Of(incident.Code);
    }

    /// <summary>Returns the time for which a condition must be absent before its incident resolves.</summary>
    public TimeSpan KeepFiringForCode(VerdictCode code) => Find(KeepFiringForOverrides, code) ?? KeepFiringFor;

    /// <summary>
    /// Returns that time for one incident. An address that fails now and then has to work for longer.
    /// </summary>
    public TimeSpan KeepFiringForIncident(Incident incident) =>
        KeepFiringForCode(incident.Code) is var usual
        && usual < Delays.Calm
        && incident.Verdict.Has(CauseCode.AddressIntermittent)
            ? Delays.Calm
            : usual;

    static bool IsEffectOfRestart(VerdictCode code) =>
        code
            is VerdictCode.NoPrimary
                or VerdictCode.Blind
                or VerdictCode.ManagerDisagrees
                or VerdictCode.ReplicationBroken;

    static TimeSpan? Find(EquatableArray<VerdictDuration> times, VerdictCode code) =>
        times.FirstOrDefault(time => time.Code == code)?.For;
}

/// <summary>The time at which a member was found to have a new pod, by Primacy's clock.</summary>
internal sealed record MemberReplacement(InstanceId Instance, DateTimeOffset At);

/// <summary>A duration for one verdict code.</summary>
internal sealed record VerdictDuration(VerdictCode Code, TimeSpan For);
