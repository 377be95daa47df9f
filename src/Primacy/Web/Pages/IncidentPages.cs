using System.Globalization;
using Primacy.Notifications.Muting;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>Pages about incidents, their timelines, and clusters at past times.</summary>
internal sealed class IncidentPages(
    IncidentHistory history,
    PostmortemRoutes postmortems,
    ClusterRoutes observations,
    ClusterLookup clusters,
    ActiveMutes mutes,
    TimeProvider time
) : IEndpoints
{
    const int PageSize = 50;

    public void Map(IEndpointRouteBuilder app)
    {
        app.MapRead("/incidents", List);
        // The slashes of a key may or may not arrive as %2F, depending on proxies.
        app.MapRead("/incidents/{**id}", OneAsync);
        app.MapRead("/clusters/{name}/then", Past);
    }

    IResult List(HttpContext context)
    {
        var (cluster, after, now) = (context.Query("cluster"), context.Query("after"), time.GetUtcNow());
        var state = IncidentRoutes.ParseState(context.Query("state") ?? "all");
        var part = history(new(state, cluster), PageSize + 1, after);
        var shown = part.Take(PageSize).ToArray();
        return Templates.Of(
            new IncidentListPage
            {
                Entries = [.. shown.Select(one => IncidentListEntry.Of(one, mutes.FindMute(one, now), now))],
                Clusters = [.. clusters.Names.Order(StringComparer.Ordinal)],
                Cluster = cluster ?? "",
                State = state,
                IsFirst = after is null,
                LastKey = part.Count > PageSize ? shown[^1].Key : null,
            }
        );
    }

    async Task<IResult> OneAsync(HttpContext context)
    {
        var text = context.Query("part") ?? "1";
        if (!int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var part) || part < 1)
            throw new RequestException(400, "'part' must be a number from 1.");
        var timeline = await postmortems.LoadAsync(context);
        var mute = timeline.IsOver ? null : mutes.FindMute(timeline.Incident, time.GetUtcNow());
        return Templates.Of(
            IncidentPage.Of(timeline, part) with
            {
                Muted = mute is null ? null : MuteRow.Describe(mute),
            }
        );
    }

    IResult Past(HttpContext context)
    {
        var name = context.Route("name");
        var (at, past, view) = observations.ReadPast(name, context.Query("at") ?? "-0s");
        var model = HistoricalClusterPage.Of(view, clusters.PolicyOf(name), past);
        return Templates.Of(model with { RequestedAt = at, Incident = context.Query("incident") });
    }
}
