using Primacy.Notifications.Muting;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>Reloads the configuration, under the path that Prometheus and Alertmanager use.</summary>
internal sealed class ReloadRoutes(MuteService mutes, Reload reload)
{
    public static IReadOnlyList<ApiOperation> All { get; } =
    [
        new ApiOperation("POST", "/-/reload", "reload", "Reload the configuration.")
            .Requires(Permission.Approve)
            .Fails(422)
            .Responds((ReloadRoutes routes, ApiRequest request) => routes.ReloadAsync(request)),
    ];

    async Task<IResult> ReloadAsync(ApiRequest request)
    {
        mutes.RecordAudit("configuration.reload", "configuration", request.Reason, request.Actor);
        var errors = await reload(request.Aborted);
        return errors.Count == 0 ? PlainText.Of(200, "reloaded") : throw new RequestException(422, errors);
    }
}

/// <summary>Reloads the configuration; returns its errors, or nothing if it is in use now.</summary>
internal delegate Task<IReadOnlyList<string>> Reload(CancellationToken cancellation);
