using System.Globalization;
using System.Text.Json.Serialization;
using Primacy.Evidence;
using Primacy.Repair.Fencing;

namespace Primacy.Repair.Rejoiners;

/// <summary>
/// Has Patroni replace the data of a member by a new copy. See
/// https://patroni.readthedocs.io/en/latest/rest_api.html#reinitialize-endpoint.
/// </summary>
internal sealed class PatroniRejoiner(RepairDirectory directory, TimeProvider time) : IRejoiner
{
    /// <summary>A member that does not answer must not use up the time for the whole check.</summary>
    static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(4);

    static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(30);

    public string Name => "patroni";

    /// <summary>The server must still run, because its start time identifies its Patroni.</summary>
    public string Fence => SqlFence.Slug;

    public bool IsManagersOwn => true;

    public bool IsLosslessOnly(string cluster) => !directory.OptionsOf(cluster).RejoinsWithoutCopy;

    public async ValueTask<ActionAvailability> CheckAvailabilityAsync(
        RepairTarget loser,
        RepairTarget keep,
        CancellationToken cancellation
    ) =>
        OptionsOf(loser) is { } options
            ? Describe(loser, await FindAddressAsync(options, loser, cancellation))
            : ActionAvailability.NotApplicable;

    public async Task<StepResult> RejoinAsync(RejoinRequest request, CancellationToken cancellation)
    {
        var options = OptionsOf(request.Loser);
        var url = options is null ? null : await FindAddressAsync(options, request.Loser, cancellation);
        if (request.FindRefusal(Describe(request.Loser, url)) is { } refusal)
            return refusal;
        using var api = new PatroniHttpClient(options!);
        var (status, message) = await api.PostAsync(url!, "reinitialize", cancellation)
            .WaitAsync(RequestTimeout, time, cancellation);
        return new StepResult(status == 200, $"Patroni returned HTTP {status}: {message}.");
    }

    PatroniOptions? OptionsOf(RepairTarget server) => directory.FindCluster(server.Cluster)?.Managers.Patroni;

    /// <summary>A single address may be that of a load balancer, which would pass the request to any member.</summary>
    async Task<Uri?> FindAddressAsync(PatroniOptions options, RepairTarget server, CancellationToken cancellation)
    {
        using var api = new PatroniHttpClient(options);
        using var deadline = new CancellationTokenSource(StatusTimeout, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellation);
        var found = await Task.WhenAll(options.Urls.Select(MatchAsync));
        cancellation.ThrowIfCancellationRequested();
        return options.Urls.Count > 1 && found.OfType<Uri>().ToArray() is [var only] ? only : null;

        async Task<Uri?> MatchAsync(Uri url)
        {
            try
            {
                var (_, own) = await api.GetAsync(
                    url,
                    "patroni",
                    PatroniServerJson.Default.PatroniServer,
                    linked.Token
                );
                return own.Is(server) ? url : null;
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
                "Configure the REST API of every member, and check that it answers."
            )
            : new ActionAvailability.Possible(
                $"Sends POST {new Uri(url, "reinitialize")}. Patroni deletes the data directory of {loser.Instance} and copies the leader.",
                $"That Patroni runs {loser.Instance}."
            );
}

/// <summary>The part of the response to <c>GET /patroni</c> that identifies the member's server.</summary>
internal sealed record PatroniServer(string? PostmasterStartTime, string? DatabaseSystemIdentifier)
{
    public bool Is(RepairTarget server) =>
        DatabaseSystemIdentifier == server.System.ToString()
        && DateTimeOffset.TryParse(PostmasterStartTime, CultureInfo.InvariantCulture, out var started)
        && started == server.StartedAt;
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.SnakeCaseLower)]
[JsonSerializable(typeof(PatroniServer))]
internal sealed partial class PatroniServerJson : JsonSerializerContext;
