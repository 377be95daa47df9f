using System.Globalization;
using Primacy.Analysis;
using Primacy.Postgres;

namespace Primacy.Repair.Rejoin;

/// <summary>Makes a former primary a standby of the kept one, on its own host.</summary>
internal sealed class ServerRejoin(RejoinOptions options, Action<string> report, TimeProvider time) : IDisposable
{
    const string DefaultApplicationName = "primacy";

    /// <summary>A standby replays its WAL before it connects, which takes minutes after a long downtime.</summary>
    static readonly TimeSpan FollowTimeout = TimeSpan.FromMinutes(10);

    /// <summary>For a server that is a standby already.</summary>
    static readonly TimeSpan CheckTimeout = TimeSpan.FromMinutes(1);

    /// <summary>For processes to end after a stop, and for a supervisor to restart a server that has ended.</summary>
    static readonly TimeSpan ProcessTimeout = TimeSpan.FromSeconds(15);

    readonly RejoinDirectories _directories = new(options.DataDirectory, report, time);
    PostgresPrograms _programs = null!;
    LocalServer _local = null!;
    KeptPrimary _primary = null!;

    /// <summary>A time before the start of the server, by the clock of the primary.</summary>
    DateTimeOffset _startedAt = DateTimeOffset.UnixEpoch;

    /// <summary>The state in which a failure or an interruption leaves the server, as sentences.</summary>
    public string State { get; private set; } = "Nothing was changed.";

    /// <exception cref="RejoinException">It is not possible, or not finished yet.</exception>
    public async Task RunAsync(CancellationToken cancellation)
    {
        if (Environment.IsPrivilegedProcess)
            throw new RejoinException("run it as the owner of the data directory, such as postgres, and not as root");
        if (!options.IsDryRun)
        {
            _directories.Lock();
            _directories.Recover(cancellation);
        }
        await IdentifyAsync(cancellation);
        if (!options.IsNewCopy && await ResumeAsync(cancellation))
            return;
        CheckStop();
        if (options.IsDryRun)
        {
            await ChooseMethodAsync(cancellation);
            return;
        }
        await StopAsync(cancellation);
        await _primary.WriteCheckpointAsync(report, cancellation);
        // A long time may have passed, in which the primary may have become a standby.
        await _primary.IdentifyAsync(_local, cancellation);
        var method = await ChooseMethodAsync(cancellation);
        var slot = await FindSlotAsync(cancellation);
        (_startedAt, _) = await _primary.ReadPositionAsync(cancellation);
        if (method.Kind is RejoinKind.Follow)
        {
            await CheckStillStoppedAsync(cancellation);
            StandbyConfiguration.Write(_directories.Data, _primary.Settings, slot);
            State = "The server is configured as a standby of the primary.";
        }
        else
            await ReplaceAsync(method.Kind, slot, cancellation);
        await StartAsync(cancellation);
        await WaitUntilFollowingAsync(cancellation);
        ReportSlots();
    }

    public void Dispose() => _directories.Dispose();

    /// <summary>Checks that both servers have the same origin, and that the other one is a primary.</summary>
    async Task IdentifyAsync(CancellationToken cancellation)
    {
        _local = LocalServer.Open(_directories.Data, options.ProgramDirectory, options.ConfigFile);
        _programs = new PostgresPrograms(_local.ProgramDirectory, options.Primary);
        var control = await _local.ReadControlDataAsync(_programs, cancellation);
        var name = await FindApplicationNameAsync(cancellation);
        _primary = new KeptPrimary(options.Primary with { ApplicationName = name }, time);
        await _primary.IdentifyAsync(_local, cancellation);
        if (_primary.Info.System != control.System)
            throw new RejoinException(
                $"the servers are not of the same cluster: {_directories.Data} has the system identifier {control.System}, the "
                    + $"primary {_primary.Info.System}"
            );
        report(
            $"The server in {_directories.Data} is of the same cluster as the primary {options.Primary.Host}:{options.Primary.Port}, "
                + $"which is on timeline {_primary.Info.Timeline}."
        );
    }

    /// <summary>
    /// The name under which the standby appears on the primary; synchronous_standby_names may contain it.
    /// </summary>
    async Task<string> FindApplicationNameAsync(CancellationToken cancellation)
    {
        if (options.Primary.ApplicationName != DefaultApplicationName)
            return options.Primary.ApplicationName;
        var former = await _local.ReadSettingAsync(_programs, "primary_conninfo", cancellation);
        if (Conninfo.Find(former, "application_name") is { } name)
            return name;
        var cluster = await _local.ReadSettingAsync(_programs, "cluster_name", cancellation);
        return cluster.Length > 0 ? cluster : Environment.MachineName;
    }

