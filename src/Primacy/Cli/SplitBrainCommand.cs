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
using Primacy.Topology;
using Primacy.Wal;
using Spectre.Console;

namespace Primacy.Cli;

/// <summary><c>primacy lab split-brain</c> causes a split brain on real servers and shows its detection.</summary>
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
        Three PostgreSQL servers and a Primacy service are started, and server 2 is promoted while server 1 is still
        the primary. The output shows the time to detection, the evidence for both sides, the point where their data
        diverge, and the repair: Primacy records and stops server 2, and makes it a standby again. All servers and
        files are removed at the end.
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

    /// <summary>The demonstration fails if a step takes longer.</summary>
    static readonly TimeSpan StepTimeout = TimeSpan.FromSeconds(30);

    static readonly Actor Operator = new("demonstration", "command line", "127.0.0.1");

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
        _clients.Add(LabClients.Start(_lab, Primary, count: 3, TimeProvider.System));
        var healthy = await UntilAsync(s => s.Assessment.Headline.Code is VerdictCode.Healthy, "healthy", cancellation);
        _output.WriteEvent("healthy", "green", healthy.Assessment.Headline.Summary);

        var detected = await SplitAsync(cancellation);
        await ExplainAsync(detected, cancellation);
        await RepairAsync(detected, cancellation);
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
                ["status", $"promote {Promoted}", $"rejoin {Promoted}", "freeze 1", "thaw 1", "partition 1"]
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

    async Task<ClusterSnapshot> SplitAsync(CancellationToken cancellation)
    {
        _output.WriteEvent(
            "promote",
            "yellow",
            $"Promoting {Name(Promoted)} while {Name(Primary)} is still the primary: SELECT pg_promote()"
        );
        await _lab.PromoteAsync(Promoted, cancellation);
        var promoted = TimeProvider.System.GetTimestamp();
        // Some clients connect to the second primary, as in a real split brain.
        _clients.Add(LabClients.Start(_lab, Promoted, count: 2, TimeProvider.System));
        var detected = await UntilAsync(s => IsFiring(s), "multiple-primaries", cancellation);
        var after = TimeProvider.System.GetElapsedTime(promoted).TotalMilliseconds;
        _output.WriteEvent(
            "DETECTED",
            "red",
            string.Create(CultureInfo.InvariantCulture, $"{after:0} ms after pg_promote returned:")
        );
        _output.WriteDetail(detected.Assessment.Headline.Summary);
        return detected;
    }

    /// <summary>Waits until both sides have commits from clients, and prints the evidence.</summary>
    async Task ExplainAsync(ClusterSnapshot detected, CancellationToken cancellation)
    {
        var split = await UntilAsync(
            s => IsFiring(s) && s.Assessment.Headline is { Split: { } split } && split.Sides.All(HasWritten),
            "clients' commits on both sides",
            cancellation
        );
        var verdict = split.Assessment.Headline;
        _output.WriteEvent("evidence", "red", $"Evidence collected {Seconds(split)} later:");
        foreach (var evidence in verdict.Evidence)
            _output.WriteDetail(evidence.Text);
        _output.WriteDetail(
            verdict.Recommendation is { } recommendation ? SplitDescription.Recommendation(recommendation) : ""
        );
        return;

        string Seconds(ClusterSnapshot snapshot) => HumanReadable.Elapsed(snapshot.At - detected.At);
        static bool HasWritten(SplitSide side) => side.ClientCommits > 0;
    }

    /// <summary>Approves Primacy's plan, as clients have written on both sides, and prints its steps.</summary>
    async Task RepairAsync(ClusterSnapshot detected, CancellationToken cancellation)
    {
        var approved = await ApproveAsync(cancellation);
        _output.WriteEvent("decided", "yellow", $"Approving the plan: keep {approved.Keep}, stop {approved.Loser}.");
        var recorded = await UntilStepAsync("keep-branch", cancellation);
        _output.WriteEvent("recorded", "yellow", recorded.Outcome!);
        // Its clients write until then, and go on trying.
        var fenced = await UntilStepAsync("fence", cancellation);
        _output.WriteEvent("fenced", "yellow", fenced.Outcome!);
        var lostClients = _clients[^1];
        _clients.Remove(lostClients);
        await lostClients.DisposeAsync();
        var complete = await UntilStepAsync("complete-branch", cancellation);
        _output.WriteDetail(
            $"Its clients had written {HumanReadable.Count(lostClients.Rows, "row")}. {complete.Outcome}"
        );

        await RejoinAsync(cancellation);
        await UntilRunAsync(run => run.State is RepairRunState.Verified, "a verified repair", cancellation);
        var healed = await UntilAsync(s => s.Assessment.Headline.Code is VerdictCode.Healthy, "healthy", cancellation);
        _output.WriteEvent(
            "healthy",
            "green",
            $"{healed.Assessment.Headline.Summary} The repair took {HumanReadable.Elapsed(healed.At - detected.At)} from the detection."
        );
        await UntilAsync(s => s.Incidents.Count == 0, "resolved", cancellation);
        _output.WriteEvent("resolved", "green", "The incident is resolved.");
    }

    /// <summary>Approves the current plan, or the next one if it has changed in the meantime.</summary>
    async Task<RepairRun> ApproveAsync(CancellationToken cancellation)
    {
        RepairRun? run = null;
        RepairStatus? status = null;
        await PollAsync(
            async () =>
            {
                status = await _host.Repairs.GetStatusAsync(_lab.Name, keep: null, cancellation);
                if (status?.Hash is { } hash)
                {
                    var approval = new PlanApproval(_lab.Name, hash, null, "demonstration", Operator);
                    var result = await _host.Repairs.ApproveAsync(approval, cancellation);
                    run = (result as OperationResult<RepairRun>.Succeeded)?.Value;
                }
                return run is not null;
            },
            () => $"expected 'an approved plan', last state: {status?.Objection ?? "no plan"}",
            cancellation
        );
        return run!;
    }

    async Task RejoinAsync(CancellationToken cancellation)
    {
        if (RejoinObstacle is { } obstacle)
        {
            _output.WriteEvent("rejoin", "yellow", $"{obstacle}, so the lab itself makes {Name(Promoted)} a standby.");
            await _lab.RejoinAsync(Promoted, Primary, cancellation);
            return;
        }
        await UntilStepAsync("rejoin", cancellation);
        _output.WriteEvent(
            "rejoined",
            "green",
            $"The plan has run 'primacy rejoin': {Name(Promoted)} is a standby of {Name(Primary)}, and its old data is kept."
        );
    }

    async Task<RepairRunStep> UntilStepAsync(string slug, CancellationToken cancellation)
    {
        var run = await UntilRunAsync(
            run => run.Steps.Any(step => step.Slug == slug && step.State is RepairStepState.Done),
            slug,
            cancellation
        );
        return run.Steps.Last(step => step.Slug == slug);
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

    static WatchOptions Watch(LabCluster lab, string[] rejoinCommand) =>
        new()
        {
            Clusters =
            [
                new ClusterOptions
                {
                    Name = lab.Name,
                    Repair = RepairMode.Propose,
                    RepairOptions = new() { RejoinCommand = [.. rejoinCommand] },
                    Instances = lab
                        .Instances.Select(instance => LabInstanceOptions.For(lab, instance))
                        .ToEquatableArray(),
                },
            ],
            Webhooks = Array.Empty<WebhookOptions>(),
            // The default port may be in use by a production service.
            Listen = new IPEndPoint(IPAddress.Loopback, 0),
            // Inside the lab's directory, so that it is removed with the lab.
            StateDirectory = Path.Combine(lab.Directory, "watcher"),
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
