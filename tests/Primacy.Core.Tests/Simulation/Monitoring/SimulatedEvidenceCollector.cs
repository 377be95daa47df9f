using Primacy.Scenarios;
using Primacy.Simulation.Actors;
using Primacy.Simulation.Model;
using Primacy.Topology;

namespace Primacy.Simulation.Monitoring;

/// <summary>
/// Answers evidence requests asynchronously. The answer is already outdated when it arrives, and sometimes there is
/// none. A restart of the watcher discards all answers.
/// </summary>
sealed class SimulatedEvidenceCollector
{
    /// <summary>Pause between two attempts, as in the service.</summary>
    const int PauseMilliseconds = 1000;
    const int FailurePauseMilliseconds = 5000;
    const int ManagerPollMilliseconds = 2000;

    /// <summary>The longest duration of a request.</summary>
    public const int AnswerMillisecondsMax = 800;

    readonly EventScheduler _scheduler;
    readonly SimulatedCluster _cluster;
    readonly WatcherClock _clock;
    readonly SimulatedWalReader _reader;
    readonly IReadOnlyList<ISimulatedManager> _managers;
    readonly Dictionary<string, TimelineHistory> _histories = [];
    readonly Dictionary<(string, string), WalComparison> _comparisons = [];
    readonly Dictionary<string, ManagerReport> _reports = [];
    readonly Dictionary<string, long> _reportedAt = [];
    readonly Dictionary<EvidenceRequest, PendingRequest> _pending = [];
    readonly double _failureRate;
    int _generation;
    SupplementaryEvidence? _evidence;
    AddressReport? _address;

    public SimulatedEvidenceCollector(
        EventScheduler scheduler,
        SimulatedCluster cluster,
        WatcherClock clock,
        IReadOnlyList<ISimulatedManager> managers
    )
    {
        (_scheduler, _cluster, _clock, _managers) = (scheduler, cluster, clock, managers);
        _reader = new SimulatedWalReader(cluster);
        _failureRate = scheduler.Chance(0.5) ? 0 : 0.2;
        if (managers.Count > 0)
            scheduler.Every(ManagerPollMilliseconds, PollManagers);
    }

    /// <summary>True if no request fails randomly.</summary>
    public bool IsReliable => _failureRate == 0;

    /// <summary>Simulated time of each manager report, by source.</summary>
    public IReadOnlyDictionary<string, long> ReportedAt => _reportedAt;

    /// <summary>Simulated time of the last change of the watcher's clock.</summary>
    public long ClockSetAt => _clock.SetAt;

    public SupplementaryEvidence Evidence =>
        _evidence ??= new()
        {
            TimelineHistories = [.. _histories.Values],
            WalComparisons = [.. _comparisons.Values],
            ManagerReports = [.. _reports.Values],
            Addresses = _address is null ? [] : [_address],
        };

    /// <summary>Logs in at the application's address from now on.</summary>
    public void WatchAddress(Func<SimulatedLogin> route)
    {
        var untried = _address = new("address", AddressOrigin.Configured);
        _scheduler.Every(ManagerPollMilliseconds, LogIn);

        void LogIn()
        {
            var (server, isQueued) = route();
            var login = server is not null
                ? untried with
                {
                    Server = new(
                        ObservationBuilder.ServerTime(server.StartedAtMilliseconds),
                        server.Mode is ServerMode.Standby
                    )
                    {
                        IsFenced = server.Fence is not SimulatedFence.None,
                        ClientHost = SimulatedLogin.Router,
                    },
                }
                : untried with
                {
                    Error = "does not respond in time",
                    HasTimedOut = true,
                    IsQueued = isQueued,
                    LacksServer = isQueued,
                };
            login = login with { At = _clock.Now };
            _scheduler.Within(10, AnswerMillisecondsMax, () => (_address, _evidence) = (login.After(_address), null));
        }
    }

