using System.Text.Json;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;

namespace Primacy.Bench.Merges;

/// <summary>One failover or split of one application, in which node-1 loses and node-2 is kept.</summary>
/// <param name="output">The directory for listings, the export, and a copy of node-2 before the merge.</param>
internal sealed class MergeRound(LabCluster lab, ApplicationDriver driver, string output, MergeArm arm)
    : IAsyncDisposable
{
    const int Loser = 1;
    const int Kept = 2;

    /// <summary>Null for a split, and for a saved round.</summary>
    FailoverRoute? _failover;

    string[] LoserActions => ApplicationDriver.Tags('L', 1, arm is MergeArm.Failover ? 40 : 100);

    string Configuration => $"{lab.Directory}/primacy.yaml";

    string Export => $"{output}/export";

    LabInstance KeptServer => lab.Instances[Kept - 1];

    string Primary => LabPsql.ConnectionOf(KeptServer, "postgres");

    /// <param name="repeated">The number of lost actions that users do again after a failover.</param>
    public async Task LoseActionsAsync(int repeated)
    {
        await RunAsync("rm", "-rf", output);
        Directory.CreateDirectory($"{output}/saved");
        await lab.CreateShopAsync(Loser, CancellationToken.None);
        if (arm is not MergeArm.Failover)
            await lab.RunInitAsync([CampaignService.Executable], LabCluster.RepairRole, CancellationToken.None);
        // The manual asks for this.
        foreach (var server in lab.Instances)
        {
            await lab.ExecuteAsync(server.Number, "ALTER SYSTEM SET wal_keep_size = '1GB'");
            await lab.ExecuteAsync(server.Number, "SELECT pg_reload_conf()");
        }
        await driver.RunAsync(Loser, ApplicationDriver.Tags('B', 1, 225), $"{output}/fork.txt");
        await (arm is MergeArm.Failover ? FailOverAsync(repeated) : SplitAsync());
        await SaveAsync();
    }

    /// <summary>Starts the server that an earlier run has saved.</summary>
    public async Task RestoreAsync()
    {
        await lab.StopAsync(Kept);
        await RunAsync("cp", $"{KeptServer.DataDirectory}/postgresql.conf", $"{output}/saved/{KeptServer.Name}");
        await RunAsync("rm", "-rf", KeptServer.DataDirectory);
        await RunAsync("cp", ["-a", .. Directory.GetDirectories($"{output}/saved"), lab.Directory]);
        await lab.StartAsync(Kept);
    }

    public MergeOperator CreateOperator() =>
        new(
            _failover?.Cluster ?? ["--from", Export, "--primary", Primary],
            lab.Password,
            output,
            driver.ReadLines("answers.txt"),
            arm is MergeArm.Prepared ? driver.ReadLines("decisions.txt") : []
        );

    /// <summary>Lets the application list its objects, and writes the findings to a file of this name.</summary>
    public async Task<MergeVerdict> JudgeAsync(string file)
    {
        await driver.RunAsync(Kept, [], $"{output}/merged.txt");
        var verdict = new MergeVerdict(
            LoserActions,
            Read("loser"),
            Read("kept"),
            Read("merged"),
            driver.ReadLines("unseen.txt")
        );
        await File.WriteAllLinesAsync($"{output}/{file}", [verdict.Summary, .. verdict.Details]);
        return verdict;

        string[] Read(string listing) => File.ReadAllLines($"{output}/{listing}.txt");
    }

    public async ValueTask DisposeAsync()
    {
        if (_failover is null)
            return;
        await _failover.DisposeAsync();
        if (Directory.Exists(_failover.State))
            await RunAsync("cp", "-a", _failover.State, Export);
    }

    public static async Task UntilAsync(string expected, Func<ValueTask<bool>> condition)
    {
        if (!await Polling.UntilAsync(condition, TimeSpan.FromMinutes(5), TimeProvider.System, CancellationToken.None))
            throw new TimeoutException($"Waited five minutes until {expected}.");
    }

    /// <summary>
    /// The repeated actions are the first lost ones. They have the same seed and find the same rows, so they do the
    /// same to the same objects.
    /// </summary>
    async Task FailOverAsync(int repeated)
    {
        _failover = new(lab, output);
        await _failover.ProtectAsync();
        await CatchUpAsync();
        await lab.DetachAsync(Kept, CancellationToken.None);
        const string IsDetached = "SELECT NOT EXISTS (SELECT FROM pg_stat_wal_receiver)";
        await UntilAsync("the standby lags", async () => await lab.QueryScalarAsync<bool>(Kept, IsDetached));
        await driver.RunAsync(Loser, LoserActions, $"{output}/loser.txt");
        string[] later = [.. LoserActions[..repeated], .. ApplicationDriver.Tags('K', 1, 100)];
        await _failover.FailOverAsync(() => driver.RunAsync(Kept, later, $"{output}/kept.txt"));
        await _failover.RewindAsync();
    }

    async Task SplitAsync()
    {
        await CatchUpAsync();
        await lab.PromoteAsync(Kept);
        if (arm is MergeArm.Prepared)
            await LeaveGapAsync();
        await driver.RunAsync(Loser, LoserActions, $"{output}/loser.txt");
        await driver.RunAsync(Kept, ApplicationDriver.Tags('K', 1, 100), $"{output}/kept.txt");
        await RepairAsync();
        await driver.RunAsync(Kept, ApplicationDriver.Tags('K', 101, 100), $"{output}/kept.txt");
    }

    async Task CatchUpAsync()
    {
        var end = await lab.QueryScalarAsync<string>(Loser, "SELECT pg_current_wal_lsn()::text");
        await UntilAsync(
            "the standby catches up",
            async () => await lab.QueryScalarAsync<bool>(Kept, $"SELECT pg_last_wal_replay_lsn() >= '{end}'")
        );
    }

    /// <summary>The server keeps running, because the service would take a restart for another failure.</summary>
    async Task SaveAsync()
    {
        var copy = $"{output}/saved/{KeptServer.Name}";
        var login =
            $"host={KeptServer.Host} port={KeptServer.RealPort} user={LabCluster.SuperuserRole} "
            + $"password={lab.Password}";
        await RunAsync(
            Path.Combine(lab.PostgresDirectory, "pg_basebackup"),
            ["--dbname", login, "--pgdata", copy, "--checkpoint=fast", "--no-sync", "--no-manifest"]
        );
        await RunAsync("chown", "-R", $"--reference={KeptServer.DataDirectory}", copy);
        await RunAsync("cp", "-a", driver.Files, $"{output}/saved");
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

    /// <summary>Runs the manual's hook for promotions.</summary>
    async Task LeaveGapAsync()
    {
        var script = $"{output}/hook.sql";
        File.Copy("deploy/integrations/sequence-gap.sql", script, overwrite: true);
        var result = await LabPsql.RunAsync(
            lab,
            Kept,
            LabCluster.ShopDatabase,
            script,
            ["-v", "ON_ERROR_STOP=1"],
            CancellationToken.None
        );
        if (!result.IsSuccess)
            throw new LabException($"{script} has failed: {result.StandardError}");
    }

    static Command Primacy(params string[] arguments) => ExternalProgram.Command(CampaignService.Executable, arguments);

    static async Task RunAsync(string program, params string[] arguments) =>
        await new Command(program).WithArguments(arguments).ExecuteBufferedAsync();
}
