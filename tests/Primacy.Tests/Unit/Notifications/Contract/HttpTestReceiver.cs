using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Primacy.Notifications;

namespace Primacy.Tests.Notifications.Contract;

/// <summary>A real web server that acts as a receiver.</summary>
sealed class HttpTestReceiver : ITestReceiver
{
    readonly WebApplication _server;
    readonly ConcurrentQueue<RecordedRequest> _posts = new();
    readonly CancellationTokenSource _end = new();
    readonly HttpReceiverProfile _profile;
    int _attempts;
    int _concurrency;
    int _maxConcurrency;

    HttpTestReceiver(WebApplication server, HttpReceiverProfile profile) => (_server, _profile) = (server, profile);

    public ReceiverBehavior Behavior { get; set; }

    public string Secret => HttpReceiverProfile.Secret;

    public int Attempts => Volatile.Read(ref _attempts);

    public int MaxConcurrency => Volatile.Read(ref _maxConcurrency);

    public IReadOnlyList<RecordedRequest> Posts => [.. _posts];

    public IReadOnlyList<string> Received => [.. _posts.Select(_profile.Describe).OfType<string>()];

    /// <summary>Response to every request; null for the success of the profile.</summary>
    public ServiceResponse? Response { get; set; }

    public Uri Url => new(_server.Urls.Single());

    public static async Task<ITestReceiver> StartAsync(HttpReceiverProfile profile) => await StartHttpAsync(profile);

    public static async Task<HttpTestReceiver> StartHttpAsync(HttpReceiverProfile profile)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        var server = builder.Build();
        var target = new HttpTestReceiver(server, profile);
        server.Run(target.RespondAsync);
        await server.StartAsync();
        return target;
    }

    public ReceiverOptions Options(TimeSpan timeout) => _profile.Options(Url) with { Timeout = timeout };

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await _server.DisposeAsync();
        _end.Dispose();
    }

    async Task RespondAsync(HttpContext context)
    {
        Interlocked.Increment(ref _attempts);
        var concurrency = Interlocked.Increment(ref _concurrency);
        while (concurrency > MaxConcurrency)
            Interlocked.CompareExchange(ref _maxConcurrency, concurrency, MaxConcurrency);
        try
        {
            await RespondAsync(context, Behavior);
        }
        catch (OperationCanceledException) { }
        finally
        {
            Interlocked.Decrement(ref _concurrency);
        }
    }

    async Task RespondAsync(HttpContext context, ReceiverBehavior behavior)
    {
        using var reader = new StreamReader(context.Request.Body);
        var body = await reader.ReadToEndAsync(context.RequestAborted);
        switch (behavior)
        {
            case ReceiverBehavior.Accepts:
                _posts.Enqueue(
                    new(
                        context.Request.Method,
                        context.Request.Path + context.Request.QueryString,
                        context.Request.Headers.ToDictionary(header => header.Key, header => header.Value.ToString()),
                        body
                    )
                );
                foreach (var (name, value) in Response?.Headers ?? [])
                    context.Response.Headers[name] = value;
                await WriteAsync(
                    context,
                    Response?.Status ?? _profile.Status,
                    Response?.ContentType ?? _profile.ContentType,
                    Response?.Body ?? _profile.Response
                );
                break;
            case ReceiverBehavior.FailsTemporarily:
                // A response that quotes the request may contain a secret.
                await WriteAsync(context, 503, "text/plain", $"busy; got {Secret} at {context.Request.Path}");
                break;
            case ReceiverBehavior.Rejects:
                await WriteAsync(context, 403, "text/plain", $"wrong key {Secret} at {context.Request.Path}");
                break;
            case ReceiverBehavior.RespondsUnexpectedly when _profile.HasOwnResponse:
                await WriteAsync(context, 200, "text/html", $"<html>Please log in to this network. {Secret}</html>");
                break;
            case ReceiverBehavior.RespondsUnexpectedly:
                context.Abort();
                break;
            case ReceiverBehavior.Hangs:
                using (var end = CancellationTokenSource.CreateLinkedTokenSource(_end.Token, context.RequestAborted))
                    await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, end.Token);
                break;
        }
    }

    static Task WriteAsync(HttpContext context, int status, string type, string body)
    {
        context.Response.StatusCode = status;
        if (body.Length == 0)
            return Task.CompletedTask;
        context.Response.ContentType = type;
        return context.Response.WriteAsync(body, context.RequestAborted);
    }
}

/// <summary>HTTP protocol of a receiver kind.</summary>
/// <param name="Options">Creates the receiver options for a base URL.</param>
/// <param name="Describe">Returns incident key and status of a request; null if it is only a part of another.</param>
sealed record HttpReceiverProfile(Func<Uri, ReceiverOptions> Options, Func<RecordedRequest, string?> Describe)
{
    public const string Secret = "s3cret-token";

    /// <summary>Response body on success.</summary>
    public string Response { get; init; } = "ok";

    /// <summary>Content type of all responses.</summary>
    public string ContentType { get; init; } = "application/json";

    public int Status { get; init; } = 200;

    /// <summary>True if a successful response differs from that of a proxy.</summary>
    public bool HasOwnResponse { get; init; } = true;
}

/// <summary>A response as a service documents it.</summary>
sealed record ServiceResponse(int Status, string ContentType, string Body)
{
    public IReadOnlyList<(string Name, string Value)> Headers { get; init; } = [];
}

/// <summary>A request that was accepted.</summary>
sealed record RecordedRequest(string Method, string Path, IReadOnlyDictionary<string, string> Headers, string Body);
