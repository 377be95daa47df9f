using Primacy.Incidents;
using Primacy.Scenarios;
using Primacy.Simulation.Model;
using Primacy.Topology;

namespace Primacy.Simulation.Monitoring;

/// <summary>
/// A simulated Primacy instance. It polls every half second, or faster on request, over an unreliable network, confirms
/// with a second read and is restarted occasionally.
/// </summary>
sealed class SimulatedWatcher
{
    public const int IntervalMilliseconds = 500;
    public const int ProbeMilliseconds = 80;

    readonly EventScheduler _scheduler;
    readonly SimulatedCluster _cluster;
    readonly WatcherClock _clock;
    readonly SimulatedEvidenceCollector _collector;
    readonly IWatchObserver _checker;
    readonly ProbeNoise _noise;
    readonly EquatableArray<Instance> _declared;
    readonly ClusterPolicy _policy;
    readonly Dictionary<string, ProbeSample> _newest = [];
    readonly HashSet<string> _lostBefore = [];
    ClusterState _persisted = ClusterState.Initial;
    int _generation;

    /// <summary>The error of the clock at the last step; null after a start.</summary>
    TimeSpan? _clockAhead;

    public SimulatedWatcher(
        EventScheduler scheduler,
        SimulatedCluster cluster,
        WatcherClock clock,
        SimulatedEvidenceCollector collector,
        IWatchObserver checker,
        ProbeNoise noise
    )
    {
        (_scheduler, _cluster, _clock, _collector, _checker, _noise) = (
            scheduler,
            cluster,
            clock,
            collector,
            checker,
            noise
        );
        Receiver = new(scheduler, cluster);
        _declared = [.. cluster.Servers.Select(s => new Instance(new(s.Name), s.Name, 5432))];
        // Fast polling for half a minute is rare, because it takes too much time in every simulation.
        var fastPollingSeconds = scheduler.Chance(0.1) ? 30 : scheduler.Random.Next(0, 3);
        _policy = new() { FastPollingDuration = TimeSpan.FromSeconds(fastPollingSeconds) };
        scheduler.After(1, () => Poll(_generation));
    }

    public SimulatedReceiver Receiver { get; }

    /// <summary>The fences that repairs have reported.</summary>
    public EquatableArray<ReportedFence> Fences { get; private set; }

    /// <summary>True if the members were discovered in Kubernetes.</summary>
    public bool InPods
    {
        init => _policy = _policy with { InPods = value };
    }

    /// <summary>
    /// Simulates a crash and a restart: everything that was not persisted is lost, including a running poll.
    /// </summary>
    public void Restart() => Restart(downMilliseconds: 0);

    public void Restart(long downMilliseconds)
    {
        _persisted = JournalRoundTrip.Of(_persisted);
        _newest.Clear();
        (Fences, _clockAhead) = ([], null);
        _collector.Clear();
        var generation = ++_generation;
        _checker.Restarted();
        Receiver.Restarted();
        _scheduler.Within(downMilliseconds + 200, downMilliseconds + 1500, () => Poll(generation));
    }

    /// <summary>Passes the result of a fence to the next poll.</summary>
    public void Report(ReportedFence fence) => Fences = [.. Fences.Where(one => one.Instance != fence.Instance), fence];

    void Poll(int generation)
    {
        if (generation != _generation)
            return;
        foreach (var server in _cluster.Servers)
        {
            // The previous result of a delayed probe stays valid until the new one arrives.
            if (_newest.ContainsKey(server.Name) && _scheduler.Chance(_noise.Late))
                continue;
            _scheduler.Within(0, ProbeMilliseconds, () => Probe(generation, server));
        }
        var started = _scheduler.NowMilliseconds;
        _scheduler.After(ProbeMilliseconds, () => Evaluate(generation, started));
    }

    void Probe(int generation, SimulatedServer server)
    {
        if (generation != _generation)
            return;
        // Only single probes are lost; longer losses are simulated as partitions.
        var isLost = !_lostBefore.Contains(server.Name) && _scheduler.Chance(_noise.Lost);
        _ = isLost ? _lostBefore.Add(server.Name) : _lostBefore.Remove(server.Name);
        _newest[server.Name] = ProbeSample.Of(_cluster, server, (_scheduler.NowMilliseconds, _clock.Now), isLost);
    }

