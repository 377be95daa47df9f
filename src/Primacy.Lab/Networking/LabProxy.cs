using System.Net.Sockets;
using CliWrap;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Networking;

/// <summary>Controls the proxy of a lab, which runs in this process or in one of its own.</summary>
internal sealed class LabProxy(LabDirectory directory, IReadOnlyList<string>? command, TimeProvider time) : ILabNetwork
{
    static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);
    const int LogLinesShown = 6;

    ProxyServer? _server;

    public async Task StartAsync(CancellationToken cancellationToken)
    {
        if (command is null)
            _server = await ProxyServer.StartAsync(directory, time);
        else
            await StartProcessAsync(command, cancellationToken);
    }

    public Task<bool> IsUpAsync(CancellationToken cancellationToken) =>
        ProxyControl.AskAsync(directory, ProxyControl.Apply, cancellationToken);

    /// <summary>Returns the proxy's port, which is the same for every upstream.</summary>
    public (string Host, int Port) UpstreamAddress(LabInstance upstream, LabInstance standby) =>
        (standby.Host, standby.UpstreamPort);

    public IReadOnlyList<string> CommandPrefix(int number) => [];

    public async Task ChangeAsync(Func<Routes, Routes> change, CancellationToken cancellationToken)
    {
        using (await FileLock.TakeAsync(directory.RoutesLock, time, cancellationToken))
        {
            var changed = change(directory.ReadRoutes());
            if (changed.Cuts is not [])
                throw new LabException(
                    "A proxy cannot drop a single direction. Start the lab with: primacy lab up --network namespaces"
                );
            directory.Write(changed);
        }
        await RefreshAsync(cancellationToken);
    }

    /// <summary>Applies the routes again, and restarts the proxy if it was killed.</summary>
    public async Task RefreshAsync(CancellationToken cancellationToken)
    {
        if (await ProxyControl.AskAsync(directory, ProxyControl.Apply, cancellationToken))
            return;
        if (command is null)
            throw new LabException(
                $"The proxy of the lab in '{directory.Path}' is not running. Remove the lab and start another."
            );
        await StartProcessAsync(command, cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        if (_server is not null)
            await _server.DisposeAsync();
        _server = null;
    }

    /// <summary>
    /// Starts the proxy in its own session, so that neither Ctrl+C nor closing the terminal ends it, and without
    /// inherited files.
    /// </summary>
    async Task StartProcessAsync(IReadOnlyList<string> program, CancellationToken cancellationToken)
    {
        const string Detach = """log=$1; shift; exec setsid --fork "$@" </dev/null >>"$log" 2>&1""";
        await Cli.Wrap("/bin/sh")
            .WithArguments(["-c", Detach, "sh", directory.ProxyLog, .. program, directory.Path])
            .WithWorkingDirectory("/")
            .ExecuteAsync(cancellationToken);
        var isUp = await Polling.UntilAsync(
            async () => await ProxyControl.AskAsync(directory, ProxyControl.Apply, cancellationToken),
            StartTimeout,
            time,
            cancellationToken
        );
        if (isUp)
            return;
        var log = LogTail.Read(directory.ProxyLog, LogLinesShown);
        throw new LabException($"The proxy of the lab did not start. Last lines of {directory.ProxyLog}:\n{log}");
    }
}

/// <summary>
/// Sends commands to the proxy of a lab over a Unix socket: one byte, which the proxy returns when it is done.
/// </summary>
internal static class ProxyControl
{
    public const byte Apply = (byte)'a';
    public const byte Stop = (byte)'s';

    /// <summary>Returns true when the proxy has executed the command; false when it is not running.</summary>
    public static async Task<bool> AskAsync(LabDirectory directory, byte command, CancellationToken cancellationToken)
    {
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(directory.ControlSocket), cancellationToken);
            var buffer = new[] { command };
            await socket.SendAsync(buffer, cancellationToken);
            return await socket.ReceiveAsync(buffer, cancellationToken) == 1;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
