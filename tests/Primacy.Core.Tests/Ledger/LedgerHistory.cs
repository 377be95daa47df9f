using Primacy.Losses;
using Primacy.Scenarios;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// A chain of failovers, splits, fences and restores that is drawn from a seed, and watched by two replicas. The model
/// knows every acknowledged commit, and <see cref="LedgerChecks"/> compares the ledgers with it.
/// </summary>
sealed class LedgerHistory(int seed)
{
    const int Events = 6;

    readonly Random _random = new(seed);
    uint _timeline = 1;
    bool _isComparing;

    public ModelServer[] Servers { get; } = [new("a") { IsPrimary = true }, new("b"), new("c")];

    /// <summary>The first one that runs is the leader, which records.</summary>
    public ModelReplica[] Replicas { get; } = [new("r1"), new("r2")];

    public DateTimeOffset Now { get; private set; } = PollingSequence.Noon;

    public List<ModelRecord> Written { get; } = [];

    /// <summary>The commits that were readable in some recording.</summary>
    public HashSet<ModelRecord> Saved { get; } = [];

    public ModelOperator Operator => field ??= new(this);

    /// <summary>With <see cref="CommitSetting.Local"/>, the clients' role does not wait for standbys.</summary>
    public CommitSetting LowestSetting => seed % 12 == 0 ? CommitSetting.Local : CommitSetting.Remote;

    public List<string> Log { get; } = [$"Seed {seed}"];

    public IEnumerable<ModelServer> Primaries => Servers.Where(one => one is { IsPrimary: true, IsRunning: true });

    public ModelServer Primary => Primaries.Single();

    bool IsSynchronous => seed % 4 == 0;

    bool CommitsWait => IsSynchronous && LowestSetting is CommitSetting.Remote;

    public void Run()
    {
        Settle();
        for (var number = 0; number < Events; number++)
        {
            _random.Shuffle(Replicas);
            Replicas[0].IsFull = OneIn(4);
            Pick<Action>(
                SwitchOver,
                CrashIdle,
                FailOver,
                FailOver,
                FailBack,
                Restore,
                Snapshot,
                Split,
                Split,
                Fence,
                Outage
            )();
            if (OneIn(2))
                RescueBeforeRewinds();
            Settle();
            LedgerChecks.CheckSettled(this);
            while (OneIn(2))
                Operate(
                    Pick<Action<ModelReplica>>(
                        Operator.Recover,
                        Operator.Recover,
                        Operator.Dismiss,
                        _ => Operator.Undo(),
                        one => one.DeleteForSpace()
                    )
                );
        }
        for (var number = 0; number < Events; number++)
            Operate(Operator.Recover);
    }

    /// <summary>Returns what the servers respond, as lines of a scenario.</summary>
    public IEnumerable<string> Describe() =>
        [
            .. Servers.SelectMany(server => server.Describe(IsSynchronous)),
            .. from one in Primaries
            from other in Primaries
            where _isComparing && one.Lineage.Timeline < other.Lineage.Timeline
            select one.CompareWith(other),
        ];

    void SwitchOver() => WithoutLoss("switchover", RecordKind.Shutdown);

    void CrashIdle() => WithoutLoss("lossless crash", RecordKind.Vacuum);

    /// <summary>A clone leaves no proof after an asynchronous crash, so that one warning is right.</summary>
    void WithoutLoss(string name, RecordKind last)
    {
        var (former, isCloned) = (Primary, OneIn(3));
        var before = Replicas[0].Service.Notified.Count;
        Log.Add(name);
        Write(former, last);
        former.IsRunning = false;
        Promote(Standby());
        former.Follow(Primary, Now, isCloned);
        Settle();
        var isProven = last is RecordKind.Shutdown || !isCloned || CommitsWait;
        // A dismissed loss opens again at any time at which the budget allows counting its commits.
        var sent = Replicas[0]
            .Service.Notified[before..]
            .FindAll(one => !Operator.Accepted.Exists(loss => one.Incident.Loss!.IsSameBranch(loss)));
        LedgerChecks.CheckHarmless(this, sent, isProven);
    }

