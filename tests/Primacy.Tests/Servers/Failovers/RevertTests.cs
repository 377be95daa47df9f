using Primacy.Tests.DataDirectory;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>A primary that is started from a snapshot, on the same timeline.</summary>
public sealed class RevertTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Revert_OnlyTheStandbyHasTheLaterCommits_ItIsNamedAndTheyComeBack()
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        var server = new RejoinedServer(lab);
        var data = server.DirectoryOf(1);
        await server.SqlAsync(
            1,
            "CREATE TABLE orders (id int PRIMARY KEY, note text)",
            "INSERT INTO orders VALUES (1, 'open')"
        );
        await lab.StopAsync(1, Cancellation);
        await server.ShellAsync($"cp -a {data} snapshot");
        await lab.StartAsync(1, Cancellation);

        await server.SqlAsync(
            1,
            "UPDATE orders SET note = 'paid'",
            "SELECT pg_switch_wal()",
            "INSERT INTO orders VALUES (2, 'lost')"
        );
        await server.WaitForReplayAsync(2, 1);
        await using var service = await ConfiguredRepairService.StartAsync(lab, "mode: protect");

        await service.StopAsync();
        await lab.KillAsync(1, Cancellation);
        await lab.DetachAsync(2, Cancellation);
        await server.ShellAsync($"rm -r {data} && mv snapshot {data}");
        await lab.StartAsync(1, Cancellation);
        await server.SqlAsync(1, "INSERT INTO orders VALUES (3, 'new')");
        await service.RestartAsync();

        await service.NotifiedAsync("Do not clone or rewind node-2");
        var primary =
            $"host=127.0.0.1 port={lab.Instances[0].RealPort} user=postgres password={lab.Password} sslmode=disable";
        var run = await service.CommandAsync("recover", "--yes", "--primary", primary);
        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Equal("1|paid\n2|lost\n3|new\n", await server.ShellAsync(server.Psql(1, "TABLE orders ORDER BY id")));
    }

    [Fact]
    public async Task Revert_StandbyHasOverwrittenTheFork_TheRestOfItsWalIsKeptAsAPart()
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        var server = new RejoinedServer(lab);
        var data = server.DirectoryOf(1);
        await server.SqlAsync(
            1,
            "CREATE TABLE orders (id int PRIMARY KEY)",
            "SELECT pg_switch_wal()",
            "INSERT INTO orders VALUES (0)"
        );
        await lab.StopAsync(1, Cancellation);
        await server.ShellAsync($"cp -a {data} snapshot");
        await lab.StartAsync(1, Cancellation);
        await server.SqlAsync(1, "INSERT INTO orders SELECT generate_series(1, 4000)");
        await server.WaitForReplayAsync(2, 1);
        await using var service = await ConfiguredRepairService.StartAsync(lab, "mode: protect");

        await service.StopAsync();
        await lab.KillAsync(1, Cancellation);
        await server.ShellAsync($"rm -r {data} && mv snapshot {data}");
        await lab.StartAsync(1, Cancellation);
        await server.SqlAsync(1, "CREATE TABLE other ()");
        const string Overwritten = "SELECT count(*) FROM pg_stat_replication WHERE sent_lsn = pg_current_wal_lsn()";
        await Eventually.Holds(
            async () => await lab.QueryScalarAsync<long>(1, Overwritten, Cancellation) > 0,
            "the standby has the new WAL"
        );
        await service.RestartAsync();

        await service.NotifiedAsync("A part of its WAL is saved");
        await service.NotifiedAsync("Do not clone or rewind node-2");
    }
}
