using Primacy.Analysis;
using Primacy.Notifications.Muting;
using Primacy.Saving;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>Pages about incidents, their timelines, and clusters at past times.</summary>
internal sealed class IncidentPages(
    IncidentHistory history,
    PostmortemRoutes postmortems,
    ClusterRoutes observations,
    ClusterLookup clusters,
    ShownIncidents current,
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
        var shown = part.Take(PageSize).Select(one => current.OfLoss(current.OfSplit(one)).Incident).ToArray();
        IncidentListEntry[] entries =
        [
            .. shown.Select(one => new IncidentListEntry(one, mutes.FindMute(one, now), now)),
        ];
        string[] names = [.. clusters.Names.Order(StringComparer.Ordinal)];
        var lastKey = part.Count > PageSize ? shown[^1].Key : null;
        return Templates.Of(
            new IncidentListPage(entries, names, cluster ?? "", state, IsFirst: after is null, lastKey)
        );
    }

    async Task<IResult> OneAsync(HttpContext context)
    {
        var part = HttpContextExtensions.ParseNumber(context.Query("part") ?? "1") ?? 0;
        if (part < 1)
            throw new RequestException(400, "'part' must be a number from 1.");
        var timeline = await postmortems.LoadAsync(context);
        var mute = timeline.IsOver ? null : mutes.FindMute(timeline.Incident, time.GetUtcNow());
        var fault = timeline.IsOver ? null : current.FindJournalFault(timeline.Incident.Cluster);
        return Templates.Of(new IncidentPage(timeline, part, MuteRow.Describe(mute)) { JournalFault = fault });
    }

    IResult Past(HttpContext context)
    {
        var name = context.Route("name");
        var (at, past, view) = observations.ReadPast(name, context.Query("at") ?? "-0s");
        var assessment = Analyzer.Analyze(view, clusters.PolicyOf(name));
        return Templates.Of(new HistoricalClusterPage(past, view, assessment, at, context.Query("incident")));
    }
}
