using System.CommandLine;
using System.Globalization;
using Primacy.Analysis;
using Primacy.Cli;
using Primacy.Web.Api;
using Spectre.Console;

namespace Primacy.Lab.Cli;

/// <summary>
/// <c>primacy lab split-brain</c> causes a split brain on real servers and shows its automatic repair.
/// </summary>
internal static class SplitBrainCommand
{
    const string Examples = """
        primacy lab split-brain                 run the demonstration, in under a minute
        primacy lab split-brain --keep          keep the servers and the web UI running afterwards
        primacy lab split-brain --postgres 13   use PostgreSQL 13
        """;

    static readonly HelpSection Steps = new(
        "Steps",
        """
        Three PostgreSQL servers and a Primacy service with 'repair: protect' are started. Server 1 is killed, server
        2 takes over, and server 1 returns as a primary, with clients that still use it. Primacy detects the split,
        fences server 1, saves the rows that only it has, and makes it a standby, all by itself. Then psql runs the
        merge script, which puts those rows on server 2. All servers and files are removed at the end.
        """
    );

    public static Command Create(Option<string> name)
    {
        var postgres = LabCommand.PostgresOption();
        var keep = new Option<bool>("--keep")
        {
            Description = "Keep the servers and the service running until Ctrl-C.",
        };
        return new CliCommand("split-brain", "Demonstrate the detection and repair of a split brain.", Examples, Steps)
        {
            Options = { postgres, keep },
            Action = new CommandAction(call =>
            {
                var options = new LabOptions
                {
                    Name = call.Arguments.GetResult(name) is { Implicit: false }
                        ? call.GetRequiredValue(name)
                        : LabName(),
                    PostgresMajor = call.GetValue(postgres),
                };
                return RunAsync(call, options, call.GetValue(keep));
            }),
        };
    }

    /// <summary>Includes the process ID, so that several demonstrations can run side by side.</summary>
    static string LabName() => $"split-brain-{Environment.ProcessId}";

    static async Task<int> RunAsync(CommandCall call, LabOptions options, bool isKept)
    {
        var output = new DemoOutput(call.Output, TimeProvider.System);
        try
        {
            await using var demo = await SplitBrainDemo.StartAsync(output, options, call.Cancellation);
            await demo.RunAsync();
            if (isKept)
                await demo.KeepRunningAsync();
            return ExitCodes.Success;
        }
        catch (OperationCanceledException) when (call.Cancellation.IsCancellationRequested)
        {
            // Ctrl-C is a regular way to end the demonstration. Its servers are already removed.
            return isKept ? ExitCodes.Success : ExitCodes.Interrupted;
        }
        catch (Exception fault) when (fault is LabException or IOException or TimeoutException)
        {
            return call.Fail(fault.Message);
        }
    }
}

