using System.Text.Json;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;

namespace Primacy.Bench.Merges;

/// <summary>One split of one application, in which node-1 loses and node-2 is kept.</summary>
/// <param name="output">The directory for listings, the export, and a copy of both servers before the merge.</param>
internal sealed class MergeRound(LabCluster lab, ApplicationDriver driver, string output, bool isPrepared)
{
    const int Loser = 1;
    const int Kept = 2;

    static readonly string[] LoserActions = ApplicationDriver.Tags('L', 1, 100);

    string Configuration => $"{lab.Directory}/primacy.yaml";

    string Export => $"{output}/export";

    string[] DataDirectories => [.. lab.Instances.Select(one => one.DataDirectory)];

    public async Task SplitAsync()
    {
        await RunAsync("rm", "-rf", output);
        Directory.CreateDirectory($"{output}/saved");
        await lab.CreateShopAsync(Loser, CancellationToken.None);
        await lab.RunInitAsync([CampaignService.Executable], LabCluster.RepairRole, CancellationToken.None);
        // No service records the WAL during the split, and a saved split is exported again.
        foreach (var server in lab.Instances)
        {
            await lab.ExecuteAsync(server.Number, "ALTER SYSTEM SET wal_keep_size = '1GB'");
            await lab.ExecuteAsync(server.Number, "SELECT pg_reload_conf()");
        }
        await driver.RunAsync(Loser, ApplicationDriver.Tags('B', 1, 225), $"{output}/fork.txt");
        const string HasCaughtUp = "SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication";
        await UntilAsync("the standby catches up", async () => await lab.QueryScalarAsync<bool>(Loser, HasCaughtUp));
        await lab.PromoteAsync(Kept);
        if (isPrepared)
        {
            var hook = (await File.ReadAllTextAsync("docs/sequences.md")).Split("```")[1]["sql".Length..];
            await File.WriteAllTextAsync($"{output}/hook.sql", hook);
            await RunScriptAsync($"{output}/hook.sql", "hook.log", ["-v", "ON_ERROR_STOP=1"]);
        }
        await driver.RunAsync(Loser, LoserActions, $"{output}/loser.txt");
        await driver.RunAsync(Kept, ApplicationDriver.Tags('K', 1, 100), $"{output}/kept.txt");
        await RepairAsync();
        await driver.RunAsync(Kept, ApplicationDriver.Tags('K', 101, 100), $"{output}/kept.txt");
        await WhileStoppedAsync(() => RunAsync("cp", ["-a", .. DataDirectories, driver.Files, $"{output}/saved"]));
    }

    /// <summary>Starts the servers that an earlier run has saved, and exports their rows again.</summary>
    public async Task RestoreAsync()
    {
        await WhileStoppedAsync(async () =>
        {
            foreach (var server in lab.Instances)
                await RunAsync("cp", $"{server.DataDirectory}/postgresql.conf", $"{output}/saved/{server.Name}");
            await RunAsync("rm", ["-rf", Export, .. DataDirectories]);
            await RunAsync("cp", ["-a", .. Directory.GetDirectories($"{output}/saved"), lab.Directory]);
        });
        await ConfigureAsync();
        var result = await Primacy("divergence", "shop", "--config", Configuration, "--export", Export)
            .ExecuteBufferedAsync();
        await File.WriteAllTextAsync($"{output}/export.log", result.StandardOutput + result.StandardError);
    }

    public async Task<MergeVerdict> MergeAsync()
    {
        var script = $"{Export}/shop/merge.node-1.sql";
        await RunScriptAsync(script, "rehearsal.log", ["-v", "dry_run=1"]);
        await RunScriptAsync(script, "merge.log", isPrepared ? ["-v", $"decisions={driver.Decisions}"] : []);
        await driver.RunAsync(Kept, [], $"{output}/merged.txt");
        var verdict = new MergeVerdict(LoserActions, Read("loser"), Read("kept"), Read("merged"));
        await File.WriteAllLinesAsync($"{output}/verdict.txt", [verdict.Summary, .. verdict.Details]);
        return verdict;

        string[] Read(string listing) => File.ReadAllLines($"{output}/{listing}.txt");
    }

