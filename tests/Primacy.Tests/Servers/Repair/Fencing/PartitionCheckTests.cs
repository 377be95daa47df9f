using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

public sealed class PartitionCheckTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Check_OnAReadOnlyLoser_ReportsOnlyAPrimaryThatItCannotReach()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 2);
        await servers.Lab.PromoteAsync(2, Cancellation);
        var login = WalEvidenceLab.Settings(servers.Lab, 1);
        await servers.Lab.StopAsync(2, Cancellation);
        await servers.RunAsync(1, $"ALTER ROLE {login.User} NOSUPERUSER");
        Assert.Null(await FindAsync());

        await servers.RunAsync(1, $"ALTER ROLE {login.User} SUPERUSER");
        await servers.RunAsync(1, $"ALTER ROLE {login.User} SET default_transaction_read_only = on");
        Assert.Contains("cannot reach", await FindAsync(), StringComparison.Ordinal);

        await servers.Lab.StartAsync(2, Cancellation);
        Assert.Null(await FindAsync());

        login = login with { User = "unknown_role" };
        Assert.Null(await FindAsync());

        login = WalEvidenceLab.Settings(servers.Lab, 1) with { Database = "missing" };
        Assert.Null(await FindAsync());

        await servers.Lab.StopAsync(1, Cancellation);
        Assert.Matches(@"could not be asked whether it reaches \S+: \w.*kubectl delete pod", await FindAsync());

        Task<string?> FindAsync() =>
            PartitionCheck.FindAsync(login, TargetOf(1), TargetOf(2), TimeProvider.System, Cancellation);

        RepairTarget TargetOf(int number)
        {
            var settings = WalEvidenceLab.Settings(servers.Lab, number);
            return new("orders", WalEvidenceLab.Id(number), settings.Host, settings.Port, default, default, default);
        }
    }
}
