using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Microsoft.AspNetCore.Http.Features;
using Primacy.Web.Access;

namespace Primacy.Web.Api;

/// <summary>
/// An operation of the API. Both the endpoint and its description are made from it, so they always agree.
/// </summary>
/// <param name="Path">The route, with parameters between braces.</param>
/// <param name="Id">The name of the operation in generated clients.</param>
internal sealed record ApiOperation(string Method, string Path, string Id, string Summary)
{
    public IReadOnlyList<ApiParameter> Parameters { get; private init; } = [.. ApiParameter.In(Path)];

    public JsonTypeInfo? Body { get; private init; }

    /// <summary>A higher limit for the request body, which applies once access is checked.</summary>
    public long? BodyBytesMax { get; init; }

    /// <summary>The type of the response body; null for plain text.</summary>
    public JsonTypeInfo? Response { get; private init; }

    /// <summary>The type of a response that is not JSON.</summary>
    public string ContentType { get; init; } = "text/plain";

    /// <summary>The rule for the user; null if the operation needs no user.</summary>
    public AccessRule? Access { get; private init; }

    /// <summary>The statuses of errors. An object that the path names may be missing.</summary>
    public IReadOnlyList<int> ErrorStatuses { get; private init; } = ApiParameter.In(Path).Any() ? [404] : [];

    public Func<ApiRequest, Task<IResult>> Handler { get; private init; } = null!;

    public ApiOperation Takes(params IReadOnlyList<ApiParameter> parameters) =>
        this with
        {
            Parameters = [.. Parameters, .. parameters],
        };

    public ApiOperation Paged() => Takes(ApiParameter.Limit, ApiParameter.After).Fails(400);

    public ApiOperation Fails(params IReadOnlyList<int> statuses) =>
        this with
        {
            ErrorStatuses = [.. ErrorStatuses.Union(statuses)],
        };

    /// <summary>Requires a user. Such operations use the audit log, and fail with the journal.</summary>
    public ApiOperation Requires(Permission needed, bool isLeaderOnly = false) =>
        Fails(isLeaderOnly ? [401, 403, 409, 503] : [401, 403, 503]) with
        {
            Access = new AccessRule(needed, isLeaderOnly),
        };

    /// <summary>Sets the handler. It receives a service, and its result is sent as JSON.</summary>
    public ApiOperation Returns<TService, T>(Func<TService, ApiRequest, T> handler)
        where TService : notnull =>
        Returns((TService service, ApiRequest request) => Task.FromResult(handler(service, request)));

    public ApiOperation Returns<TService, T>(Func<TService, ApiRequest, Task<T>> handler)
        where TService : notnull
    {
        var type = TypeOf<T>(ApiJson.Compact);
        return Responds<TService>(
            async (service, request) => TypedResults.Json(await handler(service, request), type)
        ) with
        {
            Response = type,
        };
    }

    /// <summary>Sets a handler that also receives the request body.</summary>
    public ApiOperation Returns<TService, TBody, T>(Func<TService, ApiRequest, TBody, T> handler)
        where TService : notnull =>
        Returns((TService service, ApiRequest request, TBody body) => Task.FromResult(handler(service, request, body)));

    public ApiOperation Returns<TService, TBody, T>(Func<TService, ApiRequest, TBody, Task<T>> handler)
        where TService : notnull
    {
        var type = TypeOf<TBody>(ApiJson.Strict);
        return Fails(400, 415, 422)
            .Returns<TService, T>(
                async (service, request) => await handler(service, request, await ReadBodyAsync(request.Context, type))
            ) with
        {
            Body = type,
        };
    }

    /// <summary>Sets a handler whose response is not JSON.</summary>
    public ApiOperation Responds<TService>(Func<TService, ApiRequest, Task<IResult>> handler)
        where TService : notnull =>
        this with
        {
            Handler = request => handler(request.Context.RequestServices.GetRequiredService<TService>(), request),
        };

