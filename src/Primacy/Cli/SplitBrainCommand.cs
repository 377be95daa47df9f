using System.CommandLine;
using System.Globalization;
using System.Net;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Incidents;
using Primacy.Lab;
using Primacy.Lab.Binaries;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Notifications.Webhook;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Topology;
using Primacy.Wal;
using Spectre.Console;

namespace Primacy.Cli;

/// <summary>
/// <c>primacy lab split-brain</c> causes a split brain on real servers and shows its automatic repair.
/// </summary>
internal static class SplitBrainCommand
{
    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy lab split-brain                 run the demonstration, in under a minute
        primacy lab split-brain --keep          keep the servers and the web UI running afterwards
        primacy lab split-brain --postgres 13   use PostgreSQL 13
        """
    );

    static readonly HelpSection Steps = new(
        "Steps",
        """
        Three PostgreSQL servers and a Primacy service with 'repair: protect' are started. Server 1 is killed, server
        2 takes over, and server 1 returns as a primary, with clients that still use it. Primacy detects the split,
        fences server 1, saves the rows that only it has, and makes it a standby, all by itself. All servers and files
        are removed at the end.
        """
    );

    public static Command Create()
    {
        var postgres = new Option<int?>("--postgres")
        {
            Description =
                $"Use this major version of PostgreSQL, {WalFormat.Supported}. "
                + $"Default: the newest installed one, else {PostgresSource.DownloadedMajor}.",
            HelpName = "MAJOR",
        };
        var keep = new Option<bool>("--keep")
        {
            Description = "Keep the servers and the service running until Ctrl-C.",
        };
        var command = new CliCommand(
            "split-brain",
            "Demonstrate the detection and repair of a split brain.",
            Examples,
            Steps
        )
        {
            postgres,
            keep,
        };
        command.SetAction(
            (arguments, cancellation) =>
                RunAsync(arguments, arguments.GetValue(postgres), arguments.GetValue(keep), cancellation)
        );
        return command;
    }

    static async Task<int> RunAsync(ParseResult arguments, int? major, bool isKept, CancellationToken cancellation)
    {
        var output = new DemoOutput(arguments.InvocationConfiguration.Output, TimeProvider.System);
        try
        {
            await using var demo = await SplitBrainDemo.StartAsync(output, major, cancellation);
            await demo.RunAsync(cancellation);
            if (isKept)
                await demo.KeepRunningAsync(cancellation);
            return 0;
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            // Ctrl-C is a regular way to end the demonstration. Its servers are already removed.
            return isKept ? 0 : 130;
        }
        catch (Exception fault) when (fault is LabException or JournalException or IOException or TimeoutException)
        {
            await arguments.InvocationConfiguration.Error.WriteLineAsync($"primacy: {fault.Message}");
            return ExitCodes.Failed;
        }
    }
}

/// <summary>
/// Converts a lab server to the configuration of a monitored instance, with the monitoring role of the lab.
/// </summary>
internal static class LabInstanceOptions
{
    public static InstanceOptions For(LabCluster lab, LabInstance instance) =>
        new(
            new Instance(new InstanceId(instance.Name), instance.Host, instance.Port),
            new ConnectionSettings
            {
                Host = instance.Host,
                Port = instance.Port,
                User = LabCluster.MonitorRole,
                Password = lab.Password,
            }
        );
}

/// <summary>
/// The split brain demonstration. All facts in its output are read from the snapshots of the service.
/// </summary>
internal sealed class SplitBrainDemo : IAsyncDisposable
{
    const int Primary = 1;
    const int Promoted = 2;
    const int Standby = 3;

    /// <summary>The demonstration fails if a step takes longer.</summary>
    static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Time for which the new primary is the only one, so that the failover is complete.</summary>
    static readonly TimeSpan FailoverTime = TimeSpan.FromSeconds(1);

    readonly DemoOutput _output;
    readonly LabCluster _lab;
    readonly WatchHost _host;
    readonly List<LabClients> _clients = [];

    SplitBrainDemo(DemoOutput output, LabCluster lab, WatchHost host) => (_output, _lab, _host) = (output, lab, host);

    /// <summary>The reason why the plan cannot rejoin a server here; null if it can.</summary>
    string? RejoinObstacle { get; init; }

    public static async Task<SplitBrainDemo> StartAsync(DemoOutput output, int? major, CancellationToken cancellation)
    {
        output.WriteEvent("start", "blue", "Starting three PostgreSQL servers: a primary and two standbys.");
        var options = new LabOptions { Name = LabName(), PostgresMajor = major };
        var lab = await LabCluster.StartAsync(options, new DemoProgress(output), cancellation);
        try
        {
            var obstacle = await LabRejoinCommand.FindObstacleAsync(lab, LabCommand.ThisProgram(), cancellation);
            var host = await WatchHost.StartAsync(
                Watch(lab, obstacle is null ? LabRejoinCommand.Create(lab, LabCommand.ThisProgram()) : []),
                _ => _ => Task.FromResult<IReadOnlyList<string>>([]),
                _ => { },
                cancellation
            );
            output.WriteDetail($"PostgreSQL {lab.PostgresVersion}, monitored by Primacy. Web UI: {host.Address}");
            return new SplitBrainDemo(output, lab, host) { RejoinObstacle = obstacle };
        }
        catch
        {
            await lab.DisposeAsync();
            throw;
        }
    }

    public async Task RunAsync(CancellationToken cancellation)
    {
        await LabClients.PrepareAsync(_lab, Primary, cancellation);
        await _lab.AllowFenceBySettingsAsync(Primary, cancellation);
        var stale = StartClients(Primary, count: 2);
        var healthy = await UntilAsync(s => s.Assessment.Headline.Code is VerdictCode.Healthy, "healthy", cancellation);
        await PollAsync(() => new(stale.Rows > 0), () => "no client could commit", cancellation);
        _output.WriteEvent("healthy", "green", healthy.Assessment.Headline.Summary);

        await FailOverAsync(cancellation);
        var detected = await ReturnAsync(stale, cancellation);
        await RejoinAsync(cancellation);
        var healed = await UntilAsync(s => s.Assessment.Headline.Code is VerdictCode.Healthy, "healthy", cancellation);
        _output.WriteEvent(
            "healthy",
            "green",
            $"{healed.Assessment.Headline.Summary} The repair took {HumanReadable.Elapsed(healed.At - detected.At)} from the detection."
        );
        await UntilAsync(s => s.Incidents.Count == 0, "resolved", cancellation);
        _output.WriteEvent("resolved", "green", "The incident is resolved.");
    }

    /// <summary>Keeps everything running until it is cancelled.</summary>
    public async Task KeepRunningAsync(CancellationToken cancellation)
    {
        _output.WriteEvent(
            "keep",
            "blue",
            $"The servers and the web UI keep running: {_host.Address}. Try in another terminal:"
        );
        foreach (
            var subcommand in (string[])
                ["status", $"promote {Standby}", $"rejoin {Standby}", "freeze 2", "thaw 2", "partition 2"]
        )
            _output.WriteDetail($"primacy lab {subcommand} --name {_lab.Name}");
        _output.WriteDetail("Press Ctrl-C to stop and remove everything.");
        await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var clients in _clients)
            await clients.DisposeAsync();
        await _host.DisposeAsync();
        await _lab.DisposeAsync();
        // Also printed after Ctrl-C, to confirm that nothing is left behind.
        _output.WriteEvent("end", "blue", "Removed all servers and files.");
    }

    LabClients StartClients(int server, int count)
    {
        _clients.Add(LabClients.Start(_lab, server, count, TimeProvider.System));
        return _clients[^1];
    }

    /// <summary>Does what an HA manager and a router do when the primary dies.</summary>
    async Task FailOverAsync(CancellationToken cancellation)
    {
        await _lab.KillAsync(Primary, cancellation);
        _output.WriteEvent("crash", "yellow", $"{Name(Primary)} is killed. Two clients keep trying to reach it.");
        // A standby that has more WAL than the new primary could not follow it.
        await _lab.FollowAsync(Standby, Promoted, cancellation);
        var successor = await _lab.QueryScalarAsync<string>(
            Standby,
            "SELECT pg_last_wal_replay_lsn()::text",
            cancellation
        );
        var isLevel = await _lab.QueryScalarAsync<bool>(
            Promoted,
            $"SELECT pg_last_wal_receive_lsn() >= '{successor}'",
            cancellation
        );
        await _lab.PromoteAsync(Promoted, cancellation);
        if (!isLevel)
            await _lab.RejoinAsync(Standby, Promoted, cancellation);
        var clients = StartClients(Promoted, count: 3);
        await PollAsync(() => new(clients.Rows > 0), () => "no client could commit after the failover", cancellation);
        await UntilAsync(
            s =>
                s.View.Primaries is [var only]
                && only.Id.Name == Name(Promoted)
                && s.View.FollowersOf(only).Any()
                && s.View.At - only.LastKnown!.RoleSince > FailoverTime,
            "a completed failover",
            cancellation
        );
        _output.WriteEvent(
            "failover",
            "yellow",
            $"{Name(Promoted)} is promoted, {Name(Standby)} follows it, and three clients write there."
        );
    }

    /// <summary>Starts the former primary, and prints what Primacy does by itself.</summary>
    async Task<ClusterSnapshot> ReturnAsync(LabClients stale, CancellationToken cancellation)
    {
        var before = stale.Rows;
        _output.WriteEvent("return", "yellow", $"{Name(Primary)} is started again, as a primary.");
        var starting = _lab.StartAsync(Primary, cancellation);
        var detected = await UntilAsync(IsFiring, "multiple-primaries", cancellation);
        _output.WriteEvent("DETECTED", "red", detected.Assessment.Headline.Summary);
        var fenced = await UntilAsync(
            s => s.View[new(Name(Primary))]?.State is { IsFenced: true },
            "a fence",
            cancellation
        );
        await starting;
        _output.WriteEvent(
            "FENCED",
            "green",
            string.Create(
                CultureInfo.InvariantCulture,
                $"Primacy has fenced {Name(Primary)} by itself, {(fenced.At - detected.At).TotalMilliseconds:0} ms after the detection."
            )
        );
        foreach (var evidence in fenced.Assessment.Headline.Evidence)
            _output.WriteDetail(evidence.Text);
        _output.WriteDetail(SplitDescription.Recommendation(fenced.Assessment.Split!.Recommendation!));

        var rows = await UntilSavedAsync(cancellation);
        _output.WriteEvent(
            "saved",
            "green",
            $"Its clients had written {HumanReadable.Count(stale.Rows - before, "row")} since its return. {rows}"
        );
        _clients.Remove(stale);
        await stale.DisposeAsync();
        return detected;
    }

    async Task RejoinAsync(CancellationToken cancellation)
    {
        if (RejoinObstacle is { } obstacle)
        {
            _output.WriteEvent("rejoin", "yellow", $"{obstacle}, so the lab itself makes {Name(Primary)} a standby.");
            await _lab.RejoinAsync(Primary, Promoted, cancellation);
            return;
        }
        await UntilRunAsync(run => run.State is RepairRunState.Verified, "a verified repair", cancellation);
        _output.WriteEvent(
            "rejoined",
            "green",
            $"Primacy has run 'primacy rejoin': {Name(Primary)} is a standby of {Name(Promoted)}, and its old data is kept."
        );
    }

    /// <summary>Waits until the final count is known and, if clients have written, their rows are exported.</summary>
    async Task<string> UntilSavedAsync(CancellationToken cancellation)
    {
        if (RejoinObstacle is null)
        {
            var run = await UntilRunAsync(
                run => RowsStep(run).State is RepairStepState.Done,
                "saved rows",
                cancellation
            );
            return RowsStep(run).Outcome!;
        }
        // Without a way to rejoin there is no plan, and automation declines when the rows are saved.
        await PollAsync(
            () => new(_host.AutomationOf(_lab.Name) is { State: AutomationState.Declined }),
            () => "the rows were not saved",
            cancellation
        );
        return $"They are exported to {Path.Combine(StateOf(_lab), "rows")}.";

        static RepairRunStep RowsStep(RepairRun run) => run.Steps.Single(step => step.Slug == "count-rows");
    }

    async Task<RepairRun> UntilRunAsync(
        Func<RepairRun, bool> isReached,
        string expected,
        CancellationToken cancellation
    )
    {
        RepairRun? run = null;
        await PollAsync(
            () =>
            {
                run = _host.Repairs.GetLatestRun(_lab.Name);
                return ValueTask.FromResult(run is not null && (isReached(run) || run.Outcome is not null));
            },
            () => $"expected '{expected}' within {StepTimeout.TotalSeconds:0} s",
            cancellation
        );
        return isReached(run!) ? run! : throw new TimeoutException($"the demonstration failed: {run!.Outcome}");
    }

    static async Task PollAsync(Func<ValueTask<bool>> condition, Func<string> describe, CancellationToken cancellation)
    {
        if (!await Polling.UntilAsync(condition, StepTimeout, TimeProvider.System, cancellation))
            throw new TimeoutException($"the demonstration failed: {describe()}");
    }

    async Task<ClusterSnapshot> UntilAsync(
        Func<ClusterSnapshot, bool> isReached,
        string expected,
        CancellationToken cancellation
    )
    {
        using var deadline = new CancellationTokenSource(StepTimeout, TimeProvider.System);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(deadline.Token, cancellation);
        var last = "nothing";
        try
        {
            await foreach (var snapshots in _host.Feed.ReadAllAsync(either.Token))
            {
                if (snapshots.GetValueOrDefault(_lab.Name) is not { } snapshot)
                    continue;
                if (isReached(snapshot))
                    return snapshot;
                last = snapshot.Assessment.Headline.Summary;
            }
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            // Reported below.
        }
        throw new TimeoutException(
            $"the demonstration failed: expected '{expected}' within {StepTimeout.TotalSeconds:0} s, last state: {last}"
        );
    }

    static bool IsFiring(ClusterSnapshot snapshot) =>
        snapshot.Incidents.Any(i => i is { Code: VerdictCode.MultiplePrimaries, Phase: IncidentPhase.Firing })
        && snapshot.Assessment.Headline.Code is VerdictCode.MultiplePrimaries;

    static string Name(int number) => LabInstance.NameOf(number);

    /// <summary>Includes the process ID, so that several demonstrations can run side by side.</summary>
    static string LabName() => string.Create(CultureInfo.InvariantCulture, $"split-brain-{Environment.ProcessId}");

    static string StateOf(LabCluster lab) => Path.Combine(lab.Directory, "watcher");

    static WatchOptions Watch(LabCluster lab, string[] rejoinCommand) =>
        new()
        {
            Clusters =
            [
                new ClusterOptions
                {
                    Name = lab.Name,
                    Repair = RepairMode.Protect,
                    Managers = new() { IsNone = true },
                    RepairOptions = new()
                    {
                        RejoinCommand = [.. rejoinCommand],
                        VetoTime = TimeSpan.Zero,
                        MaxLostTransactions = 10_000,
                    },
                    Instances = lab
                        .Instances.Select(instance => LabInstanceOptions.For(lab, instance))
                        .ToEquatableArray(),
                },
            ],
            Webhooks = Array.Empty<WebhookOptions>(),
            // The default port may be in use by a production service.
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            // Inside the lab's directory, so that it is removed with the lab.
            StateDirectory = StateOf(lab),
        };
}

/// <summary>Prints the progress of the lab as part of the demonstration.</summary>
internal sealed class DemoProgress(DemoOutput output) : IProgress<string>
{
    public void Report(string value) => output.WriteProgress(value);
}

/// <summary>Prints the events of the demonstration with the elapsed time, and details below them.</summary>
internal sealed class DemoOutput
{
    const int MarginWidth = 20;

    readonly IAnsiConsole _console;
    readonly TimeProvider _time;
    readonly long _started;

    public DemoOutput(TextWriter output, TimeProvider time)
    {
        // Spectre detects whether the output is a terminal; a pipe gets neither colours nor line breaks.
        _console = AnsiConsole.Create(new AnsiConsoleSettings { Out = new AnsiConsoleOutput(output) });
        _time = time;
        _started = time.GetTimestamp();
    }

    public void WriteEvent(string mark, string colour, string sentence)
    {
        var since = _time.GetElapsedTime(_started).TotalSeconds.ToString("0.0", CultureInfo.InvariantCulture);
        _console.WriteLine();
        Write($"[grey]{since, 6} s[/]  [{colour} bold]{mark.EscapeMarkup(), -9}[/]", sentence.EscapeMarkup());
    }

    public void WriteDetail(string sentence) => Write("", sentence.EscapeMarkup());

    /// <summary>Prints a minor step.</summary>
    public void WriteProgress(string step) => Write("", $"[grey]{step.EscapeMarkup()} …[/]");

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
