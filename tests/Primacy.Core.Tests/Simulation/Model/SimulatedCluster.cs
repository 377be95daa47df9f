namespace Primacy.Simulation.Model;

/// <summary>The actual state of the simulated cluster: its servers, client transactions and replication.</summary>
sealed class SimulatedCluster
{
    const int TickMilliseconds = 100;

    readonly EventScheduler _scheduler;
    readonly SimulatedServer[] _servers;
    readonly List<DeadReplicationLink> _deadLinks = [];

    public SimulatedCluster(EventScheduler scheduler, int members)
    {
        _scheduler = scheduler;
        var root = new WalBranch(null, 0x5000, 3);
        _servers =
        [
            .. Enumerable
                .Range(0, members)
                .Select(i => new SimulatedServer(scheduler, ((char)('a' + i)).ToString(), root)),
        ];
        var primary = _servers[0];
        (primary.Mode, primary.IsPrimaryOnDisk, primary.HasClients) = (ServerMode.Primary, true, true);
        for (var i = 1; i < members; i++)
        {
            // Some standbys cascade, and some delay the replay.
            _servers[i].Upstream = i > 1 && scheduler.Chance(0.15) ? _servers[scheduler.Random.Next(1, i)] : primary;
            _servers[i].Delay = scheduler.Chance(0.1)
                ? new ReplayDelay(scheduler.Random.NextInt64(1000, 20_000))
                : null;
        }
        HasReplicationRight = scheduler.Chance(0.8);
        scheduler.Every(TickMilliseconds, Tick);
    }

    public IReadOnlyList<SimulatedServer> Servers => _servers;

    /// <summary>True if the role of the watcher has REPLICATION, and may read WAL and timeline histories.</summary>
    public bool HasReplicationRight { get; init; }

    /// <summary>True if the role of the watcher may list pg_wal.</summary>
    public bool ListsWalFiles { get; init; }

    /// <summary>True if commits wait for any one standby.</summary>
    public bool IsSynchronous { get; init; }

    /// <summary>The probability that a primary writes WAL by itself in a tenth of a second.</summary>
    public double Activity { get; init; } = 0.4;

    /// <summary>The faults and operations so far, each of which may page.</summary>
    public int Events { get; set; }

    public IEnumerable<SimulatedServer> Primaries =>
        _servers.Where(s => s is { Mode: ServerMode.Primary, IsFrozen: false });

    public IEnumerable<SimulatedServer> Standbys => _servers.Where(s => s.Mode is ServerMode.Standby);

    public IEnumerable<SimulatedServer> StreamingStandbys => _servers.Where(s => s.CanStream);

    public IEnumerable<SimulatedServer> FollowersOf(SimulatedServer upstream) =>
        _servers.Where(s => s.Upstream == upstream && s.CanStream);

    public SimulatedServer? Any(IEnumerable<SimulatedServer> among) => _scheduler.Any(among);

    /// <summary>Checks whether a standby reports that it streams; it may not have noticed a dead connection.</summary>
    public bool ReportsStreaming(SimulatedServer standby) =>
        standby.CanStream || _deadLinks.Exists(g => g.Standby == standby && g.IsSeenByStandby);

    /// <summary>
    /// Returns the standbys in pg_stat_replication of a server, with the time since their last replies.
    /// </summary>
    public IEnumerable<(SimulatedServer Standby, long SilentMilliseconds)> ListedBy(SimulatedServer upstream)
    {
        foreach (var standby in _servers)
        {
            if (standby.Upstream == upstream && standby.CanStream)
                yield return (
                    standby,
                    _scheduler.NowMilliseconds - (standby.RepliesLostSince ?? _scheduler.NowMilliseconds)
                );
            else if (
                _deadLinks.Find(g => g.Standby == standby && g.Upstream == upstream) is { IsSeenByUpstream: true } link
            )
                yield return (standby, _scheduler.NowMilliseconds - link.SinceMilliseconds);
        }
    }

    /// <summary>Interrupts the replication of a standby; silently if neither side notices.</summary>
    public void Cut(SimulatedServer standby, bool isSilent)
    {
        if (isSilent && standby is { CanStream: true, Upstream: { } upstream })
        {
            var link = new DeadReplicationLink(upstream, standby, _scheduler.NowMilliseconds);
            _deadLinks.Add(link);
            _scheduler.Within(5000, 60_000, () => _deadLinks.Remove(link));
        }
        standby.IsLinkCut = true;
    }

    /// <summary>Connects a standby to its former or another upstream.</summary>
    public void Connect(SimulatedServer standby, SimulatedServer? upstream)
    {
        _deadLinks.RemoveAll(g => g.Standby == standby);
        (standby.Upstream, standby.IsLinkCut, standby.RepliesLostSince) = (upstream, false, null);
    }

    void Tick()
    {
        foreach (var server in _servers)
        {
            if (server is { IsTruePrimary: true, IsFrozen: false } && _scheduler.Chance(Activity))
                server.Write((ulong)_scheduler.Random.Next(1, 200));
        }
        foreach (var standby in _servers)
        {
            if (standby is not { Mode: ServerMode.Standby, CanStream: true })
                continue;
            standby.WasStreaming = true;
            if (_scheduler.Chance(0.8))
                standby.Receive(standby.Upstream!);
            standby.Delay?.Receive(_scheduler.NowMilliseconds, standby.Lsn);
        }
    }
}

/// <summary>
/// A dead replication connection that neither side has noticed, because packets are dropped or a server is frozen. Both
/// sides report it until its timeout (wal_sender_timeout, wal_receiver_timeout) or their restart.
/// </summary>
sealed class DeadReplicationLink(SimulatedServer upstream, SimulatedServer standby, long sinceMilliseconds)
{
    readonly long _upstreamStarted = upstream.StartedAtMilliseconds;
    readonly long _standbyStarted = standby.StartedAtMilliseconds;

    public SimulatedServer Upstream { get; } = upstream;

    public SimulatedServer Standby { get; } = standby;

    public long SinceMilliseconds { get; } = sinceMilliseconds;

    public bool IsSeenByUpstream =>
        Upstream.StartedAtMilliseconds == _upstreamStarted
        && Upstream.Mode is not (ServerMode.Down or ServerMode.StartingUp);

    public bool IsSeenByStandby =>
        Standby.StartedAtMilliseconds == _standbyStarted
        && Standby.Mode is ServerMode.Standby
        && Standby.Upstream == Upstream;
}
