using CliWrap.Buffered;
using Primacy.Lab.Servers;
using static Primacy.Lab.Cli.Demo;

namespace Primacy.Lab.Cli;

/// <summary>An ordinary failover loses orders, Primacy raises an alert, and a merge brings them back.</summary>
internal sealed class LostCommitsDemo(Demo demo)
{
    /// <summary>The clients need about two seconds for them.</summary>
    const int UnreplicatedOrders = 150;

    DemoOutput Output => demo.Output;

    LabCluster Lab => demo.Lab;

    public async Task RunAsync()
    {
        var clients = await demo.BeginAsync();
        await StopReplicationAsync();
        await demo.UntilCommittedAsync(clients, UnreplicatedOrders);
        await demo.FailOverAsync();
        var lost = await demo.CountLostAsync(clients);
        Output.WriteEvent("ALERT", "red", await demo.UntilAlertAsync());
        var source = await RescueAsync();
        await Lab.RejoinAsync(Primary, Promoted, demo.Cancellation);
        Output.WriteEvent("rebuilt", "yellow", $"{Name(Primary)} is a standby. No server has the {Orders(lost)} now.");
        await demo.RecoverAsync(clients, lost, source);
    }

    async Task StopReplicationAsync()
    {
        await Lab.DetachAsync(Standby, demo.Cancellation);
        await Lab.DetachAsync(Promoted, demo.Cancellation);
        Output.WriteEvent("lag", "yellow", "The standbys fall behind. Replication is asynchronous, so commits go on.");
    }

    /// <summary>Returns the options with which <c>primacy recover</c> finds the export.</summary>
    async Task<string[]> RescueAsync()
    {
        if (await LabRejoinCommand.FindDenialAsync(Lab, DemoService.Executable, demo.Cancellation) is { } denial)
        {
            Output.WriteEvent("rescue", "yellow", $"{denial}, so {Name(Primary)} is started for the service to read.");
            await Lab.StartAsync(Primary, demo.Cancellation);
            await demo.UntilSavedAsync();
            return [];
        }
        var (account, primary) = (ServerAccount.Choose(), Lab.Instances[Promoted - 1]);
        account.WriteFile(Path.Combine(Lab.Directory, "token"), demo.Service.Token);
        account.WriteFile(Path.Combine(Lab.Directory, "passwords"), $"*:*:*:*:{Lab.Password}");
        string[] environment = ["-i", $"PATH={Environment.GetEnvironmentVariable("PATH")}", $"HOME={Lab.Directory}"];
        var login = $"host={primary.Host} port={primary.Port} user={LabCluster.MonitorRole} passfile=passwords";
        string[] rescue = ["rescue", "-D", Name(Primary), "--export", "lost"];
        string[] access = ["--primary", login, "--url", $"{demo.Service.Address}", "--token-file", "token"];
        Output.WriteEvent("rescue", "blue", $"The operator runs on its host: primacy {string.Join(' ', rescue)} …");
        Output.WriteDetail("Patroni and repmgr do that by themselves, with Primacy's wrapper for pg_rewind.");
        var result = await account
            .Command("env", [.. environment, .. DemoService.Executable, .. rescue, .. access], Lab.Directory)
            .ExecuteBufferedAsync(demo.Cancellation);
        return result.IsSuccess
            ? ["--from", "lost"]
            : throw new LabException($"the demonstration failed: {result.StandardOutput}{result.StandardError}");
    }
}