    void FailOver()
    {
        Log.Add("failover");
        Crash(Primary);
        Promote(Standby());
    }

    /// <summary>
    /// The former primary replaces its successor: as it was, or promoted to the same timeline number.
    /// </summary>
    void FailBack()
    {
        var former = Primary;
        FailOver();
        Work(Primary);
        Wait();
        var successor = Primary;
        Crash(successor);
        former.Start(Now);
        Log.Add("fail-back");
        if (OneIn(2) && former.End != successor.Lineage.Switches[^1].At)
            Promote(former, isRepeated: true);
        Work(former);
    }

    void Restore()
    {
        Log.Add("restore");
        var (server, backup) = (Primary, Primary.Wal.Count);
        Write(server, RecordKind.Commit);
        Poll();
        Crash(server);
        server.Wal.RemoveRange(backup, server.Wal.Count - backup);
        server.Start(Now);
        Promote(server);
    }

    /// <summary>The primary commits behind a partition, and returns as a snapshot from the fork or before it.</summary>
    void Snapshot()
    {
        Log.Add("snapshot");
        var (former, snapshot) = (Primary, Primary.Wal.Count);
        Work(former);
        former.IsCutOff = true;
        Array.ForEach(Servers, one => one.Upstream = null);
        Work(former);
        Wait();
        (former.IsCutOff, former.IsRunning) = (false, false);
        Promote(Standby());
        former.Wal.RemoveRange(snapshot, former.Wal.Count - snapshot);
    }

    /// <summary>A loser is fenced, counted and exported. A restart may remove the fence before it is stopped.</summary>
    void Fence()
    {
        Log.Add("fence");
        _isComparing = true;
        Promote(Standby());
        Array.ForEach([.. Primaries], Work);
        var loser = Pick([.. Primaries]);
        loser.IsFenced = true;
        Wait();
        if (!Replicas[0].IsFull)
            Saved.UnionWith(Replicas[0].Export(loser, Primaries.Single(one => one != loser)));
        if (OneIn(3))
        {
            Log.Add("lost fence");
            _isComparing = OneIn(2);
            loser.Start(Now);
            Work(loser);
            Crash(loser);
        }
        loser.IsRunning = false;
        Log.Add($"{loser.Name} is stopped at {loser.End}");
    }

    /// <summary>The reports arrive at once, or after a person has dismissed a loss.</summary>
    void RescueBeforeRewinds()
    {
        if (OneIn(2))
        {
            Wait();
            Operator.Dismiss(Pick(Replicas));
        }
        foreach (var server in Servers.Where(one => one.Wal.Except(Primary.Wal).Any() && !OneIn(4)))
        {
            Operator.Rescue(server, Pick(Replicas));
            server.Follow(Primary, Now);
        }
    }

    void Split()
    {
        Log.Add("split");
        _isComparing = OneIn(2);
        Promote(Standby());
        var (third, side) = (Standby(), Pick([.. Primaries]));
        third.Follow(side, Now);
        WorkOnAll();
        if (OneIn(3))
        {
            Log.Add("failover in a split");
            Crash(side);
            Promote(third);
            Wait();
            LedgerChecks.CheckAlerts(this, side.Wal.Except(third.Wal));
        }
        else if (OneIn(2))
        {
            Log.Add("three primaries");
            Promote(third);
        }
        WorkOnAll();
        while (Primaries.Count() > 1)
            Crash(Pick([.. Primaries]));

        void WorkOnAll() => Array.ForEach([.. Primaries], Work);
    }