    /// <summary>Lets the service fence the loser, move the sequences and export the rows. Nothing rejoins it.</summary>
    async Task RepairAsync()
    {
        string[] plan =
        [
            "plan",
            "shop",
            "--keep",
            "node-2",
            "--url",
            await ConfigureAsync(),
            "--token-file",
            $"{lab.Directory}/token",
        ];
        using var stop = new CancellationTokenSource();
        var isExported = false;
        var log = PipeTarget.Merge(
            PipeTarget.ToFile($"{output}/service.log"),
            PipeTarget.ToDelegate(line => isExported |= line.Contains("step 4,", StringComparison.Ordinal))
        );
        Task service = Primacy("watch", "--config", Configuration).WithStandardErrorPipe(log).ExecuteAsync(stop.Token);
        var approval = Task.CompletedTask;
        try
        {
            await UntilAsync(
                $"the repair exports the rows; see {output}/service.log",
                () =>
                {
                    if (approval.IsCompleted)
                        approval = ApproveAsync();
                    return new(isExported);
                }
            );
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll(service, approval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        var exports = Directory
            .GetDirectories($"{lab.Directory}/state/rows/shop")
            .Where(path => Path.GetExtension(path) is not ".partial");
        await RunAsync("cp", "-a", exports.Order(StringComparer.Ordinal).Last(), Export);

        async Task ApproveAsync()
        {
            await Task.Delay(TimeSpan.FromSeconds(3), TimeProvider.System, stop.Token);
            var shown = await Primacy([.. plan, "--output", "json"]).ExecuteBufferedAsync(stop.Token);
            await File.WriteAllTextAsync($"{output}/plan.json", shown.StandardOutput + shown.StandardError);
            if (shown.IsSuccess && JsonElement.Parse(shown.StandardOutput).TryGetProperty("hash", out var hash))
                await Primacy([.. plan, "--execute", $"{hash}", "--reason", "benchmark"]).ExecuteAsync(stop.Token);
        }
    }

    /// <summary>Returns the address of the service.</summary>
    async Task<string> ConfigureAsync()
    {
        var address = $"127.0.0.1:{PeerEnvironment.Ports(1)[0]}";
        var members = lab.Instances.Select(one =>
            $"{{ name: {one.Name}, host: {one.SocketDirectory}, port: {one.RealPort} }}"
        );
        await File.WriteAllTextAsync($"{lab.Directory}/token", lab.Password);
        await File.WriteAllTextAsync(
            Configuration,
            $$"""
            listen: {{address}}
            state: state
            web: { tokens: [{ name: operator, file: token, may: approve }] }
            clusters:
              - name: shop
                instances: [{{string.Join(", ", members)}}]
                user: {{LabCluster.MonitorRole}}
                managers: none
                timeout: 20s
                repair: { mode: propose, user: {{LabCluster.RepairRole}} }
            """
        );
        return $"http://{address}";
    }

    async Task RunScriptAsync(string script, string log, string[] options)
    {
        var result = await LabPsql.RunAsync(
            lab,
            Kept,
            LabCluster.ShopDatabase,
            script,
            options,
            CancellationToken.None
        );
        await File.WriteAllTextAsync($"{output}/{log}", result.StandardOutput + result.StandardError);
        if (!result.IsSuccess)
            throw new InvalidOperationException($"{script} has failed: {result.StandardError}");
    }

    async Task WhileStoppedAsync(Func<Task> action)
    {
        foreach (var server in lab.Instances)
            await lab.StopAsync(server.Number);
        await action();
        foreach (var server in lab.Instances)
            await lab.StartAsync(server.Number);
    }

    static Command Primacy(params string[] arguments) => ExternalProgram.Command(CampaignService.Executable, arguments);

    static async Task RunAsync(string program, params string[] arguments) =>
        await new Command(program).WithArguments(arguments).ExecuteBufferedAsync();

    static async Task UntilAsync(string expected, Func<ValueTask<bool>> condition)
    {
        if (!await Polling.UntilAsync(condition, TimeSpan.FromMinutes(5), TimeProvider.System, CancellationToken.None))
            throw new TimeoutException($"Waited five minutes until {expected}.");
    }
}
