using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Primacy.Tests.Deployment;

/// <summary>A proxy between Prometheus and Primacy that records the content negotiation.</summary>
internal sealed class RecordingProxy : IAsyncDisposable
{
    readonly WebApplication _server;
    readonly HttpClient _http = new();
    readonly ConcurrentQueue<(string Accept, string ContentType)> _requests = new();

    RecordingProxy(WebApplication server) => _server = server;

    public IReadOnlyList<(string Accept, string ContentType)> Requests => [.. _requests];

    public string Authority => new Uri(_server.Urls.Single()).Authority;

    public static async Task<RecordingProxy> StartAsync(Uri target)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        var server = builder.Build();
        var proxy = new RecordingProxy(server);
        server.MapGet("/metrics", context => proxy.ForwardAsync(context, new Uri(target, "/metrics")));
        await server.StartAsync();
        return proxy;
    }

    public async ValueTask DisposeAsync()
    {
        await _server.DisposeAsync();
        _http.Dispose();
    }

    async Task ForwardAsync(HttpContext context, Uri target)
    {
        var accept = context.Request.Headers.Accept.ToString();
        using var request = new HttpRequestMessage(HttpMethod.Get, target);
        request.Headers.TryAddWithoutValidation("Accept", accept);
        using var answer = await _http.SendAsync(request, context.RequestAborted);
        var type = answer.Content.Headers.ContentType?.ToString() ?? "";
        _requests.Enqueue((accept, type));
        context.Response.StatusCode = (int)answer.StatusCode;
        context.Response.ContentType = type;
        await answer.Content.CopyToAsync(context.Response.Body, context.RequestAborted);
    }
}
