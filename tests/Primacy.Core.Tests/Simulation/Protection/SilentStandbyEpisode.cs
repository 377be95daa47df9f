using Primacy.Simulation.Model;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// A member behind a pgpool on a host is silent for a while, and pgpool's health check does not give up. Only a standby
/// for which pgpool waits may be detached, and it has to be attached again.
/// </summary>
sealed class SilentStandbyEpisode(ProtectionHistory history, ProtectedCluster cluster, SimulatedPgpool pgpool)
{
    public const int LengthMilliseconds = 100_000;

    /// <summary>Enough for the next login, and for some late and lost probes.</summary>
    const int DetachMilliseconds = 10_000;

    readonly EventScheduler _scheduler = history.Scheduler;
    readonly SimulatedServer _standby = cluster.Model.Servers[1];

    public void Begin(int variant)
    {
        (cluster.Episode, cluster.HasPcp) = (new() { IsBusy = true }, true);
        Action[] faults = [CutOffStandby, HideStandby, CutOffPrimary];
        _scheduler.Within(6000, 9000, faults[Math.Abs(variant % faults.Length)]);
        _scheduler.Within(25_000, 40_000, Heal);
        _scheduler.After(
            LengthMilliseconds - 1000,
            () => Require(pgpool.IsAttached(_standby), $"12: {_standby.Name} stays detached")
        );
    }

    void CutOffStandby()
    {
        CutOff(_standby);
        cluster.Model.Cut(_standby, isSilent: true);
        _scheduler.After(
            DetachMilliseconds,
            () => Require(pgpool.AcceptsClients, $"12: pgpool waits for {_standby.Name}")
        );
    }

    void HideStandby()
    {
        cluster.Trace($"only Primacy cannot reach {_standby.Name}");
        _standby.IsUnreachable = true;
    }

    void CutOffPrimary() => CutOff(cluster.Leader);

    void CutOff(SimulatedServer server)
    {
        cluster.Trace($"Primacy and pgpool cannot reach {server.Name}");
        (server.IsUnreachable, pgpool.CutOff) = (true, server);
    }

    void Heal()
    {
        cluster.Trace("the network works again");
        (cluster.Leader.IsUnreachable, _standby.IsUnreachable, pgpool.CutOff) = (false, false, null);
        cluster.Model.Connect(_standby, cluster.Leader);
    }
}
