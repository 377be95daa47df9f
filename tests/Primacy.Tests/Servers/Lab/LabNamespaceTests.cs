using Npgsql;
using Primacy.Lab;
using Primacy.Lab.Networking;
using Primacy.Lab.Registry;
using Primacy.Lab.Servers;
using Xunit;

namespace Primacy.Tests.Lab;

/// <summary>Labs with network namespaces.</summary>
public sealed class LabNamespaceTests
{
    const string Sender = "SELECT sender_host FROM pg_stat_wal_receiver";
    const string SecondsSinceLastMessage =
        "SELECT extract(epoch FROM now() - last_msg_receipt_time)::float8 FROM pg_stat_wal_receiver";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Instances_HaveOwnAddressesAndStandbysStream()
    {
        await using var lab = await StartAsync(instances: 3);

        Assert.Equal(3, lab.Instances.Select(instance => instance.Host).Distinct().Count());
        Assert.Equal(lab.Instances[0].Host, await lab.QueryScalarAsync<string>(2, Sender, Cancellation));
        await lab.FollowAsync(3, 2, Cancellation);
        await LabPolling.UntilAsync(async () =>
            await lab.QueryScalarAsync<string>(3, Sender, Cancellation) == lab.Instances[1].Host
        );
        await using var client = new NpgsqlConnection($"{lab.ConnectionString(3)};Pooling=false");
        await client.OpenAsync(Cancellation);
    }

    [Fact]
    public async Task Cut_DropsOneDirectionUntilHeal()
    {
        await using var lab = await StartAsync(instances: 2);
        await using var client = new NpgsqlConnection($"{lab.ConnectionString(1)};Pooling=false;Command Timeout=60");
        await client.OpenAsync(Cancellation);
        await using var query = new NpgsqlCommand("SELECT 1", client);

        await lab.CutAsync(1, OneWayCut.Outside, Cancellation);
        var answer = query.ExecuteScalarAsync(Cancellation);
        await LabPolling.StaysSilentAsync(answer);
        await lab.ExecuteAsync(1, "CREATE TABLE written_behind_the_cut ()", Cancellation);
        await LabPolling.UntilAsync(async () =>
            await lab.QueryScalarAsync<bool>(
                2,
                "SELECT to_regclass('written_behind_the_cut') IS NOT NULL",
                Cancellation
            )
        );
        await lab.HealAsync(1, Cancellation);

        Assert.Equal(1, await answer);
    }

    [Fact]
    public async Task Partition_OfPrimary_KeepsStandbyReachable()
    {
        await using var lab = await StartAsync(instances: 2);

        await lab.PartitionAsync(1, Cancellation);
        await LabPolling.UntilAsync(async () =>
            await lab.QueryScalarAsync<double>(2, SecondsSinceLastMessage, Cancellation) > 0.2
        );

        await using var client = new NpgsqlConnection($"{lab.ConnectionString(2)};Pooling=false");
        await client.OpenAsync(Cancellation);
    }

    [Fact]
    public async Task Start_RemovesNetworksOfLabsWithoutOwner()
    {
        await using var orphan = await StartAsync(instances: 1);
        var directory = new LabDirectory(orphan.Directory);
        var names = new NamespaceNames(directory);
        Assert.Equal(2, names.Existing().Count);
        directory.Write(directory.ReadManifest()! with { Owner = new LabOwner(Environment.ProcessId, StartTime: "0") });

        await using var next = await StartAsync(instances: 1);

        Assert.Empty(names.Existing());
        Assert.False(Directory.Exists($"/sys/class/net/{names.Outside}"));
        Assert.Empty(ProcessTable.PostgresProcessesIn(orphan.Instances[0].DataDirectory));
    }

    [Fact]
    public async Task Cut_WithProxy_FailsAndSuggestsNamespaces()
    {
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName(), Instances = 2 },
            null,
            Cancellation
        );

        var refused = await Assert.ThrowsAsync<LabException>(() => lab.CutAsync(1, 2, Cancellation));

        Assert.Contains("--network namespaces", refused.Message, StringComparison.Ordinal);
    }

    static Task<LabCluster> StartAsync(int instances)
    {
        NetworkNamespaces.OrSkip();
        return LabCluster.StartAsync(
            new LabOptions
            {
                Name = LabFixture.UniqueName(),
                Instances = instances,
                Network = LabNetworkKind.Namespaces,
            },
            null,
            Cancellation
        );
    }
}
