using Microsoft.Extensions.Time.Testing;
using Primacy.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Primacy.Wal;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Reading WAL neither delays the shutdown of a server nor waits for one that hangs.</summary>
public sealed class ComparedServerTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Read_UpToTheEnd_ClosesStream()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1);
        await using var server = Connect(servers, TimeProvider.System);
        await server.IdentifyAsync(Cancellation);
        var reader = new WalReader(new Lsn(server.Info!.SegmentBytes));

        while (await server.ReadIntoAsync(reader, Cancellation)) { }

        Assert.Null(server.Error);
        await LabPolling.UntilAsync(async () =>
            await servers.QueryAsync(1, "SELECT count(*)::text FROM pg_stat_replication") == "0"
        );
    }

    [Fact]
    public async Task Read_ServerFrozen_GivesUp()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1);
        await servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 500000)");
        var time = new FakeTimeProvider();
        await using var server = Connect(servers, time);
        await server.IdentifyAsync(Cancellation);
        var reader = new WalReader(new Lsn(server.Info!.SegmentBytes));
        Assert.True(await server.ReadIntoAsync(reader, Cancellation));
        servers.Lab.Freeze(1);

        var reading = Task.Run(
            async () =>
            {
                while (await server.ReadIntoAsync(reader, Cancellation)) { }
            },
            Cancellation
        );
        await Eventually.Holds(
            () =>
            {
                time.Advance(ComparedServer.StallTimeout);
                return reading.IsCompleted;
            },
            "reading was given up"
        );
        servers.Lab.Thaw(1);

        Assert.Equal("node-1 sent no WAL for 10 s", server.Error);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Read_SlowerThanWalSenderTimeout_Continues()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1);
        // This is more than the buffers of the sockets take.
        await servers.RunAsync(1, "SELECT pg_logical_emit_message(true, 'test', repeat('x', 40000000))");
        await using var server = Connect(servers, TimeProvider.System);
        await server.IdentifyAsync(Cancellation);
        var reader = new WalReader(new Lsn(server.Info!.SegmentBytes));
        Assert.True(await server.ReadIntoAsync(reader, Cancellation));
        await servers.RunAsync(
            1,
            $"ALTER ROLE {server.Settings.User} SET wal_sender_timeout = '1min'",
            "ALTER SYSTEM SET wal_sender_timeout = '100ms'",
            "SELECT pg_reload_conf()"
        );
        await LabPolling.UntilAsync(async () =>
            await servers.QueryAsync(1, "SELECT count(*)::text FROM pg_stat_replication") == "0"
        );

        while (await server.ReadIntoAsync(reader, Cancellation)) { }

        Assert.Equal((null, server.Info.FlushedLsn), (server.Error, reader.Position));
    }

    static ComparedServer Connect(WalEvidenceLab servers, TimeProvider time) =>
        new(WalEvidenceLab.Id(1), WalEvidenceLab.Settings(servers.Lab, 1), ProbeExtensions.GenerousTimeout, time);
}
