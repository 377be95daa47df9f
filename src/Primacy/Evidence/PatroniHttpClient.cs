using System.Net.Http.Headers;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Primacy.Files;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>
/// Requests documents from Patroni's REST API over persistent connections. Only configured hosts are contacted,
/// never one that a response contains.
/// </summary>
internal sealed class PatroniHttpClient(PatroniOptions options) : IDisposable
{
    /// <summary>Far more than the document of a cluster with a hundred members.</summary>
    const int BodyBytesMax = 1 << 20;

    readonly HttpClient _client = new(new ClientTlsHandler(options.Tls, CreateHandler))
    {
        // The caller's token limits the time of the whole query.
        Timeout = Timeout.InfiniteTimeSpan,
        MaxResponseContentBufferSize = BodyBytesMax,
    };

    /// <summary>Returns a document, the HTTP status, and the time of the response by the server's clock.</summary>
    /// <exception cref="ManagerClientException">There is no valid document.</exception>
    public async Task<(int Status, T Document, DateTimeOffset? Date)> GetAsync<T>(
        Uri url,
        string path,
        JsonTypeInfo<T> type,
        CancellationToken cancellation
    )
        where T : class
    {
        try
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(url, path));
            request.Headers.Authorization = Credentials();
            using var response = await _client.SendAsync(request, cancellation);
            await using var body = await response.Content.ReadAsStreamAsync(cancellation);
            var status = (int)response.StatusCode;
            return (status, await ReadAsync(status, body, type, cancellation), response.Headers.Date);
        }
        catch (HttpRequestException fault)
        {
            throw new ManagerClientException(DescribeError(fault), fault);
        }
        // HttpClient passes on a bare SocketException if a connection ends right after it was established.
        catch (Exception fault) when (fault is SocketException or IOException or UnauthorizedAccessException)
        {
            throw new ManagerClientException($"cannot be queried: {fault.Message}", fault);
        }
    }

    /// <summary>Requests an action, and returns the HTTP status with Patroni's message.</summary>
    /// <exception cref="HttpRequestException">There is no response.</exception>
    public async Task<(int Status, string Message)> SendAsync(
        HttpMethod method,
        Uri url,
        string path,
        string json,
        CancellationToken cancellation
    )
    {
        using var request = new HttpRequestMessage(method, new Uri(url, path));
        request.Headers.Authorization = Credentials();
        // Patroni ignores a body without Content-Length.
        request.Content = new StringContent(json, Encoding.UTF8, "application/json");
        using var response = await _client.SendAsync(request, cancellation);
        var message = await response.Content.ReadAsStringAsync(cancellation);
        return ((int)response.StatusCode, UntrustedText.Sanitize(message));
    }

    public void Dispose() => _client.Dispose();

    static async Task<T> ReadAsync<T>(int status, Stream body, JsonTypeInfo<T> type, CancellationToken cancellation)
        where T : class
    {
        // A member that is not the leader answers with status 503 and the same document.
        if (status is not (200 or 503))
            throw new ManagerClientException(DescribeStatus(status));
        try
        {
            return await JsonSerializer.DeserializeAsync(body, type, cancellation) ?? throw new JsonException();
        }
        catch (JsonException fault)
        {
            throw new ManagerClientException("does not return Patroni's JSON: is this its REST API?", fault);
        }
    }

    static string DescribeStatus(int status) =>
        status switch
        {
            401 => "requires authentication (HTTP 401): set username and passwordFile",
            403 =>
                "denies access (HTTP 403): add this host to restapi.allowlist, or set cert and key for verify_client",
            404 => "does not provide /cluster (HTTP 404): is this Patroni's REST API, version 2 or later?",
            >= 300 and < 400 => $"returns a redirect (HTTP {status}): configure the address it points to",
            _ => $"returns HTTP {status}",
        };

    static string DescribeError(HttpRequestException fault) =>
        fault.HttpRequestError switch
        {
            _ when fault is ClientTlsException => fault.Message,
            HttpRequestError.NameResolutionError => "cannot be reached: its host name does not resolve in DNS",
            HttpRequestError.ResponseEnded => "closed the connection without a response",
            HttpRequestError.ConfigurationLimitExceeded => $"returns more than {BodyBytesMax >> 10} KiB",
            HttpRequestError.InvalidResponse => "does not speak HTTP: is this its REST API?",
            _ => $"cannot be reached: {fault.GetBaseException().Message}",
        };

    AuthenticationHeaderValue? Credentials() =>
        options is { Username: { } name, PasswordFile: { } file }
            ? new AuthenticationHeaderValue(
                "Basic",
                Convert.ToBase64String(Encoding.UTF8.GetBytes($"{name}:{TextFile.Read(file).TrimEnd('\r', '\n')}"))
            )
            : null;

    static SocketsHttpHandler CreateHandler() =>
        new()
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            UseProxy = false,
            // Reconnects regularly, to notice that a member has moved to another address.
            PooledConnectionLifetime = TimeSpan.FromMinutes(2),
            ConnectCallback = ConnectAsync,
        };

    /// <summary>Uses the last address while DNS fails. The certificate is still checked against the name.</summary>
    static async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context, CancellationToken cancellation)
    {
        var (addresses, _) = await KnownAddresses.Shared.ResolveAsync(context.DnsEndPoint.Host, cancellation);
        if (addresses is [])
            throw new SocketException((int)SocketError.HostNotFound);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(addresses, context.DnsEndPoint.Port, cancellation);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}

