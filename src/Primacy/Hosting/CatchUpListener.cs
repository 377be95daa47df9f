using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;
using Primacy.Configuration;
using Primacy.Monitoring;
using Primacy.Saving.CatchUp;
using Primacy.Web;
using Primacy.Web.Access;
using Primacy.Web.Api;

namespace Primacy.Hosting;

/// <summary>
/// The listener for members. It is a server of its own, so that it has no other route, its credentials are valid
/// nowhere else, and a reload can start it. Its failure does not affect monitoring.
/// </summary>
internal sealed partial class CatchUpListener(
    IServiceProvider services,
    WatchedClusters clusters,
    ArchiveWatch archive,
    CatchUpListenerState state,
    DeniedRequestLog denied,
    TimeProvider time,
    ILogger<CatchUpListener> logger
)
{
    const int ConnectionsMax = 256;
    const int BodyBytesMax = 4096;

    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    readonly ChangeSignal _changed = new();
    volatile WatchOptions? _options;
    WebApplication? _app;
    (CatchUpOptions? Options, DateTime? CertificateTime) _running;
    string? _fault;

    public void Use(WatchOptions options)
    {
        _options = options;
        _changed.Set();
    }

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            var options = _options?.CatchUp;
            await ApplyAsync(options);
            state.Set(options, _fault);
            await archive.UpdateAsync(stop);
            var isUsed = _options?.Clusters.Any(one => one.RepairOptions.AllowsCatchUp) is true;
            await _changed
                .WaitAsync(isUsed ? Interval : Timeout.InfiniteTimeSpan, time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        await ApplyAsync(null);
    }

    async Task ApplyAsync(CatchUpOptions? options)
    {
        try
        {
            DateTime? certificateTime = options is null ? null : File.GetLastWriteTimeUtc(options.CertificateFile);
            if (_fault is null && _running == (options, certificateTime))
                return;
            if (Interlocked.Exchange(ref _app, null) is { } former)
                await former.DisposeAsync();
            if (options is not null)
            {
                _app = Build(options);
                await _app.StartAsync();
            }
            (_running, _fault) = ((options, certificateTime), null);
        }
        catch (Exception fault)
            when (fault
                    is IOException
                        or SocketException
                        or UnauthorizedAccessException
                        or CryptographicException
                        or ArgumentException
            )
        {
            if (_fault != fault.Message)
                LogFailed(fault.Message);
            _fault = fault.Message;
        }
    }

    WebApplication Build(CatchUpOptions options)
    {
        var certificate = X509Certificate2.CreateFromPemFile(options.CertificateFile);
        var identity = SslStreamCertificateContext.Create(certificate, null, offline: true);
        var tls = new TlsHandshakeCallbackOptions
        {
            OnConnection = _ => new(new SslServerAuthenticationOptions { ServerCertificateContext = identity }),
        };
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxConcurrentConnections = ConnectionsMax;
            kestrel.Limits.MaxRequestBodySize = BodyBytesMax;
            kestrel.ConfigureEndpointDefaults(listen => listen.Protocols = HttpProtocols.Http1);
            kestrel.Listen(options.Listen, listen => listen.UseHttps(tls));
        });
        builder.Services.AddRoutingCore();
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>, SharedMemoryPoolFactory>();
        var app = builder.Build();
        foreach (var operation in CatchUpRoutes.All)
            app.MapMethods(
                operation.Path,
                [operation.Method],
                context => ErrorResponses.CatchAsync(context, _ => HandleAsync(operation, options, context))
            );
        return app;
    }

    async Task HandleAsync(ApiOperation operation, CatchUpOptions options, HttpContext context)
    {
        const string Unknown = "The credential is not that of a cluster with 'repair.catchUp'.";
        context.RequestServices = services;
        var (address, secret) = (context.Connection.RemoteIpAddress, BearerTokenAuthentication.TokenOf(context) ?? "");
        var allowed = clusters().Where(one => one.RepairOptions.AllowsCatchUp).Select(one => one.Name);
        if (allowed.FirstOrDefault(one => HasSecret(options.CredentialFileOf(one), secret)) is not { } cluster)
        {
            denied.Add(address, context.Request.Path, Unknown);
            throw new RequestException(401, Unknown);
        }
        context.Features.Set(new MemberIdentity(cluster));
        var result = await operation.Handler(new(context, new($"member of {cluster}", "token", $"{address}")));
        await result.ExecuteAsync(context);
    }

    static bool HasSecret(string file, string secret) => CatchUpCredential.Read(file)?.Admits(secret) is true;

    [LoggerMessage(Level = LogLevel.Error, Message = "Listening for catch-ups failed, will retry: {Reason}")]
    partial void LogFailed(string reason);
}
