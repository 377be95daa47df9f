using System.Net.ServerSentEvents;
using Primacy.Web.Access;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>The overview, the cluster pages, their event streams and assets.</summary>
internal sealed class PageEndpoints(
    OverviewPageFactory overviews,
    ClusterPageFactory clusters,
    Authorization authorization,
    LeadershipState leadership,
    IHostApplicationLifetime lifetime,
    TimeProvider time
) : IEndpoints
{
    readonly StreamLimit _streams = new(200);

    public void Map(IEndpointRouteBuilder app)
    {
        app.MapRead("/", Overview);
        app.MapGet("/events", EventsAsync);
        app.MapRead("/clusters/{name}", Cluster);
        app.MapGet("/clusters/{name}/events", ClusterEventsAsync);
        app.MapRead("/assets/{name}", Asset);
    }

    IResult Overview(HttpContext context)
    {
        var query = OverviewQuery.Of(context.Request);
        var content = overviews.CreateRenderer(query)(isLive: false);
        return Templates.Of(new OverviewPage(query, content, time.GetUtcNow(), leadership().Sentence));
    }

    IResult Cluster(HttpContext context)
    {
        var (name, hours) = (context.Route("name"), HoursOf(context));
        var show =
            clusters.CreateRenderer(name, hours)
            ?? throw new RequestException(404, $"There is no cluster '{name}'. The overview lists all clusters.");
        return Templates.Of(new ClusterPage(name, hours, show(isLive: false), time.GetUtcNow()));
    }

    Task ClusterEventsAsync(HttpContext context)
    {
        var name = context.Route("name");
        var show = clusters.CreateRenderer(name, HoursOf(context));
        return StreamAsync(
            context,
            show ?? throw new RequestException(404, $"Primacy does not monitor a cluster '{name}'."),
            () => clusters.Exists(name)
        );
    }

    /// <summary>Only the offered periods are accepted; a longer one would read the journal for years.</summary>
    static int HoursOf(HttpContext context) =>
        HttpContextExtensions.ParseNumber(context.Request.Query["hours"]) is { } hours
        && RoleTimeline.HoursChoices.Contains(hours)
            ? hours
            : RoleTimeline.HoursDefault;

    Task EventsAsync(HttpContext context) =>
        StreamAsync(context, overviews.CreateRenderer(OverviewQuery.Of(context.Request)), () => true);

    async Task StreamAsync(HttpContext context, PageRenderer show, Func<bool> exists)
    {
        using var permit =
            _streams.TryOpen(authorization.DescribeReader(context))
            ?? throw new RequestException(503, "Too many pages are open; close some and reload.");
        // The page then opens another stream, and learns the reason from the response.
        var hasAccess = authorization.WatchAccess(context);
        var stream = new LiveStream(show, () => hasAccess() && exists(), context.Query("slow") is not null, time);
        // Without the second token, an open page would delay the shutdown of the process.
        using var ends = CancellationTokenSource.CreateLinkedTokenSource(
            context.RequestAborted,
            lifetime.ApplicationStopping
        );
        // nginx buffers responses by default, so that events would arrive a minute late.
        context.Response.Headers["X-Accel-Buffering"] = "no";
        await TypedResults.ServerSentEvents(UntilCancelled(stream.ReadAsync(ends.Token))).ExecuteAsync(context);
    }

    /// <summary>Ends the stream without an error when the client disconnects.</summary>
    static async IAsyncEnumerable<SseItem<string>> UntilCancelled(IAsyncEnumerable<SseItem<string>> items)
    {
        await using var all = items.GetAsyncEnumerator();
        while (true)
        {
            try
            {
                if (!await all.MoveNextAsync())
                    yield break;
            }
            catch (OperationCanceledException)
            {
                yield break;
            }
            yield return all.Current;
        }
    }

    static IResult Asset(HttpContext context)
    {
        var name = (string?)context.GetRouteValue("name") ?? "";
        var type = Path.GetExtension(name) switch
        {
            ".css" => "text/css",
            ".js" => "text/javascript",
            ".svg" => "image/svg+xml",
            _ => null,
        };
        if (type is null || EmbeddedFiles.Open($"assets/{name}") is not { } file)
            throw new RequestException(404, $"There is no asset '{name}'.");
        context.Response.Headers.CacheControl = "no-cache";
        return TypedResults.Stream(file, $"{type}; charset=utf-8");
    }
}