/// <summary>
/// The split brain demonstration. All facts in its output are read from the API of the service.
/// </summary>
internal sealed class SplitBrainDemo(
    DemoOutput output,
    LabCluster lab,
    DemoService service,
    CancellationToken cancellation
) : IAsyncDisposable
{
    const int Primary = 1;
    const int Promoted = 2;
    const int Standby = 3;

    /// <summary>The demonstration fails if a step takes longer.</summary>
    static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Time for which the new primary is the only one, so that the failover is complete.</summary>
    static readonly TimeSpan FailoverTime = TimeSpan.FromSeconds(1);

    readonly List<LabClients> _clients = [];

    /// <summary>The reason why the plan cannot rejoin a server here; null if it can.</summary>
    string? RejoinObstacle { get; init; }

    public static async Task<SplitBrainDemo> StartAsync(
        DemoOutput output,
        LabOptions options,
        CancellationToken cancellation
    )
    {
        output.WriteEvent("start", "blue", "Starting three PostgreSQL servers: a primary and two standbys.");
        var lab = await LabCluster.StartAsync(options, output, cancellation);
        try
        {
            var program = DemoService.Executable;
            await LabClients.PrepareAsync(lab, Primary, cancellation);
            await lab.RunInitAsync(program, LabCluster.RepairRole, cancellation);
            var obstacle = await LabRejoinCommand.FindObstacleAsync(lab, program, cancellation);
            var service = new DemoService(lab, obstacle is null ? LabRejoinCommand.Create(lab, program) : []);
            output.WriteDetail($"PostgreSQL {lab.PostgresVersion}, monitored by Primacy. Web UI: {service.Address}");
            return new SplitBrainDemo(output, lab, service, cancellation) { RejoinObstacle = obstacle };
        }
        catch
        {
            await lab.DisposeAsync();
            throw;
        }
    }

    public async Task RunAsync()
    {
        var stale = StartClients(Primary, count: 2);
        var healthy = await UntilVerdictAsync(VerdictCode.Healthy);
        await UntilCommittedAsync(stale);
        output.WriteEvent("healthy", "green", healthy.Summary);

        await FailOverAsync();
        var detected = await ReturnAsync(stale);
        await RejoinAsync();
        var healed = await UntilVerdictAsync(VerdictCode.Healthy);
        output.WriteEvent(
            "healthy",
            "green",
            $"{healed.Summary} The repair took {HumanReadable.Elapsed(healed.At - detected.At)} from the detection."
        );
        await UntilAsync(service.GetIncidentsAsync, open => open.Length == 0, "resolved");
        output.WriteEvent("resolved", "green", "The incident is resolved.");
        await MergeAsync(stale.Rows);
    }

    /// <summary>Keeps everything running until it is cancelled.</summary>
    public async Task KeepRunningAsync()
    {
        output.WriteEvent(
            "keep",
            "blue",
            "The servers and the web UI keep running. To rehearse an approval, cause another split:"
        );
        output.WriteDetail($"primacy lab promote {Standby} --name {lab.Name}");
        output.WriteDetail($"Then follow the button on {service.Address}clusters/{lab.Name}");
        output.WriteDetail($"Sign in with the token {service.Token}");
        output.WriteDetail("Press Ctrl-C to stop and remove everything.");
        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var clients in _clients)
            await clients.DisposeAsync();
        await service.DisposeAsync();
        await lab.DisposeAsync();
        // Also printed after Ctrl-C, to confirm that nothing is left behind.
        output.WriteEvent("end", "blue", "Removed all servers and files.");
    }

    LabClients StartClients(int server, int count)
    {
        _clients.Add(LabClients.Start(lab, server, count, TimeProvider.System));
        return _clients[^1];
    }

    /// <summary>Does what an HA manager and a router do when the primary dies.</summary>
    async Task FailOverAsync()
    {
        await lab.KillAsync(Primary, cancellation);
        output.WriteEvent("crash", "yellow", $"{Name(Primary)} is killed. Two clients keep trying to reach it.");
        // A standby that has more WAL than the new primary could not follow it.
        await lab.FollowAsync(Standby, Promoted, cancellation);
        var replayed = await lab.QueryScalarAsync<string>(
            Standby,
            "SELECT pg_last_wal_replay_lsn()::text",
            cancellation
        );
        var sql = $"SELECT pg_last_wal_receive_lsn() >= '{replayed}'";
        var isLevel = await lab.QueryScalarAsync<bool>(Promoted, sql, cancellation);
        await lab.PromoteAsync(Promoted, cancellation);
        if (!isLevel)
            await lab.RejoinAsync(Standby, Promoted, cancellation);
        var clients = StartClients(Promoted, count: 3);
        await UntilCommittedAsync(clients);
        var promoted = await UntilAsync(service.GetClusterAsync, IsFailedOver, "a failover");
        await UntilAsync(
            service.GetClusterAsync,
            report => IsFailedOver(report) && report.At - promoted.At > FailoverTime,
            "a completed failover"
        );
        output.WriteEvent(
            "failover",
            "yellow",
            $"{Name(Promoted)} is promoted, {Name(Standby)} follows it, and three clients write there."
        );
    }

    /// <summary>Starts the former primary, and prints what Primacy does by itself.</summary>
    async Task<ClusterReport> ReturnAsync(LabClients stale)
    {
        var before = stale.Rows;
        output.WriteEvent("return", "yellow", $"{Name(Primary)} is started again, as a primary.");
        var starting = lab.StartAsync(Primary, cancellation);
        var detected = await UntilVerdictAsync(VerdictCode.MultiplePrimaries);
        output.WriteEvent("DETECTED", "red", detected.Summary);
        var fenced = await UntilAsync(
            service.GetClusterAsync,
            report => report.Instances.Any(one => one.Name == Name(Primary) && one.Fenced == true),
            "a fence"
        );
        await starting;
        output.WriteEvent(
            "FENCED",
            "green",
            $"Primacy has fenced {Name(Primary)} by itself, {(fenced.At - detected.At).TotalMilliseconds:0} ms after the detection."
        );
        foreach (var evidence in fenced.Evidence)
            output.WriteDetail(evidence);
        output.WriteDetail(
            fenced.Keep is null
                ? $"No primary is recommended yet: {fenced.KeepReason}."
                : $"Keep {fenced.Keep}: {fenced.KeepReason}."
        );

        var rows = await UntilSavedAsync();
        output.WriteEvent(
            "saved",
            "green",
            $"Its clients had written {HumanReadable.Count(stale.Rows - before, "row")} since its return. {rows}"
        );
        _clients.Remove(stale);
        await stale.DisposeAsync();
        return detected;
    }

    async Task RejoinAsync()
    {
        if (RejoinObstacle is { } obstacle)
        {
            output.WriteEvent("rejoin", "yellow", $"{obstacle}, so the lab itself makes {Name(Primary)} a standby.");
            await lab.RejoinAsync(Primary, Promoted, cancellation);
            return;
        }
        await UntilRunAsync(run => run.State == "verified", "a verified repair");
        output.WriteEvent(
            "rejoined",
            "green",
            $"Primacy has run 'primacy rejoin': {Name(Primary)} is a standby of {Name(Promoted)}, and its changes are kept."
        );
    }

    /// <summary>Does what an operator does afterwards, and asks the kept primary for the result.</summary>
    /// <param name="acknowledged">The number of orders that the former primary has confirmed to its clients.</param>
    async Task MergeAsync(long acknowledged)
    {
        var rows = new DirectoryInfo(Path.Combine(service.StateDirectory, "rows"));
        var name = $"merge.{Name(Primary)}.sql";
        if (
            rows.Exists
            && rows.GetFiles(name, SearchOption.AllDirectories).MaxBy(one => one.LastWriteTimeUtc) is { } script
        )
        {
            if (LabPsql.Find(lab) is null)
            {
                output.WriteEvent("merge", "yellow", $"psql is not installed, so {name} is not applied.");
                return;
            }
            output.WriteEvent("merge", "blue", $"The operator runs on {Name(Promoted)}: psql -f {name}");
            var result = await LabPsql.RunAsync(
                lab,
                Promoted,
                LabCluster.ShopDatabase,
                script.FullName,
                [],
                cancellation
            );
            if (!result.IsSuccess)
                throw new LabException($"the demonstration failed: {result.StandardError.Trim()}");
            foreach (var line in result.StandardOutput.Split('\n', StringSplitOptions.RemoveEmptyEntries))
                output.WriteDetail(line);
        }
        var found = await LabClients.CountAsync(lab, Promoted, Primary, cancellation);
        if (found < acknowledged)
            throw new LabException($"the demonstration failed: {Name(Promoted)} has {found} of {acknowledged} orders");
        output.WriteEvent(
            "MERGED",
            "green",
            $"{Name(Promoted)} has all {acknowledged} orders that {Name(Primary)} had acknowledged."
        );
    }

    /// <summary>Waits until the final count is known and, if clients have written, their rows are exported.</summary>
    async Task<string> UntilSavedAsync()
    {
        if (RejoinObstacle is null)
        {
            var run = await UntilRunAsync(run => RowsStep(run).State == "done", "saved rows");
            return RowsStep(run).Outcome!;
        }
        // Without a way to rejoin there is no plan, and automation declines when the rows are saved.
        await UntilAsync(service.GetPlanAsync, plan => plan.Automation?.State == "declined", "saved rows");
        return $"They are exported to {Path.Combine(service.StateDirectory, "rows")}.";

        static RunStepReport RowsStep(RunReport run) => run.Steps.Single(step => step.Kind == "count-rows");
    }

    async Task<RunReport> UntilRunAsync(Func<RunReport, bool> isReached, string expected)
    {
        var run = await UntilAsync(service.GetRunAsync, run => isReached(run) || run.Outcome is not null, expected);
        return isReached(run) ? run : throw new TimeoutException($"the demonstration failed: {run.Outcome}");
    }

    Task<ClusterReport> UntilVerdictAsync(VerdictCode code) =>
        UntilAsync(service.GetClusterAsync, report => report.Verdict == code.Slug, code.Slug);

    async Task UntilCommittedAsync(LabClients clients)
    {
        if (!await Polling.UntilAsync(() => clients.Rows > 0, StepTimeout, TimeProvider.System, cancellation))
            throw new TimeoutException("the demonstration failed: no client could commit");
    }

    /// <summary>Repeats a request to the service until its response meets a condition.</summary>
    async Task<T> UntilAsync<T>(Func<CancellationToken, Task<T?>> request, Func<T, bool> isReached, string expected)
        where T : class
    {
        T? response = null;
        if (await Polling.UntilAsync(IsReachedAsync, StepTimeout, TimeProvider.System, cancellation))
            return response!;
        var last = (await service.GetClusterAsync(cancellation))?.Summary ?? "nothing";
        throw new TimeoutException(
            $"the demonstration failed: expected '{expected}' within {StepTimeout.TotalSeconds:0} s, last state: {last}"
        );

        async ValueTask<bool> IsReachedAsync()
        {
            response = await request(cancellation);
            return response is not null && isReached(response);
        }
    }

    static bool IsFailedOver(ClusterReport report) =>
        report.Primaries.SequenceEqual([Name(Promoted)]) && report.Instances.Any(one => one.Upstream == Name(Promoted));

    static string Name(int number) => LabInstance.NameOf(number);
}

