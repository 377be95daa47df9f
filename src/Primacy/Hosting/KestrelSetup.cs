using System.Buffers;
using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Primacy.Web.Access;
using Primacy.Web.Security;

namespace Primacy.Hosting;

/// <summary>Configures the Kestrel endpoint, with TLS if the web configuration file asks for it.</summary>
internal static class KestrelSetup
{
    public static void AddServices(IServiceCollection services, WebConfigSource? web)
    {
        if (web is null)
            return;
        services.AddSingleton(web);
        services.AddSingleton<WebConfigFile>();
        services.AddSingleton<ServerTls>();
        services.AddSingleton<PasswordVerifier>();
        services.AddSingleton<WebConfigMiddleware>();
    }

    public static void Listen(KestrelServerOptions kestrel, IPEndPoint endpoint, WebConfigSource? web) =>
        kestrel.Listen(
            endpoint,
            listen =>
            {
                if (web?.Options.Tls is null)
                    return;
                listen.Protocols = web.Options.HasHttp2 ? HttpProtocols.Http1AndHttp2 : HttpProtocols.Http1;
                var tls = kestrel.ApplicationServices.GetRequiredService<ServerTls>();
                listen.UseHttps(
                    new TlsHandshakeCallbackOptions { OnConnection = _ => ValueTask.FromResult(tls.GetOptions()) }
                );
            }
        );

    /// <summary>Adds authentication; must be the first middleware.</summary>
    public static void Guard(WebApplication app, WebConfigSource? web)
    {
        if (web is null)
            return;
        var gate = app.Services.GetRequiredService<WebConfigMiddleware>();
        app.Use(next => context => gate.InvokeAsync(context, next));
    }
}

/// <summary>Serves the <see cref="LocalSocket"/>. The service also starts if it cannot be created.</summary>
internal sealed partial class LocalListener(ILogger<LocalListener> logger) : IDisposable
{
    Socket? _socket;

    public void AddTo(KestrelServerOptions kestrel, string stateDirectory)
    {
        try
        {
            _socket = LocalSocket.Bind(stateDirectory);
            kestrel.ListenHandle((ulong)_socket.Handle);
        }
        catch (IOException fault)
        {
            LogNoSocket(fault.Message);
        }
    }

    public void Dispose() => _socket?.Dispose();

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Creating the local socket failed, so commands on this host may need --url: {Fault}"
    )]
    partial void LogNoSocket(string fault);
}

/// <summary>
/// Gives Kestrel the memory pool of the process. It returns at least a full page, where the shared pool would return
/// a separate buffer for every few bytes of a response.
/// </summary>
internal sealed class SharedMemoryPool : MemoryPool<byte>
{
    const int UsualBytes = 4096;

    public override int MaxBufferSize => Shared.MaxBufferSize;

    public override IMemoryOwner<byte> Rent(int minBufferSize = -1) => Shared.Rent(Math.Max(minBufferSize, UsualBytes));

    /// <summary>The shared pool must not be disposed.</summary>
    protected override void Dispose(bool disposing) { }
}

/// <summary>
/// Makes Kestrel use the shared memory pool. Kestrel's own pools run an eviction timer on the thread pool every few
/// seconds, which costs more than their buffers save on a server with few requests.
/// </summary>
internal sealed class SharedMemoryPoolFactory : IMemoryPoolFactory<byte>
{
    public MemoryPool<byte> Create(MemoryPoolOptions? options = null) => new SharedMemoryPool();
}

/// <summary>Replaces Kestrel if no listen address is configured.</summary>
internal sealed class NoListenServer : IServer
{
    public IFeatureCollection Features { get; } = new FeatureCollection();

    public Task StartAsync<TContext>(IHttpApplication<TContext> application, CancellationToken cancellationToken)
        where TContext : notnull => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() { }
}
