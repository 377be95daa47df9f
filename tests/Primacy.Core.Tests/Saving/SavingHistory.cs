using Primacy.Ledger;
using Primacy.Losses;
using Xunit;

namespace Primacy.Saving;

/// <summary>
/// Lags, failovers, splits, restores and reverts that are drawn from a seed, while the service restarts, its jobs fail
/// and its disk fills up. A failure begins with the number of its rule in docs/design/saving.md.
/// </summary>
sealed class SavingHistory(int seed)
{
    const int Events = 5;

    readonly Random _random = new(seed);
    readonly HashSet<ModelRecord> _merged = [];

    /// <summary>The records that a hook or a standby has had after they were lost.</summary>
    readonly HashSet<ModelRecord> _offered = [];
    ModelExecutor _executor = null!;
    uint _timeline = 1;
    int _records;
    bool _hasFaults;

    public ModelServer[] Servers { get; } = [new("a") { IsPrimary = true }, new("b"), new("c")];

    public PolledLedger Service { get; } = new();

    public ModelDisk Disk => field ??= new(this);

    public Dictionary<(string Member, Lineage? Branch), ModelRecord[]> KeptByHooks { get; } = [];

    public List<string> Log { get; } = [$"Seed {seed}"];

    ModelServer Primary => Servers.Single(one => one is { IsPrimary: true, IsRunning: true });

    public void Run()
    {
        _executor = new(this);
        Rejoin();
        for (var number = 0; number < Events; number++)
        {
            _hasFaults = true;
            Pick<Action>(Lag, FailOver, Split, Restore, Revert, Revert)();
            Rejoin();
            Calm();
            CheckSettled();
            if (OneIn(2))
                Merge();
        }
    }

    public bool IsUnlucky(int cases) => _hasFaults && OneIn(cases);

    /// <summary>Each commit of WAL that is given up must be on a server, in another copy, or merged.</summary>
    public void CheckRelease(ModelEntry entry)
    {
        var elsewhere = Servers
            .SelectMany(one => one.Wal)
            .Concat(Disk.Entries.Where(one => one != entry && one.HasWal).SelectMany(one => one.Records))
            .Concat(Disk.Entries.SelectMany(one => one.Rows))
            .Concat(_merged);
        var only = entry.Records.Except(elsewhere).FirstOrDefault(one => one.Kind is RecordKind.Commit);
        Require(only is null, "1: the only copy is released", (entry.Path, only));
    }

    public void Require(bool holds, string rule, object? subject)
    {
        if (holds)
            return;
        var losses = Service.Ledger.Entries.Select(one =>
            $"{one.Loss.Label} after {one.Loss.Fork}: {one.Incident.Verdict.Summary}"
        );
        var files = Disk
            .Entries.Where(one => one.HasWal)
            .Select(one => $"{one.Path} [{one.Wal.Lineage}] to {one.Wal.To} is {one.Recording.State}");
        Assert.Fail($"Rule {rule}: {subject}\n{string.Join('\n', [string.Join(", ", Log), .. losses, .. files])}");
    }

    void CheckSettled()
    {
        var unfinished = Disk.Entries.Find(one => one is { HasWal: true, Recording.State: RecordingState.Streaming });
        Require(unfinished is null, "3: a recording is never ended", unfinished?.Path);
        var advised = Service
            .Ledger.Losses.Where(one => one.Outcome is null)
            .SelectMany(one => FindAdvised(one)?.Rows ?? [])
            .ToList();
        var saved = Disk.Entries.SelectMany(one => one.HasWal ? one.Records : one.Rows).Concat(_offered);
        var missing = saved
            .Except([.. Primary.Wal, .. _merged, .. advised])
            .FirstOrDefault(one => one.Kind is RecordKind.Commit);
        Require(missing is null, "2: a commit does not come back", missing);
        var doubled = advised.Concat(Primary.Wal).GroupBy(one => one).FirstOrDefault(same => same.Count() > 1);
        Require(doubled is null, "2: a commit comes back twice", doubled?.Key);
        Require(
            !_executor.State.IsAnyRunning(job => job is SavingJob.Record or SavingJob.Retain or SavingJob.KeepSegment),
            "5: a stream or a slot stays",
            null
        );
    }

    ModelEntry? FindAdvised(Loss loss) => Disk.Entries.Find(one => one.Path == loss.LocalExport?.Path);

