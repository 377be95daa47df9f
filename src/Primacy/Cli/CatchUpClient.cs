using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Primacy.Configuration;
using Primacy.Saving.CatchUp;
using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>
/// The requests of a catch-up, to an authenticated service. Each failure is an <see cref="HttpRequestException"/>.
/// </summary>
internal sealed class CatchUpClient : IDisposable
{
    const int PieceBytes = 256 << 10;

    readonly CommandCall _call;
    readonly HttpClient _http;
    readonly Uri _service;
    readonly TimeSpan _connectMax;
    readonly TimeSpan _silenceMax;

    /// <param name="connectMax">The longest wait for the service's host to accept a connection.</param>
    /// <param name="silenceMax">The longest wait for a response, or for more of it.</param>
    /// <exception cref="CatchUpException">The service could not be authenticated.</exception>
    public CatchUpClient(CommandCall call, TimeSpan connectMax, TimeSpan silenceMax)
    {
        (_call, _service) = (call, call.GetRequiredValue(SharedOptions.Url));
        (_connectMax, _silenceMax) = (connectMax, silenceMax);
        var token = ServiceToken.GetAuthorization(call.Arguments, _service);
        var credential = CatchUpCredential.Parse(token?.Parameter ?? "");
        if (credential is not null && call.Arguments.GetResult(SharedOptions.Url) is not { Implicit: false })
            _service = credential.Url;
        var isLocal = IPAddress.TryParse(_service.Host, out var address) && IPAddress.IsLoopback(address);
        if (_service.Scheme != Uri.UriSchemeHttps && (credential is not null || !isLocal))
            throw new CatchUpException($"WAL is accepted only over https://, got {_service}");
        _http = credential is null
            ? ServiceConnection.Connect(
                call.Arguments,
                _service,
                ServiceConnection.FindSocket(call.Arguments, _service),
                Timeout.InfiniteTimeSpan,
                OpenAsync
            )
            : Connect(credential);
        _http.DefaultRequestHeaders.Authorization ??= token;
    }

    /// <summary>The service has to answer in time even if a member does not.</summary>
    int WaitMilliseconds => (int)(_connectMax.TotalMilliseconds / 2);

    public Task<CatchUpOffer> BeginAsync(StandbyWal wal, bool isRestarted) =>
        PostAsync(
            CatchUpRoutes.Path,
            new($"{wal.System}", wal.Marker, WaitMilliseconds) { Restarted = isRestarted ? true : null },
            ApiJson.Compact.CatchUpRequest,
            ApiJson.Compact.CatchUpOffer,
            _call.Cancellation
        );

    public Task<CatchUpReplay> AwaitReplayAsync(CatchUpOffer offer, Lsn record, CancellationToken cancellation) =>
        PostAsync(
            $"{CatchUpRoutes.Path}/{offer.Id}/replay",
            new($"{record}", WaitMilliseconds),
            ApiJson.Compact.CatchUpReplayRequest,
            ApiJson.Compact.CatchUpReplay,
            cancellation
        );

    public async IAsyncEnumerable<ReadOnlyMemory<byte>> DownloadAsync(
        CatchUpOffer offer,
        int source,
        Lsn from,
        Deadline deadline
    )
    {
        var request = ServiceRequest.Get($"{CatchUpRoutes.Path}/{offer.Id}/wal?source={source}&from={from}");
        using var response = await WaitAsync(stop => SendAsync(request, stop), deadline.Token);
        await using var body = await WaitAsync(response.Content.ReadAsStreamAsync, deadline.Token);
        var buffer = new byte[PieceBytes];
        while (await WaitAsync(stop => body.ReadAsync(buffer, stop).AsTask(), deadline.Token) is > 0 and var count)
            yield return buffer.AsMemory(0, count);
    }

    public Task EndAsync(CatchUpOffer offer, CatchUpResult result, CancellationToken cancellation) =>
        PostAsync(
            $"{CatchUpRoutes.Path}/{offer.Id}/result",
            result,
            ApiJson.Compact.CatchUpResult,
            ApiJson.Compact.CatchUpResult,
            cancellation
        );

    public void Dispose() => _http.Dispose();

    /// <summary>The kernel accepts a connection, so a busy service passes this, and a lost host does not.</summary>
    async ValueTask<Stream> OpenAsync(SocketsHttpConnectionContext context, CancellationToken cancellation)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        using var deadline = new Deadline(_connectMax, _call.Time, cancellation);
        try
        {
            // The lookup of a name cannot be cancelled.
            await socket.ConnectAsync(context.DnsEndPoint, deadline.Token).AsTask().WaitAsync(deadline.Token);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            if (deadline.HasExpired)
                throw new IOException(
                    $"no connection within {DurationSyntax.Format(_connectMax)}; check the service's host and any firewall"
                );
            throw;
        }
    }

    HttpClient Connect(CatchUpCredential credential)
    {
        var handler = new SocketsHttpHandler
        {
            AllowAutoRedirect = false,
            UseProxy = false,
            ConnectCallback = OpenAsync,
            MaxResponseDrainSize = 0,
        };
        handler.SslOptions.RemoteCertificateValidationCallback = (_, certificate, _, _) =>
            credential.Trusts(certificate)
                ? true
                : throw new AuthenticationException("its certificate is not the one that the token file names");
        // Only the fingerprint counts, so no other certificate is looked up.
        handler.SslOptions.CertificateChainPolicy = new()
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
            DisableCertificateDownloads = true,
        };
        return new(handler) { DefaultRequestHeaders = { Authorization = new("Bearer", credential.Secret) } };
    }

    Task<T> PostAsync<TBody, T>(
        string path,
        TBody body,
        JsonTypeInfo<TBody> bodyType,
        JsonTypeInfo<T> type,
        CancellationToken cancellation
    ) =>
        WaitAsync(
            async stop =>
            {
                using var response = await SendAsync(ServiceRequest.Send(HttpMethod.Post, path, body, bodyType), stop);
                return await response.Content.ReadFromJsonAsync(type, stop) ?? throw new JsonException("null");
            },
            cancellation
        );

    async Task<HttpResponseMessage> SendAsync(ServiceRequest request, CancellationToken stop)
    {
        using var message = request.ToMessage(_service);
        var response = await _http.SendAsync(message, HttpCompletionOption.ResponseHeadersRead, stop);
        if (response.StatusCode is HttpStatusCode.OK)
            return response;
        using (response)
        {
            var errors = ServiceClient.Errors(await response.Content.ReadAsStringAsync(stop));
            throw new HttpRequestException(errors is [var first, ..] ? first : $"status {(int)response.StatusCode}");
        }
    }

    async Task<T> WaitAsync<T>(Func<CancellationToken, Task<T>> step, CancellationToken cancellation)
    {
        using var silence = new Deadline(_silenceMax, _call.Time, cancellation);
        try
        {
            return await step(silence.Token);
        }
        catch (Exception fault)
            when (fault is OperationCanceledException or HttpRequestException or IOException or JsonException)
        {
            var reason =
                silence.HasExpired ? $"no response within {DurationSyntax.Format(_silenceMax)}"
                : cancellation.IsCancellationRequested ? "the catch-up has reached its --timeout"
                : fault.GetBaseException().Message;
            throw new HttpRequestException($"request to {_service} failed: {reason}", fault);
        }
    }
}
