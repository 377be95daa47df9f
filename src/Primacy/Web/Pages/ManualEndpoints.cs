using Primacy.Web.Docs;

namespace Primacy.Web.Pages;

/// <summary>Serves the manual, and the files for Prometheus and Grafana that it links to.</summary>
internal sealed class ManualEndpoints : IEndpoints
{
    /// <summary>The address of Primacy in the links of the alerting rules.</summary>
    const string ExampleAddress = "http://primacy:9432/";

    public void Map(IEndpointRouteBuilder app) => app.MapRead($"{Manual.Root}{{**address}}", Show);

    static IResult Show(HttpContext context)
    {
        var address = context.Route("address").TrimEnd('/');
        context.Response.Headers.CacheControl = "no-cache";
        if (Manual.FindFile(address) is { } file)
            return Path.GetExtension(file) switch
            {
                ".md" => Templates.Of(Manual.Page(file)),
                ".gif" => TypedResults.Stream(Manual.Open(file), "image/gif"),
                ".png" => TypedResults.Stream(Manual.Open(file), "image/png"),
                ".svg" => TypedResults.Stream(Manual.Open(file), "image/svg+xml"),
                _ => TypedResults.Text(ReadFor(context.Request, file), "text/plain"),
            };
        throw new RequestException(404, $"There is no page '{address}'. {Manual.Root} lists all pages.");
    }

    /// <summary>Returns a file whose links lead to this service, as the reader reaches it.</summary>
    static string ReadFor(HttpRequest request, string file)
    {
        using var reader = new StreamReader(Manual.Open(file));
        return reader
            .ReadToEnd()
            .Replace(ExampleAddress, $"{request.Scheme}://{request.Host.ToUriComponent()}/", StringComparison.Ordinal);
    }
}
