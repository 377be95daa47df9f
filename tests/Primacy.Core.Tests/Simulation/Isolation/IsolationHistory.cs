using Primacy.Guarding;
using Primacy.Simulation.Checks;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Isolation;

/// <summary>
/// One simulated history of the guards beside running servers: a partition with a failover, or a harmless event. The
/// clients' acknowledgements are the judge. It is completely determined by its seed.
/// </summary>
sealed class IsolationHistory : ISimulationResult
{
    const int StartMilliseconds = 22_000;
    const int LengthMilliseconds = 180_000;

    /// <summary>The time from the cut to the last acknowledgement.</summary>
    const int HoldMilliseconds = 3000;

    /// <summary>The time by which a commit may wait for longer than an interruption lasts.</summary>
    const int DelayMilliseconds = 2000;

    readonly List<string> _trace = [];
    readonly IsolatedCluster _cluster;
    readonly SimulatedGuard[] _guards;
    readonly string? _ownNames;

    IsolationHistory(int seed)
    {
        Scheduler = new(seed);
        _ownNames = Scheduler.Random.Next(6) switch
        {
            0 => "",
            1 => "ANY 1 (*)",
            _ => null,
        };
        _cluster = new(Scheduler, Scheduler.Random.Next(2, 5), _ownNames)
        {
            CommitMilliseconds = Scheduler.Chance(0.7) ? 100 : 7000,
            ClientsBypass = Scheduler.Chance(0.15),
        };
        if (Scheduler.Chance(0.5))
            Patroni = new(Scheduler, Primary);
        else if (Scheduler.Chance(0.4))
            _cluster.Witness = new("witness", null) { Upstream = Primary };
        _guards = [.. _cluster.Members.Select(member => new SimulatedGuard(this, _cluster, member))];
        Trace($"{_guards.Length} members, Patroni {Patroni is not null}, witness {_cluster.Witness is not null}");
        Trace(
            $"own names '{_ownNames}', a commit in {_cluster.CommitMilliseconds} ms, bypass {_cluster.ClientsBypass}"
        );
    }

    public EventScheduler Scheduler { get; }

    public SimulatedLock? Patroni { get; }

    public List<GuardStep> Steps { get; } = [];

    public int Fired => Steps.Count(step => step.Action is GuardAction.Hold);

    public int Splits { get; private set; }

    public bool HasActed => Steps.Exists(step => step.Action is GuardAction.Fence);

    IsolatedMember Primary => _cluster.Members[0];

    IsolatedMember[] Standbys => _cluster.Members[1..];

    long Now => Scheduler.NowMilliseconds;

    public static IsolationHistory Run(int seed)
    {
        var history = new IsolationHistory(seed);
        Action[] events =
        [
            history.FailOver,
            history.FailOver,
            history.Interrupt,
            history.LoseStandbys,
            history.StopAll,
        ];
        history.Scheduler.Within(StartMilliseconds, StartMilliseconds + 10_000, events[seed % events.Length]);
        try
        {
            history.Scheduler.Run(LengthMilliseconds);
            return history;
        }
        catch (InvariantViolationException failure)
        {
            throw new InvariantViolationException(
                $"At {history.Now} ms: {failure.Message}.\n{string.Join('\n', history._trace)}"
            );
        }
    }

    public void Trace(string text) => _trace.Add($"{Now, 8} {text}");

    /// <summary>The primary is cut off from everything, a standby is promoted, and the partition heals.</summary>
    void FailOver()
    {
        Trace($"{Primary.Name} is cut off");
        var (cut, heal) = (Now, _cluster.Separate(Primary));
        Patroni?.IsFrozen = Scheduler.Chance(0.5);
        var promotion = Patroni is null ? 60_000 : Patroni.RenewedAt + SimulatedLock.LockMilliseconds - cut;
        // A client that does not wait is only noticed by a commit.
        var limit = HoldMilliseconds + (_cluster.ClientsBypass ? HoldMilliseconds + _cluster.CommitMilliseconds : 0);
        if (Scheduler.Chance(0.5))
            Scheduler.Within(limit, promotion, () => _guards[0].Restart(1000));
        Scheduler.After(promotion, Promote);
        Scheduler.Within(promotion + 100, promotion + (Scheduler.Chance(0.5) ? 5000 : 40_000), Heal);
        Scheduler.After(LengthMilliseconds - 1000 - cut, () => CheckFailover(cut + limit));

        // The way to the service may return long before that to the members, or just after it.
        void Heal()
        {
            Trace($"the partition heals");
            _cluster.ServiceReachesAll = Scheduler.Chance(0.5);
            Scheduler.Within(0, _cluster.ServiceReachesAll ? 20_000 : 1, heal);
        }
    }

