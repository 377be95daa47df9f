using System.Diagnostics;
using System.Net.Http.Json;
using System.Text.Json;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>A real Alertmanager, installed by ./test --all, that notifies a webhook.</summary>
sealed class AlertmanagerServer : IDisposable
{
    const string Program = "/usr/bin/prometheus-alertmanager";

    readonly TemporaryDirectory _directory = new();
    readonly HttpClient _http;
    Process? _process;

    AlertmanagerServer(Uri url)
    {
        Url = url;
        _http = new HttpClient { BaseAddress = url };
    }

    public Uri Url { get; }

    /// <summary>Skips the test if the server is not installed.</summary>
    public static void Need() =>
        Assert.SkipUnless(File.Exists(Program), $"{Program} is not installed (Debian: prometheus-alertmanager)");

    /// <param name="webhook">URL that Alertmanager notifies.</param>
    /// <param name="groupInterval">Time that Alertmanager waits before it notifies of a change.</param>
    public static Task<AlertmanagerServer> StartAsync(Uri webhook, string groupInterval = "1s") =>
        StartAsync(
            $$"""
            route:
              receiver: pager
              group_by: [cluster]
              group_wait: 0s
              group_interval: {{groupInterval}}
              repeat_interval: 1h
            receivers:
              - name: pager
                webhook_configs: [{ url: "{{webhook}}", send_resolved: true }]
            """
        );

    public static async Task<AlertmanagerServer> StartAsync(string configuration)
    {
        var server = new AlertmanagerServer(new Uri($"http://127.0.0.1:{FreePort.Take()}/"));
        await File.WriteAllTextAsync(server._directory["alertmanager.yml"], configuration);
        await server.StartAsync();
        return server;
    }

    /// <summary>Starts the server, with the notification log of its previous run.</summary>
    public async Task StartAsync()
    {
        var start = new ProcessStartInfo(
            Program,
            [
                $"--config.file={_directory["alertmanager.yml"]}",
                $"--storage.path={_directory.Path}",
                $"--web.listen-address={Url.Authority}",
                "--cluster.listen-address=",
                "--log.level=error",
            ]
        )
        {
            RedirectStandardError = true,
        };
        _process = Process.Start(start)!;
        _process.BeginErrorReadLine();
        await Eventually.Holds(IsReadyAsync, "Alertmanager is ready");
    }

    /// <summary>Stops the server, which then writes its notification log; alerts are kept in memory only.</summary>
    public async Task StopAsync()
    {
        using var signal = Process.Start("kill", ["-TERM", $"{_process!.Id}"]);
        await _process.WaitForExitAsync(TestContext.Current.CancellationToken);
        _process.Dispose();
        _process = null;
    }

    /// <summary>
    /// Waits until the server has the response to its first notification, which it would not log if stopped earlier.
    /// </summary>
    public Task WaitUntilNotifiedAsync()
    {
        const string Completed = "alertmanager_notification_latency_seconds_count{integration=\"webhook\"} 1";
        var (metrics, cancellation) = (new Uri(Url, "metrics"), TestContext.Current.CancellationToken);
        return Eventually.Holds(
            async () =>
                (await _http.GetStringAsync(metrics, cancellation)).Contains(Completed, StringComparison.Ordinal),
            "Alertmanager has completed its notification"
        );
    }

    /// <summary>Name and state of each alert.</summary>
    public async Task<IReadOnlyList<JsonElement>> AlertsAsync()
    {
        var alerts = await _http.GetFromJsonAsync<JsonElement>("api/v2/alerts", TestContext.Current.CancellationToken);
        return [.. alerts.EnumerateArray()];
    }

    /// <summary>Silences a cluster for an hour.</summary>
    public async Task SilenceAsync(string cluster)
    {
        var now = TimeProvider.System.GetUtcNow();
        var silence = new
        {
            matchers = new[]
            {
                new
                {
                    name = "cluster",
                    value = cluster,
                    isRegex = false,
                    isEqual = true,
                },
            },
            startsAt = now,
            endsAt = now.AddHours(1),
            createdBy = "test",
            comment = "maintenance",
        };
        var cancellation = TestContext.Current.CancellationToken;
        using var answer = await _http.PostAsJsonAsync("api/v2/silences", silence, cancellation);
        answer.EnsureSuccessStatusCode();
    }

    public void Dispose()
    {
        _process?.Kill();
        _process?.WaitForExit();
        _process?.Dispose();
        _http.Dispose();
        _directory.Dispose();
    }

    async Task<bool> IsReadyAsync()
    {
        try
        {
            using var answer = await _http.GetAsync(
                new Uri("-/ready", UriKind.Relative),
                TestContext.Current.CancellationToken
            );
            return answer.IsSuccessStatusCode;
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
