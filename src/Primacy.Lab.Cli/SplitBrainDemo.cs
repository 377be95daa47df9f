using Primacy.Analysis;
using Primacy.Web.Api;
using static Primacy.Lab.Cli.Demo;

namespace Primacy.Lab.Cli;

/// <summary>A former primary returns with its clients, and Primacy repairs the split by itself.</summary>
internal sealed class SplitBrainDemo(Demo demo)
{
    DemoOutput Output => demo.Output;

    public async Task RunAsync()
    {
        var stale = await BeginAsync();
        await demo.CrashAsync();
        await demo.PromoteAsync();
        await demo.UntilCommittedAsync(demo.StartClients(Promoted, count: 3));
        await demo.UntilFailedOverAsync();
        Output.WriteDetail($"Other clients write there, while the first ones keep trying to reach {Name(Primary)}.");
        var detected = await ReturnAsync();
        await UntilSavedAsync();
        var lost = await CountLostAsync(stale);
        if (lost > 0)
            Output.WriteEvent("saved", "green", $"Primacy has saved the {Orders(lost)}.");
        await RejoinAsync();
        var healed = await demo.UntilVerdictAsync(VerdictCode.Healthy);
        Output.WriteEvent(
            "healthy",
            "green",
            $"{healed.Summary} The repair took {HumanReadable.Elapsed(healed.At - detected.At)} from the detection."
        );
        // The fence may have been faster than the clients.
        if (lost == 0)
            return;
        // The alert also counts commits that the fence kept from being acknowledged, so its number may be higher.
        await demo.UntilAlertAsync();
        Output.WriteEvent("ALERT", "red", "Primacy keeps an alert open until the missing orders are back.");
        await RecoverAsync(stale, lost);
    }

    /// <summary>Starts the former primary, waits for its fence, and returns the first report of the split.</summary>
    async Task<ClusterReport> ReturnAsync()
    {
        Output.WriteEvent("return", "yellow", $"{Name(Primary)} is started again, as a primary.");
        var starting = demo.Lab.StartAsync(Primary, demo.Cancellation);
        var detected = await demo.UntilVerdictAsync(VerdictCode.MultiplePrimaries);
        Output.WriteEvent("DETECTED", "red", $"{string.Join(" and ", detected.Primaries)} are both primaries.");
        var fenced = await demo.UntilAsync(
            demo.Service.GetClusterAsync,
            report => report.Instances.Any(one => one.Name == Name(Primary) && one.Fenced == true),
            "a fence"
        );
        await starting;
        Output.WriteEvent(
            "FENCED",
            "green",
            $"Primacy has fenced {Name(Primary)} automatically, {(fenced.At - detected.At).TotalMilliseconds:0} ms after the detection."
        );
        if (fenced.Keep is { } keep)
            Output.WriteDetail($"It keeps {keep}: {fenced.KeepReason}.");
        return detected;
    }

    /// <summary>Returns the clients of the first primary, when they commit and the cluster is healthy.</summary>
    async Task<LabClients> BeginAsync()
    {
        var clients = demo.StartClients(Primary, count: 2);
        var healthy = await demo.UntilVerdictAsync(VerdictCode.Healthy);
        await demo.UntilCommittedAsync(clients);
        Output.WriteEvent("healthy", "green", $"{healthy.Summary} Two clients place orders there.");
        return clients;
    }

    /// <summary>Stops the clients, and returns how many of their orders the new primary lacks.</summary>
    async Task<int> CountLostAsync(LabClients clients)
    {
        await clients.StopAsync();
        var lost = await clients.CountMissingAsync(demo.Lab, Promoted, demo.Cancellation);
        Output.WriteEvent(
            "lost",
            "red",
            $"{Name(Promoted)} lacks {Orders(lost)} that {Name(Primary)} has acknowledged to its clients."
        );
        return lost;
    }

    /// <summary>Runs <c>primacy recover</c>, and asks the kept primary for the clients' orders.</summary>
    async Task RecoverAsync(LabClients clients, int lost)
    {
        const string Answers = "new-ids.txt";
        var file = Path.Combine(demo.Lab.Directory, Answers);
        await File.WriteAllTextAsync(file, "sequence orders.id default\n", demo.Cancellation);
        string[] command = ["recover", demo.Lab.Name, "--yes", "--decisions", Answers];
        Output.WriteEvent("recover", "blue", $"The operator runs: primacy {string.Join(' ', command)}");
        Output.WriteDetail("Both primaries have given out the same IDs, so that file allows new ones.");
        var result = await demo.Service.RunCommandAsync(demo.Lab, command, demo.Cancellation);
        if (await clients.CountMissingAsync(demo.Lab, Promoted, demo.Cancellation) is > 0 and var missing)
            throw new LabException(
                $"the demonstration failed: {Name(Promoted)} still lacks {Orders(missing)}\n"
                    + $"{result.StandardOutput}{result.StandardError}"
            );
        Output.WriteEvent("MERGED", "green", $"{Name(Promoted)} has the {Orders(lost)} back. None is missing.");
        await demo.UntilResolvedAsync();
    }

    /// <summary>Waits until the service has exported the rows of the fenced primary.</summary>
    async Task UntilSavedAsync()
    {
        if (demo.RejoinObstacle is null)
            await UntilRunAsync(
                run => run.Steps.Any(one => one is { Kind: "count-rows", State: "done" }),
                "saved rows"
            );
        else
            // Automation cannot rejoin the server here, so it declines once the rows are saved.
            await demo.UntilAsync(
                demo.Service.GetPlanAsync,
                plan => plan.Automation?.State == "declined",
                "saved rows"
            );
    }

    async Task<RunReport> UntilRunAsync(Func<RunReport, bool> isReached, string expected)
    {
        var run = await demo.UntilAsync(
            demo.Service.GetRunAsync,
            run => isReached(run) || run.Outcome is not null,
            expected
        );
        return isReached(run) ? run : throw new TimeoutException($"the demonstration failed: {run.Outcome}");
    }

    async Task RejoinAsync()
    {
        if (demo.RejoinObstacle is { } obstacle)
        {
            Output.WriteEvent("rejoin", "yellow", $"{obstacle}, so the lab itself makes {Name(Primary)} a standby.");
            await demo.Lab.RejoinAsync(Primary, Promoted, demo.Cancellation);
            return;
        }
        await UntilRunAsync(run => run.State == "verified", "a verified repair");
        Output.WriteEvent(
            "rejoined",
            "green",
            $"Primacy has run 'primacy rejoin': {Name(Primary)} is a standby of {Name(Promoted)}."
        );
    }
}