/// <summary>Prints the events of the demonstration with the elapsed time, and details below them.</summary>
internal sealed class DemoOutput(TextWriter output, TimeProvider time) : IProgress<string>
{
    const int MarginWidth = 20;

    // Spectre detects whether the output is a terminal; a pipe gets neither colours nor line breaks.
    readonly IAnsiConsole _console = AnsiConsole.Create(new() { Out = new AnsiConsoleOutput(output) });
    readonly long _started = time.GetTimestamp();

    public void WriteEvent(string mark, string colour, string sentence)
    {
        var since = time.GetElapsedTime(_started).TotalSeconds.ToString("0.0", CultureInfo.InvariantCulture);
        _console.WriteLine();
        Write($"[grey]{since, 6} s[/]  [{colour} bold]{mark.EscapeMarkup(), -9}[/]", sentence.EscapeMarkup());
    }

    public void WriteDetail(string sentence) => Write("", sentence.EscapeMarkup());

    /// <summary>Prints a minor step of the lab.</summary>
    public void Report(string value) => Write("", $"[grey]{value.EscapeMarkup()} …[/]");

    void Write(string margin, string text)
    {
        // The console would break long lines to fit a width that a pipe does not have.
        if (!_console.Profile.Out.IsTerminal)
        {
            _console.Profile.Out.Writer.WriteLine($"{Markup.Remove(margin), -MarginWidth}{Markup.Remove(text)}");
            return;
        }
        // In a grid, wrapped lines are aligned with the text and not with the time.
        _console.Write(
            new Grid()
                .AddColumn(new GridColumn().NoWrap().Width(MarginWidth).Padding(0, 0, 0, 0))
                .AddColumn(new GridColumn().Padding(0, 0, 0, 0))
                .AddRow(margin, text)
        );
    }
}
