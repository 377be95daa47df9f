using System.CommandLine;
using Primacy.Analysis;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy prune</c> frees space in the state directory of the service.</summary>
internal static class PruneCommand
{
    static readonly Argument<string?> Cluster = new("CLUSTER")
    {
        Description = "The name of a cluster, which may have been removed. Default: all.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    static readonly Option<bool> Force = new("--force")
    {
        Description = "Also delete unmerged data of CLUSTER, which may be the only copy. That of open losses stays.",
    };

    static readonly Option<bool> DryRun = new("--dry-run") { Description = "List the data, and delete nothing." };

    const string Examples = """
        primacy prune
            Delete merged rows, and WAL that is not the only copy.
        primacy prune orders --force
            Also delete the data of dismissed losses and of earlier releases.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("prune", "Delete saved WAL and rows that are no longer needed.", Examples)
        {
            Arguments = { Cluster },
            Options = { Force, DryRun, ServiceConnection.Options, SharedOptions.Output },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        var body = new PruneBody(call.GetValue(Cluster), call.GetValue(Force), call.GetValue(DryRun));
        return await call.Api.ShowAsync(
            ServiceRequest.Send(HttpMethod.Post, "/api/v1/prune", body, ApiJson.Compact.PruneBody),
            ApiJson.Readable.PruneReport,
            (screen, report) =>
            {
                if (report.Entries.Count > 0)
                    screen.Table(["DIRECTORY", "SIZE", "FREED", "STATE"], report.Entries.Select(Row));
                foreach (var line in Summarize(report))
                    screen.Line(line);
            }
        );
    }

    static IEnumerable<string> Summarize(PruneReport report)
    {
        var (all, freed) = (report.Entries.Sum(one => one.Bytes), report.Entries.Sum(one => one.FreedBytes));
        yield return all == 0
            ? "No data is saved."
            : $"{(report.DryRun ? "Would free" : "Freed")} {Size(freed)} of {Size(all)}.";
        if (report.Entries.Any(one => one.State is "open-loss"))
            yield return "The data of an open loss stays until 'primacy recover' or 'primacy dismiss' closes the loss.";
        if (report.Entries.Any(one => one.State is "unmerged" or "spare" && one.FreedBytes < one.Bytes))
            yield return "Unmerged data may be the only copy. To delete it: primacy prune CLUSTER --force";
    }

    static string[] Row(PrunedEntry entry) => [entry.Path, Size(entry.Bytes), Size(entry.FreedBytes), entry.State];

    static string Size(long bytes) => HumanReadable.Bytes((ulong)bytes);
}
