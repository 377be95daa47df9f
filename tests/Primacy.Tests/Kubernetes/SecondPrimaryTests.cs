using System.Text.Json;
using Primacy.Lab.Kubernetes;
using Primacy.Tests.Cli;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests the scenario for which Primacy was written, from failure to repair, on a real API server.</summary>
[Trait("Category", "Slow")]
public sealed class SecondPrimaryTests(KubernetesLabFixture fixture) : IClassFixture<KubernetesLabFixture>
{
    const string Cluster = "/api/v1/clusters/shop.orders";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_returned_primary_is_reported_by_pod_name_and_stopped_by_an_approved_plan()
    {
        var lab = await fixture.StartedAsync();
        await using var receiver = await RecordingReceiver.Start();
        using var directory = new TemporaryDirectory();
        await WriteAsync(directory, receiver, lab.Kubeconfig);
        using var watcher = WatchProcess.Start(null, "--config", directory["primacy.yaml"]);
        await watcher.ReadyAsync();
        await fixture.HoldsAsync(() => ContainsAsync(watcher, "\"healthy\""), "the cluster is discovered and healthy");

        var former = await lab.BreakAsync(Cancellation);

        var primaries = await lab.PrimariesAsync(Cancellation);
        Assert.Contains(former, primaries);
        Assert.Equal(2, primaries.Count);
        await fixture.HoldsAsync(
            () =>
                Task.FromResult(
                    receiver.Bodies.Any(body =>
                        Is(RecordingReceiver.Describe(body), "firing") && primaries.All(body.Contains)
                    )
                ),
            () =>
                $"the receiver is notified of {string.Join(" and ", primaries)}, not {string.Join('\n', receiver.Received)}"
        );

        var broken = await lab.PodAsync(former, Cancellation);
        var kept = primaries.Single(pod => pod != former);
        // What repmgr writes is not the work of clients: without this, only the former primary would have any.
        await lab.QueryAsync<object>(kept, "CREATE TABLE kept AS SELECT 41 AS answer", Cancellation);
        await lab.QueryAsync<object>(former, "CREATE TABLE lost AS SELECT 42 AS answer", Cancellation);
        var plan = await ExecuteAsync(watcher, directory, former, kept);

        Assert.Equal(kept, await fixture.OnePrimaryAsync());
        Assert.Contains("rejoin (pod) done", plan, StringComparison.Ordinal);
        Assert.NotEqual(broken!.Metadata.Uid, (await lab.PodAsync(former, Cancellation))!.Metadata.Uid);
        Assert.Null(await lab.QueryAsync<string>(former, "SELECT to_regclass('lost')::text", Cancellation));
        Assert.Equal("41", await lab.QueryAsync<string>(former, "SELECT answer::text FROM kept", Cancellation));
        Assert.NotEmpty(Directory.EnumerateFiles(directory["state/branches"], "*", SearchOption.AllDirectories));
        Assert.Contains(
            $"The pod shop/{former} with UID {broken.Metadata.Uid} is gone",
            plan,
            StringComparison.Ordinal
        );
        await fixture.HoldsAsync(
            () => Task.FromResult(receiver.Received.Any(notified => Is(notified, "resolved"))),
            "the receiver is notified of the resolution"
        );
        Assert.DoesNotContain(lab.Release.Password, watcher.Errors, StringComparison.Ordinal);
    }

    /// <summary>Approves and executes the current plan; retries if it changes before the approval.</summary>
    async Task<string> ExecuteAsync(WatchProcess watcher, TemporaryDirectory directory, string stop, string keep)
    {
        string[] call = ["plan", "shop.orders", "--token-file", directory["token"], "--server", $"{watcher.Address}"];
        var run = new CliRun(1, "", "");
        await fixture.HoldsAsync(
            async () =>
            {
                run = await CliRun.Of([.. call, "--output", "json"]);
                if (run.Exit != 0)
                    return false;
                var hash = HashOf(run.Out, stop, keep);
                run = await CliRun.Of([.. call, "--execute", hash, "--reason", "the old primary returned"]);
                return !run.Error.Contains("The plan has changed", StringComparison.Ordinal);
            },
            () => $"there is a current plan, not {run.Out}{run.Error}"
        );
        Assert.True(run.Exit == 0, run.Out + run.Error);
        return run.Out;
    }

    static string HashOf(string shown, string stop, string keep)
    {
        using var report = JsonDocument.Parse(shown);
        var plan = report.RootElement.GetProperty("plan");
        Assert.Equal(stop, plan.GetProperty("stop").GetString());
        Assert.Equal(keep, plan.GetProperty("keep").GetString());
        return report.RootElement.GetProperty("hash").GetString()!;
    }

    static bool Is(string notified, string status) =>
        notified.Contains("multiple-primaries", StringComparison.Ordinal)
        && notified.EndsWith($" {status}", StringComparison.Ordinal);

    static async Task<bool> ContainsAsync(WatchProcess watcher, string words) =>
        (await watcher.GetAsync(Cluster))?.Contains(words, StringComparison.Ordinal) is true;

    static async Task WriteAsync(TemporaryDirectory directory, RecordingReceiver receiver, string kubeconfig)
    {
        await File.WriteAllTextAsync(directory["token"], WatchProcess.Token, Cancellation);
        await File.WriteAllTextAsync(
            directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            notify: [{ webhook: "{{receiver.Url}}" }]
            web: { tokens: [{ name: tester, file: token }] }
            kubernetes:
              kubeconfig: {{kubeconfig}}
              secret: preset
              repair: propose
            """,
            Cancellation
        );
    }
}
