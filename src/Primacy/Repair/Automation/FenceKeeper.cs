using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Repair.Fencing;
using Primacy.Rows.Reading;
using Primacy.Topology;

namespace Primacy.Repair.Automation;

/// <summary>
/// Owns the fences by SQL until they are gone: lifts those that have lost their reason, and tightens those that leak.
/// It finds them on the servers, so that it does not matter which process has set one, or where it was copied to.
/// </summary>
internal sealed class FenceKeeper(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairPolicy policy,
    RepairTools tools,
    SqlFence fence,
    ReservedSessions reserved,
    RepairLog log,
    TimeProvider time
)
{
    public const string ReopenAction = "repair.reopen";
    const string LeakAction = "repair.fence";

    /// <summary>Longer than the age of the details of a probe, which show the effect.</summary>
    static readonly TimeSpan Pause = TimeSpan.FromSeconds(6);

    /// <summary>Used by the loop of the service only.</summary>
    readonly Dictionary<RepairTarget, KeptFence> _fences = [];

    /// <summary>Completes when no change is in progress.</summary>
    public Task Idle => Task.WhenAll(_fences.Values.Select(kept => kept.Work));

    /// <summary>Evaluates the newest observations without waiting. Returns true while there is a fence.</summary>
    public bool Evaluate(CancellationToken stop)
    {
        HashSet<RepairTarget> seen = [];
        foreach (var snapshot in feed.Newest.Values)
        {
            foreach (var member in snapshot.View.Members)
            {
                if (member.State is not { } state || !FenceRelease.IsOwned(state))
                    continue;
                var server = RepairCaseFinder.TargetOnAnyTimeline(snapshot.View, member);
                seen.Add(server);
                if (policy.FindObjection(snapshot.Cluster) is null)
                    Evaluate(snapshot, member, server, stop);
            }
        }
        foreach (var gone in _fences.Where(one => !seen.Contains(one.Key) && one.Value.Work.IsCompleted).ToArray())
            _fences.Remove(gone.Key);
        reserved.ReleaseAllBut(IsPossiblyFenced, time);
        return seen.Count > 0;
    }

    /// <summary>Lifts the fence of a member, and moves the router to it if it is the only primary.</summary>
    /// <param name="opensAll">True to open its closed databases even if none has Primacy's mark.</param>
    public async Task<StepResult> LiftAsync(ClusterView view, Member member, bool opensAll, CancellationToken stop)
    {
        ObjectionCheck objection = () => policy.FindObjection(view.Cluster);
        var server = RepairCaseFinder.TargetOnAnyTimeline(view, member);
        if (await fence.LiftAsync(server, opensAll, objection, stop) is { } error)
            return StepResult.Failed(
                $"The fence of {member.Id} was not lifted: {error} {FenceDescription.ManualRemedy(member.State!)}"
            );
        var isOnlyOpen =
            member.State!.Role is ServerRole.Primary
            && view.Primaries.All(one => one.Id == member.Id || one.State!.IsFenced);
        var moved =
            isOnlyOpen && lookup.FindCluster(view.Cluster) is { Managers.Pcp: not null }
                ? $" {(await tools.Router!.PointToAsync(view, member.Id, objection, stop, awaitsSearch: false)).Outcome}"
                : "";
        return StepResult.Done($"The fence of {member.Id} is lifted.{moved}");
    }

    bool IsPossiblyFenced((string Host, int Port) address) =>
        feed
            .Newest.Values.SelectMany(snapshot => snapshot.View.Members)
            .Any(member =>
                (member.Instance.Host, member.Instance.Port) == address
                && member.State is null or { ClosedDatabases: not null }
            );

    void Evaluate(ClusterSnapshot snapshot, Member member, RepairTarget server, CancellationToken stop)
    {
        if (!_fences.TryGetValue(server, out var kept))
            _fences[server] = kept = new KeptFence(new FenceLeak(snapshot.View.At));
        if (!kept.Work.IsCompleted)
            return;
        if (FindReason(snapshot, member.Id) is { } reason)
        {
            if (kept.LiftedAt is { } at && time.GetElapsedTime(at) < Pause)
                return;
            var isRetry = kept.LiftedAt is not null;
            if (!isRetry)
                log.Write(snapshot, new(ReopenAction, $"Lifting the fence of {member.Id}. {reason}"));
            kept.LiftedAt = time.GetTimestamp();
            kept.Work = Task.Run(() => LiftAsync(snapshot, member, reason, isRetry, stop), stop);
            return;
        }
        (kept.Leak, var hasLeaked) = kept.Leak.After(snapshot.View, member);
        if (!hasLeaked || member.State is not { FenceSettings: not null, ClosedDatabases: null })
            return;
        if (kept.Outcome is null)
            log.Write(snapshot, new(LeakAction, $"Clients still commit on {member.Id}. Closing its databases."));
        kept.Work = Task.Run(() => TightenAsync(snapshot, server, kept, stop), stop);
    }

    string? FindReason(ClusterSnapshot snapshot, InstanceId instance)
    {
        var view = snapshot.View;
        // An operator may keep another primary than the quorum names, for as long as that one accepts writes.
        var isOverruled =
            log.GetLatestRun(snapshot.Cluster) is { IsAutomatic: false } run
            && (run.Incident, run.Loser) == (snapshot.FindSplit()?.Key, instance.Name)
            && view.Primaries.Any(one => one.Id.Name == run.Keep && !one.State!.IsFenced);
        return view[instance] is { } member ? FenceRelease.FindReason(view, member, isOverruled) : null;
    }

    async Task LiftAsync(ClusterSnapshot snapshot, Member member, string reason, bool isRetry, CancellationToken stop)
    {
        var result = await LiftAsync(snapshot.View, member, opensAll: false, stop);
        var isNotified = !result.IsDone || member.State!.Role is ServerRole.Primary;
        var next = result.IsDone ? "Check that clients can commit." : "Lift it by hand.";
        if (result.IsDone || !isRetry)
            log.Write(
                feed.NewestOf(snapshot),
                new(ReopenAction, $"{reason} {result.Outcome}", isNotified ? next : null)
            );
    }

    async Task TightenAsync(ClusterSnapshot snapshot, RepairTarget loser, KeptFence kept, CancellationToken stop)
    {
        ObjectionCheck objection = () => FindObjection(snapshot, loser);
        var result = await fence.TightenAsync(loser, objection, stop);
        var isUnavailable = result is FenceResult.Refused { IsUnavailable: true };
        if (isUnavailable && policy.GetMode(loser.Cluster) is RepairMode.Protect)
            result = await StopAsync(snapshot, loser, objection, stop) ?? result;
        var outcome = result is FenceResult.Refused refused ? refused.Reason : StepResult.Of(result).Outcome;
        var (next, phase) =
            result is FenceResult.Fenced
                ? ($"Review the plan: primacy plan {loser.Cluster}", default)
                : ("Stop these clients, or the server.", RepairPhase.Failed);
        var text = $"Clients have overridden the fence of {loser.Instance}. {outcome}";
        if (outcome != kept.Outcome)
            log.Write(feed.NewestOf(snapshot), new(LeakAction, text, next, phase, "Clients still commit there."));
        kept.Outcome = outcome;
    }

    /// <summary>Runs 'stopCommand' after the rows are exported; null if there is no such command.</summary>
    async Task<FenceResult?> StopAsync(
        ClusterSnapshot snapshot,
        RepairTarget loser,
        ObjectionCheck objection,
        CancellationToken stop
    )
    {
        if (
            tools.FindFence(CommandFence.Slug) is not { } command
            || await command.CheckAvailabilityAsync(loser, stop) is not ActionAvailability.Possible possible
            || FindOpen(snapshot.View) is not { } keep
        )
            return null;
        if (tools.Rows?.SaveAsync(loser, keep, long.MaxValue, isRepeated: true) is { } export)
            log.Write(snapshot, loser.Instance, await export.WaitAsync(stop));
        log.Write(snapshot, new(LeakAction, $"Stopping {loser.Instance}. {possible.Description}"));
        return await command.FenceAsync(new(loser, possible, objection), stop);
    }

    string? FindObjection(ClusterSnapshot snapshot, RepairTarget loser)
    {
        var view = feed.NewestOf(snapshot).View;
        return policy.FindObjection(loser.Cluster)
            ?? (
                view[loser.Instance]?.State is not { IsFenced: true } ? "Its fence was lifted."
                : FindOpen(view) is null ? "No other primary accepts writes."
                : null
            );
    }

    static RepairTarget? FindOpen(ClusterView view) =>
        view.Primaries.FirstOrDefault(one => !one.State!.IsFenced) is { } open
            ? RepairCaseFinder.Target(view, open)
            : null;

    sealed class KeptFence(FenceLeak leak)
    {
        public FenceLeak Leak { get; set; } = leak;

        public Task Work { get; set; } = Task.CompletedTask;

        /// <summary>Timestamp of the last attempt to lift it; null if there was none.</summary>
        public long? LiftedAt { get; set; }

        /// <summary>The last recorded result of tightening it; null if it has not leaked.</summary>
        public string? Outcome { get; set; }
    }
}