    void Merge()
    {
        foreach (var (incident, loss) in Service.Ledger.Entries.Where(one => one.Loss.Outcome is null))
        {
            if (FindAdvised(loss) is not { Export: { } export } entry)
                continue;
            Log.Add("merge");
            _merged.UnionWith(entry.Rows);
            var result = new LossMerge("shop", Service.Now, export.Commits, 0, export.Commits, $"{export.To}");
            Service.Apply(Service.Ledger.Update(incident.Key, one => one.WithMerges([result])));
        }
    }

    void Lag()
    {
        foreach (var server in Servers.Where(_ => !OneIn(3)))
            server.Upstream = null;
        Work();
    }

    void FailOver()
    {
        Log.Add("failover");
        Lag();
        Crash(Primary, hasHook: OneIn(2));
        Promote(Servers.Where(one => one.IsRunning).MaxBy(one => one.Wal.Count)!);
    }

    void Split()
    {
        Log.Add("split");
        Promote(Pick(Array.FindAll(Servers, one => !one.IsPrimary)));
        Work();
        Tick(8);
        Work();
        Crash(Pick(Array.FindAll(Servers, one => one.IsPrimary)), hasHook: OneIn(2));
    }

    void Restore()
    {
        Log.Add("restore");
        Promote(StartSnapshot());
    }

    /// <summary>The standbys are cloned only after a while, as the alert asks.</summary>
    void Revert()
    {
        Log.Add("revert");
        var server = StartSnapshot();
        _offered.UnionWith(Servers.Where(one => one.Wal.Count > server.Wal.Count + 1).SelectMany(one => one.Wal));
        // The first answer is then beyond the fork.
        if (OneIn(2))
            Write(server, RecordKind.Commit);
        Tick(2);
        Work();
        Calm();
    }

    /// <summary>Lets the primary work, and then replaces its data by a copy from before.</summary>
    ModelServer StartSnapshot()
    {
        var (server, snapshot) = (Primary, Primary.Wal.Count);
        if (OneIn(2))
            Work();
        Lag();
        Crash(server, hasHook: false);
        server.Wal.RemoveRange(snapshot, server.Wal.Count - snapshot);
        server.Start(Service.Now);
        return server;
    }

    void Crash(ModelServer server, bool hasHook)
    {
        server.IsRunning = false;
        foreach (var standby in Servers.Where(one => one.Upstream == server))
            standby.Upstream = null;
        if (hasHook)
            _offered.UnionWith(KeptByHooks[(server.Name, server.Lineage)] = [.. server.Wal]);
        Tick(2);
    }

    void Promote(ModelServer server)
    {
        server.Promote(++_timeline);
        Write(server, RecordKind.Vacuum);
        Tick(2);
    }

    void Work()
    {
        for (var count = _random.Next(3, 7); count > 0; count--)
        {
            foreach (var server in Servers.Where(one => one is { IsPrimary: true, IsRunning: true }))
                Write(server, OneIn(4) ? RecordKind.Vacuum : RecordKind.Commit);
            Tick(1);
        }
    }

    void Write(ModelServer server, RecordKind kind)
    {
        var record = new ModelRecord(++_records, kind, server.Lineage, ModelServer.EndOf(server.Wal.Count + 1));
        foreach (var one in Servers.Where(one => one == server || one.Upstream == server))
            one.Wal.Add(record);
    }

    void Rejoin()
    {
        foreach (var server in Servers.Where(one => one != Primary))
            server.Follow(Primary, Service.Now);
        Write(Primary, RecordKind.Vacuum);
        Tick(16);
    }

    /// <summary>Ends the faults, and lets all pauses and time limits pass.</summary>
    void Calm()
    {
        (_hasFaults, Disk.IsFull) = (false, false);
        for (var round = 0; round < 3; round++)
        {
            Service.Now += TimeSpan.FromMinutes(6);
            Tick(16);
        }
    }

    void Tick(int count)
    {
        for (; count > 0; count--)
        {
            Service.Now += TimeSpan.FromSeconds(0.5);
            _executor.Step(Service.Poll([.. Servers.SelectMany(server => server.Describe(isSynchronous: false))]));
            Require(Disk.Used <= ModelDisk.Budget, "4: the budget is exceeded", Disk.Used);
            Disk.IsFull ^= IsUnlucky(Disk.IsFull ? 4 : 25);
            if (!IsUnlucky(20))
                continue;
            Log.Add("restart");
            Service.Restart();
            _executor = new(this);
        }
    }

    bool OneIn(int cases) => _random.Next(cases) == 0;

    T Pick<T>(params T[] choices) => choices[_random.Next(choices.Length)];
}
