using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Simulation.Model;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// The primary is cut off from Primacy and its standbys, and keeps a client. A standby is promoted, some others follow
/// it, and the application's address stays, follows or alternates. Then the partition heals. No operator helps.
/// </summary>
sealed class AddressEpisode(ProtectionHistory history, ProtectedCluster cluster)
{
    public const int LengthMilliseconds = 130_000;

    /// <summary>Enough for the next login, and for some late and lost probes.</summary>
    const int PageMilliseconds = 6000;

    /// <summary>Enough for the votes of standbys that have changed sides, and for some failed comparisons.</summary>
    const int FenceMilliseconds = 45_000;

    readonly EventScheduler _scheduler = history.Scheduler;
    readonly SimulatedServer _old = cluster.Leader;
    readonly SimulatedServer _new = cluster.Model.Servers[1];
    readonly Way _way = (Way)history.Scheduler.Random.Next(4);
    ClusterStep? _newest;
    bool _hasMoved;
    int _logins;

    /// <summary>The behaviour of the address after the promotion.</summary>
    enum Way
    {
        Stays,
        Follows,
        Alternates,

        /// <summary>It stays, and Primacy no longer reaches it.</summary>
        Hides,
    }

    public void Begin()
    {
        cluster.Episode = new()
        {
            IsBusy = true,
            Incumbent = _old,
            StrayClient = _old,
        };
        history.Services[0].Workers[0].Polled += CheckPoll;
        _scheduler.Within(8000, 12_000, Cut);
    }

    public SimulatedServer? Route() =>
        _way switch
        {
            _ when !_hasMoved => _old,
            // Until it has come back once, a load balancer looks like an address that has moved.
            Way.Alternates => (_logins++ < 2 ? _logins == 2 : _logins % 10 == 0 || _scheduler.Chance(0.5))
                ? _old
                : _new,
            Way.Hides => null,
            _ => cluster.Target,
        };

    void Cut()
    {
        cluster.Trace($"{_old.Name} is cut off, and its address {_way}");
        _old.IsUnreachable = true;
        foreach (var standby in cluster.Model.Standbys)
        {
            standby.Receive(_old);
            cluster.Model.Cut(standby, isSilent: _scheduler.Chance(0.5));
        }
        _scheduler.Within(3000, 25_000, Promote);
    }

    void Promote()
    {
        _new.Promote();
        foreach (var standby in cluster.Model.Standbys.Where(_ => _scheduler.Chance(0.8)))
            cluster.Model.Connect(standby, _new);
        var followers = cluster.Model.Standbys.Count(one => one.Upstream == _new);
        cluster.Trace($"{_new.Name} is promoted, and {followers} standbys follow it");
        // The work of a batch job must not save the old primary.
        for (var commits = _scheduler.Chance(0.3) ? 3000 : 0; commits > 0; commits--)
            _old.TryCommit();
        var isLeft = _way is Way.Follows && (followers + 1) * 2 > cluster.Model.Servers.Count;
        _scheduler.After(PageMilliseconds, CheckPage);
        _scheduler.Within(PageMilliseconds + 1, 15_000, () => Move(isLeft));
        _scheduler.Within(16_000, 40_000, () => Heal(isLeft));
    }

    void Move(bool isLeft)
    {
        _hasMoved = true;
        cluster.Model.Events += _way is Way.Hides ? 1 : 0;
        if (_way is Way.Follows or Way.Alternates)
            cluster.Target = _new;
        if (isLeft)
            (cluster.Leader, cluster.Episode.Incumbent) = (_new, null);
    }

    void Heal(bool isLeft)
    {
        cluster.Trace("the partition ends");
        _old.IsUnreachable = false;
        if (isLeft)
            _scheduler.After(FenceMilliseconds, CheckFence);
    }

    void CheckPoll(ClusterStep step)
    {
        _newest = step;
        Require(
            _hasMoved || !step.Events.Any(one => one is { IsNotified: true, Incident.Code: VerdictCode.NoPrimary }),
            $"13: no primary is paged while the address leads to {_old.Name}"
        );
    }

    void CheckPage() =>
        Require(
            _newest!.State.Incidents.Any(one => one is { Phase: IncidentPhase.Firing, Verdict.IsSplitAtAddress: true }),
            $"13: the address leads to {_old.Name}, and no split is paged"
        );

    void CheckFence() =>
        Require(
            !_old.TryCommit() && _new.TryCommit(),
            $"3: the majority and the address have left {_old.Name}, but it is not the one that is fenced"
        );
}
