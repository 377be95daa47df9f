using Npgsql;
using Primacy.Evidence;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

/// <summary>Behaviour that every fence has to show.</summary>
public abstract class FenceContract
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Creates the fence under test for a server.</summary>
    private protected abstract Task<IFence> FenceAsync(FenceLab fixture);

    /// <summary>Returns whether the server was changed.</summary>
    private protected abstract Task<bool> IsTouchedAsync(FenceLab fixture);

    [Fact]
    public async Task Fence_StopsServerWithEvidence_AndMayBeRepeated()
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = await FenceAsync(fixture);
        var order = await FenceLab.OrderAsync(fence, await fixture.GetTargetAsync());

        var first = await fence.FenceAsync(order, Cancellation);
        var second = await fence.FenceAsync(order, Cancellation);

        Assert.NotEmpty(Assert.IsType<FenceResult.Fenced>(first).Evidence);
        Assert.True(await IsTouchedAsync(fixture));
        Assert.IsNotType<FenceResult.Unknown>(second);
    }

    [Fact]
    public async Task Fence_DifferentServer_IsRefused()
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = await FenceAsync(fixture);
        var target = await fixture.GetTargetAsync();
        var order = await FenceLab.OrderAsync(fence, target);
        RepairTarget[] others =
        [
            target with
            {
                System = new SystemIdentifier(1),
            },
            target with
            {
                Timeline = new TimelineId(9),
            },
            target with
            {
                StartedAt = target.StartedAt.AddMicroseconds(1),
            },
        ];

        foreach (var other in others)
        {
            var outcome = await fence.FenceAsync(order with { Loser = other }, Cancellation);
            Assert.IsType<FenceResult.Refused>(outcome);
            Assert.IsType<ActionAvailability.Impossible>(await fence.CheckAvailabilityAsync(other, Cancellation));
        }
        Assert.False(await IsTouchedAsync(fixture));
    }

    [Fact]
    public async Task Fence_ActionChangedSinceApproval_IsRefused()
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = await FenceAsync(fixture);
        var order = await FenceLab.OrderAsync(fence, await fixture.GetTargetAsync());
        var other = order with { Approved = order.Approved with { Precondition = "Something else." } };

        Assert.IsType<FenceResult.Refused>(await fence.FenceAsync(other, Cancellation));

        Assert.False(await IsTouchedAsync(fixture));
    }

    [Fact]
    public async Task Fence_WithObjection_IsRefused()
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = await FenceAsync(fixture);
        var order = await FenceLab.OrderAsync(fence, await fixture.GetTargetAsync());

        var outcome = await fence.FenceAsync(order with { Objection = () => "Another leads." }, Cancellation);

        Assert.Equal(new FenceResult.Refused("Another leads."), outcome);
        Assert.False(await IsTouchedAsync(fixture));
    }

    [Fact]
    public async Task Fence_ServerUnreachable_IsUnknown()
    {
        await using var fixture = await FenceLab.StartAsync();
        var fence = await FenceAsync(fixture);
        var target = await fixture.GetTargetAsync();
        var order = await FenceLab.OrderAsync(fence, target);
        await fixture.Servers.Lab.KillAsync(1, Cancellation);

        Assert.IsType<FenceResult.Unknown>(await fence.FenceAsync(order, Cancellation));
        Assert.IsType<ActionAvailability.Impossible>(await fence.CheckAvailabilityAsync(target, Cancellation));
    }
}

/// <summary>A real primary with two application databases, and a role that may close them.</summary>
internal sealed class FenceLab : IAsyncDisposable
{
    FenceLab(WalEvidenceLab servers) => Servers = servers;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public WalEvidenceLab Servers { get; }

    public LabInstance Loser => Servers.Lab.Instances[0];

    public ConnectionSettings Settings => WalEvidenceLab.Settings(Servers.Lab, 1);

    public static async Task<FenceLab> StartAsync(int? major = null, bool isGranted = true)
    {
        var servers = await WalEvidenceLab.StartAsync(major, instances: 1);
        await servers.RunAsync(
            1,
            "DROP TABLE t",
            "CREATE ROLE shop LOGIN",
            "CREATE DATABASE orders OWNER shop",
            "CREATE DATABASE \"bil ling\" OWNER shop"
        );
        if (isGranted)
            await servers.RunAsync(1, $"GRANT shop, pg_signal_backend TO {LabCluster.MonitorRole}");
        return new FenceLab(servers);
    }

    public async Task<RepairTarget> GetTargetAsync()
    {
        await using var probe = ProbeExtensions.Of(Settings);
        var state = await probe.ObserveStateAsync();
        return new RepairTarget(
            "orders",
            WalEvidenceLab.Id(1),
            Loser.Host,
            Loser.RealPort,
            state.System,
            Assert.NotNull(state.Timeline),
            state.StartedAt
        );
    }

    /// <summary>Returns a configuration that contains only this server.</summary>
    public ServerLookup Configure(RepairOptions options, FixedPod? pod = null, ManagerOptions? managers = null)
    {
        var server = new InstanceOptions(new(WalEvidenceLab.Id(1), Loser.Host, Loser.RealPort), Settings);
        var cluster = new ClusterOptions
        {
            Name = "orders",
            Instances = [server],
            RepairOptions = options,
        };
        return new(() => [cluster with { Managers = managers ?? cluster.Managers }], pod);
    }

    /// <summary>Requests the action that is available now.</summary>
    public static async Task<FenceRequest> OrderAsync(IFence fence, RepairTarget loser) =>
        new(
            loser,
            Assert.IsType<ActionAvailability.Possible>(await fence.CheckAvailabilityAsync(loser, Cancellation)),
            () => null
        );

    public async Task<NpgsqlConnection> ConnectAsync(string database, string user = "postgres")
    {
        var connection = new NpgsqlConnection(
            $"Host={Loser.SocketDirectory};Port={Loser.RealPort};Username={user};Database={database};Pooling=false"
        );
        await connection.OpenAsync(Cancellation);
        return connection;
    }

    /// <summary>Returns the databases that accept connections, without templates.</summary>
    public Task<string> OpenAsync() =>
        Servers.QueryAsync(
            1,
            "SELECT string_agg(datname, ', ' ORDER BY datname) FROM pg_database "
                + "WHERE datallowconn AND NOT datistemplate"
        );

    public ValueTask DisposeAsync() => Servers.DisposeAsync();
}

/// <summary>A discovery that finds the same pod for every server.</summary>
sealed record FixedPod(PodName Pod, KubernetesConnection Connection) : IPodDiscovery
{
    public PodName? FindPod(string cluster, InstanceId instance) => Pod;
}
