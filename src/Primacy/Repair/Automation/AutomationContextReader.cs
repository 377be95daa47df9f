using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications.Muting;

namespace Primacy.Repair.Automation;

/// <summary>Collects the circumstances that <see cref="AutomationPolicy"/> needs from the other services.</summary>
internal sealed class AutomationContextReader(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairCoordinator repairs,
    RepairLog log,
    ActiveMutes mutes,
    TimeProvider time
)
{
    static readonly TimeSpan RecentTime = TimeSpan.FromMinutes(10);

    public AutomationContext Read(Incident incident)
    {
        var (cluster, now) = (incident.Cluster, time.GetUtcNow());
        var instructions = log.InstructionsFor(cluster);
        var windows = mutes.Mutes.Recurring.Select(one => one.Newest(now)).Concat(mutes.Mutes.Windows);
        var busy = feed
            .Newest.Values.Where(one => one.FindSplit() is { } split && !IsContained(one, split, now))
            .Select(one => one.Cluster)
            .Concat(
                repairs
                    .Running.Where(run => !run.IsVerifying || now - run.StartedAt < RecentTime)
                    .Select(run => run.Cluster)
            );
        return new AutomationContext(repairs.Policy.GetMode(cluster), lookup.OptionsOf(cluster))
        {
            LastRun = FindLastRun(cluster),
            Managers = lookup.ManagersOf(cluster),
            VetoedBy = instructions.VetoedIncident == incident.Key ? instructions.VetoedBy : null,
            IsInMaintenance = windows.Any(one => one?.Cluster == cluster && one.PhaseAt(now) is MutePhase.Active),
            IsMuted = mutes.FindMute(incident, now) is not null,
            OtherCluster = busy.FirstOrDefault(name => name != cluster),
            Prohibition = repairs.Policy.FindObjection(cluster) ?? FindApproval(incident),
        };
    }

    string? FindApproval(Incident incident) =>
        repairs.GetLatestRun(incident.Cluster) is { IsAutomatic: false } run && run.Incident == incident.Key
            ? $"{run.Actor.Name} has approved a repair of this incident."
            : null;

    /// <summary>
    /// A split whose loser was fenced long ago only waits for an operator, and says nothing about the network.
    /// </summary>
    static bool IsContained(ClusterSnapshot snapshot, Incident split, DateTimeOffset now) =>
        now - split.Since > RecentTime
        && snapshot.View.Primaries.Count > 1
        && snapshot.View.Primaries.Count(one => !one.State!.IsFenced) <= 1;

    /// <inheritdoc cref="AutomationContext.LastRun"/>
    public AutomaticRun? FindLastRun(string cluster)
    {
        var run = repairs.GetLatestRun(cluster);
        if (run is { IsAutomatic: false })
            run = log.GetLatestAutomaticRun(cluster);
        return run is not null && run.Id != log.InstructionsFor(cluster).RearmedAfter
            ? new AutomaticRun(run.Incident, run.StartedAt, run.HasFailedStep)
            : null;
    }
}
