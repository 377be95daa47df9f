using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Messages;

namespace Primacy.Repair;

/// <summary>Notifies the receivers of an incident when a repair changes its state.</summary>
/// <param name="find">Returns a stored incident by its key; null if it is unknown.</param>
/// <param name="send">Stores and delivers an event.</param>
internal sealed class RepairNotifier(
    SnapshotFeed feed,
    Func<string, Incident?> find,
    Action<IncidentEvent> send,
    TimeProvider time
)
{
    /// <summary>The last event of each cluster, if it reports a fence and is delayed.</summary>
    readonly ConcurrentDictionary<string, IncidentEvent> _delayedFences = new();

    /// <summary>
    /// Reports the fence, a failure, and an approval that neither follows soon. An automatic repair was announced
    /// before, and the resolution of the incident reports the success.
    /// </summary>
    public void Notify(RepairRun run)
    {
        var isNew = run switch
        {
            { State: not RepairRunState.Running } => true,
            { Steps: [.., { Slug: "rejoin" } rejoin, _] } when rejoin.State is not RepairStepState.Waiting =>
                rejoin.State is RepairStepState.Begun && !run.WasFenced && FindExportAfterApprovedFence(run) is null,
            { IsVerifying: true } => true,
            _ => !run.IsAutomatic && run.Steps.All(step => step.State is RepairStepState.Waiting),
        };
        if (RepairDescription.Of(run) is not { } progress)
            return;
        if (isNew)
            Notify(run.Cluster, run.Incident, progress, isDelayed: progress.Phase is RepairPhase.Fencing);
        // It replaces the delayed approval. If the repair ends soon, one notification reports all three.
        else if (FindExportAfterApprovedFence(run) is { State: RepairStepState.Begun })
            Send(
                run.Cluster,
                run.Incident,
                progress with
                {
                    Next = $"See what remains: primacy plan {run.Cluster}",
                },
                isDelayed: true
            );
    }

    /// <summary>Sends a notification about an incident, if it is known.</summary>
    public void Notify(string cluster, string key, RepairProgress progress, bool isDelayed = false)
    {
        if (
            Send(cluster, key, progress, isDelayed) is
            { IsDelayed: true, Incident.Repair.Phase: RepairPhase.Fenced } fence
        )
            _delayedFences[cluster] = fence;
    }

    static RepairRunStep? FindExportAfterApprovedFence(RepairRun run) =>
        run is { IsAutomatic: false, WasFenced: false }
            ? run.Steps.SkipWhile(step => step.Slug is not "fence").FirstOrDefault(step => step.Slug is "count-rows")
            : null;

    IncidentEvent? Send(string cluster, string key, RepairProgress progress, bool isDelayed)
    {
        var snapshot = feed.Newest.GetValueOrDefault(cluster);
        var open = snapshot?.Incidents.FirstOrDefault(one => one.Key == key);
        if (open is not null)
            open = ReportedFence.Apply(open, feed.FencesOf(cluster), snapshot!.View);
        if ((open ?? find(key)) is not { } incident)
            return null;
        var kind = incident.Phase is IncidentPhase.Resolved ? IncidentEventKind.Resolved : IncidentEventKind.Changed;
        var now = time.GetUtcNow();
        incident = incident with { Repair = WithDelayedFence(incident, progress, now) };
        if (open is not null)
            incident = CurrentAdvice.Of(incident, snapshot!.View);
        var change = new IncidentEvent(kind, now, incident) { IsDelayed = isDelayed };
        send(change);
        return change;
    }

    /// <summary>Adds the report of a fence whose notification still waits, because the new one replaces it.</summary>
    RepairProgress WithDelayedFence(Incident incident, RepairProgress progress, DateTimeOffset now) =>
        _delayedFences.TryRemove(incident.Cluster, out var fence)
        && fence.Incident.Key == incident.Key
        && now - fence.At < Delays.Update
        && progress.Phase is not RepairPhase.Lifted
        && fence.Incident.Repair is { } report
            ? progress with
            {
                Summary = $"{progress.Summary} Before that: {report.Summary}",
            }
            : progress;
}

/// <summary>Describes the progress of a repair for notifications and pages.</summary>
internal static class RepairDescription
{
    /// <summary>Returns the progress; null after a success.</summary>
    public static RepairProgress? Of(RepairRun run) =>
        run switch
        {
            { State: RepairRunState.Verified } => null,
            { State: not RepairRunState.Running } => new(
                run.Outcome ?? "",
                run.IsRetriedOnFailure
                    ? "Check the cause. While the split lasts, Primacy tries again automatically, and notifies you if it gives up."
                    : $"Correct the cause, and retry: primacy plan {run.Cluster}",
                RepairPhase.Failed,
                $"{run.FailedStep?.Slug switch { "fence" => "Fence", "rejoin" => "Rejoin", _ => "Repair" }} failed.",
                run.IsRetriedOnFailure
            ),
            { FenceOutcomes: not "" } => new(
                $"{run.Loser} is fenced.{run.FenceOutcomes}",
                DescribeNext(run.IsVerifying ? run.RemainingWork : []),
                RepairPhase.Fenced,
                run.Loser,
                NextAfterMerge: run is { IsVerifying: true, LeavesMerge: true }
                    ? DescribeNext([.. run.RemainingWork.Skip(1)])
                    : null
            ),
            _ => new(
                $"{run.Actor.Name} approved a repair: keep {run.Keep}, stop {run.Loser}. Reason: {run.Reason}",
                DescribeNext([]),
                RepairPhase.Fencing,
                run.Loser
            ),
        };

    static string DescribeNext(EquatableArray<string> work) =>
        work.Count > 0 ? CommandText.Join(work) : "Wait for the repair";
}
