using Primacy.Repair;
using Primacy.Simulation.Model;
using Primacy.Topology;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>
/// The pod of a pgpool with failover_on_backend_error, and the names of the servers in DNS. It detaches every server
/// that it cannot resolve or reach, and searches among the others for a primary, without end.
/// </summary>
sealed class SimulatedPgpool
{
    const int StartMilliseconds = 6000;
    const int UnreadyMilliseconds = 25_000;
    const int LongAgo = -3_600_000;

    readonly EventScheduler _scheduler;
    readonly ProtectedCluster _cluster;
    readonly Dictionary<SimulatedServer, (long ReadyAt, long NamedAt)> _pods = [];
    HashSet<SimulatedServer> _attached;
    SimulatedServer? _primary;
    long _createdAt = LongAgo;
    long? _acceptedAt = 0;

    public SimulatedPgpool(EventScheduler scheduler, ProtectedCluster cluster)
    {
        (_scheduler, _cluster, _primary, _attached) = (scheduler, cluster, cluster.Leader, [.. cluster.Model.Servers]);
        foreach (var server in _attached)
            _pods[server] = (LongAgo, LongAgo);
        scheduler.Every(100, Tick);
    }

    /// <summary>True if its container cannot start. A new pod can, unless <see cref="StaysBroken"/> is set.</summary>
    public bool IsBroken { get; set; }

    public bool StaysBroken { get; set; }

    /// <summary>True if all its processes have clients, so that only new sessions fail.</summary>
    public bool IsFull { get; set; }

    /// <summary>True if Primacy cannot reach it, while clients can.</summary>
    public bool IsHidden { get; set; }

    /// <summary>A server whose packets are lost. New sessions hang while it is attached.</summary>
    public SimulatedServer? CutOff { get; set; }

    public string Source { get; init; } = "manager";

    /// <summary>The times at which its pod was deleted.</summary>
    public List<long> Deletions { get; } = [];

    public bool CarriesCommits => IsRunning && _primary is not null && !_attached.Any(one => one.IsFrozen);

    public bool AcceptsClients => CarriesCommits && !IsFull && !_attached.Any(one => one == CutOff);

    public bool IsReady => !IsBroken && Now - _acceptedAt < UnreadyMilliseconds;

    long Now => _scheduler.NowMilliseconds;

    string Name => $"pgpool-{Deletions.Count}";

    bool IsRunning => !IsBroken && Now - _createdAt > StartMilliseconds;

    public bool HasName(SimulatedServer server) => _pods.TryGetValue(server, out var pod) && Now >= pod.NamedAt;

    public void Detach(SimulatedServer server) => _attached.Remove(server);

    public void DetachSilent(SimulatedServer standby)
    {
        Require(standby != _primary, $"12: pgpool's primary {standby.Name} is detached");
        Require(standby == CutOff, $"12: {standby.Name} is detached although pgpool reaches it");
        Detach(standby);
    }

    public bool IsAttached(SimulatedServer server) => _attached.Contains(server);

    public bool Attach(SimulatedServer standby, SimulatedServer keep)
    {
        Require(standby.Mode is not ServerMode.Primary, $"12: the primary {standby.Name} is attached as a standby");
        if (!IsRunning || IsHidden || _primary != keep || !HasName(standby))
            return false;
        _attached.Add(standby);
        return true;
    }

    public PodStates ReadPods(DateTimeOffset now) =>
        new(
            [new(Name, Source, IsReady, now.AddMilliseconds(_createdAt - Now))],
            [
                .. from pod in _pods
                where Now >= pod.Value.ReadyAt
                select new ReadyMember(new(pod.Key.Name), now.AddMilliseconds(pod.Value.ReadyAt - Now)),
            ]
        );

    public ManagerReport Report()
    {
        var answers = AcceptsClients && !IsHidden;
        return new()
        {
            Manager = "pgpool",
            Source = Source,
            At = default,
            IsRouter = true,
            CanBeMoved = _cluster.HasPcp,
            AcceptsNoClients = !answers,
            Error = answers ? null : "did not respond in time",
            Members = answers ? [.. _cluster.Model.Servers.Select(Describe)] : [],
        };

        ReportedMember Describe(SimulatedServer one) =>
            _attached.Contains(one)
                ? new(one.Name, one.Name, 5432, one == _primary ? ServerRole.Primary : ServerRole.Standby, "up")
                : new(one.Name, one.Name, 5432, null, "down") { AttachCommand = "pcp_attach_node" };
    }

    public RouterInspection Inspect(SimulatedServer keep)
    {
        var state =
            !_cluster.HasPcp || !IsRunning || IsHidden ? RouterState.Unknown
            : _primary == keep ? RouterState.UsesPrimary
            : _primary is null && !_attached.Contains(keep) ? RouterState.Hanging
            : RouterState.Elsewhere;
        var hasSessions = CarriesCommits && _primary == keep && _cluster.Episode.IsBusy;
        return new(Name, state, state is RouterState.Unknown ? null : HasName(keep), hasSessions);
    }

    /// <summary>While it searches for a primary, it carries out no request.</summary>
    public bool Move(SimulatedServer keep)
    {
        if (!_cluster.HasPcp || !IsRunning || IsHidden || _primary is null || !HasName(keep))
            return false;
        (_primary, _attached) = (keep, [keep, .. _cluster.Model.FollowersOf(keep)]);
        return true;
    }

    public void Replace(SimulatedServer keep)
    {
        _cluster.Trace($"{Name} is deleted");
        Require(!(CarriesCommits && _primary == keep), $"12: a pgpool that leads to {keep.Name} is deleted");
        Require(HasName(keep), $"12: pgpool is replaced before {keep.Name} has a name in DNS");
        Deletions.Add(Now);
        (_createdAt, _acceptedAt, _primary, _attached) = (Now, null, null, [.. _cluster.Model.Servers]);
        (IsBroken, IsFull) = (StaysBroken, false);
    }

    void Tick()
    {
        foreach (var server in _cluster.Model.Servers)
        {
            if (server.Mode is not (ServerMode.Primary or ServerMode.Standby))
                _pods.Remove(server);
            else if (!_pods.ContainsKey(server))
            {
                var readyAt = Now + _scheduler.Random.Next(10_000);
                _pods[server] = (readyAt, readyAt + _scheduler.Random.Next(30_000));
            }
        }
        if (!IsRunning)
            return;
        _attached.RemoveWhere(server => !HasName(server));
        if (_primary is null || !_attached.Contains(_primary))
            _primary = _cluster.Model.Primaries.LastOrDefault(_attached.Contains);
        _cluster.Target = _primary ?? _cluster.Target;
        _acceptedAt = AcceptsClients ? Now : _acceptedAt;
    }
}