    /// <summary>
    /// Returns whether the server is a standby of the primary already. One that an interrupted run has configured is
    /// started.
    /// </summary>
    async Task<bool> ResumeAsync(CancellationToken cancellation)
    {
        var conninfo = await _local.ReadSettingAsync(_programs, "primary_conninfo", cancellation);
        if (
            !StandbyConfiguration.IsStandby(_directories.Data)
            || Conninfo.Find(conninfo, "host") != _primary.Settings.ServerName
            || (Conninfo.Find(conninfo, "port") ?? "5432")
                != _primary.Settings.Port.ToString(CultureInfo.InvariantCulture)
        )
            return false;
        if (!_local.IsRunning)
        {
            // A former primary that was only given a standby.signal would overwrite its own WAL.
            if (!_local.IsNewCopy && !(await _local.ReadControlDataAsync(_programs, cancellation)).IsInRecovery)
                return false;
            if (options.IsDryRun)
            {
                report("The server is configured as a standby of the primary, and would be started.");
                return true;
            }
            (_startedAt, _) = await _primary.ReadPositionAsync(cancellation);
            await StartAsync(cancellation);
        }
        if (!await IsFollowingAsync(CheckTimeout, cancellation))
        {
            report("The server is a standby of the primary, but does not receive its WAL.");
            return false;
        }
        report("The server is a standby of the primary and replays its WAL.");
        return true;
    }

    /// <summary>Refuses a stop that would not last, or for which there is no continuation.</summary>
    void CheckStop()
    {
        if (!_local.IsRunning)
            return;
        if (_local.IsContainerProcess)
            throw new RejoinException(
                "the server is the main process of this container, which would end with it: stop the container, "
                    + "and run this command in another one with the same volume"
            );
        if (options.StopCommand is null && _local.FindUnit() is { } unit)
            throw new RejoinException(
                unit.StartsWith("postgresql", StringComparison.Ordinal)
                    ? $"systemd runs the server as {unit}: add --stop-command 'sudo systemctl stop {unit}' and --start-command "
                        + $"'sudo systemctl start {unit}'"
                    : $"{unit} manages the server and would start it again: use its own command, such as 'patronictl reinit' or "
                        + "'repmgr node rejoin'"
            );
        if (!StandbyConfiguration.HasSignal(_directories.Data))
            _directories.CheckReplaceable();
    }

    async Task StopAsync(CancellationToken cancellation)
    {
        // Before the stop, because a supervisor or a restart of the host may start the server at any time.
        StartGuard.Set(_directories.Data);
        var guard = $"It does not start while {Path.Combine(_directories.Data, StartGuard.FileName)} exists.";
        State = $"The server may be stopped. {guard}";
        if (_local.IsRunning)
        {
            report("Stopping the server.");
            var result = options.StopCommand is { } command
                ? await PostgresPrograms.RunShellAsync(command, cancellation)
                // Fast and not smart: sessions that stay open could commit for minutes.
                : await _programs.RunAsync(
                    "pg_ctl",
                    ["stop", "-D", _directories.Data, "-m", "fast", "-w", "-t", "600"],
                    cancellation
                );
            // The stop also fails if the server has just ended in another way.
            if (!await IsUnusedAsync(_directories.Data, cancellation))
                result.Check();
        }
        await CheckStillStoppedAsync(cancellation);
        State = $"The server is stopped and its data unchanged. {guard}";
    }

    async Task CheckStillStoppedAsync(CancellationToken cancellation)
    {
        if (!StartGuard.IsSet(_directories.Data))
        {
            State = "The server may run in its former role.";
            throw new RejoinException($"{StartGuard.FileName}, which prevents a start, was deleted in the meantime");
        }
        if (!await IsUnusedAsync(_directories.Data, cancellation))
            throw new RejoinException(
                $"processes of the server still run after it was stopped: 'fuser -v {_directories.Data}' lists them. "
                    + "End them, and run this command again"
            );
    }

    /// <summary>Waits until no server works in a directory. A start that is refused takes a moment, too.</summary>
    async Task<bool> IsUnusedAsync(string directory, CancellationToken cancellation)
    {
        var started = time.GetTimestamp();
        while (LocalServer.HasProcessesIn(directory) || (directory == _directories.Data && _local.IsRunning))
        {
            if (time.GetElapsedTime(started) > ProcessTimeout)
                return false;
            await Task.Delay(TimeSpan.FromMilliseconds(50), time, cancellation);
        }
        return true;
    }

