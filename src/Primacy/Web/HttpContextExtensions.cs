using System.Diagnostics;
using System.Globalization;
using Primacy.Notifications.Muting;

namespace Primacy.Web;

/// <summary>Reads values of requests, and maps handlers that return a result.</summary>
internal static class HttpContextExtensions
{
    /// <summary>Returns a value of the route, unescaped: the server leaves "%2F" as it is.</summary>
    public static string Route(this HttpContext context, string name) =>
        Uri.UnescapeDataString((string?)context.GetRouteValue(name) ?? "");

    /// <summary>Returns a value of the query string; null if it is missing or empty.</summary>
    public static string? Query(this HttpContext context, string name) =>
        context.Request.Query[name].ToString() is { Length: > 0 } value ? value : null;

    /// <summary>Returns the value of a parameter or field that consists of digits; else null.</summary>
    public static int? ParseNumber(string? text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) ? number : null;

    /// <summary>Returns true if a browser asks for a page, and not for the API.</summary>
    public static bool WantsPage(this HttpContext context) =>
        context.Request.Headers.Accept.ToString().StartsWith("text/html", StringComparison.Ordinal)
        && !context.Request.Path.StartsWithSegments("/api", StringComparison.Ordinal);

    /// <summary>Maps GET requests that need no user.</summary>
    public static void MapRead(this IEndpointRouteBuilder app, string path, Func<HttpContext, IResult> handler) =>
        app.MapGet(path, context => handler(context).ExecuteAsync(context));

    public static void MapRead(this IEndpointRouteBuilder app, string path, Func<HttpContext, Task<IResult>> handler) =>
        app.MapGet(path, async context => await (await handler(context)).ExecuteAsync(context));

    /// <summary>Returns the value of a successful operation, or ends the request with its errors.</summary>
    public static T OrThrow<T>(this OperationResult<T> result) =>
        result switch
        {
            OperationResult<T>.Succeeded done => done.Value,
            OperationResult<T>.Rejected rejected => throw new RequestException(422, rejected.Reasons),
            OperationResult<T>.NotFound missing => throw new RequestException(404, missing.Reason),
            _ => throw new UnreachableException(),
        };
}

/// <summary>Responses in plain text.</summary>
internal static class PlainText
{
    public static IResult Of(int status, params IReadOnlyList<string> lines) =>
        TypedResults.Text($"{string.Join('\n', lines)}\n", "text/plain; charset=utf-8", statusCode: status);
}
