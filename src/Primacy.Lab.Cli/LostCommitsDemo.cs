using CliWrap.Buffered;
using Primacy.Analysis;
using Primacy.Cli;
using Primacy.Lab.Servers;
using static Primacy.Lab.Cli.Demo;

namespace Primacy.Lab.Cli;

/// <summary>An ordinary failover loses orders, Primacy raises an alert, and a merge brings them back.</summary>
/// <param name="catchesUp">True to give the standby those orders before its promotion instead.</param>
internal sealed class LostCommitsDemo(Demo demo, bool catchesUp)
{
    readonly DemoShop _shop = new(demo);

    DemoOutput Output => demo.Output;

    LabCluster Lab => demo.Lab;

    public async Task RunAsync()
    {
        Output.WriteEvent("healthy", "green", (await demo.UntilVerdictAsync(VerdictCode.Healthy)).Summary);
        if (catchesUp)
            await AllowCatchUpAsync();
        await StopReplicationAsync();
        await _shop.OrderAsync(Primary, "Alice", "green tea");
        await _shop.OrderAsync(Primary, "Bob", "lemon cake");
        await _shop.OrderAsync(Primary, "Carol", "coffee beans");
        Output.WriteEvent("orders", "blue", $"{Name(Primary)} confirms three orders:");
        await _shop.ShowAsync(Primary);
        await UntilRecordedAsync();
        await demo.CrashAsync();
        if (catchesUp)
            await CatchUpAsync();
        await demo.PromoteAsync();
        await demo.UntilFailedOverAsync();
        var report = catchesUp ? null : await LoseAndRecoverAsync();
        Output.WriteEvent("orders", "blue", $"{Name(Promoted)} now has:");
        if (!await _shop.ShowAsync(Promoted))
            throw new LabException(
                "the demonstration failed: an order is missing, or exists twice. "
                    + "Report this as a bug, with the output above and that of 'primacy version'."
            );
        var remark = catchesUp ? "There is nothing to merge." : "None exists twice.";
        Output.WriteEvent("COMPLETE", "green", $"Every confirmed order is there. {remark}");
        if (report is not null)
            await SaveReportAsync(report);
    }

    /// <summary>Returns the HTML report from before the merge, in which the repeated order still waits.</summary>
    async Task<string> LoseAndRecoverAsync()
    {
        await UntilGapAsync();
        await _shop.OrderAsync(Promoted, "Bob", "lemon cake");
        Output.WriteEvent("lost", "red", $"The three orders are gone. Bob orders again, so {Name(Promoted)} has:");
        await _shop.ShowAsync(Promoted);
        await SaveLastCommitsAsync();
        await Lab.RejoinAsync(Primary, Promoted, demo.Cancellation);
        Output.WriteEvent("rebuilt", "yellow", $"{Name(Primary)} is a standby. No server has the lost orders now.");
        await UntilFetchedAsync();
        Output.WriteEvent("ALERT", "red", await demo.UntilAlertAsync());
        var report = await CreateReportAsync();
        Output.WriteEvent("recover", "blue", $"$ primacy recover {Lab.Name}");
        var command = demo.Service.PrepareCommand(Lab, ["recover", Lab.Name]);
        var exit = await new DemoTerminal(Output, Answer).RunAsync(command, Lab.Directory, demo.Cancellation);
        if (exit != 0)
            throw new LabException(
                $"the demonstration failed: 'primacy recover' has exited with {exit}. "
                    + "Correct the cause that it has printed above, and run the demonstration again."
            );
        return report;
    }

    /// <summary>An order before the gap could take the ID of a lost one, which would then wait for an answer.</summary>
    async Task UntilGapAsync() =>
        await demo.UntilAsync(stop => _shop.FindGapAsync(Promoted, stop), _ => true, "the gap");

    async Task<string> CreateReportAsync()
    {
        string[] command = ["recover", Lab.Name, "--dry-run", "--output", "html"];
        var result = await demo.Service.RunCommandAsync(Lab, command, demo.Cancellation);
        return result.ExitCode == ExitCodes.Incomplete ? result.StandardOutput : Check(result);
    }

