using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications.Muting;

namespace Primacy.Repair.Automation;

/// <summary>Collects the circumstances that <see cref="RepairGate"/> needs. It decides and starts nothing.</summary>
internal sealed class RepairContextReader(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairPolicy policy,
    RepairLog log,
    ActiveMutes mutes,
    RepairTimeouts timeouts,
    TimeProvider time
)
{
    static readonly TimeSpan RecentTime = TimeSpan.FromMinutes(10);

    /// <summary>Reads the configuration and the runs of a cluster, which is enough for its status.</summary>
    public RepairContext ReadRuns(string cluster) =>
        policy.ReadContext(cluster) with
        {
            LastRun = FindLastRun(cluster),
            Running = RunningPlan.Of(log.GetLatestRun(cluster)),
        };

    public RepairContext Read(ClusterSnapshot snapshot) => Read(snapshot, snapshot.FindSplit());

    /// <summary>Asks the gate with the newest poll and instructions whether an effect may go on.</summary>
    /// <param name="origin">The poll in which it began. A veto still counts after its incident has ended.</param>
    public ObjectionCheck CreateCheck(RepairEffect effect, ClusterSnapshot origin) =>
        () =>
        {
            var newest = feed.NewestOf(origin);
            return RepairGate
                .Recheck(effect, Read(newest, newest.FindSplit() ?? origin.FindSplit()), newest.View)
                ?.Reason;
        };

    RepairContext Read(ClusterSnapshot snapshot, Incident? incident)
    {
        var (cluster, now) = (snapshot.Cluster, time.GetUtcNow());
        var instructions = log.InstructionsFor(cluster);
        var windows = mutes.Mutes.Recurring.Select(one => one.Newest(now)).Concat(mutes.Mutes.Windows);
        return ReadRuns(cluster) with
        {
            Pods = lookup.FindPodStates(cluster),
            IsViewOutdated = timeouts.IsOutdated(snapshot.View, now),
            IsInMaintenance = windows.Any(one => one?.Cluster == cluster && one.PhaseAt(now) is MutePhase.Active),
            Incident = incident?.Key,
            VetoedBy = instructions.VetoedIncident == incident?.Key ? instructions.VetoedBy : null,
            LastVeto = instructions is { VetoedIncident: { } vetoed, VetoedBy: { } by }
                ? new(vetoed, by, instructions.Vetoes)
                : null,
            Approved = ApprovedRepair.Of(log.GetLatestRun(cluster), incident?.Key),
            IsMuted = incident is not null && mutes.FindMute(incident, now) is not null,
            Order = instructions.Order,
            Gaps = instructions.Gaps,
            OtherCluster = FindBusyClusters(now).FirstOrDefault(name => name != cluster),
        };
    }

    IEnumerable<string> FindBusyClusters(DateTimeOffset now) =>
        feed
            .Newest.Values.Where(one => one.FindSplit() is { } split && !IsContained(one, split, now))
            .Select(one => one.Cluster)
            .Concat(
                log.Running.Where(run => !run.IsVerifying || now - run.StartedAt < RecentTime)
                    .Select(run => run.Cluster)
            );

    /// <summary>
    /// An old split whose loser is fenced or powered off only waits for an operator, and is not a sign of a faulty
    /// network.
    /// </summary>
    static bool IsContained(ClusterSnapshot snapshot, Incident split, DateTimeOffset now) =>
        now - split.Since > RecentTime && snapshot.View.Primaries.Count(one => one.State is { IsFenced: false }) <= 1;

    AutomaticRun? FindLastRun(string cluster)
    {
        var run = log.GetLatestRun(cluster);
        if (run is { IsAutomatic: false })
            run = log.GetLatestAutomaticRun(cluster);
        var rearmedAfter = log.InstructionsFor(cluster).RearmedAfter;
        if (run is null || run.Id == rearmedAfter)
            return null;
        return AutomaticRun.Of(run, log.GetAutomaticRunsBefore(run).TakeWhile(one => one.Id != rearmedAfter));
    }
}
