using System.Globalization;
using Primacy.Failovers;
using Primacy.Monitoring;
using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Web;

/// <summary>
/// Health checks for load balancers, with the status codes of Patroni: 200 or 503. See
/// https://patroni.readthedocs.io/en/latest/rest_api.html#health-check-endpoints.
/// </summary>
internal static class RoutingEndpoints
{
    public static void Map(IEndpointRouteBuilder app)
    {
        foreach (var (path, role) in new[] { ("primary", ServerRole.Primary), ("replica", ServerRole.Standby) })
        {
            var handler = SecurityHeaders.Wrap(context => Respond(context, role));
            // HAProxy checks with OPTIONS by default. Without an instance, all its servers would pass such a check.
            app.MapGet($"/clusters/{{name}}/{path}", handler);
            app.MapMethods($"/clusters/{{name}}/{path}/{{instance}}", ["GET", "HEAD", "OPTIONS"], handler);
        }
    }

    static Task Respond(HttpContext context, ServerRole role)
    {
        var (name, instance) = (context.RouteText("name"), context.RouteText("instance"));
        var (unknown, lag) = (context.Request.Query["unknown"].ToString(), context.Request.Query["lag"].ToString());
        if (unknown is not ("" or "none" or "last"))
            return context.Text(400, [$"'unknown' must be none or last, got '{unknown}'."]);
        if (ParseLag(lag) is not { } lagMax)
            return context.Text(400, [$"'lag' must be a size such as 1048576, 512kB or 16MB, got '{lag}'."]);
        if (!context.Service<SnapshotFeed>().Newest.TryGetValue(name, out var snapshot))
            return context.Text(503, [ClusterRoutes.NotFoundMessage(context, name)]);
        var view = snapshot.View;
        if (instance.Length > 0 && view[new(instance)] is null)
            return context.Text(
                404,
                [$"There is no instance '{instance}'. Members: {string.Join(", ", view.Members.Select(m => m.Id))}."]
            );

        var routing = ClientRouting.Of(view, snapshot.Incidents, snapshot.Succession);
        var isCurrent = snapshot.IsComplete && !context.Service<WatcherLiveness>().IsStale(snapshot);
        var state = isCurrent ? snapshot.Assessment.Headline.Summary : "There is no current check of all members.";
        if (!(routing.IsKnown && isCurrent) && unknown != "last")
            return context.Text(503, [$"The primary is not known. {state}"]);
        var members =
            role is ServerRole.Primary
                ? new[] { routing.Primary }.OfType<Member>()
                : routing.Replicas(view, lagMax, acceptsLast: unknown == "last");
        string[] lines =
        [
            .. members
                .Where(m => instance.Length == 0 || m.Id.Name == instance)
                .Select(m => $"{m.Id} {m.Instance.Host} {m.Instance.Port}"),
        ];
        return lines.Length > 0 ? context.Text(200, lines) : context.Text(503, [state]);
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
