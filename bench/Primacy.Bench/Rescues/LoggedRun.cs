using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rescues;

/// <summary>Runs one round of a benchmark, and saves its logs whether or not it finishes.</summary>
internal static class LoggedRun
{
    /// <summary>Returns true if the round has finished and met its goals.</summary>
    public static async Task<bool> RunAsync(
        string name,
        Timeline timeline,
        StackHosts hosts,
        string output,
        Func<Task<bool>> run
    )
    {
        var (origin, isMet) = (Timeline.Now, false);
        try
        {
            isMet = await run();
        }
        catch (Exception fault)
        {
            Console.WriteLine($"{name} did not finish: {fault.Message}");
        }
        new RunResult { Timeline = timeline.Format(origin, []), Logs = hosts.Logs() }.Save(Path.Combine(output, name));
        return isMet;
    }
}
