using System.Net;
using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using k8s;
using k8s.Authentication;
using k8s.Exceptions;
using Primacy.Files;
using Primacy.Kubernetes.Api;

namespace Primacy.Kubernetes;

/// <summary>
/// A connection to the API server. The official client selects the context and provides credentials, also from exec
/// plugins. Its typed requests are not used: their models would be a third of the program and of its memory.
/// </summary>
internal sealed class KubernetesConnection : IDisposable
{
    /// <summary>
    /// Detects an unreachable server within seconds. See
    /// https://learn.microsoft.com/dotnet/api/system.net.http.socketshttphandler.keepalivepingdelay.
    /// </summary>
    static readonly TimeSpan PingDelay = TimeSpan.FromSeconds(5);

    static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(5);

    static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(5);

    readonly HttpClient _client;
    readonly ServiceClientCredentials? _credentials;

    KubernetesConnection(KubernetesClientConfiguration configuration, DelegatingHandler? observer)
    {
        // The slash keeps the path of a proxy such as Rancher's.
        Server = new Uri($"{configuration.Host.TrimEnd('/')}/");
        Namespace = string.IsNullOrEmpty(configuration.Namespace) ? "default" : configuration.Namespace;
        _credentials = k8s.Kubernetes.CreateCredentials(configuration);
        HttpMessageHandler handler = CreateHandler(configuration);
        observer?.InnerHandler = handler;
        _client = new HttpClient(observer ?? handler) { BaseAddress = Server, Timeout = Timeout.InfiniteTimeSpan };
        _client.DefaultRequestHeaders.Accept.ParseAdd("application/json");
        _client.DefaultRequestHeaders.UserAgent.ParseAdd("primacy");
        if (!string.IsNullOrWhiteSpace(configuration.TlsServerName))
            _client.DefaultRequestHeaders.Host = configuration.TlsServerName;
    }

    /// <summary>The longest time for which a broken connection can look like a silent one.</summary>
    public static TimeSpan DetectionTime { get; } = PingDelay + PingTimeout;

    public Uri Server { get; }

    /// <summary>The namespace of the own pod, or that of the kubeconfig context.</summary>
    public string Namespace { get; }

    /// <summary>Creates a connection. The first request opens it.</summary>
    /// <param name="options">Selects the kubeconfig, context and token.</param>
    /// <param name="observer">An HTTP handler that sees every request.</param>
    /// <exception cref="KubernetesAccessException">
    /// The kubeconfig file, context or service account does not exist.
    /// </exception>
    public static KubernetesConnection Open(KubernetesOptions options, DelegatingHandler? observer = null)
    {
        try
        {
            return new KubernetesConnection(Configure(options), observer);
        }
        catch (Exception e) when (IsConfigurationError(e))
        {
            throw new KubernetesAccessException($"{Describe(options)}: {e.Message}", e);
        }
    }

    /// <summary>Sends an authenticated GET request and returns once the response headers have arrived.</summary>
    public Task<HttpResponseMessage> GetAsync(string pathAndQuery, CancellationToken cancellation) =>
        RequestAsync(HttpMethod.Get, pathAndQuery, null, cancellation);

    /// <summary>Sends a request and returns the object in the response. PATCH is a JSON merge patch.</summary>
    /// <exception cref="ApiStatusException">The API server rejects the request.</exception>
    public async Task<JsonObject> SendAsync(
        HttpMethod method,
        string pathAndQuery,
        JsonNode? body,
        CancellationToken cancellation
    )
    {
        using var response = await RequestAsync(method, pathAndQuery, body, cancellation);
        if (!response.IsSuccessStatusCode)
            throw new ApiStatusException(response.StatusCode);
        var content = await response.Content.ReadAsStreamAsync(cancellation);
        return await JsonNode.ParseAsync(content, cancellationToken: cancellation) as JsonObject
            ?? throw new JsonException("the response is not an object");
    }

    public void Dispose() => _client.Dispose();

