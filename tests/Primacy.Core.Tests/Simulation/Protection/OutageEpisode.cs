using Primacy.Simulation.Model;
using Primacy.Simulation.Monitoring;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// One event at the application's address: its router fails, or is late after a failover. The clients judge the pages.
/// </summary>
sealed class OutageEpisode(ProtectionHistory history, ProtectedCluster cluster)
{
    public const int LengthMilliseconds = 170_000;

    const int UnpagedMilliseconds = 30_000;

    /// <summary>A minute, and the time to notice the failure.</summary>
    const int UnpagedLoginMilliseconds = 66_000;

    readonly EventScheduler _scheduler = history.Scheduler;
    readonly SimulatedServer _old = cluster.Leader;
    bool _areLoginsFailing;
    bool _isPoolFull;
    long _committedAt;
    long _loggedInAt;

    SimulatedReceiver Receiver => history.Services[0].Workers[0].Watcher.Receiver;

    public void Begin(int seed)
    {
        cluster.Episode = new() { IsBusy = true };
        Action[] events = [StopRouter, BlockLogins, FillPool, Crash, CutOff];
        var chosen = events[seed % events.Length];
        cluster.Trace(chosen.Method.Name);
        _scheduler.Within(18_000, 22_000, chosen);
        _scheduler.Every(250, CheckClients);
        _scheduler.After(LengthMilliseconds - 1, CheckEnd);
    }

    public SimulatedLogin Route() =>
        _isPoolFull ? new(null, IsQueued: true)
        : _areLoginsFailing || !SimulatedWalReader.Answers(cluster.Target) ? new(null)
        : new(cluster.Target);

    void StopRouter()
    {
        cluster.Episode.IsBusy = false;
        BlockLogins();
    }

    void BlockLogins()
    {
        _areLoginsFailing = true;
        _scheduler.Within(3000, 100_000, () => (_areLoginsFailing, cluster.Episode.IsBusy) = (false, true));
        // The open sessions may end, too.
        if (_scheduler.Chance(0.3))
            _scheduler.Within(1000, 60_000, () => cluster.Episode.IsBusy &= !_areLoginsFailing);
    }

    void FillPool()
    {
        _isPoolFull = true;
        if (_scheduler.Chance(0.3))
            _scheduler.Within(20_000, 60_000, () => history.Services[0].Restart(3000));
        _scheduler.Within(70_000, 100_000, () => _isPoolFull = false);
        _scheduler.After(110_000, () => Require(Receiver.Pages == 0, $"pages: a busy pooler has paged"));
    }

    void Crash()
    {
        _old.Mode = ServerMode.Down;
        FailOver(isSilent: false, () => cluster.Rebuild(_old, cluster.Leader));
    }

    /// <summary>The primary keeps a client on its side.</summary>
    void CutOff()
    {
        (_old.IsUnreachable, cluster.Episode.IsBusy, cluster.Episode.StrayClient) = (true, false, _old);
        FailOver(
            isSilent: true,
            () =>
            {
                _old.IsUnreachable = false;
                _scheduler.After(30_000, Rejoin);
            }
        );

        void Rejoin()
        {
            cluster.Episode.StrayClient = null;
            cluster.Rebuild(_old, cluster.Leader);
        }
    }

    void FailOver(bool isSilent, Action end)
    {
        foreach (var standby in cluster.Model.Standbys)
        {
            standby.Receive(_old);
            cluster.Model.Cut(standby, isSilent);
        }
        var (next, promotion) = (cluster.Model.Servers[1], _scheduler.Random.Next(3000, 25_000));
        _scheduler.After(promotion, () => Promote(next));
        _scheduler.Within(
            promotion + 1,
            promotion + (_scheduler.Chance(0.5) ? 3000 : 35_000),
            () => (cluster.Target, cluster.Episode.IsBusy) = (next, true)
        );
        _scheduler.Within(promotion + 36_000, promotion + 75_000, end);
    }

    void Promote(SimulatedServer next)
    {
        cluster.Trace($"{next.Name} is promoted");
        next.Promote();
        cluster.Leader = next;
        foreach (var standby in cluster.Model.Standbys)
            cluster.Model.Connect(standby, next);
    }

    void CheckClients()
    {
        var now = _scheduler.NowMilliseconds;
        if (cluster.Episode.IsBusy && cluster.Target.Mode is ServerMode.Primary)
            _committedAt = now;
        if (!_areLoginsFailing)
            _loggedInAt = now;
        var isPaged = Receiver.OpenPages.Any();
        Require(
            isPaged || now - _committedAt < UnpagedMilliseconds,
            $"pages: no commit since {_committedAt} ms, and no page"
        );
        Require(
            isPaged || now - _loggedInAt < UnpagedLoginMilliseconds,
            $"pages: no login since {_loggedInAt} ms, and no page"
        );
    }

    void CheckEnd() => Require(!Receiver.OpenPages.Any(), $"pages: a page is still open after the event");
}
