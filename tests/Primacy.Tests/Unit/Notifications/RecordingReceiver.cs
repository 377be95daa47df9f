using System.Collections.Concurrent;
using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Primacy.Tests.Notifications;

/// <summary>A real web server that records requests and returns the configured response.</summary>
sealed class RecordingReceiver : IAsyncDisposable
{
    readonly WebApplication _server;
    readonly ConcurrentQueue<string> _bodies = new();

    RecordingReceiver(WebApplication server) => _server = server;

    /// <summary>Returns the status code for a request body; 200 by default.</summary>
    public Func<string, Task<int>> Answer { get; set; } = _ => Task.FromResult(200);

    /// <summary>Headers of the last request.</summary>
    public IReadOnlyDictionary<string, string> Headers { get; private set; } = new Dictionary<string, string>();

    public IReadOnlyList<string> Bodies => [.. _bodies];

    public Uri Url => new($"{_server.Urls.Single()}/hook/s3cret");

    /// <summary>Incident key and status of each request, in order.</summary>
    public IReadOnlyList<string> Received => [.. _bodies.Select(Describe)];

    public static async Task<RecordingReceiver> Start(string address = "http://127.0.0.1:0")
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls(address);
        var server = builder.Build();
        var receiver = new RecordingReceiver(server);
        // Also accepts the API paths that receivers append.
        server.MapPost("/hook/s3cret/{**path}", receiver.Take);
        await server.StartAsync();
        return receiver;
    }

    public static string Describe(string body)
    {
        using var message = JsonDocument.Parse(body);
        var alert = message.RootElement.GetProperty("alerts")[0];
        return $"{alert.GetProperty("annotations").GetProperty("incident").GetString()} "
            + alert.GetProperty("status").GetString();
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    async Task Take(HttpContext context)
    {
        using var reader = new StreamReader(context.Request.Body);
        var body = await reader.ReadToEndAsync(context.RequestAborted);
        // Copied, because the server reuses the headers after the request.
        Headers = context.Request.Headers.ToDictionary(header => header.Key, header => header.Value.ToString());
        _bodies.Enqueue(body);
        context.Response.StatusCode = await Answer(body);
    }
}