    public void Ask(EquatableArray<EvidenceRequest> requests)
    {
        foreach (var pending in _pending.Values)
            pending.IsNeeded = false;
        foreach (var request in requests)
        {
            var about = request is EvidenceRequest.CompareWal pair ? pair with { PresumedFork = null } : request;
            if (!_pending.TryGetValue(about, out var pending))
                _pending[about] = pending = new();
            pending.IsNeeded = true;
            if (pending.IsRunning || pending.NotBefore > _scheduler.NowMilliseconds)
                continue;
            (pending.IsRunning, pending.WasUnneeded) = (true, false);
            var generation = _generation;
            _scheduler.Within(
                20,
                AnswerMillisecondsMax,
                () =>
                {
                    if (generation == _generation)
                        End(pending, request);
                }
            );
        }
        foreach (var pending in _pending.Values)
            pending.EndPoll();
    }

    void End(PendingRequest pending, EvidenceRequest request)
    {
        var isAnswered = !_scheduler.Chance(_failureRate) && Answer(request);
        (pending.IsRunning, pending.IsFailed) = (false, !isAnswered);
        pending.NotBefore =
            isAnswered ? _scheduler.NowMilliseconds + PauseMilliseconds
            : pending.WasUnneeded ? 0
            : _scheduler.NowMilliseconds + FailurePauseMilliseconds;
    }

    public void Clear()
    {
        _generation++;
        _evidence = null;
        _pending.Clear();
        _histories.Clear();
        _comparisons.Clear();
        _reports.Clear();
        _address = _address is null ? null : new AddressReport(_address.Address, _address.Origin).Resume(_address);
    }

    bool Answer(EvidenceRequest request)
    {
        _evidence = null;
        return request switch
        {
            EvidenceRequest.ReadHistory history => Read(Find(history.Instance)),
            EvidenceRequest.CompareWal pair => Compare(Find(pair.One), Find(pair.Other)),
            _ => throw new System.Diagnostics.UnreachableException(),
        };
    }

    bool Read(SimulatedServer server)
    {
        if (!SimulatedWalReader.Answers(server))
            return false;
        _histories[server.Name] = _reader.HistoryOf(server, _clock.Now);
        return _cluster.HasReplicationRight;
    }

    bool Compare(SimulatedServer one, SimulatedServer other)
    {
        if (!SimulatedWalReader.Answers(one) || !SimulatedWalReader.Answers(other))
            return false;
        var found = _reader.Compare(one, other, _clock.Now);
        _comparisons[(one.Name, other.Name)] = found;
        return found.Relation is not WalRelation.Unknown;
    }

    /// <summary>Managers are polled periodically, and answer independently.</summary>
    void PollManagers()
    {
        foreach (var manager in _managers)
        {
            var report = manager.Report();
            var (generation, asked, at) = (_generation, _scheduler.NowMilliseconds, _clock.Now);
            _scheduler.Within(
                10,
                AnswerMillisecondsMax,
                () =>
                {
                    if (generation != _generation)
                        return;
                    _evidence = null;
                    _reports[report.Source] = report with { At = at };
                    _reportedAt[report.Source] = asked;
                }
            );
        }
    }

    SimulatedServer Find(InstanceId id) => _cluster.Servers.First(s => s.Name == id.Name);

    /// <summary>A repeated request. The pause after a failure ends when a poll no longer needs the evidence.</summary>
    sealed class PendingRequest
    {
        public bool IsRunning { get; set; }

        public bool IsNeeded { get; set; }

        public bool IsFailed { get; set; }

        /// <summary>True if a poll since the start of the attempt did not need it.</summary>
        public bool WasUnneeded { get; set; }

        public long NotBefore { get; set; }

        public void EndPoll()
        {
            if (IsNeeded)
                return;
            WasUnneeded = true;
            if (IsFailed)
                NotBefore = 0;
        }
    }
}

/// <summary>The result of a login at the application's address.</summary>
/// <param name="Server">Null if it has failed.</param>
/// <param name="IsQueued">True if a pooler has admitted it, but has no connection for it.</param>
sealed record SimulatedLogin(SimulatedServer? Server, bool IsQueued = false)
{
    /// <summary>The host from which the servers see all sessions come.</summary>
    public const string Router = "router";
}