    async Task<RejoinMethod> ChooseMethodAsync(CancellationToken cancellation)
    {
        var control = await _local.ReadControlDataAsync(_programs, cancellation);
        var isRunning = options.IsDryRun && _local.IsRunning;
        var method = options.IsNewCopy
            ? new RejoinMethod(RejoinKind.Copy, "A new copy was requested.")
            : await RejoinMethod.ChooseAsync(_local, control, isRunning, _primary, _programs, cancellation);
        var needed = method.Kind is RejoinKind.Follow ? [] : await EstimateRoomAsync(method.Kind, cancellation);
        var size = HumanReadable.Bytes((ulong)needed.Sum(one => one.Bytes));
        report(
            method.Kind switch
            {
                RejoinKind.Follow => $"{method.Reason} Only its configuration has to change.",
                RejoinKind.Rewind => $"{method.Reason} pg_rewind undoes that in a copy of {size}.",
                _ => $"{method.Reason} A new copy of the primary is necessary, {size}.",
            }
        );
        if (method.Kind is not RejoinKind.Follow)
        {
            _directories.CheckReplaceable();
            if (!options.IsRoomIgnored && !Directory.Exists(_directories.Ready))
                RejoinDirectories.CheckRoom(needed);
        }
        return method;
    }

    /// <summary>Returns the sizes of the new directories.</summary>
    async Task<IReadOnlyList<(string Directory, long Bytes)>> EstimateRoomAsync(
        RejoinKind kind,
        CancellationToken cancellation
    )
    {
        (string Directory, long Bytes)[] own =
        [
            (_directories.Data, DirectoryCopy.GetSize(_directories.Data)),
            .. DirectoryCopy
                .LinkedDirectories(_directories.Data)
                .Select(link => (link.Target, DirectoryCopy.GetSize(link.Target))),
        ];
        if (kind is RejoinKind.Rewind)
            return own;
        var tablespaces = await _primary.ReadTablespacesAsync(cancellation);
        return tablespaces.Any(one => one.Bytes is null)
            ? own
            :
            [
                .. tablespaces
                    .GroupBy(one => one.Path.Length > 0 ? one.Path : _directories.Data)
                    .Select(group => (group.Key, group.Sum(one => one.Bytes!.Value))),
            ];
    }

    async Task ReplaceAsync(RejoinKind kind, string? slot, CancellationToken cancellation)
    {
        if (!Directory.Exists(_directories.Ready))
            await BuildAsync(kind, slot, cancellation);
        else if (!StandbyConfiguration.Follows(_directories.Ready, _primary.Settings))
            throw new RejoinException(
                $"{_directories.Ready} is a copy that an interrupted run has made for another primary: delete it"
            );
        await CheckStillStoppedAsync(cancellation);
        _directories.Replace();
        State =
            $"The server has a new data directory, with which it starts as a standby. The old one is {_directories.Old}.";
        report($"The old directory is kept as {_directories.Old}. Delete it when its data is no longer needed.");
        // A start that began before the renaming continues in the old directory.
        if (await IsUnusedAsync(_directories.Old, cancellation))
            StartGuard.Remove(_directories.Old);
    }

    /// <summary>Builds a complete new data directory. The incomplete one of a failure is deleted.</summary>
    async Task BuildAsync(RejoinKind kind, string? slot, CancellationToken cancellation)
    {
        var partial = _directories.Partial;
        report($"Building the new directory {partial}.");
        try
        {
            if (kind is RejoinKind.Rewind)
                await RewindCopyAsync(partial, cancellation);
            else
                await CopyPrimaryAsync(partial, cancellation);
            StandbyConfiguration.Restore(_directories.Data, partial, cancellation);
            StandbyConfiguration.Write(partial, _primary.Settings, slot);
            _directories.Complete();
        }
        catch
        {
            // Its blocks may be the last ones of the volume.
            _directories.DeletePartial(partial, CancellationToken.None);
            throw;
        }
    }

    async Task RewindCopyAsync(string partial, CancellationToken cancellation)
    {
        new DirectoryCopy(new CopyProgress(report, time)).CopyServer(
            _directories.Data,
            partial,
            _directories.NameBeside,
            cancellation
        );
        report("Running pg_rewind.");
        var progress = new BackupProgress(new CopyProgress(report, time));
        var result = await _programs.RunAsync(
            "pg_rewind",
            [.. RejoinMethod.RewindArguments(partial, _primary), "--progress"],
            cancellation,
            progress.Read
        );
        if (!result.IsSuccess)
            throw new RejoinException(
                $"pg_rewind failed: {result.LastError()}. Add --new-copy to copy the primary instead"
            );
    }

    async Task CopyPrimaryAsync(string partial, CancellationToken cancellation)
    {
        var tablespaces = await _primary.ReadTablespacesAsync(cancellation);
        var wal = new DirectoryInfo(_local.WalDirectory).ResolveLinkTarget(returnFinalTarget: true);
        var progress = new BackupProgress(new CopyProgress(report, time));
        var result = await _programs.RunAsync(
            "pg_basebackup",
            [
                "-D",
                partial,
                "-d",
                Conninfo.Write(_primary.Settings),
                "--wal-method=stream",
                // The cluster has lost a standby, and a spread checkpoint would take minutes.
                "--checkpoint=fast",
                "--progress",
                .. tablespaces
                    .Where(one => one.Path.Length > 0)
                    .Select(one => $"--tablespace-mapping={one.Path}={_directories.NameBeside(one.Path)}"),
                .. wal is null ? (string[])[] : [$"--waldir={_directories.NameBeside(wal.FullName)}"],
            ],
            cancellation,
            progress.Read
        );
        result.Check();
    }

