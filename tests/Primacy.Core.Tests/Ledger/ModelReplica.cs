using Primacy.Losses;
using Primacy.Saving;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// A replica of Primacy. The core makes every decision, and this stands for the files and the queries.
/// </summary>
sealed class ModelReplica(string name)
{
    int _directories;

    public string Name => name;

    public PolledLedger Service { get; } = new();

    public bool IsRunning { get; set; } = true;

    /// <summary>True while the budget has no room for an export.</summary>
    public bool IsFull { get; set; }

    /// <summary>The records below a position that it has observed on a primary, or recorded.</summary>
    public HashSet<ModelRecord> Seen { get; } = [];

    /// <summary>The state directory, with the records that can be read from each copy.</summary>
    public Dictionary<SavedCopy, ModelRecord[]> Files { get; } = [];

    /// <summary>Saves the first records of a server, of which only some may be readable.</summary>
    public void Record(ModelServer server, int records, int readable)
    {
        var saved = server.Wal[..records];
        var end = ModelServer.EndOf(records);
        var lastCommit = saved.FindLast(one => one.Kind is RecordKind.Commit)?.End ?? default;
        var wal = new SavedCopy(CopyKind.Wal, new(server.Name), $"{name}/{++_directories}", default)
        {
            System = Service.View.System,
            Timeline = server.Lineage.Timeline,
            Lineage = server.Lineage,
            To = end,
            LastCommit = readable < records ? end : lastCommit,
            ReachesEnd = records == server.Wal.Count && saved is [.., { Kind: RecordKind.Shutdown }],
            At = Service.Now,
        };
        Files[wal] = [.. saved[..readable]];
        Seen.UnionWith(saved);
    }

    /// <summary>Exports the commits of a fenced primary that the kept one lacks.</summary>
    public ModelRecord[] Export(ModelServer loser, ModelServer kept)
    {
        var commits = loser.Wal.Except(kept.Wal).Where(one => one.Kind is RecordKind.Commit).ToArray();
        var fork = ModelServer.EndOf(loser.Wal.Intersect(kept.Wal).Count());
        var export = new SavedCopy(CopyKind.Export, new(loser.Name), $"{name}/{++_directories}", fork)
        {
            System = Service.View.System,
            Timeline = loser.Lineage.Timeline,
            To = loser.End,
            ReachesEnd = true,
            Commits = commits.Length,
            Tables = [new("shop", "public.orders", commits.Length, 0, 0)],
            At = Service.Now,
        };
        return Files[export] = commits;
    }

    public void Poll(LedgerHistory history)
    {
        Service.Now = history.Now;
        Service.Poll([.. history.Describe()]);
        Seen.UnionWith(history.Primaries.Where(server => !server.IsCutOff).SelectMany(server => server.Wal));
        Synchronize();
        foreach (var wal in Files.Keys.Where(one => one.Kind is CopyKind.Wal).ToArray())
        {
            if (!history.Primaries.Any(server => server.Lineage == wal.Lineage))
                Process(wal);
        }
        Synchronize();
        if (history.Primaries.ToArray() is not [var primary])
            return;
        foreach (var (incident, _) in Service.Ledger.Entries.Where(one => !Service.Branches.IsLive(one.Loss)))
            Service.Apply(Service.Ledger.Update(incident.Key, loss => Ask(primary, loss, history)));
    }

    /// <summary>Deletes all that the budget may ever delete.</summary>
    public void DeleteForSpace()
    {
        foreach (var copy in Files.Keys.Where(one => !CopyPolicy.IsNeeded([one], Service.Ledger.Losses)).ToArray())
            Files.Remove(copy);
    }

    public SavedCopy Decode(SavedCopy wal, Lsn fork)
    {
        var commits = Array.FindAll(Files[wal], one => one.Kind is RecordKind.Commit && one.End > fork);
        var export = wal with
        {
            Kind = CopyKind.Export,
            Path = $"{wal.Path}/rows",
            From = fork,
            To = Lsn.Max(fork, ModelServer.EndOf(Files[wal].Length)),
            ReachesEnd = false,
            Commits = commits.Length,
            Tables = [new("shop", "public.orders", commits.Length, 0, 0)],
        };
        if (FindExport(wal) is { } former)
            Files.Remove(former);
        Files[export] = commits;
        return export;
    }

    static Loss Ask(ModelServer primary, Loss loss, LedgerHistory history)
    {
        var last = primary.Wal.Find(one => one.End == loss.Fork && one.Lineage.Timeline == loss.Timeline);
        loss = loss with
        {
            Branch = loss.Branch with
            {
                LowestSetting = history.LowestSetting,
                IsShutdownAtFork = last?.Kind is RecordKind.Shutdown,
            },
        };
        if (Array.Find(history.Servers, one => one.Name == loss.Instance.Name) is { Upstream: not null } former)
            loss = loss.WithRecoveryPoint(former.RecoveryPoint.Timeline, former.RecoveryPoint.At);
        return history.Operator.Merges.TryGetValue((loss.Fork, loss.Timeline), out var merge)
            ? loss.WithMerges([merge.Result])
            : loss;
    }

    SavedCopy? FindExport(SavedCopy wal) => Files.Keys.FirstOrDefault(one => one.Path == $"{wal.Path}/rows");

    void Synchronize() => Service.Apply(Service.Ledger.WithCopies([.. Files.Keys], Service.View, Service.Branches));

    void Process(SavedCopy wal)
    {
        var (losses, export) = (Service.Ledger.Losses, FindExport(wal));
        var facts = new SavingFacts(
            Service.View,
            Service.Branches,
            Service.Ledger,
            new(true, !IsFull, false, false),
            default
        );
        var state = export is null ? RecordingState.Surveyed : RecordingState.Decoded;
        var step = new RecordingPolicy(SavingState.Initial, facts).Decide(
            new(wal, state, default) { DecodedFor = export?.From }
        );
        if (step is RecordingStep.MarkSpare)
            Files.Remove(wal);
        else if (step is RecordingStep.Decode && CopyPolicy.FindFork(wal, losses, Service.View) is { } fork)
            Decode(wal, fork);
    }
}
