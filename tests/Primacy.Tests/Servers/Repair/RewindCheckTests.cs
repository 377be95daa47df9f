using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Repair.Rejoiners;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Repair;

public sealed class RewindCheckTests
{
    const string Rewind = "repmgr -f /etc/repmgr.conf node rejoin --force-rewind -h {primaryHost}";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Rejoin_ByRewindAlone_IsNotOfferedOnceTheWalOfTheForkIsRecycled()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 2);
        await servers.Lab.PromoteAsync(2, Cancellation);
        InstanceOptions[] members = [InstanceOf(1), InstanceOf(2)];
        await using var probe = ProbeExtensions.Of(members[1].Connection);
        var promoted = await probe.ObserveStateAsync();
        var fork = Assert.NotNull(promoted.PromotionLsn);
        Assert.Null(await FindObstacleAsync(Rewind));

        await servers.RunAsync(2, "CREATE TABLE later ()");
        await servers.RunAsync(2, "SELECT pg_switch_wal()");
        await servers.RunAsync(2, "CHECKPOINT");

        Assert.Contains("repmgr standby clone", (await FindObstacleAsync(Rewind))?.Remedy, StringComparison.Ordinal);
        Assert.Null(await FindObstacleAsync($"{Rewind} || clone-again"));
        Assert.Null(await FindObstacleAsync("primacy rejoin --no-copy -D data"));

        await servers.RunAsync(1, "ALTER SYSTEM SET restore_command = 'cp /archive/%f %p'");
        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);
        Assert.Null(await FindObstacleAsync(Rewind));

        InstanceOptions InstanceOf(int number)
        {
            var settings = WalEvidenceLab.Settings(servers.Lab, number);
            return new(new(WalEvidenceLab.Id(number), settings.Host, settings.Port), settings);
        }

        RepairTarget TargetOf(InstanceOptions member) =>
            new("orders", member.Instance.Id, member.Instance.Host, member.Instance.Port, default, default, default);

        Task<ActionAvailability.Impossible?> FindObstacleAsync(string line)
        {
            var cluster = new ClusterOptions
            {
                Name = "orders",
                Instances = [.. members],
                RepairOptions = new() { RejoinCommand = ["sh", "-c", line] },
            };
            var rejoiner = new CommandRejoiner(new ServerLookup(() => [cluster]), TimeProvider.System);
            return rejoiner.FindObstacleAsync(TargetOf(members[0]), TargetOf(members[1]), fork, Cancellation);
        }
    }
}
