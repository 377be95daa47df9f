using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rollout;

/// <summary>Runs the steps of <see cref="RolloutStory"/> until one fails, and saves the logs.</summary>
internal static class RolloutBench
{
    public static async Task<int> RunAsync(string[] arguments)
    {
        var (count, skipped, system, package, output) = BenchSettings.Read(
            arguments,
            settings =>
                (
                    settings.Number("--clusters", 3, least: 3),
                    settings.Text("--without", "").Split(','),
                    settings.Text("--system", ""),
                    settings.Text("--package", ""),
                    settings.Text("--output", "artifacts/rollout")
                )
        );
        BenchSettings.PrintLimit($"one event has at most {RolloutStory.PagesMax} critical notifications");
        BenchSettings.PrintLimit($"a second primary commits for at most {RolloutStory.SplitSecondsMax} s");
        Directory.CreateDirectory(output);
        var (timeline, origin) = (new Timeline(), Timeline.Now);
        var further = Enumerable
            .Range(4, count - 3)
            .Select(number => new FleetCluster($"team{number}", number % 3 == 0 ? PeerKind.Repmgr : PeerKind.Patroni));
        var fleet = new Fleet([.. RolloutStory.Clusters, .. further], timeline);
        await using var story = new RolloutStory(fleet, new Playbook(fleet, output), timeline);
        try
        {
            foreach (var (name, run) in story.ListSteps(system, package).ExceptBy(skipped, step => step.Name))
            {
                var start = Timeline.Now;
                timeline.Add("STEP", name);
                await run();
                Console.WriteLine($"{name} took {Timeline.Now - start:0} s");
            }
            Console.WriteLine(
                $"The roll-out to {count} clusters passed after {Timeline.Now - origin:0} s, with {story.Commits} "
                    + $"commits and {Playbook.VariableLines} lines of variables."
            );
            return 0;
        }
        catch (Exception fault)
        {
            Console.WriteLine($"The roll-out FAILED, and its logs are in {output}: {fault}");
            return 1;
        }
        finally
        {
            await File.WriteAllTextAsync(Path.Combine(output, "timeline.log"), timeline.Format(origin, []));
            await fleet.SaveLogsAsync(output);
        }
    }
}