    void Evaluate(int generation, long started)
    {
        if (generation != _generation)
            return;
        var first = Step(_persisted with { ReportedFences = Fences }, isSecondRead: false);
        if (first.InstancesToConfirm.Count == 0)
        {
            Complete(first, started);
            return;
        }
        foreach (var server in _cluster.Servers.Where(s => first.InstancesToConfirm.Contains(new InstanceId(s.Name))))
            _scheduler.Within(0, ProbeMilliseconds, () => Probe(generation, server));
        _scheduler.After(
            ProbeMilliseconds,
            () =>
            {
                if (generation == _generation)
                    Complete(Step(first.State, isSecondRead: true), started);
            }
        );
    }

    ClusterStep Step(ClusterState state, bool isSecondRead)
    {
        var evidence = _collector.Evidence;
        var now = _clock.Now;
        _checker.Observe(
            new(_newest, evidence, _collector.ReportedAt, _collector.ClockSetAt, _collector.IsReliable, now),
            isSecondRead
        );
        var seen = new ClusterObservations([.. _newest.Values.Select(sample => sample.Observation)], evidence)
        {
            ClockStep = _clock.Ahead - _clockAhead ?? TimeSpan.Zero,
        };
        _clockAhead = _clock.Ahead;
        return isSecondRead
            ? ClusterStateMachine.Confirm("orders", _declared, state, seen, now, _policy)
            : ClusterStateMachine.Step("orders", _declared, state, seen, now, _policy);
    }

    /// <summary>The next poll starts when the step requests it, but not before this one has finished.</summary>
    void Complete(ClusterStep step, long started)
    {
        var (generation, interval) = (_generation, step.NextInterval(TimeSpan.FromMilliseconds(IntervalMilliseconds)));
        var next = started + (long)interval.TotalMilliseconds;
        _scheduler.After(Math.Max(next - _scheduler.NowMilliseconds, 1), () => Poll(generation));

        _persisted = step.State;
        Receiver.Check(step);
        _checker.Check(
            step,
            new(
                _newest,
                step.View.Evidence,
                _collector.ReportedAt,
                _collector.ClockSetAt,
                _collector.IsReliable,
                step.View.At
            )
        );
        _collector.Ask(step.EvidenceRequests);
    }
}

/// <summary>Receives the polls of a watcher.</summary>
interface IWatchObserver
{
    void Restarted();

    void Observe(WatcherInput seen, bool isSecondRead) { }

    void Check(ClusterStep step, WatcherInput seen);
}

/// <summary>The watcher's clock, which can be changed.</summary>
sealed class WatcherClock(EventScheduler scheduler)
{
    static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    long _aheadMilliseconds;

    /// <summary>Simulated time of the last change. Earlier and later times cannot be ordered.</summary>
    public long SetAt { get; private set; }

    public DateTimeOffset Now => Noon.AddMilliseconds(scheduler.NowMilliseconds + _aheadMilliseconds);

    public TimeSpan Ahead => TimeSpan.FromMilliseconds(_aheadMilliseconds);

    public void Step(long milliseconds) =>
        (SetAt, _aheadMilliseconds) = (scheduler.NowMilliseconds, _aheadMilliseconds + milliseconds);

    /// <summary>Sets the clock to a random difference from the simulated time.</summary>
    public void Set(long fromMilliseconds, long toMilliseconds) =>
        (SetAt, _aheadMilliseconds) = (
            scheduler.NowMilliseconds,
            scheduler.Random.NextInt64(fromMilliseconds, toMilliseconds)
        );
}

/// <summary>The reliability of the network between the watcher and the servers.</summary>
/// <param name="Lost">Probability that a probe is lost.</param>
/// <param name="Late">Probability that a probe does not finish within its poll.</param>
sealed record ProbeNoise(double Lost, double Late);
