using System.Globalization;
using Primacy.Metrics.Exposition;
using Primacy.Metrics.Scraping;

namespace Primacy.Metrics;

/// <summary>
/// Serves <c>/metrics</c> for all servers or for one <c>target</c>, and <c>/probe</c> for one target, as
/// postgres_exporter does.
/// </summary>
internal sealed class MetricsEndpoint(MetricsPage page, ConfiguredTargets configuredTargets, AdHocTargets adHocTargets)
{
    /// <summary>The header in which Prometheus sends its scrape timeout.</summary>
    const string TimeoutHeader = "X-Prometheus-Scrape-Timeout-Seconds";

    /// <summary>The part of the timeout that is reserved for sending the page.</summary>
    static readonly TimeSpan SendingTime = TimeSpan.FromMilliseconds(500);

    public static void Map(IEndpointRouteBuilder app)
    {
        // Created before the first scrape, so that counters include earlier events.
        var endpoint = ActivatorUtilities.CreateInstance<MetricsEndpoint>(app.ServiceProvider);
        app.MapGet("/metrics", context => endpoint.ServeAsync(context, isTargetNeeded: false));
        app.MapGet("/probe", context => endpoint.ServeAsync(context, isTargetNeeded: true));
    }

    async Task ServeAsync(HttpContext context, bool isTargetNeeded)
    {
        var (query, response) = (context.Request.Query, context.Response);
        var (requested, timeout) = (query["target"].ToString(), ScrapeTimeout(context.Request));
        if (requested.Length == 0 && isTargetNeeded)
        {
            await RejectAsync(response, "'target' is required: /probe?target=HOST:PORT");
            return;
        }
        var admission = requested.Length == 0 ? null : Admit(requested, query["auth_module"].ToString());
        if (admission is { Target: null })
        {
            await RejectAsync(response, $"{WithoutPassword(requested)} {admission.Refusal}", admission.IsLimitReached);
            return;
        }
        var target = admission?.Target;
        var scraped =
            (target is null ? null : await adHocTargets.ScrapeAsync(target, timeout))
            ?? await configuredTargets.ScrapeAsync(target, timeout);
        var format = FormatNegotiation.Choose(context.Request.Headers.Accept);
        response.ContentType = format.ContentType;
        response.Headers.Vary = "Accept";
        // Kestrel would keep a second copy of everything that is written before the headers.
        await response.StartAsync(context.RequestAborted);
        await page.WriteAsync(response.BodyWriter, format, scraped, target, context.RequestAborted);
    }

    TargetAdmission Admit(string requested, string module)
    {
        var matches = configuredTargets.Find(requested);
        return matches.Count > 1
            ? new(null, $"is ambiguous. Use one of {string.Join(", ", matches.Select(one => one.FullName))}")
            : adHocTargets.Admit(requested, matches.Count == 0 ? null : matches[0], module);
    }

    /// <summary>Hides targets that may contain a password from error messages.</summary>
    static string WithoutPassword(string requested) =>
        requested.Contains('@') || requested.Contains('=') ? "The target" : requested;

    static TimeSpan? ScrapeTimeout(HttpRequest request) =>
        double.TryParse(
            request.Headers[TimeoutHeader],
            NumberStyles.Float,
            CultureInfo.InvariantCulture,
            out var seconds
        ) && seconds is > 0 and < 3600
            ? TimeSpan.FromSeconds(Math.Max(seconds - SendingTime.TotalSeconds, seconds / 2))
            : null;

    static async Task RejectAsync(HttpResponse response, string message, bool isTemporary = false)
    {
        response.StatusCode = isTemporary ? StatusCodes.Status429TooManyRequests : StatusCodes.Status400BadRequest;
        response.ContentType = "text/plain; charset=utf-8";
        await response.WriteAsync(message + "\n", response.HttpContext.RequestAborted);
    }
}
