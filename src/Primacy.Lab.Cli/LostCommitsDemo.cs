using CliWrap.Buffered;
using Primacy.Lab.Servers;
using static Primacy.Lab.Cli.Demo;

namespace Primacy.Lab.Cli;

/// <summary>An ordinary failover loses orders, Primacy raises an alert, and a merge brings them back.</summary>
/// <param name="catchesUp">True to give the standby those orders before its promotion instead.</param>
internal sealed class LostCommitsDemo(Demo demo, bool catchesUp)
{
    /// <summary>The clients need about two seconds for them.</summary>
    const int UnreplicatedOrders = 150;

    DemoOutput Output => demo.Output;

    LabCluster Lab => demo.Lab;

    public async Task RunAsync()
    {
        var clients = await demo.BeginAsync();
        if (catchesUp)
            await AllowCatchUpAsync();
        await StopReplicationAsync();
        await demo.UntilCommittedAsync(clients, UnreplicatedOrders);
        if (catchesUp)
            await UntilRecordedAsync();
        await demo.FailOverAsync(catchesUp ? CatchUpAsync : null);
        await clients.StopAsync();
        // Even with a catch-up, a commit in the moment of the crash can be missing.
        if (await clients.CountMissingAsync(Lab, Promoted, demo.Cancellation) == 0)
        {
            Output.WriteEvent(
                "COMPLETE",
                "green",
                $"{Name(Promoted)} has every acknowledged order. There is nothing to merge."
            );
            return;
        }
        var lost = await demo.CountLostAsync(clients);
        Output.WriteEvent("ALERT", "red", await demo.UntilAlertAsync());
        await RescueAsync();
        await Lab.RejoinAsync(Primary, Promoted, demo.Cancellation);
        Output.WriteEvent("rebuilt", "yellow", $"{Name(Primary)} is a standby. No server has the {Orders(lost)} now.");
        await UntilFetchedAsync();
        await demo.RecoverAsync(clients, lost);
    }

    async Task AllowCatchUpAsync()
    {
        if (await LabRejoinCommand.FindDenialAsync(Lab, DemoService.Executable, demo.Cancellation) is { } denial)
            throw new LabException($"{denial}, so the hook cannot run.");
        var (directory, address) = (demo.Service.StateDirectory, $"{LabInstance.Loopback}:{PortPicker.Pick(1, [])[0]}");
        Output.WriteEvent("set-up", "blue", $"The operator runs: primacy hooks allow-catch-up {Lab.Name}");
        string[] command =
        [
            "hooks",
            "allow-catch-up",
            Lab.Name,
            "-c",
            $"{directory}/primacy.yaml",
            "--listen",
            address,
        ];
        Check(await demo.Service.RunCommandAsync(Lab, command, demo.Cancellation));
        var token = await File.ReadAllTextAsync($"{directory}/{Lab.Name}-catch-up.token", demo.Cancellation);
        ServerAccount.Choose().WriteFile(Path.Combine(Lab.Directory, "member.token"), token);
    }

    /// <summary>On a busy machine, the recording may need longer to begin than the clients for their orders.</summary>
    async Task UntilRecordedAsync()
    {
        var end = await Lab.QueryScalarAsync<string>(Primary, "SELECT pg_current_wal_lsn()::text", demo.Cancellation);
        var sql = $"SELECT min(state) FROM pg_stat_replication WHERE write_lsn >= '{end}'";
        await demo.UntilAsync(stop => Lab.QueryScalarAsync<string>(Primary, sql, stop), _ => true, "a recording");
        Output.WriteEvent("record", "blue", "Primacy records the WAL that the standbys lack.");
    }

    async Task CatchUpAsync()
    {
        string[] hook = ["hooks", "catch-up", "-D", Name(Promoted)];
        Output.WriteEvent(
            "catch-up",
            "blue",
            $"Before the promotion, the HA manager runs: primacy {string.Join(' ', hook)} …"
        );
        Output.WriteDetail(await RunOnMemberAsync([.. hook, "--token-file", "member.token", "--timeout", "5m"]));
    }

    async Task StopReplicationAsync()
    {
        await Lab.DetachAsync(Standby, demo.Cancellation);
        await Lab.DetachAsync(Promoted, demo.Cancellation);
        Output.WriteEvent("lag", "yellow", "The standbys fall behind. Replication is asynchronous, so commits go on.");
    }

    /// <summary>Saves the rows where the hook does, so that the service fetches them after the rejoin.</summary>
    async Task RescueAsync()
    {
        if (await LabRejoinCommand.FindDenialAsync(Lab, DemoService.Executable, demo.Cancellation) is { } denial)
        {
            Output.WriteEvent("rescue", "yellow", $"{denial}, so {Name(Primary)} is started for the service to read.");
            await Lab.StartAsync(Primary, demo.Cancellation);
            await demo.UntilSavedAsync();
            return;
        }
        var (account, primary) = (ServerAccount.Choose(), Lab.Instances[Promoted - 1]);
        account.WriteFile(Path.Combine(Lab.Directory, "token"), demo.Service.Token);
        account.WriteFile(Path.Combine(Lab.Directory, "passwords"), $"*:*:*:*:{Lab.Password}");
        var login = $"host={primary.Host} port={primary.Port} user={LabCluster.MonitorRole} passfile=passwords";
        string[] rescue = ["rescue", "-D", Name(Primary), "--export", $"{Name(Primary)}.rescue/rescue-demo/rows"];
        string[] access = ["--primary", login, "--url", $"{demo.Service.Address}", "--token-file", "token"];
        Output.WriteEvent("rescue", "blue", $"Before {Name(Primary)} is rebuilt, 'primacy rescue' saves its rows.");
        Output.WriteDetail("Patroni and repmgr run that by themselves, with the hook from 'primacy hooks install'.");
        await RunOnMemberAsync([.. rescue, .. access]);
    }

    /// <summary>The service's own recording may lack the last orders. The best copy is then on the member.</summary>
    async Task UntilFetchedAsync() =>
        await demo.UntilAsync(
            demo.Service.GetLossesAsync,
            all => all.Any(loss => loss is { ExportHost: null, ExportPath: not null }),
            "the saved rows in the service"
        );

    async Task<string> RunOnMemberAsync(string[] command)
    {
        string[] environment = ["-i", $"PATH={Environment.GetEnvironmentVariable("PATH")}", $"HOME={Lab.Directory}"];
        var program = ServerAccount
            .Choose()
            .Command("env", [.. environment, .. DemoService.Executable, .. command], Lab.Directory);
        return Check(await program.ExecuteBufferedAsync(demo.Cancellation));
    }

    static string Check(BufferedCommandResult result) =>
        result.IsSuccess
            ? result.StandardOutput.Trim()
            : throw new LabException($"the demonstration failed: {result.StandardOutput}{result.StandardError}");
}
