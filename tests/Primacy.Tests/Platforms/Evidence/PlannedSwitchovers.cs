using System.Text.Json;
using Primacy.Peers;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Planned switchovers while the service is running; bench/switchovers runs more of them.</summary>
static class PlannedSwitchovers
{
    const int Rounds = 2;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static async Task AssertNoNotificationAsync(IManagedCluster cluster)
    {
        using var directory = new TemporaryDirectory();
        await using var receiver = await RecordingReceiver.Start();
        await File.WriteAllTextAsync(
            directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: {{directory["state"]}}
            notify: [{ webhook: "{{receiver.Url}}" }]
            clusters:
              - { name: heads, connection: "{{cluster.Conninfo}}", managers: {{ManagedClusters.Yaml(cluster)}} }

            """,
            Cancellation
        );
        using var watcher = TestService.StartProgram(cluster.Password, "--config", directory["primacy.yaml"]);
        await HealthyAsync(watcher);
        for (var round = 1; round <= Rounds; round++)
        {
            var to = (await cluster.PrimaryAsync(Cancellation) % ManagedClusters.Members) + 1;
            await cluster.SwitchOverAsync(to, Cancellation);
            await HealthyAsync(watcher);
            await watcher.HoldsAsync(async () => await watcher.GetAsync("/api/v1/losses") == "[]", "nothing was lost");
        }
        Assert.Empty(receiver.Received);
    }

    /// <summary>Waits for a healthy result of a check that ended after the call.</summary>
    static async Task HealthyAsync(WatchProcess watcher)
    {
        var now = TimeProvider.System.GetUtcNow();
        await watcher.HoldsAsync(
            async () =>
            {
                if (await watcher.GetAsync("/api/v1/clusters/heads") is not { } answer)
                    return false;
                using var report = JsonDocument.Parse(answer);
                return report.RootElement.GetProperty("at").GetDateTimeOffset() > now
                    && report.RootElement.GetProperty("verdict").GetString() == "healthy";
            },
            "the cluster is healthy"
        );
    }
}
