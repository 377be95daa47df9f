using Microsoft.Extensions.Time.Testing;
using Npgsql;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>The facts by which a probe shows that clients cannot write to a primary with the right role.</summary>
public sealed class ClientOutageTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Probe_PostmasterHangs_ReportsTimeoutsUntilClientsCanCommit()
    {
        await using var servers = await ProbeLab.StartAsync();
        var time = new FakeTimeProvider();
        await using var probe = ProbeExtensions.Of(servers.Settings(1), time: time);
        Assert.False((await probe.ObserveStateAsync()).AreLoginsTimingOut);

        servers.Lab.FreezePostmaster(1);
        try
        {
            await Eventually.Holds(AreTimingOutAsync, "logins time out");
            await using var client = new NpgsqlConnection(servers.Lab.ConnectionString(1) + ";Pooling=false;Timeout=1");
            await Assert.ThrowsAnyAsync<NpgsqlException>(() => client.OpenAsync(Cancellation));
        }
        finally
        {
            servers.Lab.Thaw(1);
        }

        await Eventually.Holds(async () => !await AreTimingOutAsync(), "logins work");
        await servers.RunAsync(1, "CREATE TABLE orders (id int)");

        async Task<bool> AreTimingOutAsync()
        {
            time.Advance(TimeSpan.FromSeconds(1));
            return (await probe.ObservePositionAsync()).AreLoginsTimingOut;
        }
    }

    [Fact]
    public async Task Probe_NewPrimary_CountsOnlyTheRowsOfItsClients()
    {
        const string Updates = "SELECT tup_updated::text FROM pg_stat_database WHERE datname = current_database()";
        await using var servers = await ProbeLab.StartAsync(instances: 2);
        Assert.SkipWhen((await servers.Probe(1).ObserveStateAsync()).Version < 150000, "needs PostgreSQL 15");
        await servers.RunAsync(1, "CREATE TABLE orders (id serial); INSERT INTO orders DEFAULT VALUES");
        await servers.CaughtUpAsync(2);
        var time = new FakeTimeProvider();
        await using var probe = ProbeExtensions.Of(servers.Settings(2), time: time);
        await probe.ObserveStateAsync();
        Assert.Null((await ObserveAsync(1)).ChangedRows);

        await servers.Lab.PromoteAsync(2, Cancellation);
        Assert.Equal(0, (await ObserveAsync(1)).ChangedRows);
        // The gap in sequences writes to this catalog.
        await servers.RunAsync(2, "BEGIN; UPDATE pg_sequence SET seqcache = 9; ROLLBACK");
        await servers.RunAsync(2, "CHECKPOINT");
        await Eventually.Holds(async () => await servers.QueryAsync(2, Updates) is not "0", "the update is counted");
        Assert.Equal(0, (await ObserveAsync(1)).ChangedRows);
        Assert.Equal(0, (await ObserveAsync(60)).ChangedRows);

        await servers.RunAsync(2, "UPDATE orders SET id = id + 1");
        await Eventually.Holds(async () => (await ObserveAsync(1)).ChangedRows is 1, "the client's row is counted");

        Task<ServerState> ObserveAsync(int seconds)
        {
            time.Advance(TimeSpan.FromSeconds(seconds));
            return probe.ObserveStateAsync();
        }
    }
}
