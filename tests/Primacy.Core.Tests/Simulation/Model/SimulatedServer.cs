namespace Primacy.Simulation.Model;

/// <summary>The actual state of a simulated PostgreSQL server.</summary>
sealed class SimulatedServer
{
    /// <summary>The clocks of servers start one hour before the watcher's noon.</summary>
    const long HourMilliseconds = 3_600_000;

    readonly EventScheduler _scheduler;
    readonly Dictionary<uint, long> _historiesWritten = [];

    public SimulatedServer(EventScheduler scheduler, string name, WalBranch branch)
    {
        (_scheduler, Name, Branch, Lsn) = (scheduler, name, branch, branch.Fork);
        SetClock();
        StartedAtMilliseconds = ClockMilliseconds - scheduler.Random.NextInt64(0, HourMilliseconds / 2);
        _historiesWritten[branch.Timeline] = StartedAtMilliseconds - scheduler.Random.NextInt64(0, HourMilliseconds);
    }

    public string Name { get; }

    public WalBranch Branch { get; set; }

    /// <summary>The last received or written position.</summary>
    public ulong Lsn { get; set; }

    public ulong System { get; set; } = 7501;

    public ServerMode Mode
    {
        get;
        set
        {
            field = value;
            Changed();
        }
    } = ServerMode.Standby;

    /// <summary>True if its data directory is that of a primary, so that it restarts as one.</summary>
    public bool IsPrimaryOnDisk
    {
        get;
        set
        {
            field = value;
            Changed();
        }
    }

    public bool IsFrozen
    {
        get;
        set
        {
            field = value;
            ReachableSince = _scheduler.NowMilliseconds;
            Changed();
        }
    }

    /// <summary>True if the watcher cannot reach it.</summary>
    public bool IsUnreachable
    {
        get;
        set
        {
            field = value;
            ReachableSince = _scheduler.NowMilliseconds;
            Changed();
        }
    }

    /// <summary>True if clients write to it while it is a primary.</summary>
    public bool HasClients { get; set; }

    /// <summary>
    /// The sessions of an application that commits by itself; null if <see cref="HasClients"/> applies.
    /// </summary>
    public int? Sessions { get; set; }

    /// <summary>The commits that wait for a synchronous standby, oldest first.</summary>
    public List<BranchCommit> WaitingCommits { get; } = [];

    public SimulatedFence Fence { get; set; }

    /// <summary>True if an operator has approved its fence.</summary>
    public bool IsFenceChosen { get; set; }

    /// <summary>True if it has replayed the closing of the databases.</summary>
    public bool HasReplayedFence { get; set; }

    /// <summary>True if recovery_min_apply_delay is set, which a promotion does not change.</summary>
    public bool HasDelaySetting { get; set; }

    /// <summary>The difference between its clock and the simulated time.</summary>
    public long ClockAheadMilliseconds { get; private set; }

    public long ClockMilliseconds => _scheduler.NowMilliseconds + HourMilliseconds + ClockAheadMilliseconds;

    /// <summary>Start time of its postmaster by its own clock.</summary>
    public long StartedAtMilliseconds { get; private set; }

    /// <summary>Start time of its postmaster in simulated time; 0 if it was already running.</summary>
    public long StartedAtSimulatedMilliseconds { get; private set; }

    /// <summary>Time since which it has been neither frozen nor unreachable.</summary>
    public long ReachableSince { get; private set; }

    /// <summary>The configured upstream of a standby.</summary>
    public SimulatedServer? Upstream { get; set; }

    /// <summary>True if it cannot reach its upstream.</summary>
    public bool IsLinkCut { get; set; }

    /// <summary>Time since which its replies to the upstream are lost, while it still receives WAL.</summary>
    public long? RepliesLostSince { get; set; }

    /// <summary>The replay state of a delayed standby; null without a delay.</summary>
    public ReplayDelay? Delay { get; set; }

    public ulong? RecoveryEnd { get; private set; }

    /// <summary>True if this postmaster has streamed.</summary>
    public bool WasStreaming { get; set; }

    /// <summary>Start of the oldest WAL that it still has.</summary>
    public ulong WalFrom { get; set; }

    /// <summary>Start of the segment that it writes; 0 until it has ended one.</summary>
    public ulong SegmentStart { get; set; }

    /// <summary>Time at which its data directory was copied, by its own clock; 0 if it never was.</summary>
    public long CopiedAtMilliseconds { get; private set; }

    /// <summary>Data of a former branch that it still contains although it follows another one.</summary>
    public LeftoverBranch? Leftover { get; private set; }