    /// <summary>The file is outside of the lab's directory, which is removed.</summary>
    async Task SaveReportAsync(string report)
    {
        var file = Path.Combine(Directory.CreateTempSubdirectory("primacy-report-").FullName, "report.html");
        await File.WriteAllTextAsync(file, report, demo.Cancellation);
        Output.WriteEvent("report", "blue", "The shop's team could also have decided Bob's order in a browser. Open:");
        Output.WriteVerbatim(file);
    }

    /// <summary>Confirms the repeated order and the merge, and quits at any other question.</summary>
    static string Answer(string question) =>
        question.Contains("[all/", StringComparison.Ordinal) ? "all"
        : question.Contains("/decide]", StringComparison.Ordinal) ? "decide"
        : question.Contains("[y/N", StringComparison.Ordinal) ? "y"
        : "q";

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
        var output = Check(await demo.Service.RunCommandAsync(Lab, command, demo.Cancellation));
        if (!output.Contains("Reloaded the service.", StringComparison.Ordinal))
            throw new LabException($"the demonstration failed: {output}");
        var token = await File.ReadAllTextAsync($"{directory}/{Lab.Name}-catch-up.token", demo.Cancellation);
        ServerAccount.Choose().WriteFile(Path.Combine(Lab.Directory, "member.token"), token);
    }

    /// <summary>The recording begins when the service has noticed the lag.</summary>
    async Task UntilRecordedAsync()
    {
        var end = await Lab.QueryScalarAsync<string>(Primary, "SELECT pg_current_wal_lsn()::text", demo.Cancellation);
        var sql = $"SELECT min(state) FROM pg_stat_replication WHERE write_lsn >= '{end}'";
        await demo.UntilAsync(stop => Lab.QueryScalarAsync<string>(Primary, sql, stop), _ => true, "a recording");
        Output.WriteEvent("save", "blue", "Primacy saves the WAL that the standbys lack.");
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
        // The next primary must have the table and Primacy's privileges.
        var end = await Lab.QueryScalarAsync<string>(Primary, "SELECT pg_current_wal_lsn()::text", demo.Cancellation);
        var sql = $"SELECT 'level' WHERE pg_last_wal_replay_lsn() >= '{end}'";
        await demo.UntilAsync(stop => Lab.QueryScalarAsync<string>(Promoted, sql, stop), _ => true, "replication");
        await Lab.DetachAsync(Standby, demo.Cancellation);
        await Lab.DetachAsync(Promoted, demo.Cancellation);
        Output.WriteEvent("lag", "yellow", "The standbys fall behind. Replication is asynchronous, so commits go on.");
    }

    /// <summary>Saves the rows where the hook does, so that the service fetches them after the rejoin.</summary>
    async Task SaveLastCommitsAsync()
    {
        if (await LabRejoinCommand.FindDenialAsync(Lab, DemoService.Executable, demo.Cancellation) is { } denial)
        {
            Output.WriteEvent("hook", "yellow", $"{denial}, so only the service's saved copy has the orders.");
            return;
        }
        var (account, primary) = (ServerAccount.Choose(), Lab.Instances[Promoted - 1]);
        account.WriteFile(Path.Combine(Lab.Directory, "token"), demo.Service.Token);
        account.WriteFile(Path.Combine(Lab.Directory, "passwords"), $"*:*:*:*:{Lab.Password}");
        var login = $"host={primary.Host} port={primary.Port} user={LabCluster.MonitorRole} passfile=passwords";
        string[] rescue = ["rescue", "-D", Name(Primary), "--export", $"{Name(Primary)}.rescue/rescue-demo/rows"];
        string[] access = ["--primary", login, "--url", $"{demo.Service.Address}", "--token-file", "token"];
        Output.WriteEvent(
            "hook",
            "blue",
            $"The demo saves the last commits of {Name(Primary)}, as Primacy's hook does before a rewind."
        );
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
