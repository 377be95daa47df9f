using Primacy.Analysis;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows;
using Primacy.Rows.Exporting;

namespace Primacy.Repair.Rejoin;

/// <summary>Brings a server to a clean shutdown without losing what only it has.</summary>
internal sealed class ServerStop(LocalServer local, string? stopCommand, Action<string> report, TimeProvider time)
{
    /// <summary>For processes to end after a stop, and for a supervisor to restart a server that has ended.</summary>
    public static readonly TimeSpan ProcessTimeout = TimeSpan.FromSeconds(15);

    static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(30);

    string Data => local.DataDirectory;

    /// <summary>Refuses a stop that would not last.</summary>
    public void Check()
    {
        if (local.IsContainerProcess)
            throw new RejoinException(
                "the server is the main process of this container, which would end with it: stop the container, "
                    + "and run this command in another one with the same volume"
            );
        if (stopCommand is null && local.FindUnit() is { } unit)
            throw new RejoinException(
                unit.StartsWith("postgresql", StringComparison.Ordinal)
                    ? $"systemd runs the server as {unit}: add --stop-command 'sudo systemctl stop {unit}' and --start-command "
                        + $"'sudo systemctl start {unit}'"
                    : $"{unit} manages the server and would start it again: use its own command, such as 'patronictl reinit' or "
                        + "'repmgr node rejoin'"
            );
    }

    /// <summary>Stops a server whose <see cref="StartGuard"/> is set.</summary>
    /// <param name="primary">The primary to compare its rows with; null if it has none of its own.</param>
    /// <param name="rows">The directory for the rows.</param>
    public async Task StopAsync(ConnectionSettings? primary, string rows, CancellationToken cancellation)
    {
        if (local.IsRunning)
        {
            StandbyConfiguration.PrepareStop(local);
            await local.ReloadAsync(cancellation);
            // The server answers a login only after it has handled the signal.
            var own = await FindLoginAsync(primary, cancellation);
            if (primary is not null)
                report(
                    own is null
                        ? "The rows are not exported: the server does not admit this user."
                        : await ExportAsync(own, primary, rows, cancellation)
                );
            report("Stopping the server.");
            var result = stopCommand is { } command
                ? await PostgresPrograms.RunShellAsync(command, cancellation)
                // Fast and not smart: sessions that stay open could commit for minutes.
                : await local.Programs.RunAsync(
                    "pg_ctl",
                    ["stop", "-D", Data, "-m", "fast", "-w", "-t", "600"],
                    cancellation
                );
            // The stop also fails if the server has just ended in another way.
            if (!await IsUnusedAsync(cancellation))
                result.Check();
        }
        await CheckStoppedAsync(cancellation);
        StandbyConfiguration.EndStop(local);
        // After a crash, its process ID may belong to another process, which would prevent the start.
        File.Delete(Path.Combine(Data, "postmaster.pid"));
    }

    /// <exception cref="RejoinException">The server runs, or could have been started.</exception>
    public async Task CheckStoppedAsync(CancellationToken cancellation)
    {
        if (!StartGuard.IsSet(Data))
            throw new RejoinException($"{StartGuard.FileName}, which prevents a start, was deleted in the meantime");
        if (!await IsUnusedAsync(cancellation))
            throw new RejoinException(
                $"processes of the server still run after it was stopped: 'fuser -v {Data}' lists them. "
                    + "End them, and run this command again"
            );
    }

