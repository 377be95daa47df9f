using System.Text.Json.Nodes;
using Primacy.Peers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Hosting;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>The causes of failovers, as a real repmgr records them.</summary>
public sealed class FailoverCauseTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Record_RepmgrEventBecomesReadable_NamesCause()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
        await using var cluster = await RepmgrCluster.StartAsync(Cancellation);
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: {{directory["state"]}}
            clusters:
              - { name: orders, connection: "{{cluster.Conninfo}}", managers: {{ManagedClusters.Yaml(cluster)}} }
            """,
            Cancellation
        );
        using var watcher = TestService.StartProgram(cluster.Password, "--config", directory["primacy.yaml"]);
        await watcher.HoldsAsync(
            async () =>
                await watcher.GetAsync("/api/v1/clusters/orders") is { } answer
                && (string?)JsonNode.Parse(answer)!["verdict"] == "healthy"
                && answer.AsSpan().Count("primary, active") == ManagedClusters.Members,
            "every member has reported repmgr's nodes"
        );

        await cluster.SwitchOverAsync(2, Cancellation);
        await RecordedAsync(1, "took over");
        await cluster.ExecuteAsync(2, $"GRANT SELECT ON repmgr.events TO {PeerEnvironment.MonitorRole}", Cancellation);
        await RecordedAsync(1, "It was a switchover requested through repmgr.");

        await cluster.StopWithoutManagerAsync(2, Cancellation);
        await cluster.RepmgrAsync(3, ["standby", "promote"], Cancellation);
        await RecordedAsync(2, "It was promoted with repmgr's promote command.");
        for (var number = 1; number <= ManagedClusters.Members; number++)
            Assert.DoesNotContain(
                "for table events",
                await cluster.ReadLogAsync(number, Cancellation),
                StringComparison.Ordinal
            );

        Task RecordedAsync(int count, string text) =>
            watcher.HoldsAsync(
                async () =>
                    JsonNode.Parse(await watcher.AnswerAsync("/api/v1/failovers")) is JsonArray records
                    && records.Count == count
                    && ((string)records[0]!["summary"]!).Contains(text, StringComparison.Ordinal),
                $"record {count} contains '{text}'"
            );
    }
}
