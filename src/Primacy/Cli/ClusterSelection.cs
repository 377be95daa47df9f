using System.CommandLine;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>The clusters of a running service: all of them, or the one that the command line names.</summary>
internal static class ClusterSelection
{
    public static Argument<string?> Cluster { get; } =
        new("CLUSTER")
        {
            Description = "Show only this cluster. Default: all.",
            Arity = ArgumentArity.ZeroOrOne,
            Validators = { SharedOptions.RejectOptions },
        };

    /// <summary>Returns true for a name that a shell takes literally.</summary>
    public static bool IsPlainName(string word) =>
        word.Length > 0 && word.All(letter => char.IsLetterOrDigit(letter) || letter is '.' or '-' or '_');

    /// <summary>Prints the selected clusters, and returns the exit code. The JSON is always an array.</summary>
    public static async Task<int> ShowAsync(CommandCall call, Action<ConsoleOutput, IReadOnlyList<ClusterReport>> write)
    {
        if (await ReadAsync(call, call.GetValue(Cluster), call.Error) is not { } clusters)
            return ExitCodes.Failed;
        call.Show(clusters, ApiJson.Readable.IReadOnlyListClusterReport, write);
        return ExitCodes.Success;
    }

    /// <summary>Returns the cluster with this name, or all without a name; null after printing an error.</summary>
    public static async Task<IReadOnlyList<ClusterReport>?> ReadAsync(CommandCall call, string? name, TextWriter error)
    {
        var request = ServiceRequest.Get("/api/v1/clusters") with { Errors = error };
        var clusters = await call.Api.RequestAsync(request, ApiJson.Compact.IReadOnlyListClusterReport);
        if (clusters is null || name is null)
            return clusters;
        if (clusters.FirstOrDefault(one => one.Cluster == name) is { } selected)
            return [selected];
        var subcommands = call.Arguments.CommandResult.Command.Subcommands.Select(one => one.Name);
        var hint = Spelling.Suggest(name, clusters.Select(one => one.Cluster).Concat(subcommands));
        var message = $"unknown cluster '{name}'.{hint} 'primacy status' lists the clusters.";
        error.WriteLine($"primacy: {ConsoleOutput.Sanitize(message)}");
        return null;
    }
}
