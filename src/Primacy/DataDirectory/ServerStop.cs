using Primacy.Postgres;

namespace Primacy.DataDirectory;

/// <summary>Brings a server to a clean shutdown without losing what only it has.</summary>
internal sealed class ServerStop(LocalServer local, RejoinOptions options, Action<string> report, TimeProvider time)
{
    /// <summary>For processes to end after a stop, and for a supervisor to restart a server that has ended.</summary>
    public static readonly TimeSpan ProcessTimeout = TimeSpan.FromSeconds(15);

    string Data => local.DataDirectory;

    /// <summary>Refuses a stop that would not last.</summary>
    public async Task CheckAsync(CancellationToken cancellation)
    {
        if (local.IsContainerProcess)
            throw new RejoinException(
                "the server is the main process of this container, which would end with it: stop the container, "
                    + "and run this command in another one with the same volume"
            );
        if (options.StopCommand is not null || !local.IsRunning)
            return;
        var unit = options.ManagerCommands is null ? local.FindUnit() : null;
        if ((await local.FindManagerAsync(cancellation) ?? unit) is { } owner)
            throw new RejoinException(AdviseFor(owner));
    }

    /// <summary>Returns what a person has to do about a server that a unit of systemd or an HA manager runs.</summary>
    public static string AdviseFor(string owner)
    {
        var conflict = $"{owner} manages the server and would react to its stop.";
        if (owner is LocalServer.Repmgrd)
            return $"{conflict} Stop repmgrd on this host, run this command again, and then start repmgrd";
        if (!owner.StartsWith("postgresql", StringComparison.Ordinal))
            return $"{conflict} First save its rows with 'primacy divergence CLUSTER --export DIR', and then use "
                + "the manager's own command, such as 'patronictl reinit'";
        // sudo compares arguments as text, and the manual's rule names the unit without its suffix.
        var unit = Path.GetFileNameWithoutExtension(owner);
        return $"systemd runs the server as {owner}: add --stop-command 'sudo systemctl stop {unit}' and --start-command "
            + $"'sudo systemctl start {unit}'. A rule in /etc/sudoers.d must allow exactly these commands without a password";
    }

    /// <summary>Stops a server whose <see cref="StartGuard"/> is set.</summary>
    public async Task StopAsync(CancellationToken cancellation)
    {
        if (local.IsRunning)
        {
            StandbyConfiguration.PrepareStop(local);
            await local.ReloadAsync(cancellation);
            await WaitForReloadAsync(cancellation);
            report("Stopping the server.");
            var result = (options.StopCommand ?? options.ManagerCommands?.Stop) is { } command
                ? await PostgresPrograms.RunShellAsync(command, cancellation)
                // Fast and not smart: sessions that stay open could commit for minutes.
                : await local.Programs.RunAsync(
                    "pg_ctl",
                    ["stop", "-D", Data, "-m", "fast", "-w", "-t", "600"],
                    cancellation
                );
            // The stop also fails if the server has just ended in another way.
            if (!await local.IsUnusedAsync(time, cancellation))
                result.Check();
        }
        await CheckStoppedAsync(cancellation);
        StandbyConfiguration.EndStop(local);
    }

    /// <exception cref="RejoinException">The server runs, or could have been started.</exception>
    public async Task CheckStoppedAsync(CancellationToken cancellation)
    {
        if (!StartGuard.IsSet(Data))
            throw new RejoinException($"{StartGuard.FileName}, which prevents a start, was deleted in the meantime");
        await local.RemoveStaleLockAsync(time, cancellation);
    }

    /// <summary>Recovers the server if it has crashed as a primary, and keeps its unlogged tables.</summary>
    public async Task RecoverAsync(RejoinWorkspace work, CancellationToken cancellation)
    {
        if (!(await local.ReadControlDataAsync(cancellation)).IsCrashedPrimary)
            return;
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
        var result = await LinkedProcess.RecoverAsync(local, work.Recovery, cancellation);
        if (!result.IsSuccess)
            throw new RejoinException(
                $"the recovery failed: {result.FindCause()}. Add --new-copy to copy the primary instead"
            );
    }

    /// <summary>The server answers a login, also with a refusal, only after it has handled the signal.</summary>
    async Task WaitForReloadAsync(CancellationToken cancellation)
    {
        if (
            local.LockFile is not [_, _, _, var digits, var socket, var address, ..]
            || !int.TryParse(digits, out var port)
        )
            return;
        var host = address is "*" or "0.0.0.0" or "::" ? "localhost" : address;
        var settings = new ConnectionSettings
        {
            Host = socket is ['/' or '@', ..] ? socket : host,
            Port = port,
            User = Environment.UserName,
        };
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(settings, ProcessTimeout, cancellation);
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            // Only the answer matters.
        }
    }
}