/// <summary>The part of Patroni's response to <c>GET /cluster</c> that is used.</summary>
internal sealed record PatroniClusterResponse(
    IReadOnlyList<PatroniMember?>? Members,
    bool Pause,
    PatroniSwitchover? ScheduledSwitchover = null
)
{
    /// <summary>True if the leader is that of a standby cluster; null while there is no leader.</summary>
    [JsonIgnore]
    public bool? HasStandbyLeader =>
        Members?.FirstOrDefault(one => one?.IsLeader is true) is { } leader ? leader.Role is "standby_leader" : null;
}

/// <summary>Serializer metadata for Patroni's JSON; unknown properties are ignored.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(PatroniClusterResponse))]
[JsonSerializable(typeof(PatroniStatus))]
[JsonSerializable(typeof(Dictionary<string, JsonElement>), TypeInfoPropertyName = "Settings")]
internal sealed partial class PatroniJson : JsonSerializerContext;

/// <summary>The part of a member in Patroni's response that is used.</summary>
internal sealed record PatroniMember(
    string? Name,
    string? Role,
    string? State,
    string? Host,
    int? Port,
    Dictionary<string, JsonElement>? Tags = null,
    string? ApiUrl = null
)
{
    /// <summary>Null for an unknown role. The leader of a standby cluster is in recovery, too.</summary>
    [JsonIgnore]
    public ServerRole? ServerRole =>
        Role switch
        {
            // Patroni 5 lists the leader as "promoted" until one of its cycles has seen the promotion end.
            "leader" or "promoted" or "master" or "primary" => Topology.ServerRole.Primary,
            "standby_leader" or "sync_standby" or "quorum_standby" or "replica" => Topology.ServerRole.Standby,
            _ => null,
        };

    /// <summary>True if it is listed as the holder of the leader key.</summary>
    [JsonIgnore]
    public bool IsLeader => ServerRole is Topology.ServerRole.Primary || Role is "standby_leader";
}

/// <summary>The part of a scheduled switchover that is used.</summary>
internal sealed record PatroniSwitchover(DateTimeOffset At, string? To);

/// <summary>The part of a member's own status that is used.</summary>
/// <param name="IsUnlocked">The member sees no leader, or cannot read its DCS.</param>
/// <param name="IsFailsafe">The member continues without its DCS because all members reach one another.</param>
/// <param name="DcsLastSeen">The last successful read of its DCS, in seconds since 1970 by its own clock.</param>
internal sealed record PatroniStatus(
    [property: JsonPropertyName("cluster_unlocked")] bool IsUnlocked,
    [property: JsonPropertyName("failsafe_mode_is_active")] bool IsFailsafe,
    string? PostmasterStartTime = null,
    long? DcsLastSeen = null
);