    void Promote()
    {
        var successor = Standbys[0];
        Trace($"{successor.Name} is promoted");
        Splits++;
        (successor.Upstream, successor.Timeline) = (null, successor.Timeline + 1);
        foreach (var other in Standbys[1..].Append(_cluster.Witness).OfType<IsolatedMember>())
            Scheduler.Within(0, 4000, () => (other.Upstream, other.Timeline) = (successor, successor.Timeline));
    }

    void CheckFailover(long limit)
    {
        // A standby that reconnects before it follows the successor releases the commits, whatever the guard does.
        if (Primary.ReplyAt > limit)
            return;
        Require(
            Primary.AcknowledgedAt <= limit,
            $"14: {Primary.Name} has acknowledged a commit {Primary.AcknowledgedAt - limit} ms too late"
        );
        Require(Primary.Restraint is Restraint.Fence or Restraint.OwnFence, $"14: {Primary.Name} is not fenced");
        Require(Standbys[0] is { Fences: 0, Restraint: Restraint.None }, $"2: the new primary is restrained");
    }

    /// <summary>The primary is cut off for a time that is too short for a failover.</summary>
    void Interrupt()
    {
        var length = Scheduler.Random.Next(1000, 19_000);
        Trace($"{Primary.Name} is cut off for {length} ms");
        Scheduler.After(length, _cluster.Separate(Primary));
        if (Scheduler.Chance(0.3))
            Scheduler.Within(0, length, () => _guards[0].Restart(500));
        // Without the service, only the standbys can end the hold.
        if (Scheduler.Chance(0.3))
            Scheduler.Within(0, length, () => _cluster.Service.IsRunning = false);
        ExpectNoHarm(length);
    }

    /// <summary>The hosts of all standbys die, and the service restarts meanwhile.</summary>
    void LoseStandbys()
    {
        var length = Scheduler.Random.Next(1000, 40_000);
        Trace($"the standbys die, and the service stops for {length} ms");
        SetStandbys(isRunning: false, isDead: true);
        Scheduler.After(5000, () => _cluster.Service.IsRunning = false);
        Scheduler.After(5000 + length, () => _cluster.Service.IsRunning = true);
        Scheduler.After(100_000, () => SetStandbys(isRunning: true, isDead: false));
        ExpectNoHarm(length);
    }

    /// <summary>The standbys and the service are stopped, so that they refuse connections.</summary>
    void StopAll()
    {
        Trace($"the standbys and the service are stopped");
        SetStandbys(isRunning: false, isDead: false);
        _cluster.Service.IsRunning = false;
        Scheduler.After(60_000, () => SetStandbys(isRunning: true, isDead: false));
        Scheduler.After(61_000, () => Require(Fired == 0, $"15: a guard holds commits although no member is silent"));
        ExpectNoHarm(0);
    }

    void SetStandbys(bool isRunning, bool isDead) =>
        Array.ForEach(Standbys, standby => (standby.IsRunning, standby.IsDead) = (isRunning, isDead));

    void ExpectNoHarm(long interruption) =>
        Scheduler.After(
            LengthMilliseconds - 1000 - Now,
            () =>
            {
                Require(Primary.Setting == _ownNames, $"15: synchronous_standby_names is left at '{Primary.Setting}'");
                Require(Now - Primary.AcknowledgedAt <= _cluster.CommitMilliseconds, $"15: the client cannot commit");
                Require(Primary.Fences == 0 || _cluster.ClientsBypass, $"15: the client has lost its session");
                // The user's own synchronous replication makes commits wait for any standby that is missing.
                Require(
                    Primary.LongestWait <= interruption + DelayMilliseconds || _ownNames is not (null or ""),
                    $"15: a commit has waited for {Primary.LongestWait} ms"
                );
            }
        );
}
