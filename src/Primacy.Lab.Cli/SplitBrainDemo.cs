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
        var stale = await demo.BeginAsync();
        await demo.FailOverAsync();
        var detected = await ReturnAsync();
        await demo.UntilSavedAsync();
        var lost = await demo.CountLostAsync(stale);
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
        await demo.RecoverAsync(stale, lost);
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
            $"Primacy has fenced {Name(Primary)} by itself, {(fenced.At - detected.At).TotalMilliseconds:0} ms after the detection."
        );
        if (fenced.Keep is { } keep)
            Output.WriteDetail($"It keeps {keep}: {fenced.KeepReason}.");
        return detected;
    }

    async Task RejoinAsync()
    {
        if (demo.RejoinObstacle is { } obstacle)
        {
            Output.WriteEvent("rejoin", "yellow", $"{obstacle}, so the lab itself makes {Name(Primary)} a standby.");
            await demo.Lab.RejoinAsync(Primary, Promoted, demo.Cancellation);
            return;
        }
        await demo.UntilRunAsync(run => run.State == "verified", "a verified repair");
        Output.WriteEvent(
            "rejoined",
            "green",
            $"Primacy has run 'primacy rejoin': {Name(Primary)} is a standby of {Name(Promoted)}."
        );
    }
}
