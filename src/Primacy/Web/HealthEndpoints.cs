using Primacy.Monitoring;

namespace Primacy.Web;

/// <summary>Health checks for supervisors: liveness and readiness.</summary>
internal sealed class HealthEndpoints(WatcherLiveness liveness) : IEndpoints
{
    public void Map(IEndpointRouteBuilder app)
    {
        app.MapRead("/healthz", _ => Respond(liveness.StalledClusters()));
        app.MapRead("/readyz", _ => Respond(liveness.PendingClusters()));
    }

    static IResult Respond(IReadOnlyList<string> faults) =>
        faults.Count == 0 ? PlainText.Of(200, "ok") : PlainText.Of(503, faults);
}
