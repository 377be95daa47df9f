using System.Net.Http.Json;
using System.Text.Json;
using Primacy.Hosting;
using Primacy.Tests.Cli;
using Primacy.Tests.Notifications.Contract;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>Tests a whole service from its configuration file to its receivers and its delivery records.</summary>
public sealed class ReceiverRoutingServiceTests : IAsyncLifetime
{
    readonly TemporaryDirectory _directory = new();
    readonly HttpClient _http = new();
    HttpTestReceiver? _chat;
    HttpTestReceiver? _pager;

    HttpTestReceiver Chat => _chat!;

    HttpTestReceiver Pager => _pager!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _chat = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.Slack);
        _pager = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.PagerDuty);
    }

    public async ValueTask DisposeAsync()
    {
        await Chat.DisposeAsync();
        await Pager.DisposeAsync();
        _http.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task Receivers_are_notified_by_their_routes_and_delivery_records_survive_a_restart()
    {
        Pager.Behavior = ReceiverBehavior.FailsTemporarily;
        await using (var host = await StartAsync())
        {
            await Eventually.Holds(() => Chat.Posts.Count > 0, "the chat is notified");
            Assert.StartsWith("north/no-primary/", Chat.Received[0], StringComparison.Ordinal);
            Assert.Contains(
                "https://primacy.example/wall/clusters/north",
                Chat.Posts[0].Body,
                StringComparison.Ordinal
            );
            await Eventually.Holds(
                async () =>
                    (await DeliveriesAsync(host)).Any(one =>
                        one is { Receiver: "pager", Attempts: > 0, Fault: { } fault }
                        && fault.Contains("HTTP 503", StringComparison.Ordinal)
                    ),
                "the pager has failed"
            );
            Assert.Matches(
                @"Undelivered alerts\s+pager: 1 notification could not be delivered since [-\d :]+UTC\. "
                    + "The receiver responded with HTTP 503",
                await StatusAsync(host)
            );
            await host.StopAsync();
        }

        await using var again = await StartAsync();
        var waiting = Assert.Single(await DeliveriesAsync(again), one => one is { Receiver: "pager" });
        Assert.Equal("waiting", waiting.State);
        Assert.Contains("HTTP 503", waiting.Fault, StringComparison.Ordinal);
        Pager.Behavior = ReceiverBehavior.Accepts;
        await Eventually.Holds(
            async () => (await DeliveriesAsync(again)).Any(one => one is { Receiver: "pager", State: "delivered" }),
            "the pager is notified after the restart"
        );
        Assert.Equal(["chat", "pager"], (await DeliveriesAsync(again)).Select(one => one.Receiver).Order());
        Assert.Equal(2, (await DeliveriesAsync(again, $"?incident={Uri.EscapeDataString(waiting.Incident)}")).Count);
        Assert.Empty(await DeliveriesAsync(again, "?incident=another"));
        Assert.DoesNotContain("Undelivered", await StatusAsync(again), StringComparison.Ordinal);
        await again.StopAsync();
    }

    static async Task<string> StatusAsync(WatchHost host) =>
        (await CliRun.Of($"status --url {host.Address}")).Out.Replace("\n    ", " ", StringComparison.Ordinal);

    Task<WatchHost> StartAsync()
    {
        File.WriteAllText(_directory["pager.key"], HttpReceiverProfile.Secret);
        File.WriteAllText(
            _directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            externalUrl: https://primacy.example/wall
            receivers:
              - { name: chat, slack: "{{Chat.Url}}hook" }
              - name: pager
                pagerDuty: { routingKeyFile: pager.key, url: "{{Pager.Url}}" }
              - { name: never, slack: "{{Chat.Url}}never" }
            routes:
              - { clusters: nor*, receivers: chat }
              - { labels: { team: "*" }, verdicts: [no-primary], receivers: [pager], repeat: 1h }
              - { verdicts: manager-disagrees, receivers: never }
            clusters:
              - name: north
                host: 127.0.0.1
                port: 1
                labels: { team: payments }
                interval: 100ms
                for: { no-primary: 0, blind: 24h }
            """
        );
        return TestService.StartAsync(_directory["primacy.yaml"]);
    }

    async Task<
        IReadOnlyList<(string Receiver, string State, int Attempts, string? Fault, string Incident)>
    > DeliveriesAsync(WatchHost host, string query = "")
    {
        var url = new Uri(host.Address!, $"/api/v1/deliveries{query}");
        var json = await _http.GetFromJsonAsync<JsonElement>(url, Cancellation);
        return
        [
            .. json.EnumerateArray()
                .Select(one =>
                    (
                        one.GetProperty("receiver").GetString()!,
                        one.GetProperty("state").GetString()!,
                        one.GetProperty("attempts").GetInt32(),
                        one.GetProperty("fault").GetString(),
                        one.GetProperty("incident").GetString()!
                    )
                ),
        ];
    }
}
