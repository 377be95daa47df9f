using Primacy.Incidents;
using Primacy.Monitoring;

namespace Primacy.Repair;

/// <summary>
/// Notifies the receivers of an incident of its repair: the approval, the moment when all servers are stopped, and the
/// end.
/// </summary>
/// <param name="find">Returns a stored incident by its key; null if it is unknown.</param>
/// <param name="send">Stores and delivers an event.</param>
internal sealed class RepairNotifier(
    SnapshotFeed feed,
    Func<string, Incident?> find,
    Action<IncidentEvent> send,
    TimeProvider time
)
{
    /// <summary>Sends a notification if the saved change of a run is worth one.</summary>
    public void Notify(RepairRun run)
    {
        if (RepairDescription.Of(run) is { } progress)
            Notify(run.Cluster, run.Incident, progress);
    }

    /// <summary>Sends a notification about an incident, if it is known.</summary>
    public void Notify(string cluster, string key, RepairProgress progress)
    {
        var open = feed.Newest.GetValueOrDefault(cluster)?.Incidents.FirstOrDefault(one => one.Key == key);
        if ((open ?? find(key)) is { } incident)
        {
            var kind =
                incident.Phase is IncidentPhase.Resolved ? IncidentEventKind.Resolved : IncidentEventKind.Changed;
            send(new IncidentEvent(kind, time.GetUtcNow(), incident with { Repair = progress }));
        }
    }
}

/// <summary>Describes the progress of a repair for notifications and pages.</summary>
internal static class RepairDescription
{
    /// <summary>Returns the progress; null between two steps, which are not worth a notification.</summary>
    public static RepairProgress? Of(RepairRun run) =>
        run switch
        {
            { State: RepairRunState.Verified } => new($"The repair is complete. {run.Outcome}", "No action is needed."),
            { State: not RepairRunState.Running } => new(
                $"The repair has ended without success. {run.Outcome}",
                "Check the current state of the cluster, and request a new plan."
            ),
            { Steps: [.., { Slug: "rejoin", State: RepairStepState.Begun }, _] } => new(
                $"{run.Loser} is stopped and is being made a standby of {run.Keep}.",
                "Wait for the result."
            ),
            { IsVerifying: true, Steps: [.., { Slug: "rejoin" } rejoin, _] } => new(
                $"The step {rejoin.Title} of {run.Loser} has ended. {rejoin.Outcome}",
                $"Wait until {run.Loser} streams from {run.Keep}."
            ),
            { IsVerifying: true } => new($"{run.Loser} is stopped.{run.FenceOutcomes}", Remaining(run)),
            _ when run.Steps.All(step => step.State is RepairStepState.Waiting) => new(
                $"{run.Actor.Name} {(run.IsAutomatic ? "started an automatic" : "approved a")} repair: keep {run.Keep}, stop {run.Loser}. Reason: {run.Reason}",
                "Wait for the result."
            ),
            _ => null,
        };

    static string Remaining(RepairRun run) =>
        string.Join(" ", run.RemainingWork) is { Length: > 0 } work
            ? work
            : $"Wait until {run.Loser} streams from {run.Keep}.";
}
