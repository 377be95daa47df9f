using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;
using Code = Primacy.Analysis.VerdictCode;

namespace Primacy.Incidents;

// The table of the alerts that cover others. A covered finding stays pending, and its delay begins afterwards.
internal sealed partial class Story
{
    static readonly Cover[] Table =
    [
        new(Code.MultiplePrimaries, [Code.ManagerDisagrees, Code.StandbyOnLosingBranch, Code.OutdatedPrimary]),
        // A split with a silent primary can stay open for days, and must not hide other members then.
        new(Code.MultiplePrimaries, [Code.IsolatedPrimarySuspected, Code.ReplicationBroken])
        {
            If = one => one.Finding.Subjects.All(one.Alert!.Verdict.Primaries.Contains),
        },
        new(
            Code.MultiplePrimaries,
            [Code.ReplicationBroken, Code.PrimaryUnreachable, Code.Blind, Code.RouterUnavailable]
        )
        {
            If = one => one.Story.IsSettling,
        },
        // A warning about silent members or about a router adds nothing to the alert that writes fail.
        new(Code.NoPrimary, [Code.Blind, Code.PrimaryUnreachable]),
        // These pages name the fault of the address. That of an outage stays open until the address works,
        // but has no part in a later outage.
        new(Code.NoPrimary, [Code.WritesBlocked])
        {
            If = one => one.Finding.IsBlockedAtAddress && one.Story.GoesOn(one.Alert!) && one.Story.FailsSinceFailover,
        },
        new(By: null, [Code.WritesBlocked])
        {
            If = one => one.Finding.IsBlockedAtAddress && one.Story.IsSettling && one.Story.IsSuspicionPaged,
        },
        new(By: null, [Code.ManagerDisagrees, Code.RouterUnavailable])
        {
            If = one => one.Open.Exists(other => other.Verdict.Has(CauseCode.AddressFails)),
        },
        // A standby on the losing branch cannot replicate, and its own alert names the remedy.
        new(Code.StandbyOnLosingBranch, [Code.ReplicationBroken])
        {
            If = one => one.Story.AreDiverged(one.Finding.Subjects),
        },
        // The remaining rows are the consequences of a failover.
        new(By: null, [Code.PrimaryUnreachable]) { If = one => one.Story.AwaitsFailover },
        new(By: null, [Code.WritesBlocked]) { If = one => one.Finding.IsBlockedAtAddress && one.Story.AwaitsRouter() },
        new(By: null, [Code.ManagerDisagrees, Code.RouterUnavailable, Code.ReplicationBroken])
        {
            If = one => one.Story.IsSettling || one.Story.LacksPrimary,
        },
        new(By: null, [Code.StandbyOnLosingBranch])
        {
            If = one => one.Story.IsSettling && one.Finding.Subjects.All(one.Story.MayBeRewound),
        },
        // A host that reboots refuses connections before it is silent.
        new(By: null, [Code.IsolatedPrimarySuspected])
        {
            If = one =>
                one.Story.IsSettling
                && !one.Finding.IsSplitAtAddress
                && (one.Story.KeepsOpen(Code.NoPrimary) || one.Finding.Subjects.All(one.Story.WasSeenStopped)),
        },
    ];

    bool FailsSinceFailover =>
        AddressFaults
            .FindBroken(view)
            .All(one => one.Report.FailingSince <= view.Primaries.Max(LeadsSince) + Delays.Settling);

    bool LacksPrimary =>
        assessment.Of(Code.NoPrimary) is Detection.Present
        || assessment.Of(Code.PrimaryUnreachable) is Detection.Present;

    /// <summary>Standbys keep the connection to a host that has died, so its failover begins with silence.</summary>
    bool AwaitsFailover =>
        view.Evidence.ManagerReports.Count > 0
        && view.UnreachablePrimaries.Any(one => IsRecent(one.LastKnown!.SeenAt, view));

    /// <summary>
    /// Checks whether a finding is a consequence of the event, and must not be notified by itself. During a split,
    /// only its rows apply. No other row applies to a finding whose delay is configured.
    /// </summary>
    /// <param name="open">The incidents of more important findings.</param>
    public bool Covers(Verdict finding, List<Incident> open)
    {
        var isSplit = open.Exists(one => one.IsFiringSplit);
        if (!isSplit && policy.HasConfiguredDuration(finding.Code))
            return false;
        return Table.Any(row =>
        {
            if (!row.Findings.Contains(finding.Code) || (row.By is Code.MultiplePrimaries) != isSplit)
                return false;
            var alert = open.Find(one => one.Code == row.By && one.Phase is IncidentPhase.Firing);
            return (row.By is null || alert is not null) && row.If(new(this, finding, alert, open));
        });
    }

    /// <summary>Checks whether a failing address may only be following a primary that has just appeared.</summary>
    bool AwaitsRouter() =>
        view.Primaries is [var primary]
        && view.At - AddressStatus.AppearedAt(primary) < Delays.Restart
        && !AddressFaults.FindBroken(view).Any(one => view.At - one.Report.FailingSince >= Delays.RouterMax);

    bool AreDiverged(EquatableArray<InstanceId> standbys) =>
        assessment.Of(Code.StandbyOnLosingBranch) is Detection.Present diverged
        && standbys.All(diverged.Verdict.Subjects.Contains);

    /// <summary>
    /// A standby that streams looks healthy, so no manager will rewind it. An operator that only rewinds primaries
    /// keeps sending readers to one with a replayed fence.
    /// </summary>
    bool MayBeRewound(InstanceId standby) =>
        view[standby] is not { State.Upstream.IsStreaming: true }
        && !(ReplayedFence.IsOn(view[standby]) && ReplayedFence.FindRebuildCommand(view, standby) is not null);

    /// <param name="By">The firing alert that covers; null if the condition alone does.</param>
    sealed record Cover(Code? By, Code[] Findings)
    {
        public Func<CoverCase, bool> If { get; init; } = _ => true;
    }

    /// <param name="Alert">The incident of <see cref="Cover.By"/>.</param>
    sealed record CoverCase(Story Story, Verdict Finding, Incident? Alert, List<Incident> Open);
}