    async Task<HttpResponseMessage> RequestAsync(
        HttpMethod method,
        string pathAndQuery,
        JsonNode? body,
        CancellationToken cancellation
    )
    {
        using var request = new HttpRequestMessage(method, pathAndQuery.TrimStart('/'));
        request.Version = HttpVersion.Version20;
        var type = method == HttpMethod.Patch ? "application/merge-patch+json" : "application/json";
        if (body is not null)
            request.Content = new StringContent(body.ToJsonString(), new MediaTypeHeaderValue(type));
        if (_credentials is not null)
            await _credentials.ProcessHttpRequestAsync(request, cancellation);
        return await _client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellation);
    }

    static bool IsConfigurationError(Exception e) =>
        e
            is KubeConfigException
                or IOException
                or UnauthorizedAccessException
                or FormatException
                or CryptographicException;

    static KubernetesClientConfiguration Configure(KubernetesOptions options)
    {
        var isInCluster = options is { Kubeconfig: null, Context: null } && KubernetesClientConfiguration.IsInCluster();
        var configuration = isInCluster
            ? KubernetesClientConfiguration.InClusterConfig()
            : FromFile(options.Kubeconfig, options.Context);
        var token = options.TokenFile ?? (isInCluster ? TokenFileProvider.PodTokenFile : null);
        if (token is null)
            return configuration;
        configuration.AccessToken = null;
        configuration.TokenProvider = new TokenFileProvider(token);
        return configuration;
    }

    /// <summary>Without a file, uses KUBECONFIG or ~/.kube/config, as kubectl does.</summary>
    static KubernetesClientConfiguration FromFile(string? file, string? context) =>
        Kubeconfig.Load(
            file is null ? Kubeconfig.DefaultFiles(Environment.GetEnvironmentVariable("KUBECONFIG")) : [file],
            context
        );

    static string Describe(KubernetesOptions options) =>
        options.Kubeconfig is { } file
            ? $"Cannot use the kubeconfig {InputFile.Show(file)}"
            : "Found neither a service account nor a usable kubeconfig (KUBECONFIG, ~/.kube/config)";

    /// <summary>
    /// Each watch is a long-lived HTTP/2 stream, and the number of streams per connection is limited.
    /// </summary>
    static SocketsHttpHandler CreateHandler(KubernetesClientConfiguration configuration) =>
        new()
        {
            SslOptions = ApiServerTls.From(configuration),
            EnableMultipleHttp2Connections = true,
            ConnectTimeout = ConnectTimeout,
            KeepAlivePingPolicy = HttpKeepAlivePingPolicy.WithActiveRequests,
            KeepAlivePingDelay = PingDelay,
            KeepAlivePingTimeout = PingTimeout,
            AutomaticDecompression = DecompressionMethods.All,
        };
}

internal sealed class ApiStatusException(HttpStatusCode status) : Exception($"status {(int)status}")
{
    public HttpStatusCode Status { get; } = status;
}

/// <summary>The Kubernetes API cannot be used as configured. The message contains the reason.</summary>
internal sealed class KubernetesAccessException(string message, Exception? inner = null) : Exception(message, inner);

/// <summary>
/// Recognizes failures outside of this process: an unreachable API server, an unexpected response from a proxy, a token
/// file that is being replaced, or an exec plugin without a token. The caller retries instead of stopping the service.
/// </summary>
internal static class ApiServerFaults
{
    /// <remarks>
    /// HttpClient does not wrap the SocketException of a connection that ends while it is being established.
    /// </remarks>
    public static bool Include(Exception exception) =>
        exception
            is HttpRequestException
                or SocketException
                or IOException
                or UnauthorizedAccessException
                or AuthenticationException
                or JsonException
                or KubeConfigException;
}

/// <summary>
/// Reads a bearer token that is rotated on disk, such as that of a service account. The file is read for every request.
/// The official client caches the token for a minute, and with a revoked token that would be long enough to lose the
/// Lease. See https://kubernetes.io/docs/concepts/storage/projected-volumes/#serviceaccounttoken.
/// </summary>
internal sealed class TokenFileProvider(string file) : ITokenProvider
{
    /// <summary>The path of the service account token in every pod.</summary>
    public const string PodTokenFile = "/var/run/secrets/kubernetes.io/serviceaccount/token";

    public Task<AuthenticationHeaderValue> GetAuthenticationHeaderAsync(CancellationToken cancellationToken) =>
        Task.FromResult(new AuthenticationHeaderValue("Bearer", InputFile.ReadAllText(file).Trim()));
}
