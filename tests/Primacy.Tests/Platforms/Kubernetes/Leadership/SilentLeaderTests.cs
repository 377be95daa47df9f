using Primacy.Tests.Hosting;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Primacy.Tests.Notifications;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>The leading replica dies together with the primary, whose last commits only it has recorded.</summary>
[Collection(nameof(Alone))]
public sealed class SilentLeaderTests(ControlPlaneFixture kube, ServiceLab fixture) : IClassFixture<ServiceLab>
{
    const string Losses = "/api/v1/losses";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task NewLeader_NamesTheFormerOne_WhereTheRowsComeBack()
    {
        var lab = fixture.Lab;
        await lab.ExecuteAsync(1, "CREATE TABLE orders (id int PRIMARY KEY)", Cancellation);
        await using var receiver = await RecordingReceiver.Start();
        await using var replicas = new ReplicaProcesses(
            await kube.StartedAsync(),
            await kube.NamespaceAsync(),
            fixture,
            receiver
        )
        {
            ClusterSettings = ", repair: protect",
        };
        await replicas.Add("duration: 15s", ("orders", lab.Conninfo())).ReadyAsync();
        await replicas.GetLeaderAsync();
        var follower = replicas.Add("duration: 15s", ("orders", lab.Conninfo()));
        await follower.ReadyAsync();
        await ShowsAsync(follower, "/api/v1/clusters/orders", "\"healthy\"");
        await LoseCommitsAsync(replicas);

        await ShowsAsync(follower, Losses, "Start the replica primacy-0 of Primacy with its volume");
        Assert.DoesNotContain(
            "Another service",
            await follower.GetAsync("/api/v1/clusters/orders"),
            StringComparison.Ordinal
        );
        await replicas.StartAgainAsync(0);
        await ShowsAsync(follower, Losses, "on the replica primacy-0 of Primacy has 1 transaction");

        var run = await new Terminal(new() { ["PGPASSWORD"] = lab.Password }).RecoverAsync([
            "orders",
            "--url",
            $"{replicas.All[0].Address}",
            "--token-file",
            replicas.PathOf("anna-0.token"),
            "--yes",
        ]);
        Terminal.Expect(run, 0, "1 transaction is back");
        Assert.Equal(20, await lab.QueryScalarAsync<long>(2, "SELECT count(*) FROM orders", Cancellation));
    }

    /// <summary>The old primary is cloned, so that no member has the commits.</summary>
    async Task LoseCommitsAsync(ReplicaProcesses replicas)
    {
        var lab = fixture.Lab;
        await fixture.CaughtUpAsync(2);
        await lab.StopAsync(3, Cancellation);
        await lab.DetachAsync(2, Cancellation);
        await lab.ExecuteAsync(1, "INSERT INTO orders SELECT generate_series(1, 20)", Cancellation);
        var segment = await lab.QueryScalarAsync<string>(1, "SELECT pg_walfile_name(pg_switch_wal())", Cancellation);
        await Eventually.Holds(
            () =>
                Directory.GetFiles(replicas.PathOf("state-0"), $"{segment}.zst", SearchOption.AllDirectories)
                    is [_, ..],
            "the leader has recorded the commit"
        );
        replicas.All[0].Kill();
        await lab.KillAsync(1, Cancellation);
        await lab.PromoteAsync(2, Cancellation);
        await lab.RejoinAsync(1, 2, Cancellation);
    }

    static Task ShowsAsync(WatchProcess replica, string path, string text) =>
        replica.HoldsAsync(
            async () => (await replica.GetAsync(path) ?? "").Contains(text, StringComparison.Ordinal),
            $"{path} shows {text}"
        );
}