    /// <summary>Returns the configured slot if the primary has it; without it, the standby could not connect.</summary>
    async Task<string?> FindSlotAsync(CancellationToken cancellation)
    {
        var name = await _local.ReadSettingAsync(_programs, "primary_slot_name", cancellation);
        if (name.Length == 0 || await _primary.HasSlotAsync(name, cancellation))
            return name;
        report($"The primary has no replication slot '{name}', so the standby uses none.");
        return null;
    }

    async Task StartAsync(CancellationToken cancellation)
    {
        report("Starting the server as a standby.");
        // A start also fails if a supervisor was faster.
        if (options.StartCommand is { } command)
        {
            var started = await PostgresPrograms.RunShellAsync(command, cancellation);
            if (!_local.IsRunning)
                started.Check();
            return;
        }
        var log = $"{_directories.Data}.log";
        var quoted = _local.Options.Select(word => $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'");
        var result = await _programs.RunAsync(
            "pg_ctl",
            ["start", "-D", _directories.Data, "-w", "-t", "600", "-l", log, "-o", string.Join(' ', quoted)],
            cancellation
        );
        if (!result.IsSuccess && !_local.IsRunning)
            throw new RejoinException(
                $"the server does not start: {LocalServer.FindFatalError(log) ?? result.LastError()}. See {log}, or the "
                    + "server's own log. If its data is damaged, add --new-copy"
            );
    }

    async Task WaitUntilFollowingAsync(CancellationToken cancellation)
    {
        if (!await IsFollowingAsync(FollowTimeout, cancellation))
            throw new RejoinException(
                $"the server was started as a standby, but does not receive the primary's WAL after "
                    + $"{FollowTimeout.TotalMinutes:F0} min: see its log"
            );
        report("The server is a standby of the primary and replays its WAL.");
    }

    /// <summary>
    /// Waits until the server has replayed the current WAL of the primary. Other standbys may have the same name there,
    /// as on Debian, so that the server's own processes are checked, too.
    /// </summary>
    async Task<bool> IsFollowingAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        var started = time.GetTimestamp();
        var runningAt = started;
        var (_, position) = await _primary.ReadPositionAsync(cancellation);
        // One that cannot stream ends at once, and another process takes its place.
        for (string? former = null, receiver = null; ; (former, receiver) = (receiver, _local.FindWalReceiver()))
        {
            var (isSteady, name) = (receiver is not null && receiver == former, _primary.Settings.ApplicationName);
            if (isSteady && await _primary.IsFollowedByAsync(name, _startedAt, position, cancellation))
                return true;
            if (_local.IsRunning)
                runningAt = time.GetTimestamp();
            else if (time.GetElapsedTime(runningAt) > ProcessTimeout)
                throw new RejoinException("the server has ended before it replayed the primary's WAL: see its log");
            if (time.GetElapsedTime(started) > timeout)
                return false;
            await Task.Delay(TimeSpan.FromMilliseconds(500), time, cancellation);
        }
    }

    /// <summary>Reports slots from the time as a primary: without a consumer, they fill the volume with WAL.</summary>
    void ReportSlots()
    {
        if (_local.ReadSlots() is { Length: > 0 } slots)
            report(
                $"The server still has the replication slots {string.Join(", ", slots)}, which keep WAL. Drop those that no standby "
                    + "uses: SELECT pg_drop_replication_slot('NAME')"
            );
    }
}

/// <summary>Options of a rejoin.</summary>
internal sealed record RejoinOptions
{
    public required string DataDirectory { get; init; }

    public required ConnectionSettings Primary { get; init; }

    /// <summary>Only reports what would be done.</summary>
    public bool IsDryRun { get; init; }

    /// <summary>Copies the primary even if pg_rewind is possible.</summary>
    public bool IsNewCopy { get; init; }

    /// <summary>Does not compare the free space with the size of the data directory.</summary>
    public bool IsRoomIgnored { get; init; }

    /// <summary>The directory of PostgreSQL's programs; null to find it.</summary>
    public string? ProgramDirectory { get; init; }

    /// <summary>A configuration file outside of the data directory; null for that of the last start.</summary>
    public string? ConfigFile { get; init; }

    /// <summary>The command that starts the server; null for pg_ctl.</summary>
    public string? StartCommand { get; init; }

    /// <summary>The command that stops the server; null for pg_ctl.</summary>
    public string? StopCommand { get; init; }
}
