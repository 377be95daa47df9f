using Primacy.Guarding;
using Primacy.Topology;

namespace Primacy.Simulation.Isolation;

/// <summary>The process <c>primacy guard --watch</c> on one member, around the real <see cref="GuardState"/>.</summary>
sealed class SimulatedGuard
{
    /// <summary>The time for a question that gets a response, with the pause before it.</summary>
    const int QuestionMilliseconds = 750;

    readonly IsolationHistory _history;
    readonly IsolatedCluster _cluster;
    readonly IsolatedMember _own;
    readonly Dictionary<IsolatedMember, MemberResponse> _responses = [];
    GuardState? _state = new();
    LeaderResponse? _leader;
    long? _heldSince;

    public SimulatedGuard(IsolationHistory history, IsolatedCluster cluster, IsolatedMember own)
    {
        (_history, _cluster, _own) = (history, cluster, own);
        var scheduler = history.Scheduler;
        scheduler.Within(0, 500, () => scheduler.Every((long)GuardState.Interval.TotalMilliseconds, Step));
        scheduler.Within(0, 500, () => scheduler.Every(QuestionMilliseconds, Ask));
    }

    TimeSpan Now => TimeSpan.FromMilliseconds(_history.Scheduler.NowMilliseconds);

    IEnumerable<IsolatedMember> Others =>
        _cluster.Members.Append(_cluster.Witness).OfType<IsolatedMember>().Except([_own]);

    /// <summary>Kills the guard, and starts it again without its memory.</summary>
    public void Restart(long downMilliseconds)
    {
        _history.Trace($"the guard of {_own.Name} is killed");
        (_state, _leader, _heldSince) = (null, null, null);
        _responses.Clear();
        _history.Scheduler.After(downMilliseconds, () => _state = new());
    }

    void Ask()
    {
        if (_state is not { Asks: true } || !_own.IsRunning)
            return;
        foreach (var other in Others.Where(one => IsolatedCluster.Reaches(_own, one)))
            _responses[other] = other.IsRunning ? Respond(other) : new(Now) { IsDown = true };
        if (_history.Patroni?.CycleOf(_own) is { } cycle)
            _leader = new(Now, cycle);
    }

    MemberResponse Respond(IsolatedMember other)
    {
        var isFenced = other.Restraint is Restraint.Fence or Restraint.OwnFence;
        var isWitness = other == _cluster.Witness;
        var role = MemberRoles.Of(!isWitness, other.Upstream is not null, other.Timeline > _own.Timeline, isFenced);
        return new(Now, role, other.Timeline)
        {
            // A WAL receiver reports its connection until wal_receiver_timeout.
            StreamsAs = !isWitness && other.Upstream is { IsRunning: true } ? other.Name : null,
            IsWitness = isWitness,
            NamesThisPrimary = isWitness && other.Upstream == _own,
        };
    }

    void Step()
    {
        if (_state is null)
            return;
        if (!_own.IsRunning)
        {
            _state = new();
            return;
        }
        _heldSince = _own.Restraint is Restraint.Hold ? _heldSince ?? _history.Scheduler.NowMilliseconds : null;
        (_state, var step) = _state.Next(Read());
        if (step.Action is GuardAction.None or GuardAction.MaintainFence)
            return;
        _history.Trace($"{_own.Name}: {step.Action}, {step.Cause}");
        _history.Steps.Add(step);
        CarryOut(step);
    }

    GuardReading Read() =>
        new(Now, _own.Upstream is null ? ServerRole.Primary : ServerRole.Standby, _own.StandbyNames)
        {
            ServiceAge = _own.ProbedAt is { } at ? Now - TimeSpan.FromMilliseconds(at) : null,
            // A WAL sender outlasts a partition, but not a server that stops within its reach.
            Standbys =
            [
                .. from one in _cluster.Members
                where one.Upstream == _own && (one.IsRunning || !IsolatedCluster.Reaches(_own, one))
                select new ConnectedStandby(one.Name, $"{one.Name} {one.RepliedAt}", one.RepliedAt < _own.WrittenAt),
            ],
            Members = [.. Others.Select(one => _responses.GetValueOrDefault(one, new(At: null)))],
            IsSuccessorSeenByService = _own.IsNotified,
            IsClearedByService = !_own.IsNotified,
            Leader = _leader,
            IsHoldBypassed = _own.AcknowledgedAt > _heldSince + GuardState.Silence.TotalMilliseconds,
        };

    void CarryOut(GuardStep step)
    {
        if (step.Action is GuardAction.Hold)
            _own.Apply(new HoldSettings(_own.Setting).SetStatement(_own.StandbyNames, _state!.StandbyNames));
        else if (step.Action is GuardAction.Release)
            _own.Apply(HoldSettings.Parse(_own.StandbyNames)!.ReleaseStatement);
        else if (step.Action is GuardAction.Fence)
            _own.Fence(isOfGuard: step.Cause is GuardCause.Bypass);
        else if (step.Action is GuardAction.Lift)
            _own.Apply(FenceSettings.Parse(_own.StandbyNames)!.LiftStatements.Last());
    }
}

/// <summary>The cycles of Patroni with its default times. An etcd without a quorum allows only reads.</summary>
sealed class SimulatedLock
{
    public const int LockMilliseconds = 30_000;

    const int CycleMilliseconds = 10_000;

    readonly IsolatedMember _leader;
    long _cycle;
    bool _hasFailed;

    public SimulatedLock(EventScheduler scheduler, IsolatedMember leader)
    {
        _leader = leader;
        scheduler.Within(0, CycleMilliseconds, () => scheduler.Every(CycleMilliseconds, Run));

        void Run()
        {
            if (IsFrozen || _hasFailed)
                return;
            _cycle = scheduler.NowMilliseconds / 1000;
            _hasFailed = leader.IsApart;
            if (!_hasFailed)
                RenewedAt = scheduler.NowMilliseconds;
        }
    }

    public long RenewedAt { get; private set; }

    public bool IsFrozen { get; set; }

    /// <summary>Returns the value of dcs_last_seen; null unless the member responds as the leader.</summary>
    public long? CycleOf(IsolatedMember member) => member == _leader && !IsFrozen ? _cycle : null;
}
