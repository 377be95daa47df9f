using Primacy.Analysis;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>Makes a former primary a standby of the kept one, in place and on its own host.</summary>
internal sealed class ServerRejoin(
    RejoinOptions options,
    Action<string> report,
    IRescueReport service,
    TimeProvider time
) : IAsyncDisposable
{
    const string DefaultApplicationName = "primacy";

    readonly RejoinDirectories _directories = new(options.DataDirectory, report, time);
    LocalServer _local = null!;
    RejoinWorkspace _work = null!;
    ServerStop _stop = null!;
    KeptPrimary _primary = null!;
    StandbyStart _start = null!;
    RepmgrNode? _repmgr;
    bool _hasChanged;

    /// <summary>The state in which a failure or an interruption leaves the server, as sentences.</summary>
    public string State =>
        !_hasChanged ? "Nothing was changed."
        : _work.IsExchanging ? "The server's files are partly replaced, and it does not start. --undo restores them."
        : StandbyConfiguration.IsStandby(Data)
            ? $"The server starts as a standby.{(_work.IsReversible ? " Until then, --undo restores it." : "")}"
        : !StartGuard.IsSet(Data) ? "The server may run in its former role."
        : $"The server {(_local.IsRunning ? "is read-only" : "is stopped")}, and does not start while "
            + $"{Path.Combine(Data, StartGuard.FileName)} exists. --undo restores it.";

    string Data => _directories.Data;

    /// <summary>The whole copy of the old directory.</summary>
    string Copy => Data + _work.Suffix;

    NewFiles Files => new(_local, _primary, _work, report, time);

    KeptData Kept => new(_local, _work, report);

    string Source => RejoinWorkspace.SourceOf(_primary.Settings, _primary.Timeline.Value);

    /// <exception cref="RejoinException">It is not possible, or not finished yet.</exception>
    public async Task RunAsync(ConnectionSettings primary, CancellationToken cancellation)
    {
        await OpenAsync(cancellation);
        if (_work.IsExchanging)
        {
            report(
                $"An interrupted run has replaced a part of the files. {(options.IsDryRun ? "It would be continued" : "Continuing it")}."
            );
            if (options.IsDryRun)
                return;
            _hasChanged = true;
            _work.Continue();
        }
        if (!options.IsDryRun)
            Tidy();
        await IdentifyAsync(primary, cancellation);
        if (await ResumeAsync(cancellation))
            return;
        await _stop.CheckAsync(cancellation);
        var method = await ChooseMethodAsync(null, cancellation);
        var settings = await _start.ChooseSettingsAsync(method.IsTwin, cancellation);
        if (options.IsDryRun)
            return;
        if (method.Kind is not RejoinKind.Copy)
            await _primary.HoldWalAsync(method.Fork, cancellation);
        _work.Open();
        // Before the stop, because a supervisor or a restart of the host may start the server at any time.
        StartGuard.Set(Data);
        _hasChanged = true;
        await _stop.StopAsync(cancellation);
        var loss = await RescueAsync(method, cancellation);
        // A long time may have passed, in which the primary may have become a standby.
        await _primary.IdentifyAsync(_local, cancellation);
        var final = await ChooseMethodAsync(method, cancellation);
        if (method.Kind is RejoinKind.Copy && final.Kind is not RejoinKind.Copy)
            await _primary.HoldWalAsync(final.Fork, cancellation);
        // In every other case, the server's data is kept as a whole.
        if (loss > options.AcceptedLoss && final.Kind is RejoinKind.Rewind && options.IsNoCopy)
            throw new RejoinException(
                "the rewind would overwrite rows that are not exported, so the server stays stopped. To keep the whole "
                    + $"old directory, run: primacy rejoin -D {Data} --primary CONNINFO. To keep only its WAL, add "
                    + "--no-copy --accept-loss to that command"
            );
        await ReplaceAsync(final, cancellation);
        await StartAsync(settings, cancellation);
    }

    /// <summary>Restores the server as it was before a rejoin, and leaves it stopped.</summary>
    /// <exception cref="RejoinException">The standby has started.</exception>
    public async Task UndoAsync(CancellationToken cancellation)
    {
        await OpenAsync(cancellation);
        var slot = await FindSlotAsync(cancellation);
        if (_work.IsReversible)
            await ReverseAsync(cancellation);
        else if (_work.IsInstalled || !StartGuard.IsSet(Data))
            throw new RejoinException(
                StandbyConfiguration.HasSignal(Data)
                    ? "the standby has started and overwritten blocks that were not saved, so the rejoin cannot be undone"
                    : $"no rejoin of {Data} is in progress"
            );
        _hasChanged = true;
        _work.Clean();
        StandbyConfiguration.EndStop(_local);
        if (_local.IsRunning)
            await _local.ReloadAsync(cancellation);
        StartGuard.Remove(Data);
        _work.Close();
        report("The server has its own data again. It can run in its former role, possibly as a second primary.");
        if (slot is not "")
            report(RepmgrNode.DescribeSlot(slot));
        if (Directory.Exists(_work.Root))
            report($"Exported rows and unlogged tables stay in {_work.Root}.");
    }

    public async ValueTask DisposeAsync()
    {
        if (_primary is not null)
            await _primary.DisposeAsync();
        _directories.Dispose();
    }

    /// <summary>Returns the standby's slot, or "". An invalid configuration must not prevent an undo.</summary>
    async Task<string> FindSlotAsync(CancellationToken cancellation)
    {
        try
        {
            return !_work.IsExchanging && StandbyConfiguration.IsStandby(Data)
                ? await _local.ReadSettingAsync("primary_slot_name", cancellation)
                : "";
        }
        catch (RejoinException)
        {
            return "";
        }
    }

    async Task OpenAsync(CancellationToken cancellation)
    {
        LocalServer.RefuseRoot();
        if (!options.IsDryRun)
            _directories.Lock();
        _local = LocalServer.Open(Data, options.ProgramDirectory, options.ConfigFile);
        _stop = new(_local, options, report, time);
        _work = RejoinWorkspace.FindOpen(Data) ?? new(Data, _directories.Suffix);
        if (options.IsDryRun || !Directory.Exists(_work.Root))
            return;
        RejoinDirectories.EndProcesses(_work.New);
        RejoinDirectories.EndProcesses(_work.Recovery);
        // The recovery or the private server of a run that was killed may not have ended yet.
        if (_local.IsLockedBySingleUser)
            await _local.RemoveStaleLockAsync(time, cancellation);
    }

    /// <summary>Ends an earlier rejoin if the server could run since then.</summary>
    void Tidy()
    {
        if (!Directory.Exists(_work.Root))
            return;
        _work.Clean();
        if (_work.IsReversible || (!_work.IsInstalled && StartGuard.IsSet(Data)))
            return;
        Kept.Finish(options.IsNoCopy);
        _work = new(Data, _directories.Suffix);
    }

    /// <summary>Checks that both servers have the same origin, and that the other one is a primary.</summary>
    async Task IdentifyAsync(ConnectionSettings primary, CancellationToken cancellation)
    {
        if (await _local.ReadConfiguredDirectoryAsync(cancellation) is var configured && configured != Data)
            throw new RejoinException($"the server's configuration has the data_directory {configured}, not {Data}");
        if (!_local.IsRunning)
            (await SharedFiles.ReadAsync(_local, cancellation)).RefuseKnownUsers();
        var control = await _local.ReadControlDataAsync(cancellation);
        primary = await SecureAsync(primary, cancellation);
        primary = primary with { ApplicationName = await FindApplicationNameAsync(primary, cancellation) };
        var forLibpq =
            _local.Major >= 16
                ? primary
                : primary with
                {
                    RequireAuth = AuthenticationMethods.All,
                    RequiresClientCertificate = false,
                };
        if (forLibpq.RequireAuth != primary.RequireAuth)
            report(
                $"PostgreSQL {_local.Major} has no require_auth: its programs and the standby accept every login method."
            );
        _primary = new(primary, report, time) { Conninfo = Conninfo.Write(forLibpq), Major = _local.Major };
        _start = new(_local, _primary, report, time);
        await _primary.IdentifyAsync(_local, cancellation);
        if (_primary.System != control.System)
            throw new RejoinException(
                $"the servers are not of the same cluster: {Data} has the system identifier {control.System}, the "
                    + $"primary {_primary.System}"
            );
        report($"The server in {Data} is of the same cluster as the primary {Source}.");
    }

    /// <summary>Makes the connection as strict as that of the members, and finds repmgr's record.</summary>
    async Task<ConnectionSettings> SecureAsync(ConnectionSettings primary, CancellationToken cancellation)
    {
        var security = new MemberSecurity(primary, Data, report);
        var own = await _local.ReadSettingAsync("primary_conninfo", cancellation);
        var isComplete = await security.RequireAsync(own, options.ManagerConninfo, cancellation);
        _repmgr = await RepmgrNode.FindAsync(_local, security.Primary, report, cancellation);
        if (security.Require(_repmgr?.Address, "the conninfo in repmgr.nodes"))
            _repmgr = await RepmgrNode.FindAsync(_local, security.Primary, report, cancellation);
        if (!isComplete && security.Primary is { IsSocket: false, SslMode: < SslMode.VerifyCA })
            report(
                $"The standby will not verify the primary, whose former primary_conninfo {primary.User} cannot read. "
                    + "If the members verify certificates, add sslmode and sslrootcert to --primary."
            );
        return security.Primary;
    }

    /// <summary>
    /// The name under which the standby appears on the primary; synchronous_standby_names may contain it.
    /// </summary>
    async Task<string> FindApplicationNameAsync(ConnectionSettings primary, CancellationToken cancellation)
    {
        if (primary.ApplicationName != DefaultApplicationName)
            return primary.ApplicationName;
        var former = await _local.ReadSettingAsync("primary_conninfo", cancellation);
        var cluster = await _local.ReadSettingAsync("cluster_name", cancellation);
        // Version 0.6 has written cluster_name there, under which repmgr does not find its node.
        if (Conninfo.Find(former, "application_name") is { } name && name != cluster)
            return name;
        return _repmgr?.Name ?? (cluster.Length > 0 ? cluster : Environment.MachineName);
    }

    /// <summary>Continues with a server that needs no new files, and returns whether it follows the primary.</summary>
    async Task<bool> ResumeAsync(CancellationToken cancellation)
    {
        if (!options.IsDryRun && Directory.Exists(_directories.Ready) && StartGuard.IsSet(Data))
            await TakeReadyAsync(cancellation);
        var control = await _local.ReadControlDataAsync(cancellation);
        var isNamed =
            !options.IsNewCopy
            && StandbyConfiguration.IsStandby(Data)
            && StandbyConfiguration.Names(
                await _local.ReadSettingAsync("primary_conninfo", cancellation),
                _primary.Settings
            )
            && !new RejoinMethodChooser(_local, control, _primary).HasDiverged(cancellation);
        if (isNamed && _local.IsRunning)
        {
            var failure = await _start.WaitAsync(cancellation);
            report(
                failure is null
                    ? "The server is a standby of the primary and replays its WAL."
                    : $"Starting again, because {failure}."
            );
            return failure is null;
        }
        // A former primary that was only given a standby.signal would overwrite its own WAL.
        var isReady = _work.IsReversible
            ? await IsCurrentAsync(control, cancellation)
            : isNamed && (_local.IsNewCopy || control.IsInRecovery);
        if (options.IsDryRun && (isReady || _work.IsReversible))
        {
            report(
                isReady
                    ? "The server has the files of a standby, and would be started."
                    : "The last run would be undone and repeated."
            );
            return true;
        }
        if (isReady)
            await StartAsync(await _start.ChooseSettingsAsync(_work.Journal.IsTwin, cancellation), cancellation);
        else if (_work.IsReversible)
            await ReverseAsync(cancellation);
        return isReady;
    }

    /// <summary>Returns whether the files of an interrupted run can still follow the primary.</summary>
    async Task<bool> IsCurrentAsync(ControlData control, CancellationToken cancellation)
    {
        if (options.IsNewCopy || _work.Journal.Source != Source)
            return false;
        var position = new Lsn(_work.Journal.Position - 1);
        if (!options.IsDryRun)
            await _primary.HoldWalAsync(position, cancellation);
        return await _primary.ReadWalAsync(position, 1, control.SegmentBytes, cancellation) is not null
            || await _local.ReadRestoreCommandAsync(cancellation) is not "";
    }

    /// <summary>Uses the complete directory that an interrupted run of an earlier release has built.</summary>
    async Task TakeReadyAsync(CancellationToken cancellation)
    {
        if (!StandbyConfiguration.Follows(_directories.Ready, _primary.Settings))
            throw new RejoinException(
                $"{_directories.Ready} is a copy that an interrupted run has made for another primary: delete it"
            );
        await _stop.CheckStoppedAsync(cancellation);
        _directories.Replace();
        StartGuard.Remove(Copy);
        report($"The old directory is kept as {Copy}. Delete it when its data is no longer needed.");
    }

    async Task ReverseAsync(CancellationToken cancellation)
    {
        var wasGuarded = StartGuard.IsSet(Data);
        StartGuard.Set(Data);
        _hasChanged = true;
        // A supervisor may have started the standby just now.
        if ((!wasGuarded && _local.IsRunning) || !_work.IsReversible)
        {
            StartGuard.Remove(Data);
            throw new RejoinException("the standby has started, so the rejoin cannot be undone");
        }
        await _stop.CheckStoppedAsync(cancellation);
        report("Restoring the server's own files.");
        _work.Undo();
    }

    /// <summary>Chooses the method, and unless it is the expected one, reports it and checks the room for it.</summary>
    async Task<RejoinMethod> ChooseMethodAsync(RejoinMethod? expected, CancellationToken cancellation)
    {
        var control = await _local.ReadControlDataAsync(cancellation);
        var method = await new RejoinMethodChooser(_local, control, _primary).ChooseAsync(cancellation);
        if (options.IsNewCopy)
            method = method with { Kind = RejoinKind.Copy, Reason = "A new copy was requested." };
        if (method.Kind != expected?.Kind)
            await AnnounceAsync(method, control, cancellation);
        if (expected is null)
            Kept.ReportUnarchived(method, control.SegmentBytes);
        return method;
    }

    async Task AnnounceAsync(RejoinMethod method, ControlData control, CancellationToken cancellation)
    {
        if (method.Kind is RejoinKind.Follow)
        {
            report($"{method.Reason} Only its configuration has to change.");
            return;
        }
        var needed = await Files.EstimateAsync(method, control, cancellation);
        var size = HumanReadable.Bytes((ulong)needed.Sum(one => one.Bytes));
        var isRewind = method.Kind is RejoinKind.Rewind;
        report(
            isRewind
                ? $"{method.Reason} pg_rewind undoes that in place, with about {size}."
                : $"{method.Reason} A new copy of the primary is necessary, {size}."
        );
        var advice = "The old data is kept, so free some space there, or try with --ignore-room";
        if (!options.IsNoCopy)
            _directories.CheckCopy();
        if (!options.IsNoCopy && isRewind && !Directory.Exists(Copy))
        {
            foreach (var directory in DirectoryCopy.LinkTargets(Data).Prepend(Data))
                needed.Add((Path.GetDirectoryName(directory)!, DirectoryCopy.GetSize(directory)));
            advice =
                $"That includes a whole copy of the old directory: with --no-copy, only its changes are kept and {size} suffice. "
                + "If the file system shares blocks between copies (XFS, Btrfs), use --ignore-room";
        }
        if (!options.IsRoomIgnored)
            RejoinDirectories.CheckRoom(needed, advice);
    }

    /// <summary>Exports the rows that only the stopped server has, and returns how many are not saved.</summary>
    async Task<RowLoss> RescueAsync(RejoinMethod method, CancellationToken cancellation)
    {
        var control = await _local.ReadControlDataAsync(cancellation);
        var wal = new LocalWal(_local, control);
        // Twins may have diverged before their histories did.
        var fork = method is { IsTwin: true, Fork.Value: 0 }
            ? null
            : wal.FindFork(_primary.Timeline, _primary.Switches);
        var hasOwnRows =
            method.IsTwin || (fork is { At: var at } && wal.Count(at, null, cancellation)?.ClientCommits != 0);
        if (_local.IsNewCopy)
            return RowLoss.None;
        service.Server = control;
        service.Fork = fork?.At;
        var path = _work.NameRows(time.GetUtcNow());
        if (!hasOwnRows)
        {
            // The WAL of a standby does not prove that its primary had no further commits.
            if (fork is { At: var start } && !control.IsInRecovery)
                await service.SendAsync(new(start, 0, [], []), path);
            return RowLoss.None;
        }
        try
        {
            await _stop.RecoverAsync(_work, cancellation);
            var rescue = new RowRescue(_local, report, time);
            var result = await rescue.RunAsync(_primary.Login, fork, path, cancellation);
            await service.SendAsync(result, path);
            return result.Gaps.Count == 0 ? RowLoss.None
                : result.LacksOnlyUnloggedTables ? RowLoss.Unlogged
                : RowLoss.Any;
        }
        catch (Exception fault) when (fault is RejoinException || ReplicationErrors.IsExpected(fault))
        {
            cancellation.ThrowIfCancellationRequested();
            report($"The rows are not exported: {fault.Message.TrimEnd('.')}.");
            await service.SendFailureAsync(fault.Message, _work.Root);
            return RowLoss.Any;
        }
    }

    /// <summary>Gives a stopped server the files of a standby.</summary>
    async Task ReplaceAsync(RejoinMethod method, CancellationToken cancellation)
    {
        try
        {
            var journal = method.Kind is RejoinKind.Follow ? new() : await FetchAsync(method, cancellation);
            await _primary.IdentifyAsync(_local, cancellation);
            await _stop.CheckStoppedAsync(cancellation);
            if (method.Kind is not RejoinKind.Follow)
                report("Replacing the server's files.");
            var position = method.Kind is RejoinKind.Follow ? method.Fork : _primary.FlushedLsn;
            _work.Install(journal with { Source = Source, Position = position.Value, IsTwin = method.IsTwin });
        }
        finally
        {
            // The new files may take the last blocks of the volume.
            if (!_work.IsExchanging)
                _work.Clean();
        }
    }

    async Task<RejoinJournal> FetchAsync(RejoinMethod method, CancellationToken cancellation)
    {
        if (method.Kind is RejoinKind.Rewind)
        {
            // A new copy replaces every file, so that the old ones are a whole copy by themselves.
            if (!options.IsNoCopy)
                await _directories.CopyAsync(_work.Suffix, _local.Programs, cancellation);
            await _stop.RecoverAsync(_work, cancellation);
            await _primary.WriteCheckpointAsync(cancellation);
            var control = await _local.ReadControlDataAsync(cancellation);
            if (await Files.RewindAsync(control, method.Fork, cancellation) is { } journal)
                return journal with { BlockBytes = control.BlockBytes };
            _work.Clean();
            await AnnounceAsync(new(RejoinKind.Copy, "The server cannot be rewound."), control, cancellation);
        }
        // pg_basebackup streams the WAL itself, which would fill the primary's disk if it were held for hours.
        await _primary.DisposeAsync();
        await Files.CopyAsync(cancellation);
        await _primary.HoldWalAsync(NewFiles.ReadStart(_work.New), cancellation);
        return new();
    }

    async Task StartAsync(Dictionary<string, string> settings, CancellationToken cancellation)
    {
        try
        {
            await RegisterAndStartAsync(settings, cancellation);
        }
        catch (Exception) when (_repmgr is not null && !_local.IsRunning)
        {
            await _repmgr.DropCreatedSlotAsync(settings, report);
            throw;
        }
    }

    async Task RegisterAndStartAsync(Dictionary<string, string> settings, CancellationToken cancellation)
    {
        _hasChanged = true;
        if (_repmgr is not null)
        {
            await _repmgr.RegisterAsync(settings, report, cancellation);
            // The wait below then includes the new record, without which repmgrd does not start.
            await _primary.IdentifyAsync(_local, cancellation);
        }
        StandbyConfiguration.Write(Data, settings);
        if (options.IsStartSkipped)
        {
            report("The server starts as a standby of the primary.");
            Kept.Report();
            return;
        }
        var formerSlots = _local.ReadSlots();
        await _start.StartAsync(options.StartCommand ?? options.ManagerCommands?.Start, cancellation);
        if (await _start.WaitAsync(cancellation) is { } failure)
            throw new RejoinException(failure);
        report("The server is a standby of the primary and replays its WAL.");
        // Without a consumer, slots from the time as a primary fill the volume with WAL.
        // A slot that was created since the start has an owner, such as Primacy's service.
        if (_local.ReadSlots().Intersect(formerSlots).ToList() is { Count: > 0 } slots)
            report(
                $"The server still has the replication slots {string.Join(", ", slots)}, which keep WAL. Drop those that no standby "
                    + "uses: SELECT pg_drop_replication_slot('NAME')"
            );
        Kept.Finish(options.IsNoCopy);
    }
}