    /// <summary>Time since which it has been a primary without interruption.</summary>
    public long? PrimarySince { get; private set; }

    /// <summary>Earlier periods in which it was a primary.</summary>
    public List<(long From, long To)> PrimaryPeriods { get; } = [];

    /// <summary>Time since which the watcher could have observed it as a primary without interruption.</summary>
    public long? ObservableSince { get; set; }

    /// <summary>True if clients may commit, now or after it continues.</summary>
    public bool IsTruePrimary => Mode is ServerMode.Primary || (Mode is ServerMode.ShuttingDown && IsPrimaryOnDisk);

    public bool CanStream =>
        Mode is ServerMode.Standby
        && !IsFrozen
        && !IsLinkCut
        && Upstream
            is { IsFrozen: false, Mode: ServerMode.Primary or ServerMode.Standby or ServerMode.ShuttingDown } upstream
        && upstream.System == System
        && WalBranch.CommonEnd(Branch, Lsn, upstream.Branch, upstream.Lsn) == Lsn;

    /// <summary>Time at which its history file was written, by its own clock.</summary>
    public long? HistoryWrittenAtMilliseconds =>
        _historiesWritten.TryGetValue(Branch.Timeline, out var written) ? written : null;

    /// <summary>Checks whether it was a primary at a point in time.</summary>
    public bool WasPrimaryAt(long milliseconds) =>
        PrimarySince <= milliseconds || PrimaryPeriods.Exists(r => r.From <= milliseconds && milliseconds < r.To);

    /// <summary>Sets a random clock error: small for most servers, large for a few.</summary>
    public void SetClock()
    {
        var offMax = _scheduler.Random.Next(10) switch
        {
            0 => 50_000,
            1 or 2 => 5000,
            _ => 200,
        };
        ClockAheadMilliseconds = _scheduler.Random.NextInt64(-offMax, offMax);
    }

    public void Write(ulong bytes)
    {
        Lsn += bytes;
        var isOfClient = HasClients && Sessions is null;
        if (_scheduler.Chance(isOfClient ? 0.5 : 0.1))
            Branch.Add(new(Lsn, isOfClient, ClockMilliseconds));
    }

    /// <summary>Commits a client transaction, unless its role or its fence prevents that.</summary>
    public bool TryCommit(bool overridesSettings = false)
    {
        if (
            Mode is not ServerMode.Primary
            || Fence > (overridesSettings ? SimulatedFence.Settings : SimulatedFence.None)
        )
            return false;
        Lsn += 0x80;
        Branch.Add(new(Lsn, IsOfClient: true, ClockMilliseconds));
        EndedTransactions++;
        return true;
    }

    /// <summary>The commits of the application on this server.</summary>
    public long EndedTransactions { get; private set; }

    /// <summary>Skips the rest of its segment, as archive_timeout makes it do.</summary>
    public void SwitchSegment() => SegmentStart = Lsn += (ulong)_scheduler.Random.Next(1, 8 << 20) & ~7UL;

    public int CountCommitsNotIn(SimulatedServer other) =>
        Branch
            .Commits(WalBranch.CommonEnd(Branch, Lsn, other.Branch, other.Lsn) ?? 0, Lsn)
            .Count(one => one.IsOfClient);

    /// <summary>Copies the state of its upstream.</summary>
    public void Receive(SimulatedServer upstream)
    {
        (Branch, Lsn) = (upstream.Branch, upstream.Lsn);
        _historiesWritten.TryAdd(Branch.Timeline, ClockMilliseconds);
    }

    public void Promote()
    {
        // A promoted server with leftover data could not be described by a single branch.
        if (Mode is not ServerMode.Standby || IsFrozen || Leftover is not null)
            return;
        RecoveryEnd = Lsn;
        Branch = new WalBranch(Branch, Lsn, Branch.Timeline + 1) { BornAt = _scheduler.NowMilliseconds };
        _historiesWritten[Branch.Timeline] = ClockMilliseconds;
        BecomePrimary();
        Lsn += 0x60;
        Mode = ServerMode.Primary;
    }

    /// <summary>Removes standby.signal, so that it restarts as a primary without a promotion.</summary>
    public void LoseSignalFile()
    {
        Branch = new WalBranch(Branch, Lsn, Branch.Timeline) { BornAt = _scheduler.NowMilliseconds };
        BecomePrimary();
    }

