using Microsoft.Extensions.Time.Testing;
using Npgsql;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>Outages in which the primary has the right role.</summary>
public sealed class ClientOutageTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Probe_PostmasterHangs_ReportsTimeoutsUntilClientsCanCommit()
    {
        await using var servers = await ProbeLab.StartAsync();
        var time = new FakeTimeProvider();
        await using var probe = ProbeExtensions.Of(servers.Settings(1), time: time);
        Assert.False((await probe.ObserveStateAsync()).AreLoginsFailing);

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
            return (await probe.ObservePositionAsync()).AreLoginsFailing;
        }
    }

    [Fact]
    public async Task Probe_WhenAnAddressFails_FindsAHungPostmaster_WithoutWaitingForItsInterval()
    {
        await using var servers = await ProbeLab.StartAsync();
        // This clock stands still, so no attempt becomes due.
        await using var probe = ProbeExtensions.Of(servers.Settings(1), time: new FakeTimeProvider());
        Assert.False((await probe.ObserveStateAsync()).AreLoginsFailing);

        servers.Lab.FreezePostmaster(1);
        try
        {
            probe.IsAddressFailing = true;
            Assert.False((await probe.ObservePositionAsync()).AreLoginsFailing);
            await Eventually.Holds(async () => (await probe.ObservePositionAsync()).AreLoginsFailing, "logins fail");
        }
        finally
        {
            servers.Lab.Thaw(1);
        }
    }

    [Fact]
    public async Task Primary_AtItsLimitOfProcesses_IsReportedWithTheError()
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        var (server, time) = (new RejoinedServer(lab), new FakeTimeProvider());
        var settings = new ConnectionSettings
        {
            Host = "127.0.0.1",
            Port = lab.Instances[0].RealPort,
            User = "primacy",
            Password = lab.Password,
        };
        await using var probe = ProbeExtensions.Of(settings, time: time);
        Assert.False((await probe.ObserveStateAsync()).AreLoginsFailing);

        await server.ShellAsync($"prlimit --pid $(head -n 1 {server.DirectoryOf(1)}/postmaster.pid) --nproc=1:");

        await Eventually.Holds(
            async () =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return await probe.ObservePositionAsync() is { AreLoginsFailing: true, LoginError: { } error }
                    && error.Contains("could not fork", StringComparison.Ordinal);
            },
            "logins fail"
        );
        await using var client = new NpgsqlConnection(lab.ConnectionString(1) + ";Pooling=false");
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => client.OpenAsync(Cancellation));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Switchover_WhoseClientsStay_IsAWarningThroughAnalyzeAndARestart_UntilOneCommits()
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        await lab.ExecuteAsync(1, "CREATE TABLE orders (id serial)", Cancellation);
        await lab.ExecuteAsync(1, "CHECKPOINT", Cancellation);
        await using var service = await ConfiguredRepairService.StartAsync(lab, "mode: observe");
        await lab.ExecuteAsync(
            1,
            "DO $$ BEGIN FOR n IN 1..200 LOOP INSERT INTO orders DEFAULT VALUES; COMMIT; END LOOP; END $$",
            Cancellation
        );
        await lab.StopAsync(1, Cancellation);
        await lab.PromoteAsync(2, Cancellation);
        await Eventually.Holds(() => service.Primaries is ["node-2"], "the promotion is seen");
        await lab.ExecuteAsync(2, "ANALYZE", Cancellation);
        await service.RestartAsync();

        await service.NotifiedAsync("No client has committed on node-2");

        await lab.ExecuteAsync(2, "INSERT INTO orders DEFAULT VALUES", Cancellation);
        await service.NotifiedAsync("the alert writes-blocked has ended");
        Assert.DoesNotContain(service.Receiver.Bodies, body => body.Contains("\"critical\"", StringComparison.Ordinal));
    }
}
