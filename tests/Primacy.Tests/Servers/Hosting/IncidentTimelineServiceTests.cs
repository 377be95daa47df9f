using System.Globalization;
using System.Text.Json;
using Primacy.Tests.Notifications;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>Tests the incident timeline of a real split-brain during which the watcher is killed.</summary>
public sealed class IncidentTimelineServiceTests(ServiceLab fixture) : IClassFixture<ServiceLab>
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_timeline_of_a_split_is_complete_even_if_the_watcher_was_killed()
    {
        await using var receiver = await RecordingReceiver.Start();
        using var directory = new TemporaryDirectory();
        await fixture.ConfigureAsync(directory, receiver, timeout: "10s");
        var key = "";
        IReadOnlyList<string> before = [];
        using (var watcher = TestService.StartProgram(fixture.Lab.Password, "--config", directory["primacy.yaml"]))
        {
            await watcher.ReadyAsync();
            await watcher.HoldsAsync(
                async () => (await watcher.GetAsync("/api/v1/clusters/orders"))?.Contains("\"healthy\"") is true,
                "the cluster is healthy"
            );
            await fixture.Lab.ExecuteAsync(1, "CREATE TABLE written (at int)", Cancellation);
            await fixture.CaughtUpAsync(2);
            await fixture.Lab.PromoteAsync(2, Cancellation);
            await fixture.Lab.ExecuteAsync(1, "INSERT INTO written VALUES (1)", Cancellation);
            await fixture.Lab.ExecuteAsync(2, "INSERT INTO written VALUES (2)", Cancellation);
            await watcher.HoldsAsync(
                async () => (key = await KeyAsync(watcher) ?? "").Length > 0,
                "the split is an incident"
            );
            await watcher.HoldsAsync(
                async () => (before = await MomentsAsync(watcher, key)).Any(one => one.Contains("The fork is proven")),
                "the timeline contains the fork"
            );
            before = [.. before.Where(one => !one.StartsWith("told", StringComparison.Ordinal))];
            watcher.Kill();
        }

        using (var watcher = TestService.StartProgram(fixture.Lab.Password, "--config", directory["primacy.yaml"]))
        {
            await watcher.ReadyAsync();
            Assert.Equal(200, await AcknowledgeAsync(watcher, key));
            await fixture.Lab.RejoinAsync(2, 1, Cancellation);
            await Eventually.Holds(
                () => receiver.Received.Any(one => one.EndsWith(" resolved", StringComparison.Ordinal)),
                "the resolution is notified"
            );
            await watcher.HoldsAsync(
                async () =>
                    (await MomentsAsync(watcher, key)).Any(one =>
                        one.Contains("was notified that the incident is resolved")
                    ),
                "the timeline contains the notification of the resolution"
            );

            IReadOnlyList<string> timeline = [];
            await watcher.HoldsAsync(
                async () => (timeline = await MomentsAsync(watcher, key)).Any(IsRejoined),
                "the timeline contains the return of the second server as a standby"
            );
            Assert.Equal(before, timeline.Intersect(before));
            AssertComplete(timeline);
            await AssertEachIsExplainedAsync(watcher, key);
        }
    }

    static bool IsRejoined(string moment) =>
        moment.Contains(" became a standby", StringComparison.Ordinal)
        || moment.Contains("it is a standby", StringComparison.Ordinal);

    static void AssertComplete(IReadOnlyList<string> timeline)
    {
        var text = string.Join('\n', timeline);
        Assert.Matches("was promoted and accepts writes, on timeline 2", text);
        Assert.Matches("seen Votes for the primary to keep:", text);
        Assert.Matches("harm Writes on each side so far:", text);
        Assert.Matches("phase Firing: ", text);
        Assert.Matches("act tester acknowledged the incident: rewinding the second server", text);
        Assert.Contains(timeline, IsRejoined);
        Assert.Matches("phase Resolved", text);
        Assert.Matches("told .* was notified that the incident fires", text);
    }

    static async Task AssertEachIsExplainedAsync(WatchProcess watcher, string key)
    {
        using var report = JsonDocument.Parse(await watcher.AnswerAsync(Report(key)));
        Assert.Empty(report.RootElement.GetProperty("gaps").EnumerateArray());
        foreach (var moment in report.RootElement.GetProperty("moments").EnumerateArray())
        {
            var at = Uri.EscapeDataString(moment.Text("at")!);
            await watcher.AnswerAsync($"/api/v1/clusters/orders/explanation?at={at}");
            await watcher.AnswerAsync($"/clusters/orders/then?at={at}");
        }
        await watcher.AnswerAsync($"/incidents/{key}");
        Assert.Contains(
            "# orders: multiple-primaries",
            await watcher.AnswerAsync($"{Report(key)}.md"),
            StringComparison.Ordinal
        );
    }

    static string Report(string key) => $"/api/v1/incidents/{Uri.EscapeDataString(key)}/report";

    static async Task<string?> KeyAsync(WatchProcess watcher)
    {
        using var incidents = JsonDocument.Parse((await watcher.GetAsync("/api/v1/incidents?state=firing")) ?? "[]");
        return incidents
            .RootElement.EnumerateArray()
            .Where(one => one.Text("verdict") == "multiple-primaries")
            .Select(one => one.Text("key"))
            .FirstOrDefault();
    }

    /// <summary>Returns each timeline entry as a line.</summary>
    static async Task<IReadOnlyList<string>> MomentsAsync(WatchProcess watcher, string key)
    {
        if (await watcher.GetAsync(Report(key)) is not { } text)
            return [];
        using var report = JsonDocument.Parse(text);
        return
        [
            .. report
                .RootElement.GetProperty("moments")
                .EnumerateArray()
                .Select(one => $"{one.Text("kind")} {one.Text("text")} {one.Text("at")}"),
        ];
    }

    static async Task<int> AcknowledgeAsync(WatchProcess watcher, string key)
    {
        var until = TimeProvider.System.GetUtcNow().AddHours(1).ToString("O", CultureInfo.InvariantCulture);
        return await watcher.PutAsync(
            $"/api/v1/incidents/{Uri.EscapeDataString(key)}/acknowledgement",
            MutingApiClient.Json($$"""{"until":"{{until}}","why":"rewinding the second server"}""")
        );
    }
}