    void Outage()
    {
        var stopped = Replicas[.._random.Next(1, 3)];
        Log.Add($"outage of {stopped.Length}");
        Array.ForEach(stopped, replica => replica.IsRunning = false);
        for (var count = _random.Next(1, 4); count > 0; count--)
        {
            Pick<Action>(SwitchOver, FailOver, FailOver, Restore)();
            Settle();
        }
        foreach (var replica in stopped)
        {
            replica.Service.Restart();
            replica.IsRunning = true;
        }
    }

    void Operate(Action<ModelReplica> command)
    {
        var before = Log.Count;
        command(Pick(Replicas));
        if (Log.Count == before)
            return;
        Wait();
        LedgerChecks.CheckSettled(this);
    }

    /// <summary>
    /// Cuts off the standbys one by one, and stops the server. Its recording may be short or damaged.
    /// </summary>
    void Crash(ModelServer server)
    {
        var replicated = server.Wal.Count;
        foreach (var standby in Servers.Where(one => one.Upstream == server))
        {
            standby.Upstream = null;
            Work(server);
        }
        if (OneIn(2))
            Write(server, Pick(RecordKind.Commit, RecordKind.Shutdown));
        server.IsRunning = false;
        Log.Add($"{server.Name} stops at {server.End}");
        if (!OneIn(4) && Array.Find(Replicas, one => one.IsRunning) is { } leader)
        {
            var records = OneIn(3) ? _random.Next(replicated, server.Wal.Count + 1) : server.Wal.Count;
            var readable = OneIn(6) ? _random.Next(replicated, records + 1) : records;
            leader.Record(server, records, readable);
            Saved.UnionWith(server.Wal[..readable].Where(one => one.Lineage == server.Lineage));
            Log.Add($"{leader.Name} has recorded it to {ModelServer.EndOf(records)}, {records - readable} damaged");
        }
        Poll();
    }

    void Promote(ModelServer server, bool isRepeated = false)
    {
        server.Promote(isRepeated ? _timeline : ++_timeline);
        Log.Add($"{server.Name} is promoted to {server.Lineage}");
        Write(server, RecordKind.Vacuum);
        Poll();
    }

    void Work(ModelServer server)
    {
        for (var count = _random.Next(4); count > 0; count--)
            Write(server, OneIn(4) ? RecordKind.Vacuum : RecordKind.Commit);
        Poll();
    }

    void Write(ModelServer server, RecordKind kind)
    {
        var isWaiting = CommitsWait && Servers.All(one => one.Upstream != server);
        Written.Add(
            new(Written.Count, kind, server.Lineage, ModelServer.EndOf(server.Wal.Count + 1))
            {
                IsAcknowledged = kind is RecordKind.Commit && !isWaiting,
            }
        );
        foreach (var one in Servers.Where(one => one == server || one.Upstream == server))
            one.Wal.Add(Written[^1]);
    }

    /// <summary>Makes all servers follow the primary, which destroys every copy on a member.</summary>
    void Settle()
    {
        foreach (var server in Servers.Where(one => one != Primary))
            server.Follow(Primary, Now);
        Write(Primary, RecordKind.Vacuum);
        for (var count = 0; count < 12; count++)
            Poll();
        Wait();
    }

    void Wait()
    {
        Poll();
        Poll();
        Now += TimeSpan.FromSeconds(30);
        Poll();
    }

    public void Poll()
    {
        var running = Array.FindAll(Replicas, one => one.IsRunning);
        foreach (var replica in running)
        {
            replica.Poll(this);
            var shared = Replicas
                .Except([replica])
                .SelectMany(other => other.Service.Ledger.Losses.Select(one => one.AsSharedBy(other.Name)));
            replica.Service.Apply(shared.Aggregate(replica.Service.Ledger, LossReports.AddShared));
        }
        Now += TimeSpan.FromSeconds(1);
    }

    ModelServer Standby() => Pick(Array.FindAll(Servers, one => one is { IsPrimary: false, IsRunning: true }));

    bool OneIn(int cases) => _random.Next(cases) == 0;

    public T Pick<T>(params T[] choices) => choices[_random.Next(choices.Length)];
}
