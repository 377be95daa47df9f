using System.Text.Json;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;
using Primacy.Peers.Merges;

namespace Primacy.Bench.Merges;

/// <summary>One failover or split of one application, in which node-1 loses and node-2 is kept.</summary>
internal sealed class MergeRound(LabCluster lab, MergeCase round, MergeOptions options) : IAsyncDisposable
{
    const int Loser = 1;
    const int Kept = 2;
    const int SchemaAnswersMax = 10;

    readonly ApplicationDriver _driver = new(round.Application, lab, $"{round.Application.Name} {round.Seed}");

    /// <summary>Null for a split, and for a saved round.</summary>
    FailoverRoute? _failover;

    string[] LoserActions => ApplicationDriver.Tags('L', 1, round.Arm is MergeArm.Failover ? 40 : 100);

    string Configuration => $"{lab.Directory}/primacy.yaml";

    /// <summary>The directory for listings, the export, and a copy of node-2 before the merge.</summary>
    string Output => $"{options.Output}/{round}";

    SavedServer Saved => new($"{Output}/saved");

    ActionLog Actions => new($"{Output}/actions.txt");

    string Export => $"{Output}/export";

    string Primary => LabPsql.ConnectionOf(lab.Instances[Kept - 1], "postgres");

    public async Task LoseActionsAsync(SavedServer start)
    {
        await SavedServer.RunAsync("rm", "-rf", Output);
        Directory.CreateDirectory(Output);
        await start.RestoreAsync(lab, Loser);
        await lab.RejoinAsync(Kept, Loser);
        if (round.Arm is not MergeArm.Failover)
            await lab.RunInitAsync([CampaignService.Executable], LabCluster.RepairRole, CancellationToken.None);
        // No service saves the lost WAL, so it is read from pg_wal.
        foreach (var server in lab.Instances)
        {
            await lab.ExecuteAsync(server.Number, "ALTER SYSTEM SET wal_keep_size = '1GB'");
            await lab.ExecuteAsync(server.Number, "SELECT pg_reload_conf()");
        }
        await (round.Arm is MergeArm.Failover ? FailOverAsync() : SplitAsync());
        await Saved.SaveAsync(lab, Kept);
    }

    /// <summary>Starts the server that an earlier run has saved.</summary>
    public Task RestoreAsync() => Saved.RestoreAsync(lab, Kept);

    /// <summary>
    /// Merges. After a failover, --auto comes first, then the answers about the schema, and then all others.
    /// </summary>
    public async IAsyncEnumerable<MergeOutcome> RecoverAsync()
    {
        var person = new MergeOperator(
            _failover?.Cluster ?? ["--from", Export, "--primary", Primary],
            lab.Password,
            Output,
            round.Application.ReadLines("answers.txt"),
            round.Arm is MergeArm.Prepared ? round.Application.ReadLines("decisions.txt") : []
        );
        var isFailover = round.Arm is MergeArm.Failover;
        if (isFailover)
            yield return await JudgeAsync(person, await person.MergeAsync(0, "--auto"), "verdict-auto") with
            {
                IsAuto = true,
            };
        if (isFailover && options.Questions > 0)
            yield return await JudgeAsync(
                person,
                await person.MergeWithSchemaAsync(SchemaAnswersMax),
                "verdict-schema"
            ) with
            {
                IsAuto = true,
                HasSchema = true,
            };
        if (!isFailover || options.Questions > 0)
            yield return await JudgeAsync(
                person,
                await person.MergeAsync(isFailover ? options.Questions : 0),
                "verdict"
            );
    }

    /// <summary>Lets the application list its objects, and writes the findings to a file.</summary>
    async Task<MergeOutcome> JudgeAsync(MergeOperator person, (long[] Held, long[] LeftOut) merge, string file)
    {
        var (held, leftOut) = merge;
        await _driver.RunAsync(Kept, [], $"{Output}/merged.txt");
        string[] recoverable = [.. Actions.FindActions(held).Except(Actions.FindActions(leftOut))];
        var verdict = new MergeVerdict(LoserActions, Read("loser"), Read("kept"), Read("merged"), recoverable);
        await File.WriteAllLinesAsync($"{Output}/{file}.txt", verdict.Details);
        return new(round.Application.Name, round.Arm, verdict, person.Questions, person.Unanswered)
        {
            Pairs = person.OfferedPairs.Count,
            FalsePairs = Actions
                .FindActions(person.OfferedPairs)
                .Count(tag => LoserActions.Contains(tag) && !verdict.IsRepeated(tag)),
        };

        string[] Read(string listing) => File.ReadAllLines($"{Output}/{listing}.txt");
    }