    static JsonTypeInfo<T> TypeOf<T>(ApiJson json) =>
        json.GetTypeInfo(typeof(T)) as JsonTypeInfo<T>
        ?? throw new InvalidOperationException($"{nameof(ApiJson)} does not list {typeof(T)}.");

    async Task<T> ReadBodyAsync<T>(HttpContext context, JsonTypeInfo<T> type)
    {
        // Browsers send JSON to another site only after a preflight request, which is never granted.
        if (!context.Request.HasJsonContentType())
            throw new RequestException(415, "The content type must be application/json.");
        if (
            BodyBytesMax is { } most
            && context.Features.Get<IHttpMaxRequestBodySizeFeature>() is { IsReadOnly: false } size
        )
            size.MaxRequestBodySize = most;
        try
        {
            return await context.Request.ReadFromJsonAsync(type, context.RequestAborted)
                ?? throw new RequestException(400, "The request body must not be null.");
        }
        catch (JsonException wrong)
        {
            throw new RequestException(400, $"Invalid request body: {Describe(wrong)}");
        }
        catch (BadHttpRequestException wrong)
        {
            throw new RequestException(wrong.StatusCode, wrong.Message);
        }
    }

    /// <summary>Returns the serializer's message without names of .NET types.</summary>
    static string Describe(JsonException wrong)
    {
        var words = wrong.Message.Replace("JSON deserialization for type ", "", StringComparison.Ordinal);
        var type = words.IndexOf("'Primacy.", StringComparison.Ordinal);
        var end = type < 0 ? -1 : words.IndexOf('\'', type + 1);
        return end < 0 ? words : words.Remove(type, end - type + 1).TrimStart();
    }
}

/// <summary>A request of the API, after its access was checked.</summary>
internal sealed class ApiRequest(HttpContext context, Actor? actor)
{
    public HttpContext Context => context;

    public Actor Actor => actor ?? throw new InvalidOperationException("The operation does not require a user.");

    /// <summary>The cluster's name in the path.</summary>
    public string Cluster => context.Route("name");

    /// <summary>The id or key in the path.</summary>
    public string Id => context.Route("id");

    /// <summary>The reason in the query string, for the audit log.</summary>
    public string? Reason => Query("why");

    public CancellationToken Aborted => context.RequestAborted;

    public string? Query(string name) => context.Query(name);
}

/// <summary>A parameter of a request.</summary>
/// <param name="Name">The name, in the path between braces or in the query string.</param>
/// <param name="Location">"path" or "query".</param>
/// <param name="Type">"string", "integer" or "boolean".</param>
internal sealed record ApiParameter(string Name, string Location, string Type, string Description)
{
    /// <summary>The parameters of paths, each with the collection that it follows.</summary>
    static readonly (string Collection, string Name, string Description)[] s_inPaths =
    [
        ("clusters", "name", "The cluster's name."),
        ("incidents", "id", "The incident's key, with each slash escaped as %2F."),
        ("catch-ups", "id", "The id of the offer."),
        ("silences", "id", "The silence's id."),
        ("maintenance", "id", "The window's id."),
    ];

    public static ApiParameter Limit { get; } =
        new("limit", "query", "integer", "Maximum number of items, 1 to 1000. The Link header contains the next page.");

    public static ApiParameter After { get; } =
        new("after", "query", "string", "Start after this item; taken from the Link header.");

    public static ApiParameter Reason { get; } = new("why", "query", "string", "The reason, for the audit log.");

    public static IEnumerable<ApiParameter> In(string path) =>
        from one in s_inPaths
        where path.Contains($"/{one.Collection}/{{{one.Name}}}", StringComparison.Ordinal)
        select new ApiParameter(one.Name, "path", "string", one.Description);

    public static ApiParameter Query(string name, string description) => new(name, "query", "string", description);

    public static ApiParameter All(string description) => new("all", "query", "boolean", description);
}
