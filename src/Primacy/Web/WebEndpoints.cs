using Primacy.Web.Access;

namespace Primacy.Web;

/// <summary>All endpoints except the metrics.</summary>
internal static class WebEndpoints
{
    /// <summary>Checks read access before any endpoint, including the metrics, and handles their errors.</summary>
    public static void Guard(IApplicationBuilder app)
    {
        app.Use(ErrorResponses.CatchAsync);
        app.Use(app.ApplicationServices.GetRequiredService<Authorization>().CheckReaderAsync);
    }

    public static void Map(IEndpointRouteBuilder app)
    {
        foreach (var endpoints in app.ServiceProvider.GetServices<IEndpoints>())
            endpoints.Map(app);
    }
}

/// <summary>A group of endpoints, which receives its services by its constructor.</summary>
internal interface IEndpoints
{
    void Map(IEndpointRouteBuilder app);
}
