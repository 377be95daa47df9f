using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>The commands of people and hooks in a <see cref="LedgerHistory"/>, and what they have achieved.</summary>
sealed class ModelOperator(LedgerHistory history)
{
    /// <summary>The exports on the hosts of members, by their path.</summary>
    public Dictionary<string, (Lsn End, ModelRecord[] Commits)> Rescues { get; } = [];

    /// <summary>The history of each branch that a rescue has reported.</summary>
    public Dictionary<(Lsn?, TimelineId?), Lineage> Reported { get; } = [];

    /// <summary>What the primary notes about merges, and the commits that each has applied.</summary>
    public Dictionary<(Lsn?, TimelineId?), (LossMerge Result, ModelRecord[] Commits)> Merges { get; } = [];

    /// <summary>The losses as they were when a person dismissed them.</summary>
    public List<Loss> Accepted { get; } = [];

    /// <summary>Stops a member before its rewind, exports its own commits, and reports that to one replica.</summary>
    public void Rescue(ModelServer server, ModelReplica replica)
    {
        server.IsRunning = false;
        history.Poll();
        var commits = server.Wal.Except(history.Primary.Wal).Where(one => one.Kind is RecordKind.Commit).ToArray();
        var (path, view) = ($"{server.Name}/{Rescues.Count}", replica.Service.View);
        var fork = server.Lineage.FindFork(history.Primary.Lineage);
        var report = new Loss(new("host"), new(history.Primary.Name), server.Lineage.Timeline, fork)
        {
            Branch = new() { System = view.System },
            Readings = [TestReadings.Export(commits.Length, reachesEnd: true)],
            Copies = new() { Exports = commits is [] ? [] : [new(server.Name, path, commits.Length, [])] },
        };
        if (!replica.IsRunning || !replica.Service.Ledger.Admits(report, view))
            return;
        history.Log.AddRange("rescue", $"{server.Name} reports {commits.Length} after {fork} to {replica.Name}");
        Reported[(fork, report.Timeline)] = server.Lineage;
        Rescues[path] = (server.End, commits);
        history.Saved.UnionWith(commits);
        replica.Seen.UnionWith(commits);
        if (Accepted.RemoveAll(one => one.IsSameBranch(report) && commits.Length > (one.Count.Commits ?? 0)) > 0)
            history.Log.Add("more commits than dismissed");
        replica.Service.Apply(replica.Service.Ledger.AddRescue(report, view));
    }

    public void Dismiss(ModelReplica replica)
    {
        var firing = replica.Service.Ledger.Entries.Where(one => one.Incident.Phase is IncidentPhase.Firing).ToArray();
        if (firing is [] || !replica.IsRunning)
            return;
        var (incident, loss) = history.Pick(firing);
        history.Log.AddRange("dismissal", $"{replica.Name} dismisses {loss.Branch.Lineage} after {loss.Fork}");
        Accepted.Add(loss);
        replica.Service.Apply(replica.Service.Ledger.Dismiss(incident.Key, "Dismissed."));
    }

    /// <summary>Follows the advice of one loss.</summary>
    public void Recover(ModelReplica replica)
    {
        var open = replica
            .Service.Ledger.Losses.Where(one => one.Outcome is null)
            .Where(one => one.FindSource() is LossSource.Service or LossSource.Host)
            .ToArray();
        if (open is [])
            return;
        var loss = history.Pick(open);
        if (loss.FindSource() is LossSource.Host && loss.Export is { Path: var path })
        {
            Merge(loss, Rescues[path].End, Rescues[path].Commits);
            return;
        }
        if (loss is { Fork: { } fork } && loss.FindUnexportedWal() is { Replica: null } wal)
            replica.Decode(replica.Files.Keys.Single(one => one.Path == wal.Path), fork);
        if (CopyPolicy.Recommend([.. replica.Files.Keys], [loss], isSplit: false) is [var export])
            Merge(loss, export.To, replica.Files[export]);
    }

    public void Undo()
    {
        if (Merges.Count == 0)
            return;
        history.Log.Add("undo");
        var (branch, (result, commits)) = Merges.Last();
        // Their copies may have been deleted after the merge.
        history.Saved.ExceptWith(commits);
        Merges[branch] = (result with { Carried = 0, Held = result.Exported }, []);
    }

    void Merge(Loss loss, Lsn? end, ModelRecord[] commits)
    {
        history.Log.AddRange("merge", $"{commits.Length} of {loss.Branch.Lineage} up to {end} are merged");
        LedgerChecks.CheckScript(history, commits);
        var (branch, count) = ((loss.Fork, loss.Timeline), commits.Length);
        if (!(Merges.GetValueOrDefault(branch).Result?.Exported > count))
            Merges[branch] = (new("shop", history.Now, count, 0, count, $"{end}"), commits);
    }
}
