using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// A failover or split with its consequences, such as a member that is being rewound. A consequence is named in the
/// notifications of the event, and alerts by itself only if it outlasts the event. A split, and a cluster without a
/// writable primary, are never held back.
/// </summary>
/// <param name="settlingSince">The result of <see cref="SettlingSince"/>.</param>
internal sealed partial class Story(
    ClusterView view,
    Assessment assessment,
    DateTimeOffset? settlingSince,
    IncidentPolicy policy
)
{
    /// <summary>The incidents that were open before this poll.</summary>
    public EquatableArray<Incident> Before { get; init; }

    bool IsSettling => settlingSince is not null;

    bool IsSuspicionPaged => Before.Any(one => one is { Code: VerdictCode.IsolatedPrimarySuspected, IsOpenPage: true });

    /// <summary>The finding that the application's address fails; null if there is none.</summary>
    Verdict? AddressFault =>
        assessment.Of(VerdictCode.WritesBlocked) is Detection.Present { Verdict: { IsBlockedAtAddress: true } fault }
            ? fault
            : null;

    /// <summary>
    /// Returns the last time at which a member was promoted, several primaries answered, or an alert about a second
    /// primary was ending. Null if that is longer ago than <see cref="Delays.Settling"/>.
    /// </summary>
    /// <param name="before">The result of the previous poll.</param>
    public static DateTimeOffset? SettlingSince(
        DateTimeOffset? before,
        EquatableArray<Incident> open,
        Assessment assessment,
        ClusterView view
    )
    {
        if (assessment.Split is not null || (open.Count > 0 && open.Any(IsEndingConflict)))
            return view.At;
        var last = before;
        if (view.Primaries is [{ LastKnown: { RoleChanged: true, RoleSince: var promotion } }])
            last = before > promotion ? before : promotion;
        return last is { } time && IsRecent(time, view) ? time : null;

        bool IsEndingConflict(Incident incident) =>
            incident.Phase is IncidentPhase.Firing
            && incident.Code
                is VerdictCode.MultiplePrimaries
                    or VerdictCode.IsolatedPrimarySuspected
                    or VerdictCode.UnexpectedPrimary
            && assessment.Of(incident.Code) is Detection.Absent;
    }

    /// <summary>
    /// Checks whether the page of an outage goes on as that about a silent old primary. The suspicion's own alert is
    /// only a warning meanwhile.
    /// </summary>
    public bool KeepsOpen(VerdictCode code) =>
        code is VerdictCode.NoPrimary
        && assessment.Of(VerdictCode.IsolatedPrimarySuspected) is Detection.Present { Verdict: var suspicion }
        && !suspicion.IsSplitAtAddress
        && !policy.HasConfiguredDuration(suspicion.Code)
        && !suspicion.Subjects.All(WasSeenStopped)
        && suspicion.Subjects.All(IsNamedByOutage)
        && !Before.Any(one => one.IsFiringSplit || (one.Code == suspicion.Code && one.IsOpenPage));

    /// <summary>
    /// Returns the present danger for a page that stays open although its detector no longer reports it; null if the
    /// page is still true.
    /// </summary>
    public Verdict? Follow(Incident? incident) =>
        incident switch
        {
            not { Phase: IncidentPhase.Firing } => null,
            { Code: VerdictCode.NoPrimary } when assessment.Of(incident.Code) is Detection.Absent => FollowOutage(
                incident
            ),
            { Code: VerdictCode.IsolatedPrimarySuspected } when GoesOn(incident) =>
                IsolatedPrimarySuspected.WithoutStandbys(incident.Verdict, view),
            _ => null,
        };

    /// <summary>
    /// Returns the detection that continues an incident. A detector stops reporting a member when the cluster around it
    /// changes, as by a promotion, but the alert lasts for as long as its title is true.
    /// </summary>
    public Detection Continue(Incident? incident, Detection detection)
    {
        // An outage is an incident of its own, with its own delay, so a warning about silence ends first.
        if (
            incident is { Phase: IncidentPhase.Firing }
            && WritesBlocked.IsUnused(incident.Verdict)
            && detection is Detection.Present { Verdict: var other }
            && !WritesBlocked.IsUnused(other)
        )
            return Detection.None;
        if (detection is Detection.Present { Verdict: { Code: VerdictCode.IsolatedPrimarySuspected } suspicion })
            return ContinueSuspicion(suspicion);
        if (incident is not { Verdict: var verdict } || detection is not Detection.Absent)
            return detection;
        if (incident.Phase is IncidentPhase.Firing)
            return ContinueFiring(incident, detection);
        // The failures add up if a load balancer sends only some logins to the wrong server.
        return verdict.IsBlockedAtAddress && view.Primaries.Count > 0 && AddressFaults.HaveFailedLately(view)
            ? new Detection.Undetermined("the application's address has only just worked again")
            : detection;
    }

    Verdict? FollowOutage(Incident page)
    {
        if (
            KeepsOpen(page.Code)
            && assessment.Of(VerdictCode.IsolatedPrimarySuspected) is Detection.Present { Verdict: var suspicion }
        )
            return WithCoveredAddress(NoPrimary.AfterPromotion(page.Verdict, suspicion));
        // An address that follows sooner ends the page as quickly as an update would correct it.
        return AwaitsAddress(page) && view.Primaries.Any(one => view.At - LeadsSince(one) >= Delays.KeepFiring)
            ? NoPrimary.AwaitingAddress(page.Verdict, view, AddressFault)
            : null;
    }

    /// <summary>
    /// Adds the fault of an address to a page, from the time at which its own alert would have fired until that
    /// incident ends.
    /// </summary>
    Verdict WithCoveredAddress(Verdict page)
    {
        if (Before.FirstOrDefault(one => one.Verdict.IsBlockedAtAddress) is not { } fault)
            return page;
        var isNamed = Before.Any(one => one.Code == page.Code && one.Verdict.Has(CauseCode.AwaitsAddress));
        var isCovered = fault is { Phase: IncidentPhase.Pending, ObservedFor.Ticks: 0 };
        return isNamed || (isCovered && AddressFault is not null && view.At - fault.Since >= Delays.Address)
            ? AddressFaults.AddTo(page, fault.Verdict)
            : page;
    }

    /// <summary>A suspicion is a warning beside the page of its outage. Otherwise it names what it covers.</summary>
    Verdict ContinueSuspicion(Verdict suspicion) =>
        KeepsOpen(VerdictCode.NoPrimary) ? suspicion with { IsUnconfirmed = true }
        : IsSuspicionPaged ? WithCoveredAddress(suspicion)
        : suspicion;

    /// <summary>Returns the detection for a firing incident that its detector no longer reports.</summary>
    Detection ContinueFiring(Incident incident, Detection detection)
    {
        var verdict = incident.Verdict;
        if (AwaitsAddress(incident))
            return new Detection.Undetermined("the application's address does not work yet")
            {
                MayHaveEnded = !AddressFaults.ShowOutage(view),
            };
        var subjects = view.Members.Where(member => verdict.Subjects.Contains(member.Id)).ToArray();
        if (verdict.Code is VerdictCode.PrimaryUnreachable && subjects.Any(member => member.State is null))
            return verdict with
            {
                Summary = $"{HumanReadable.List(verdict.Subjects)} cannot be reached by Primacy.",
                Evidence = [.. subjects.Where(member => member.State is null).Select(MemberEvidence.Unanswered)],
            };
        if (verdict.Code is VerdictCode.IsolatedPrimarySuspected && subjects.Any(MayStillAcceptWrites))
            return new Detection.Undetermined("an old primary may still accept writes");
        if (verdict.Code is VerdictCode.WritesBlocked && assessment.Of(VerdictCode.NoPrimary) is not Detection.Absent)
            return new Detection.Undetermined("no member is known to accept writes");
        if (verdict.Code is VerdictCode.OutdatedPrimary && subjects.Any(MayStillServeClients))
            return new Detection.Undetermined("the outdated server may still serve clients");
        return detection;
    }

    /// <summary>Adds the findings of the cluster's other incidents to an event that is notified.</summary>
    public IncidentEvent WithOtherFindings(IncidentEvent change, IEnumerable<Incident> open)
    {
        if (!change.IsNotified)
            return change;
        var summaries = open.Where(other =>
                other.Code != change.Incident.Code && other.Code.Descriptor.Detect is not null
            )
            .Select(other => assessment.Of(other.Code))
            .OfType<Detection.Present>()
            .Select(found => found.Verdict.Situation ?? found.Verdict.Summary)
            .ToArray();
        return summaries is []
            ? change
            : change with
            {
                Incident = change.Incident with { OtherFindings = string.Join(' ', summaries) },
            };
    }

    static bool IsRecent(DateTimeOffset time, ClusterView view) => (view.At - time).Duration() < Delays.Settling;

    /// <summary>Checks that the condition of an incident is present, or cannot be ruled out.</summary>
    bool GoesOn(Incident incident) => incident.LastSeen == view.At;

    static DateTimeOffset? LeadsSince(Member primary) =>
        AddressStatus.AppearedAt(primary) ?? primary.LastKnown?.ReachableSince;

    /// <summary>Checks for an outage that goes on beside a primary. A busy pooler serves its clients.</summary>
    bool AwaitsAddress(Incident incident) =>
        incident.Verdict.IsOutage
        && view.Primaries.Count > 0
        && !AddressFaults.HaveRecovered(view, incident.Since)
        && AddressFault?.Has(CauseCode.PoolerBusy) is not true;

    bool IsNamedByOutage(InstanceId member) =>
        Before.Any(one =>
            one is { Code: VerdictCode.NoPrimary, Phase: IncidentPhase.Firing }
            && one.Verdict.Causes.Any(cause =>
                cause.Code is CauseCode.MembersUnreachable && cause.Subjects.Contains(member)
            )
        );

    bool WasSeenStopped(InstanceId member) => view[member] is { LastKnown.HasRefused: true };

    /// <summary>A member that still streams refutes a suspicion; the loss of the better copy does not.</summary>
    bool MayStillServeClients(Member outdated) =>
        outdated is { State: null, Newest.Failure: not ProbeFailure.Refused }
        && view.Primaries.Count == 0
        && !view.Standbys.Any(standby => standby.State is { Upstream.IsStreaming: true });

    /// <summary>Beside exactly one primary, the detector itself decides this.</summary>
    bool MayStillAcceptWrites(Member former) =>
        view.Primaries.Count != 1
        && (
            former.State is { Role: ServerRole.Primary, IsFenced: false }
            || view.PossiblyWritablePrimaries.Contains(former)
        );
}