    /// <summary>Finishes the start in the role of its data directory; after a crash with a recovery.</summary>
    public void ComeUp(bool afterCrash)
    {
        if (Mode is not ServerMode.StartingUp)
            return;
        (StartedAtMilliseconds, StartedAtSimulatedMilliseconds) = (ClockMilliseconds, _scheduler.NowMilliseconds);
        (WasStreaming, RecoveryEnd) = (false, null);
        Mode = IsPrimaryOnDisk ? ServerMode.Primary : ServerMode.Standby;
        if (!IsPrimaryOnDisk)
            return;
        RecoveryEnd = afterCrash ? Lsn : null;
        // With the default wal_keep_size, the checkpoint of a crash recovery or a shutdown removes earlier segments.
        WalFrom = Math.Max(WalFrom, SegmentStart);
        Lsn += 0x70;
    }

    /// <summary>Copies or rewinds its data from another server, to be started as its standby.</summary>
    public void CloneFrom(SimulatedServer source)
    {
        (Branch, Lsn, System, WalFrom) = (source.Branch, source.Lsn, source.System, source.Lsn);
        (Mode, IsPrimaryOnDisk, Upstream, Leftover) = (ServerMode.Down, false, source, source.Leftover);
        (IsFrozen, IsLinkCut, RepliesLostSince) = (false, false, null);
        (CopiedAtMilliseconds, SegmentStart) = (ClockMilliseconds, 0);
        _historiesWritten.Clear();
        _historiesWritten[Branch.Timeline] = ClockMilliseconds;
    }

    /// <summary>
    /// Checks whether PostgreSQL would permit streaming from a diverged server, because it only compares timeline
    /// number and position.
    /// </summary>
    public bool CanFollowDiverged(SimulatedServer upstream) =>
        upstream.System == System
        && upstream.Branch.Timeline == Branch.Timeline
        && upstream.Lsn >= Lsn
        && upstream.Leftover is null
        && Leftover is null
        && WalBranch.CommonEnd(Branch, Lsn, upstream.Branch, upstream.Lsn) < Lsn;

    /// <summary>Makes it follow a diverged server without a rewind.</summary>
    public void AttachWithoutRewind(SimulatedServer upstream, bool isForkOverwritten)
    {
        Leftover = new(Branch, Lsn, isForkOverwritten ? 0 : Lsn);
        (Branch, Upstream, IsPrimaryOnDisk) = (upstream.Branch, upstream, false);
        (IsLinkCut, RepliesLostSince) = (false, null);
    }

    void BecomePrimary()
    {
        (IsPrimaryOnDisk, Upstream, Delay) = (true, null, null);
        HasClients = _scheduler.Chance(0.5);
    }

    void Changed()
    {
        if (!IsTruePrimary && PrimarySince is { } since)
            PrimaryPeriods.Add((since, _scheduler.NowMilliseconds));
        PrimarySince = IsTruePrimary ? PrimarySince ?? _scheduler.NowMilliseconds : null;
        ObservableSince = this is { Mode: ServerMode.Primary, IsUnreachable: false, IsFrozen: false }
            ? ObservableSince ?? _scheduler.NowMilliseconds
            : null;
    }
}

/// <summary>The replay progress of a standby with recovery_min_apply_delay.</summary>
sealed class ReplayDelay(long milliseconds)
{
    readonly Queue<(long AtMilliseconds, ulong Lsn)> _received = new();

    public ulong Replayed { get; private set; }

    public void Receive(long nowMilliseconds, ulong lsn)
    {
        if (Replayed == 0)
            Replayed = lsn;
        _received.Enqueue((nowMilliseconds, lsn));
        while (_received.TryPeek(out var oldest) && oldest.AtMilliseconds + milliseconds <= nowMilliseconds)
            Replayed = _received.Dequeue().Lsn;
    }
}

/// <summary>
/// Data that remains on a server that was attached to a diverged one without a rewind. The upstream lacks it, and
/// replication never removes it.
/// </summary>
/// <param name="Branch">The branch that contains the data.</param>
/// <param name="End">End of the data; later WAL is that of the upstream.</param>
/// <param name="WalFrom">
/// Start of the WAL that equals the upstream's. Streaming restarts at the beginning of a segment and overwrites the end
/// of the own WAL, often including the fork.
/// </param>
sealed record LeftoverBranch(WalBranch Branch, ulong End, ulong WalFrom);

enum SimulatedFence
{
    None,
    Settings,

    /// <summary>Settings, and closed databases.</summary>
    Closed,
}

/// <summary>The state of a simulated server.</summary>
enum ServerMode
{
    Primary,
    Standby,
    Down,
    StartingUp,

    /// <summary>Shutting down; open sessions of a primary still commit.</summary>
    ShuttingDown,
}
