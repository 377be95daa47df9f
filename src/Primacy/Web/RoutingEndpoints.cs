using System.Globalization;
using Primacy.Failovers;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Web;

/// <summary>
/// Health checks for load balancers, with the status codes of Patroni: 200 or 503. See
/// https://patroni.readthedocs.io/en/latest/rest_api.html#health-check-endpoints.
/// </summary>
internal sealed class RoutingEndpoints(ClusterLookup clusters, WatcherLiveness liveness) : IEndpoints
{
    public void Map(IEndpointRouteBuilder app)
    {
        foreach (var (path, role) in new[] { ("primary", ServerRole.Primary), ("replica", ServerRole.Standby) })
        {
            RequestDelegate handler = context => Respond(context, role).ExecuteAsync(context);
            // HAProxy checks with OPTIONS by default. Without an instance, all its servers would pass such a check.
            app.MapGet($"/clusters/{{name}}/{path}", handler);
            app.MapMethods($"/clusters/{{name}}/{path}/{{instance}}", ["GET", "HEAD", "OPTIONS"], handler);
        }
    }

    IResult Respond(HttpContext context, ServerRole role)
    {
        var (name, instance) = (context.Route("name"), context.Route("instance"));
        var (unknown, lag) = (context.Request.Query["unknown"].ToString(), context.Request.Query["lag"].ToString());
        if (unknown is not ("" or "none" or "last"))
            return PlainText.Of(400, $"'unknown' must be none or last, got '{unknown}'.");
        if (ParseLag(lag) is not { } lagMax)
            return PlainText.Of(400, $"'lag' must be a size such as 1048576, 512kB or 16MB, got '{lag}'.");
        if (clusters.Find(name) is not { } snapshot)
            return PlainText.Of(503, clusters.NotFound(name).Message);
        var view = snapshot.View;
        var id = view.Resolve(instance);
        if (instance.Length > 0 && view[id] is null)
            return PlainText.Of(
                404,
                $"There is no instance '{instance}'. Members: {string.Join(", ", view.Members.Select(m => m.Id))}."
            );

        var routing = ClientRouting.Of(view, snapshot.Incidents, snapshot.Succession);
        var isCurrent = snapshot.IsComplete && !liveness.IsStale(snapshot);
        var state = isCurrent ? snapshot.Assessment.Headline.Summary : "There is no current check of all members.";
        if (!(routing.IsKnown && isCurrent) && unknown != "last")
            return PlainText.Of(503, $"The primary is not known. {routing.Doubt ?? state}");
        var members =
            role is ServerRole.Primary
                ? new[] { routing.Primary }.OfType<Member>()
                : routing.Replicas(view, lagMax, acceptsLast: unknown == "last");
        string[] lines =
        [
            .. members
                .Where(m => instance.Length == 0 || m.Id == id)
                .Select(m => $"{m.Id} {m.Instance.Host} {m.Instance.Port}"),
        ];
        return lines.Length > 0 ? PlainText.Of(200, lines) : PlainText.Of(503, state);
    }

    static ulong? ParseLag(string text)
    {
        if (text.Length == 0)
            return ulong.MaxValue;
        var digits = text.TakeWhile(char.IsAsciiDigit).Count();
        var suffix = text[digits..].TrimStart(' ');
        var unit = suffix == "B" ? 0 : Array.IndexOf(["", "kB", "MB", "GB", "TB"], suffix);
        return unit >= 0 && ulong.TryParse(text.AsSpan(0, digits), CultureInfo.InvariantCulture, out var number)
            ? ulong.CreateSaturating((UInt128)number << (10 * unit))
            : null;
    }
}
