using System.CommandLine;
using Primacy.Cli;
using Primacy.Configuration;
using Primacy.Lab.Cli;
using Primacy.Monitoring;
using Primacy.Tests.Configuration;

namespace Primacy.Tests.Cli;

/// <summary>The output and the exit code of a command.</summary>
sealed record CliRun(int Exit, string Out, string Error)
{
    /// <summary>
    /// Runs a command in this process, with a fake environment and the given snapshots as results of probes.
    /// </summary>
    internal static async Task<CliRun> Of(IEnumerable<string> arguments, params ClusterSnapshot[] snapshots)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        var services = new CliServices
        {
            Environment = TestEnvironment.Nothing,
            Time = TimeProvider.System,
            Watch = (source, _) => Task.FromResult(source.Load() is LoadedConfiguration.Valid ? 0 : 1),
            Check = (cluster, _, _) => Task.FromResult(snapshots.Single(snapshot => snapshot.Cluster == cluster.Name)),
        };
        var exit = await CommandLine.RunAsync(RootFor([.. arguments], services), [.. arguments], output, error);
        return new CliRun(exit, output.ToString(), error.ToString());
    }

    /// <summary>Returns the command line of the program that runs a command: primacy or primacy-lab.</summary>
    internal static RootCommand RootFor(string[] arguments, CliServices services) =>
        LabProgram.Handles(arguments) ? LabCommand.CreateRoot() : CommandLine.Create(services);

    internal static Task<CliRun> Of(string arguments) =>
        Of(arguments.Split(' ', StringSplitOptions.RemoveEmptyEntries));
}
