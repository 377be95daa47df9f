using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Simulation.Checks;
using Primacy.Simulation.Model;
using Primacy.Simulation.Monitoring;
using Primacy.Topology;

namespace Primacy.Simulation.Advice;

/// <summary>
/// Some faults in a row, and then an operator who does what each alert says. They must reach a cluster without alerts
/// in a bounded number of steps, and an alert must have named every acknowledged commit that it lacks.
/// </summary>
sealed class AdviceHistory : IWatchObserver, ISimulationResult
{
    const int StepMilliseconds = 10_000;
    const int LengthMillisecondsMax = 1_200_000;

    readonly EventScheduler _scheduler;
    readonly SimulatedCluster _cluster;
    readonly SimulatedWatcher _watcher;
    readonly AdvisedOperator _operator;
    readonly SynchronousClients? _synchronous;
    readonly List<(WalBranch Branch, ulong End)> _commits = [];
    readonly List<string> _trace = [];
    PrimarySuccession _succession = PrimarySuccession.None;
    BranchTracker _branches = BranchTracker.None;
    ClusterStep? _step;
    EquatableArray<Incident> _losses;
    bool _isSettled;

    AdviceHistory(int seed, bool isSynchronous)
    {
        _scheduler = new(seed);
        _cluster = new(_scheduler, _scheduler.Random.Next(isSynchronous ? 3 : 2, 5))
        {
            IsSynchronous = isSynchronous,
            HasReplicationRight = true,
            ListsWalFiles = true,
            Activity = 0.02,
        };
        foreach (var server in _cluster.Servers)
            (server.Sessions, server.Delay) = (0, null);
        var clock = new WatcherClock(_scheduler);
        _watcher = new(
            _scheduler,
            _cluster,
            clock,
            new(_scheduler, _cluster, clock, []),
            this,
            new(Lost: 0, Late: 0.05)
        );
        _operator = new(_scheduler, _cluster, Trace);
        if (isSynchronous)
            _synchronous = new(_scheduler, _cluster, (branch, end) => _commits.Add((branch, end)));
    }

    public int Fired { get; private set; }

    public int Splits { get; private set; }

    public bool HasActed => false;

    public static AdviceHistory Run(int seed, bool isSynchronous)
    {
        var history = new AdviceHistory(seed, isSynchronous);
        try
        {
            history.Run(isSynchronous ? null : history.SelectIncident(seed));
            return history;
        }
        catch (InvariantViolationException failure)
        {
            throw new InvariantViolationException($"{failure.Message}.\n{string.Join('\n', history._trace)}");
        }
    }

    public void Restarted() => _succession = PrimarySuccession.From(_step!.State);

    public void Check(ClusterStep step, WatcherInput seen)
    {
        _succession = _succession.After(step).Next;
        (_branches, var abandoned) = _branches.After(
            _step?.State.LastKnown ?? LastKnownCluster.Empty,
            step,
            _succession.Undisputed
        );
        _step = step;
        _synchronous?.Check(step, _succession);
        AdviceChecks.Check(step, _cluster);
        _losses = abandoned
            .Aggregate(Ledger, (ledger, loss) => ledger.Add(loss))
            .Observe(step.View, _branches)
            .Fire(_branches)
            .Incidents;
        Fired += step.Events.Count(one => one.Kind is IncidentEventKind.Fired);
        Splits += step.Events.Count(one => one is { Kind: IncidentEventKind.Fired, Incident.IsFiringSplit: true });
    }

    LossLedger Ledger => new("orders", _losses, _step!.View.At);

    /// <summary>Returns a public incident that random faults do not produce; null for most seeds.</summary>
    Action? SelectIncident(int seed) =>
        (seed % 8) switch
        {
            2 => FailOverWithoutStandbys,
            4 => LoseTheSuccessor,
            _ => null,
        };

    void Run(Action? incident)
    {
        _scheduler.Every(1000, Commit);
        _scheduler.After(StepMilliseconds, incident ?? (() => Disturb(_scheduler.Random.Next(1, 5))));
        _scheduler.Run(LengthMillisecondsMax, () => _isSettled);
        Invariant.Require(_isSettled, $"The alerts do not end: {_step!.Assessment.Headline.Summary}");
        var primary = _cluster.Primaries.Single();
        Invariant.Require(
            _cluster.Servers.All(one => one == primary || one.CanStream),
            $"No alert is left, but a member does not replicate"
        );
        foreach (var (branch, end) in _commits)
        {
            var isKept = WalBranch.CommonEnd(branch, end, primary.Branch, primary.Lsn) == end;
            Invariant.Require(
                isKept || _operator.WasToldOf(branch, end),
                $"No alert has named the commit at {new Lsn(end)} on timeline {branch.Timeline}"
            );
        }
    }

