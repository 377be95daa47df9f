using System.Collections.Concurrent;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Primacy.Files;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Tests.Cli;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class HeartbeatTests : IAsyncLifetime
{
    const string Secret = "5bf66975-d4c7-4bf5-bcc8-b8d8a82ea278";

    readonly FakeTimeProvider _time = new(Snapshots.Start);
    readonly SnapshotFeed _feed = new();
    readonly ConcurrentQueue<string> _log = new();
    readonly ConcurrentQueue<string> _requests = new();
    WebApplication _server = null!;
    Heartbeat _heartbeat = null!;
    int _status = 200;
    string? _body;

    public async ValueTask InitializeAsync()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        _server = builder.Build();
        _server.Run(context =>
        {
            _requests.Enqueue($"{context.Request.Method} {context.Request.Path}{context.Request.QueryString}");
            context.Response.StatusCode = _status;
            return context.Response.WriteAsync(_body ?? $"about {context.Request.Path}");
        });
        await _server.StartAsync();
        _heartbeat = new(
            new(_feed, () => [new() { Name = "orders", Instances = [] }], _time),
            _time,
            new Logger<Heartbeat>(new LogLines(_log.Enqueue))
        );
        _heartbeat.Use(
            new(
                ReceiverSecret.Of($"{_server.Urls.Single()}/{Secret}?status=up"),
                TimeSpan.FromSeconds(30),
                ClientTls.None
            )
        );
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task Url_IsRequestedAtItsInterval_WhileClustersAreChecked()
    {
        await PassAsync(5, isChecked: false);
        Assert.Empty(_requests);

        await PassAsync(61, isChecked: true);

        Assert.Equal(Enumerable.Repeat($"GET /{Secret}?status=up", 3), _requests);
        Assert.Empty(_log);
    }

    [Fact]
    public async Task Requests_StopWhileAClusterIsNotChecked_AndResume()
    {
        await PassAsync(1, isChecked: true);
        await PassAsync(31, isChecked: false);
        _requests.Clear();

        await PassAsync(300, isChecked: false);
        Assert.Empty(_requests);
        Assert.Contains("stopped: orders has not been checked", Assert.Single(_log), StringComparison.Ordinal);

        await PassAsync(10, isChecked: true);
        Assert.Single(_requests);
        Assert.Equal(2, _log.Count);
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public async Task Url_IsNotRequested_IfNoServerCanBeReached(bool isCutOff, int requests)
    {
        var failure = isCutOff ? ProbeFailure.TimedOut : ProbeFailure.Refused;
        _feed.Publish(Snapshots.From("orders", null, ("db1", Snapshots.Failed(failure))));

        await PassAsync(1, isChecked: false);

        Assert.Equal(requests, _requests.Count);
    }

    [Fact]
    public async Task Failure_IsRetriedSoon_AndLoggedOnceWithoutTheSecret()
    {
        _status = 404;

        await PassAsync(21, isChecked: true);

        Assert.Equal(3, _requests.Count);
        var message = Assert.Single(_log);
        Assert.Contains("HTTP 404", message, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task WebPage_IsAFailure_ThatKeepsTheInterval()
    {
        _body = "<!DOCTYPE html><html></html>";

        await PassAsync(61, isChecked: true);

        Assert.Equal(3, _requests.Count);
        Assert.Contains("web page", Assert.Single(_log), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(200, "ok +heartbeat")]
    [InlineData(404, "missing +heartbeat +The heartbeat fails: its receiver .*404")]
    [InlineData(200, "missing +heartbeat .*has no check", "OK (not found)")]
    [InlineData(200, "missing +heartbeat .*responded with a web", "<!DOCTYPE html><html></html>")]
    public async Task ConfigCheck_TriesTheUrl(int status, string expected, string? body = null)
    {
        (_status, _body) = (status, body);
        using var directory = new TemporaryDirectory();
        var file = Path.Combine(directory.Path, "primacy.yaml");
        await File.WriteAllTextAsync(
            file,
            $$"""
            heartbeat: { url: "{{_server.Urls.Single()}}/{{Secret}}" }
            clusters: [{ name: orders, connection: "host={{directory.Path}} user=primacy" }]
            """,
            TestContext.Current.CancellationToken
        );

        var run = await CliRun.Of(["config", "check", "--connect", file]);

        Assert.Matches(expected, run.Out);
        Assert.DoesNotContain("Correct its URL", run.Out, StringComparison.Ordinal);
        Assert.DoesNotContain(Secret, run.Out + run.Error, StringComparison.Ordinal);
    }

    async Task PassAsync(int seconds, bool isChecked)
    {
        for (var second = 0; second < seconds; second++)
        {
            _time.Advance(TimeSpan.FromSeconds(1));
            if (isChecked)
                _feed.Publish(Snapshots.Healthy(at: _time.GetUtcNow()));
            await _heartbeat.SendIfDueAsync();
        }
    }
}
