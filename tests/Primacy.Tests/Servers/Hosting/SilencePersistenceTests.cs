using System.Globalization;
using System.Text.Json;
using Primacy.Tests.Notifications;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>Silences a real split-brain and kills the watcher in between.</summary>
public sealed class SilencePersistenceTests(ServiceLab fixture) : IClassFixture<ServiceLab>
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_silence_survives_SIGKILL_and_mutes_notifications_until_it_is_expired()
    {
        await using var receiver = await RecordingReceiver.Start();
        using var directory = new TemporaryDirectory();
        await fixture.ConfigureAsync(directory, receiver);
        string id;
        using (var watcher = TestService.StartProgram(fixture.Lab.Password, "--config", directory["primacy.yaml"]))
        {
            await watcher.ReadyAsync();
            id = await SilenceAsync(watcher);
            await fixture.Lab.PromoteAsync(2, Cancellation);
            await watcher.HoldsAsync(async () => await IsFiringAsync(watcher), "the split is firing");
            watcher.Kill();
        }
        Assert.Empty(receiver.Received);

        using (var watcher = TestService.StartProgram(fixture.Lab.Password, "--config", directory["primacy.yaml"]))
        {
            await watcher.ReadyAsync();
            await watcher.HoldsAsync(
                async () => await IsFiringAsync(watcher),
                "the incident is still firing and silenced"
            );
            await watcher.HoldsAsync(
                async () => await IsMeasuredAsync(watcher),
                "the metrics show the silenced incident"
            );
            Assert.Empty(receiver.Received);
            Assert.Equal(200, await watcher.DeleteAsync($"/api/v1/silences/{id}?why=done"));
            await Eventually.Holds(() => receiver.Received.Count > 0, "the firing incident is notified");

            await fixture.Lab.RejoinAsync(2, 1, Cancellation);
            await Eventually.Holds(
                () => receiver.Received[^1].EndsWith(" resolved", StringComparison.Ordinal),
                "the resolution is notified"
            );
            Assert.Single(receiver.Received.Select(words => words.Split(' ')[0]).Distinct());
            using var audit = JsonDocument.Parse(await watcher.AnswerAsync("/api/v1/audit"));
            Assert.Equal(
                ["silence.expire", "silence.add"],
                audit.RootElement.EnumerateArray().Select(entry => entry.Text("act"))
            );
            Assert.Contains(
                $"Audit: silence.expire on {id} by tester (token, from 127.0.0.1)",
                watcher.Errors,
                StringComparison.Ordinal
            );
        }
    }

    /// <summary>Returns true if the API shows the incident as firing and muted.</summary>
    static async Task<bool> IsFiringAsync(WatchProcess watcher)
    {
        if (await watcher.GetAsync("/api/v1/incidents") is not { } text)
            return false;
        using var incidents = JsonDocument.Parse(text);
        return incidents
            .RootElement.EnumerateArray()
            .Any(one => one.Text("phase") == "firing" && one.GetProperty("muted").ValueKind is JsonValueKind.Object);
    }

    static async Task<bool> IsMeasuredAsync(WatchProcess watcher) =>
        (await watcher.GetAsync("/metrics"))?.Contains("primacy_cluster_primaries{cluster=\"orders\"} 2") is true;

    static async Task<string> SilenceAsync(WatchProcess watcher)
    {
        var end = TimeProvider.System.GetUtcNow().AddHours(1).ToString("O", CultureInfo.InvariantCulture);
        var body = $$"""
            {"matchers":[{"name":"cluster","value":"orders"}],"endsAt":"{{end}}","comment":"maintenance"}
            """;
        Assert.Equal(200, await watcher.PostAsync("/api/v1/silences", MutingApiClient.Json(body)));
        using var silences = JsonDocument.Parse(await watcher.AnswerAsync("/api/v1/silences"));
        return silences.RootElement[0].Text("id")!;
    }
}
