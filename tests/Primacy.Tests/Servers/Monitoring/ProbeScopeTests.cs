using Microsoft.Extensions.Time.Testing;
using Npgsql;
using Primacy.Monitoring;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

public sealed class ProbeScopeTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task ProbePosition_ServerUnchanged_ReadsDetailsEveryFiveSeconds()
    {
        await using var servers = await ProbeLab.StartAsync();
        var time = new FakeTimeProvider();
        await using var probe = ProbeExtensions.Of(servers.Settings(1), time: time);
        await Eventually.Holds(
            async () => (await probe.ObserveStateAsync()).Clients == 0,
            "the lab's own sessions have ended"
        );
        await using var client = await ConnectAsync(servers, 1);
        var known = await probe.ObserveStateAsync();

        await client.CloseAsync();
        time.Advance(TimeSpan.FromSeconds(4));
        var reused = await probe.ObservePositionAsync();

        Assert.Equal((1, 1), (known.Clients, reused.Clients));
        await Eventually.Holds(
            async () =>
            {
                time.Advance(TimeSpan.FromSeconds(6));
                return (await probe.ObservePositionAsync()).Clients == 0;
            },
            "the count is read again"
        );
    }

    [Fact]
    public async Task ProbePosition_WritesAndPromotion_AreSeenAtOnce()
    {
        await using var servers = await ProbeLab.StartAsync(instances: 2);
        var (primary, standby) = (servers.Probe(1), servers.Probe(2));
        var before = await primary.ObserveStateAsync();
        Assert.Single(before.Standbys);
        Assert.NotNull((await standby.ObserveStateAsync()).Upstream);

        await servers.RunAsync(1, "CREATE TABLE t (x int)");
        var after = await primary.ObservePositionAsync();
        await servers.CaughtUpAsync(2);
        var following = await standby.ObservePositionAsync();
        await servers.Lab.PromoteAsync(2, Cancellation);
        var promoted = await standby.ObservePositionAsync();

        Assert.True(after.Lsn > before.Lsn);
        Assert.Equal(before.Standbys, after.Standbys);
        Assert.Equal((ServerRole.Standby, new TimelineId(1)), (following.Role, following.Timeline));
        Assert.True(following.Lsn >= before.Lsn && following.Upstream is { IsStreaming: true });
        Assert.Equal((ServerRole.Primary, new TimelineId(2)), (promoted.Role, promoted.Timeline));
        Assert.Null(promoted.Upstream);
        Assert.NotNull(promoted.RecoveryEnd);
    }

    [Fact]
    public async Task ProbeAll_MemberStopped_ReadsDetailsInSameRound()
    {
        await using var servers = await ProbeLab.StartAsync(instances: 2);
        var cluster = new ClusterOptions
        {
            Name = "orders",
            Instances =
            [
                .. from number in (int[])[1, 2]
                let settings = servers.Settings(number)
                select new InstanceOptions(
                    new Instance(new InstanceId($"db{number}"), settings.Host, settings.Port),
                    settings
                ),
            ],
            Timeout = ProbeExtensions.GenerousTimeout,
        };
        await using var probes = new ClusterProbes(cluster, new(TimeProvider.System), TimeProvider.System);
        for (var round = 0; round < 3; round++)
            await probes.ProbeAllAsync(ProbeExtensions.GenerousTimeout, Cancellation);
        Assert.Single(probes.Newest.First().State!.Standbys);

        await servers.Lab.StopAsync(2, Cancellation);
        await Eventually.Holds(
            async () => await servers.QueryAsync(1, "SELECT count(*)::text FROM pg_stat_replication") is "0",
            "the primary has closed the replication connection"
        );
        await probes.ProbeAllAsync(ProbeExtensions.GenerousTimeout, Cancellation);

        Assert.Equal(ProbeFailure.Refused, probes.Newest.Last().Failure);
        Assert.Empty(probes.Newest.First().State!.Standbys);
    }

    static async Task<NpgsqlConnection> ConnectAsync(ProbeLab servers, int number)
    {
        var client = new NpgsqlConnection(servers.Lab.ConnectionString(number) + ";Pooling=false");
        await client.OpenAsync(Cancellation);
        return client;
    }
}
