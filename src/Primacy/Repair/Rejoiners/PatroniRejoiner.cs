using System.Collections.Concurrent;
using System.Globalization;
using System.Text.Json.Serialization;
using Primacy.Evidence;
using Primacy.Repair.Fencing;
using Primacy.Topology;

namespace Primacy.Repair.Rejoiners;

/// <summary>
/// Has Patroni replace the data of a member by a new copy. See
/// https://patroni.readthedocs.io/en/latest/rest_api.html#reinitialize-endpoint.
/// </summary>
internal sealed class PatroniRejoiner(ServerLookup lookup, TimeProvider time) : IRejoiner
{
    /// <summary>A member that does not respond must not use up the time for the whole check.</summary>
    static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(4);

    static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The last address of each member, with the start time of the server by which it was found.</summary>
    readonly ConcurrentDictionary<(string, InstanceId), (DateTimeOffset StartedAt, Uri Url)> _addresses = new();

    public string Name => "patroni";

    /// <summary>The server must still run, because its start time identifies its Patroni.</summary>
    public string Fence => SqlFence.Slug;

    public bool IsManagersOwn => true;

    public bool IsLosslessOnly(string cluster) => !lookup.OptionsOf(cluster).RejoinsWithoutCopy;

    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        RepairTarget keep,
        CancellationToken cancellation
    )
    {
        if (OptionsOf(loser) is not { } options)
            return ActionAvailability.NotApplicable;
        var url = await FindAddressAsync(options, loser, cancellation);
        return (url is null ? null : await FindDenialAsync(options, url, cancellation)) ?? Describe(loser, url);
    }

    public async Task<StepResult> RejoinAsync(RejoinRequest request, CancellationToken cancellation)
    {
        var options = OptionsOf(request.Loser);
        var url = options is null ? null : await FindAddressAsync(options, request.Loser, cancellation);
        if (request.FindRefusal(Describe(request.Loser, url)) is { } refusal)
            return refusal;
        using var api = new PatroniHttpClient(options!);
        // Otherwise it may copy another standby, or restore an archive to which both sides have written.
        const string Body = """{"from_leader": true}""";
        var (status, message) = await api.SendAsync(HttpMethod.Post, url!, "reinitialize", Body, cancellation)
            .WaitAsync(RequestTimeout, time, cancellation);
        return new StepResult(status == 200, $"Patroni returned HTTP {status}: {message}.");
    }

    PatroniOptions? OptionsOf(RepairTarget server) => lookup.FindCluster(server.Cluster)?.Managers.Patroni;

    /// <summary>
    /// Tries the right to request changes, which is the same for all of them. Patroni checks it first, and then rejects
    /// an empty patch with 400. An invalid request to /reinitialize would not do: it is carried out after its 400.
    /// </summary>
    static async Task<ActionAvailability?> FindDenialAsync(
        PatroniOptions options,
        Uri url,
        CancellationToken cancellation
    )
    {
        using var api = new PatroniHttpClient(options);
        var (status, _) = await api.SendAsync(HttpMethod.Patch, url, "config", "{}", cancellation);
        var remedy = status switch
        {
            200 or 400 => null,
            401 => "Set 'username' and 'passwordFile' under 'managers: patroni' to its restapi.authentication.",
            403 => "Add this host to restapi.allowlist, or set 'cert' and 'key' for restapi.verify_client.",
            _ => "A proxy before it must pass PATCH /config and POST /reinitialize.",
        };
        return remedy is null
            ? null
            : new ActionAvailability.Impossible($"Patroni ({url}) denies changes with HTTP {status}.", remedy);
    }

    /// <summary>A single address may be that of a load balancer, which would pass the request to any member.</summary>
    async Task<Uri?> FindAddressAsync(PatroniOptions options, RepairTarget server, CancellationToken cancellation)
    {
        using var api = new PatroniHttpClient(options);
        using var deadline = new Deadline(StatusTimeout, time, cancellation);
        var known = _addresses.GetValueOrDefault((server.Cluster, server.Instance));
        var found = await Task.WhenAll(options.Urls.Select(MatchAsync));
        cancellation.ThrowIfCancellationRequested();
        if (options.Urls.Count < 2 || found.OfType<Uri>().ToArray() is not [var only])
            return null;
        _addresses[(server.Cluster, server.Instance)] = (server.StartedAt, only);
        return only;

        async Task<Uri?> MatchAsync(Uri url)
        {
            try
            {
                var type = PatroniServerJson.Default.PatroniServer;
                var (_, own, _) = await api.GetAsync(url, "patroni", type, deadline.Token);
                return own.Is(server, wasFound: known == (server.StartedAt, url)) ? url : null;
            }
            catch (Exception fault) when (fault is ManagerClientException or OperationCanceledException)
            {
                return null;
            }
        }
    }

    static ActionAvailability Describe(RepairTarget loser, Uri? url) =>
        url is null
            ? new ActionAvailability.Impossible(
                $"The Patroni of {loser.Instance} was not found.",
                "Configure the REST API of every member, and check that it responds."
            )
            : new ActionAvailability.Possible(
                $"Sends POST {new Uri(url, "reinitialize")}. Patroni deletes the data directory of {loser.Instance} and copies the leader.",
                $"That Patroni runs {loser.Instance}."
            );
}

/// <summary>The part of the response to <c>GET /patroni</c> that identifies the member's server.</summary>
internal sealed record PatroniServer(string? PostmasterStartTime, string? DatabaseSystemIdentifier)
{
    /// <summary>A Patroni that is locked out reports no start time, so it must have been found before.</summary>
    public bool Is(RepairTarget server, bool wasFound) =>
        DatabaseSystemIdentifier == server.System.ToString()
        && (
            DateTimeOffset.TryParse(PostmasterStartTime, CultureInfo.InvariantCulture, out var started)
                ? started == server.StartedAt
                : wasFound
        );
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(PatroniServer))]
internal sealed partial class PatroniServerJson : JsonSerializerContext;