    void Commit()
    {
        foreach (var primary in _cluster.Primaries)
        {
            if (_synchronous is not null)
                _synchronous.Commit(primary);
            else if (primary.HasClients && primary.TryCommit())
                _commits.Add((primary.Branch, primary.Lsn));
        }
    }

    void Disturb(int faultsLeft)
    {
        if (faultsLeft == 0)
        {
            FollowAdvice();
            return;
        }
        _scheduler.Any<Action>([FailOver, FailOver, Promote, StartOther, Crash])!();
        _scheduler.After(2 * StepMilliseconds, () => Disturb(faultsLeft - 1));
    }

    /// <summary>The primary hangs for a time. Its successor gets the clients, but no standby follows that.</summary>
    void FailOverWithoutStandbys()
    {
        var (old, next) = (_cluster.Servers[0], _cluster.Servers[^1]);
        Trace($"{old.Name} hangs");
        (old.IsFrozen, old.HasClients) = (true, false);
        _scheduler.After(StepMilliseconds, () => TakeOver(next));
        _scheduler.After(2 * StepMilliseconds, () => Commit(next, _scheduler.Random.Next(300)));
        _scheduler.After(
            3 * StepMilliseconds,
            () =>
            {
                Trace($"{old.Name} continues");
                old.IsFrozen = false;
                Commit(old, 1);
            }
        );
        _scheduler.After(5 * StepMilliseconds, FollowAdvice);
    }

    /// <summary>The primary dies far ahead of its standbys. Its successor serves clients, and then dies.</summary>
    void LoseTheSuccessor()
    {
        var (old, next) = (_cluster.Servers[0], _cluster.Servers[^1]);
        foreach (var standby in _cluster.Standbys)
            _cluster.Cut(standby, isSilent: false);
        old.Lsn += 3 << 20;
        _scheduler.After(2000, Crash);
        _scheduler.After(
            StepMilliseconds,
            () =>
            {
                TakeOver(next);
                foreach (var standby in _cluster.Standbys)
                    _cluster.Connect(standby, next);
            }
        );
        _scheduler.After(3 * StepMilliseconds, Crash);
        _scheduler.After(5 * StepMilliseconds, FollowAdvice);
    }

    void TakeOver(SimulatedServer standby)
    {
        _operator.MakePrimary(standby);
        standby.HasClients = true;
    }

    void Commit(SimulatedServer primary, int count)
    {
        for (; count > 0 && primary.TryCommit(); count--)
            _commits.Add((primary.Branch, primary.Lsn));
    }

    void FailOver()
    {
        Crash();
        _scheduler.After(StepMilliseconds, Promote);
    }

    /// <summary>The servers start in the wrong order.</summary>
    void StartOther()
    {
        var other = _cluster.Any(_cluster.Servers.Where(one => one.Mode is ServerMode.Down));
        if (other is null)
            return;
        if (_scheduler.Chance(0.7))
            Crash();
        _scheduler.After(StepMilliseconds, () => _operator.Start(other));
    }

    void Crash()
    {
        if (_cluster.Any(_cluster.Primaries) is { } primary)
            _operator.Stop(primary);
    }

    /// <summary>Promotes any standby. Each other one may miss that.</summary>
    void Promote()
    {
        if (_cluster.Any(_cluster.Standbys) is not { } promoted)
            return;
        _operator.MakePrimary(promoted);
        foreach (var standby in _cluster.Standbys.Where(_ => _scheduler.Chance(0.4)))
        {
            Trace($"{standby.Name} is pointed to {promoted.Name}");
            _cluster.Connect(standby, promoted);
        }
    }

    void FollowAdvice()
    {
        foreach (var (incident, loss) in Ledger.Entries.Where(one => one.Incident.Phase is IncidentPhase.Firing))
        {
            _operator.Accept(loss);
            _losses = Ledger.Dismiss(incident.Key, "Dismissed.").Incidents;
        }
        _isSettled = _step!.State.Incidents is [] && _losses.All(one => one.Phase is IncidentPhase.Resolved);
        if (_operator.TryFollow(_step) && _scheduler.Chance(0.2))
        {
            Trace("Primacy is restarted");
            _watcher.Restart();
        }
        _scheduler.After(2 * StepMilliseconds, FollowAdvice);
    }

    /// <summary>Notes a fault or a step of the operator. Each is an event that may page.</summary>
    void Trace(string text)
    {
        _cluster.Events++;
        _trace.Add($"{_scheduler.NowMilliseconds, 8} {text}");
    }
}