    /// <summary>
    /// Recovers a crashed primary in single-user mode, which pg_rewind needs. It runs in a directory of links, so that
    /// the <see cref="StartGuard"/> stays.
    /// </summary>
    public async Task RecoverAsync(RejoinWorkspace work, CancellationToken cancellation)
    {
        report("The server has crashed. Replaying its WAL in single-user mode.");
        // The recovery would empty them.
        var unlogged = DataFiles.ListRelations(Data).Where(file => file is { IsUnlogged: true, Bytes: > 0 });
        foreach (var (path, _, _) in unlogged)
        {
            if (!Path.Exists(Path.Combine(work.Unlogged, Path.GetDirectoryName(path)!)))
                work.CreateTree(work.Unlogged);
            if (!File.Exists(Path.Combine(work.Unlogged, path)))
                DataFiles.Move(Data, work.Unlogged, path);
        }
        DataFiles.CreateDirectory(Data, work.Recovery);
        foreach (var entry in new DirectoryInfo(Data).GetFileSystemInfos())
        {
            if (entry.Name is not (StartGuard.FileName or "postmaster.pid") && entry.Extension is not ".signal")
                File.CreateSymbolicLink(Path.Combine(work.Recovery, entry.Name), entry.FullName);
        }
        string[] own = ["-c", $"data_directory={work.Recovery}", "-c", $"wal_keep_size={StandbyConfiguration.AllWal}"];
        string[] arguments = ["--single", "-D", work.Recovery, .. local.Settings, .. own, "template1"];
        var result = await local.Programs.RunAsync("postgres", arguments, cancellation);
        work.DeleteTree(work.Recovery);
        if (!result.IsSuccess)
            throw new RejoinException(
                $"the recovery failed: {result.FindCause()}. Add --new-copy to copy the primary instead"
            );
    }

    /// <summary>Waits until no server works in the directory. A start that is refused takes a moment, too.</summary>
    async Task<bool> IsUnusedAsync(CancellationToken cancellation)
    {
        var started = time.GetTimestamp();
        while (LocalServer.HasProcessesIn(Data) || local.IsRunning)
        {
            if (time.GetElapsedTime(started) > ProcessTimeout)
                return false;
            await Task.Delay(TimeSpan.FromMilliseconds(50), time, cancellation);
        }
        return true;
    }

    /// <summary>
    /// Returns how the primary's user reaches this server, by its socket or its address; null if not.
    /// </summary>
    async Task<ConnectionSettings?> FindLoginAsync(ConnectionSettings? primary, CancellationToken cancellation)
    {
        if (
            local.LockFile is not [_, _, _, var digits, var socket, var address, ..]
            || !int.TryParse(digits, out var port)
        )
            return null;
        string[] hosts = [socket, address is "*" or "0.0.0.0" or "::" ? "localhost" : address];
        foreach (var host in hosts.Where(one => one is not ""))
        {
            var settings = (primary ?? new() { Host = host, User = Environment.UserName }) with
            {
                Host = host,
                HostName = null,
                Port = port,
                // The certificate is for another name. The process shows that it is this server.
                SslMode =
                    primary?.SslMode is SslMode.VerifyFull ? SslMode.VerifyCA : primary?.SslMode ?? SslMode.Prefer,
            };
            try
            {
                await using var connection = await PostgresConnection.OpenAsync(settings, ProcessTimeout, cancellation);
                if (local.IsOwnProcess(connection.ProcessId))
                    return settings;
            }
            catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
            {
                // The other way may be open.
            }
        }
        return null;
    }

    /// <summary>Exports the rows that both sides have changed, and returns the outcome as a sentence.</summary>
    async Task<string> ExportAsync(
        ConnectionSettings own,
        ConnectionSettings primary,
        string path,
        CancellationToken cancellation
    )
    {
        report("Exporting the rows that only this server has.");
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(own, QueryTimeout, cancellation);
            const string Ended = "SELECT pg_current_snapshot()::text";
            var before = (await connection.QueryRowAsync(Ended))[0];
            var result = await ExportDirectory.WriteAsync(path, ReadAsync);
            if (result.Sides.Count == 0)
                Directory.Delete(path, recursive: true);
            return result.Sides.Count == 0 ? $"The rows are not exported. {string.Join(' ', result.Gaps)}"
                : result.IsComplete ? $"The rows are in {path}."
                : $"The rows in {path} have {HumanReadable.Count(result.Gaps.Count, "gap")}. {result.Gaps[0]}";

            async Task<DataDivergence> ReadAsync(ExportDirectory files)
            {
                var read = await new DivergenceReader(time, QueryTimeout).ReadAsync(
                    [(new("primary"), primary), (new("loser"), own)],
                    files,
                    cancellation
                );
                // A transaction that was open, or a client that overrides the setting, can still commit.
                if ((await connection.QueryRowAsync(Ended))[0] == before)
                    return read;
                return read with { Gaps = [.. read.Gaps, "Transactions that ended during the export may be missing."] };
            }
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ReplicationErrors.IsExpected(fault))
        {
            return $"The rows are not exported: {fault.Message.TrimEnd('.')}.";
        }
    }
}
