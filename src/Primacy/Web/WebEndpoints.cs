using Microsoft.AspNetCore.Http.Features;
using Primacy.Web.Access;

namespace Primacy.Web;

/// <summary>All endpoints except the metrics.</summary>
internal static class WebEndpoints
{
    const long BodyBytesMax = 64 * 1024;

    /// <summary>Checks read access before any endpoint, including the metrics, and handles their errors.</summary>
    public static void Guard(IApplicationBuilder app)
    {
        app.Use(ErrorResponses.CatchAsync);
        app.Use(LimitBodyAsync);
        app.Use(app.ApplicationServices.GetRequiredService<Authorization>().CheckReaderAsync);
    }

    public static void Map(IEndpointRouteBuilder app)
    {
        foreach (var endpoints in app.ServiceProvider.GetServices<IEndpoints>())
            endpoints.Map(app);
    }

    static Task LimitBodyAsync(HttpContext context, RequestDelegate next)
    {
        if (context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size)
            size.MaxRequestBodySize = BodyBytesMax;
        return next(context);
    }
}

/// <summary>A group of endpoints, which receives its services by its constructor.</summary>
internal interface IEndpoints
{
    void Map(IEndpointRouteBuilder app);
}
