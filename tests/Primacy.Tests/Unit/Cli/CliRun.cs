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
    static readonly AsyncLocal<ClusterSnapshot[]> Snapshots = new();

    /// <summary>The only file that the fake environment has; null if it has none.</summary>
    public static AsyncLocal<string?> VisibleFile { get; } = new();

    // Commands share static options, which keep a list of all their commands. So each further command line takes
    // longer to create, and is never freed.
    static readonly RootCommand LabRoot = LabCommand.CreateRoot();
    static readonly RootCommand Root = CommandLine.Create(
        new CliServices
        {
            Environment = TestEnvironment.Nothing with { FileExists = path => path == VisibleFile.Value },
            Time = TimeProvider.System,
            Watch = (source, _) => Task.FromResult(source.Load() is LoadedConfiguration.Valid ? 0 : 1),
            Check = (cluster, _, _) => Task.FromResult(Snapshots.Value!.Single(one => one.Cluster == cluster.Name)),
        }
    );

    /// <summary>
    /// Runs a command in this process, with a fake environment and the given snapshots as results of probes.
    /// </summary>
    internal static async Task<CliRun> Of(IEnumerable<string> arguments, params ClusterSnapshot[] snapshots)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        Snapshots.Value = snapshots;
        var exit = await CommandLine.RunAsync(RootFor([.. arguments]), [.. arguments], output, error);
        return new CliRun(exit, output.ToString(), error.ToString());
    }

    /// <summary>Returns the command line of the program that runs a command: primacy or primacy-lab.</summary>
    internal static RootCommand RootFor(string[] arguments) => LabProgram.Handles(arguments) ? LabRoot : Root;

    internal static Task<CliRun> Of(string arguments) =>
        Of(arguments.Split(' ', StringSplitOptions.RemoveEmptyEntries));
}
