using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;

namespace Primacy.Repair.Automation;

/// <summary>Combines the verdict on a cluster with its repair into one state.</summary>
internal sealed class ClusterStatusReader(
    RepairLog log,
    RepairWorkers automation,
    ServerLookup lookup,
    IncidentLookup incidents,
    TimeProvider time
)
{
    /// <summary>The period during which the outcome of a repair is shown.</summary>
    static readonly TimeSpan RunKept = TimeSpan.FromHours(12);

    /// <summary>Returns the state, with the split that it is about and the repair of that split, if any.</summary>
    public (IncidentStatus Status, Incident? Split, RepairRun? Run) Read(ClusterSnapshot snapshot)
    {
        var (headline, open) = (snapshot.Assessment.Headline, snapshot.FindSplit());
        try
        {
            var run = log.GetLatestRun(snapshot.Cluster);
            if (time.GetUtcNow() - run?.EndedAt > RunKept || (open is not null && open.Key != run?.Incident))
                run = null;
            if (open is not null && headline.Split is not null && automation.FindFencing(snapshot.Cluster) is { } loser)
                return (IncidentStatus.WhileFencing(headline, loser), open, run);
            if (FindSplit(snapshot, open ?? (run is null ? null : incidents(run.Incident)), run) is { } split)
                return (IncidentStatus.Of(split with { Repair = ProgressOf(snapshot, run) }), split, run);
        }
        // Pages and metrics report errors of the journal elsewhere.
        catch (JournalException) { }
        return (IncidentStatus.Of(snapshot.Cluster, headline), null, null);
    }

    /// <summary>Another critical verdict hides a split. One that has just ended is not resolved yet.</summary>
    static Incident? FindSplit(ClusterSnapshot snapshot, Incident? split, RepairRun? run) =>
        snapshot.Assessment.Headline switch
        {
            { Code: VerdictCode.MultiplePrimaries } => snapshot.FindSplit(),
            { Severity: Severity.Critical } => null,
            _ when split is { IsFiringSplit: true } && snapshot.Assessment.Of(split.Code) is Detection.Absent =>
                split.WithKept(snapshot.View) with
                {
                    Phase = IncidentPhase.Resolved,
                },
            _ => run is null ? null : split,
        };

    RepairProgress? ProgressOf(ClusterSnapshot snapshot, RepairRun? run)
    {
        if (snapshot.Assessment.Headline.Code is VerdictCode.Healthy)
            return null;
        if (
            lookup.FindCluster(snapshot.Cluster) is { } cluster
            && run is not { State: RepairRunState.Running }
            && automation.GetStatus(cluster) is { State: AutomationState.Pending } pending
        )
            return new(pending.Summary, "", RepairPhase.Announced);
        if (run is null || RepairDescription.Of(run) is not { } progress)
            return null;
        return progress with { Summary = run.FailedStep?.Outcome ?? progress.Summary };
    }
}
