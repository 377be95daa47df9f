using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Topology;

namespace Primacy.Repair.Automation;

/// <summary>Combines the verdict on a cluster with its repair and its losses into one state.</summary>
internal sealed class ClusterStatusReader(
    RepairLog log,
    RepairWorkers automation,
    ServerLookup lookup,
    IncidentLookup incidents,
    LossRegistry losses,
    TimeProvider time
)
{
    /// <summary>The period during which the outcome of a repair is shown.</summary>
    static readonly TimeSpan RunKept = TimeSpan.FromHours(12);

    /// <summary>Returns the state, with the split that it is about and the repair of that split, if any.</summary>
    public (IncidentStatus Status, Incident? Split, RepairRun? Run) Read(ClusterSnapshot snapshot) =>
        Complete(snapshot, ReadIncidents(snapshot));

    /// <summary>Leaves out the outcome of a split that is over, whose queries would wait for a slow disk.</summary>
    public IncidentStatus ReadPresent(ClusterSnapshot snapshot) =>
        Complete(snapshot, snapshot.FindSplit() is null ? ReadWithoutSplit(snapshot) : ReadIncidents(snapshot)).Status;

    (IncidentStatus Status, Incident? Split, RepairRun? Run) Complete(
        ClusterSnapshot snapshot,
        (IncidentStatus Status, Incident? Split, RepairRun? Run) read
    )
    {
        var (status, split, run) = read;
        var awaited = AwaitedSteps.Find(snapshot, losses.Of(snapshot.Cluster));
        if (awaited is AwaitedStep.Start && split is null && snapshot.LeadingLoss is null)
            status = new("Primacy is still connecting to the members.", NextAction.None, "Wait a few seconds");
        status = status with { LeadingLoss = snapshot.LeadingLoss?.Verdict, Awaited = awaited };
        return (GuardDescription.AddTo(status, snapshot.View, snapshot.Assessment.Headline), split, run);
    }

    (IncidentStatus Status, Incident? Split, RepairRun? Run) ReadIncidents(ClusterSnapshot snapshot)
    {
        var (headline, open) = (snapshot.Assessment.Headline, snapshot.FindSplit());
        if (open is not null && automation.FindSuspension(snapshot.Cluster) is { } suspension)
            return (IncidentStatus.Of(open with { Repair = suspension }), open, null);
        try
        {
            var run = log.GetLatestRun(snapshot.Cluster);
            if (time.GetUtcNow() - run?.EndedAt > RunKept || (open is not null && open.Key != run?.Incident))
                run = null;
            var fencing = run is { IsFencing: true }
                ? new InstanceId(run.Loser)
                : automation.FindFencing(snapshot.Cluster);
            if (open is not null && headline.Split is not null && fencing is { } loser)
                return (IncidentStatus.WhileFencing(headline, loser), open, run);
            if (run is not null && run.Explains(headline))
                return (IncidentStatus.WhileRejoining(new(run.Loser)), open, run);
            if (FindSplit(snapshot, open ?? (run is null ? null : incidents(run.Incident)), run) is { } split)
            {
                split = losses
                    .LedgerOf(split.Cluster)
                    .WithMergesSoFar(split with { Repair = ProgressOf(snapshot, run) });
                return (WithOutcome(IncidentStatus.Of(split), split), split, run);
            }
        }
        // Pages and metrics report errors of the journal elsewhere.
        catch (JournalException) { }
        return ReadWithoutSplit(snapshot);
    }

    (IncidentStatus Status, Incident? Split, RepairRun? Run) ReadWithoutSplit(ClusterSnapshot snapshot)
    {
        var headline = snapshot.Assessment.Headline;
        var status = IncidentStatus.Of(snapshot.Cluster, headline, LossesOf(snapshot));
        // A split stays open while one of its primaries does not respond, and that one may be the one to keep.
        if (snapshot.FindSplit() is { Verdict.Recommendation: not PrimaryRecommendation.Keep })
            status = status with { DeferredLoss = null };
        return (MergedStandby.Apply(status, snapshot.View, headline, losses.Of(snapshot.Cluster)), null, null);
    }

    /// <summary>The warning after a merge shows before it is notified: a rewind may destroy the rest.</summary>
    EquatableArray<Incident> LossesOf(ClusterSnapshot snapshot) =>
        [
            .. losses.Of(snapshot.Cluster).Where(one => one is { Phase: IncidentPhase.Pending, Loss.IsMerged: true }),
            .. snapshot.ShownLosses,
        ];

    /// <summary>The rows of a split are no longer asked for once they are merged or dismissed.</summary>
    IncidentStatus WithOutcome(IncidentStatus status, Incident split)
    {
        var own = losses.Of(split.Cluster).Where(one => one.Loss?.Branch.Split == split.Key).ToArray();
        var open = own.Where(one => one.ResolvedAt is null).ToArray();
        if (status.Action is not NextAction.Recover || own is [])
            return status;
        // The count of the split is from its end, so after a partial merge only the loss has the right one.
        if (open is [{ Loss.Merges.Count: > 0 } merged])
            return IncidentStatus.Of(merged) with { IsContained = true };
        if (open.Any(one => one.Loss is { IsMerged: false }))
            return status;
        if (open is [.., var warning])
            return IncidentStatus.Of(warning) with { IsContained = true };
        return new($"One primary again. {own[^1].Verdict.Summary}", NextAction.None) { IsContained = true };
    }

    /// <summary>Another critical verdict hides a split. One that has just ended is not resolved yet.</summary>
    Incident? FindSplit(ClusterSnapshot snapshot, Incident? split, RepairRun? run) =>
        snapshot.Assessment.Headline switch
        {
            { Code: VerdictCode.MultiplePrimaries } => snapshot.FindSplit(),
            { Severity: Severity.Critical } => null,
            _ when split is { IsFiringSplit: true } && snapshot.Assessment.Of(split.Code) is Detection.Absent =>
                split.WithKept(snapshot.View) with
                {
                    Phase = IncidentPhase.Resolved,
                },
            _ when split is not null && run is not null && IsOutdated(snapshot, split, run) => null,
            _ => run is null ? null : split,
        };

    /// <summary>A later incident, failover or loss matters more than the outcome of a repair.</summary>
    bool IsOutdated(ClusterSnapshot snapshot, Incident split, RepairRun run)
    {
        if (split.ResolvedAt is null || run.State is RepairRunState.Running)
            return false;
        // A later split that has ended without a loss is only in the journal. That needs a query, so it comes last.
        return snapshot.Incidents.Any(one => IsLater(one.Since))
            || snapshot.View.Primaries.Any(one =>
                one.LastKnown is { RoleChanged: true } known && IsLater(known.RoleSince)
            )
            || snapshot.ShownLosses.Any(IsOtherLoss)
            || losses.Of(split.Cluster).Any(one => IsOtherLoss(one) && IsLater(one.Since))
            || log.HasLaterSplit(split);

        bool IsLater(DateTimeOffset at) => at > split.ResolvedAt && at > run.EndedAt;

        bool IsOtherLoss(Incident loss) => loss.Loss?.Branch.Split != split.Key;
    }

    RepairProgress? ProgressOf(ClusterSnapshot snapshot, RepairRun? run)
    {
        if (snapshot.Assessment.Headline.Code is VerdictCode.Healthy)
            return null;
        if (lookup.FindCluster(snapshot.Cluster) is { } cluster && run is not { State: RepairRunState.Running })
        {
            var status = automation.GetStatus(cluster);
            if (status is { State: AutomationState.Pending })
                return new(status.Summary, "", RepairPhase.Announced);
            if (status is { Objections: [{ Code: ObjectionCodes.RejoinWaits }] })
                return new(status.Summary, $"Wait. {status.Summary}", RepairPhase.Fenced);
            if (run is null && status is { NeedsPerson: true })
                return new(status.Summary, "", RepairPhase.Declined);
        }
        if (run is null || RepairDescription.Of(run) is not { } progress)
            return null;
        return progress with { Summary = run.FailedStep?.Outcome ?? progress.Summary };
    }
}