    public async ValueTask DisposeAsync()
    {
        if (_failover is null)
            return;
        _failover.Dispose();
        if (Directory.Exists(_failover.State))
            await SavedServer.RunAsync("cp", "-a", _failover.State, Export);
    }

    public static async Task UntilAsync(string expected, Func<ValueTask<bool>> condition)
    {
        if (!await Polling.UntilAsync(condition, TimeSpan.FromMinutes(5), TimeProvider.System, CancellationToken.None))
            throw new TimeoutException($"Waited five minutes until {expected}.");
    }

    async Task FailOverAsync()
    {
        _failover = new(lab, Output);
        await _failover.ProtectAsync();
        await _failover.StopReplicationAsync();
        await RunLoserAsync();
        await _failover.FailOverAsync();
        var repeated = _driver.Choices.SelectRepeated(LoserActions, options.Repeated);
        string[] later = [.. repeated, .. ApplicationDriver.Tags('K', 1, 100)];
        var firstAfterGap = later[Math.Min(options.BeforeGap, later.Length - 1)];
        await _driver.RunAsync(
            Kept,
            later,
            $"{Output}/kept.txt",
            tag => tag == firstAfterGap ? _failover.LeaveGapAsync() : Task.CompletedTask
        );
        await _failover.RewindAsync();
    }

    async Task RunLoserAsync()
    {
        await using var session = await ShopSessions.OpenAsync(lab.Instances[Loser - 1]);
        await _driver.RunAsync(
            Loser,
            LoserActions,
            $"{Output}/loser.txt",
            tag => Actions.RecordStartAsync(tag, session)
        );
    }

    async Task SplitAsync()
    {
        await CatchUpAsync(lab);
        await lab.PromoteAsync(Kept);
        if (round.Arm is MergeArm.Prepared)
            await LeaveGapAsync();
        await RunLoserAsync();
        await _driver.RunAsync(Kept, ApplicationDriver.Tags('K', 1, 100), $"{Output}/kept.txt");
        await RepairAsync();
        await _driver.RunAsync(Kept, ApplicationDriver.Tags('K', 101, 100), $"{Output}/kept.txt");
    }

    public static async Task CatchUpAsync(LabCluster lab)
    {
        var end = await lab.QueryScalarAsync<string>(Loser, "SELECT pg_current_wal_lsn()::text");
        await UntilAsync(
            "the standby catches up",
            async () => await lab.QueryScalarAsync<bool>(Kept, $"SELECT pg_last_wal_replay_lsn() >= '{end}'")
        );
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
        var service = new WatchedProcess(
            "primacy",
            new(CampaignService.Executable, ["watch", "--config", Configuration]),
            line =>
            {
                File.AppendAllLines($"{Output}/service.log", [line]);
                isExported |= line.Contains("step 4,", StringComparison.Ordinal);
            }
        );
        var approval = Task.CompletedTask;
        try
        {
            await UntilAsync(
                $"the repair exports the rows; see {Output}/service.log",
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
            service.Dispose();
            await approval.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        var exports = Directory
            .GetDirectories($"{lab.Directory}/state/rows/shop")
            .Where(path => Path.GetExtension(path) is not ".partial");
        await SavedServer.RunAsync("cp", "-a", exports.Order(StringComparer.Ordinal).Last(), Export);

        async Task ApproveAsync()
        {
            await Task.Delay(TimeSpan.FromSeconds(3), TimeProvider.System, stop.Token);
            var shown = await Primacy([.. plan, "--output", "json"]).ExecuteBufferedAsync(stop.Token);
            await File.WriteAllTextAsync($"{Output}/plan.json", shown.StandardOutput + shown.StandardError);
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
                repair: { mode: propose, user: {{LabCluster.RepairRole}} }
            """
        );
        return $"http://{address}";
    }

    /// <summary>Runs the manual's hook for promotions.</summary>
    async Task LeaveGapAsync()
    {
        var script = $"{Output}/hook.sql";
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
}
