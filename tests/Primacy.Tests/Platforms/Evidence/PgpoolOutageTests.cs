using Npgsql;
using Primacy.Analysis;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Tests.Mechanisms;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>The alert about a real pgpool that serves no client in front of a working primary.</summary>
public sealed class PgpoolOutageTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pgpool_HasDetachedThePrimary_IsNotifiedUntilClientsConnect()
    {
        await using var pgpools = new PgpoolServers();
        await using var cluster = await StartAsync(pgpools);

        await cluster.BreakAsync(async lab =>
        {
            await lab.StopAsync(1, Cancellation);
            await Eventually.Holds(() => pgpools[0].Commands.Length > 0, "pgpool has detached the server");
            await lab.StartAsync(1, Cancellation);
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.WritesBlocked) { OtherVerdicts = [VerdictCode.NoPrimary, VerdictCode.Blind] }
        );
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => ConnectAsync(cluster.Lab, pgpools[0]));

        await pgpools[0].RestartDiscardingAsync(Cancellation);

        await cluster.WaitUntilHealthyAsync();
        await ConnectAsync(cluster.Lab, pgpools[0]);
    }

    /// <summary>In a smart shutdown, pgpool serves its open sessions and waits for their end.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Pgpool_ServesOnlyOpenSessions_IsLeftAndNotified()
    {
        await using var pgpools = new PgpoolServers();
        await using var cluster = await StartAsync(pgpools);

        await cluster.BreakAsync(_ => pgpools[0].StopAsync("TERM"));

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.WritesBlocked) { Texts = [$"pgpool (127.0.0.1:{pgpools[0].Port})"] }
        );
    }

    static async Task<MonitoredCluster> StartAsync(PgpoolServers pgpools)
    {
        var cluster = await MonitoredCluster.StartAsync(
            new ClusterSetup
            {
                Mechanism = "pgpool serves no client",
                Major = null,
                Servers = 1,
                Members = ["node-1"],
            },
            lab => pgpools.StartAsync(lab, count: 1, detachesServers: true)
        );
        await cluster.WaitForReportAsync(report => pgpools.Names(report, 0, "node 0"), "pgpool answers");
        return cluster;
    }

    static async Task ConnectAsync(LabCluster lab, PgpoolServer pgpool)
    {
        await using var client = new NpgsqlConnection(
            $"Host=127.0.0.1;Port={pgpool.Port};Username={LabCluster.MonitorRole};Password={lab.Password};"
                + "Database=postgres;Pooling=false;Timeout=5"
        );
        await client.OpenAsync(Cancellation);
    }
}
