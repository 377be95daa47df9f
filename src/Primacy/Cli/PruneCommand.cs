using System.CommandLine;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy prune</c> frees space in the state directory of the service, or on a member.</summary>
internal static class PruneCommand
{
    static readonly Argument<string?> Cluster = new("CLUSTER")
    {
        Description = "The name of a cluster, which may have been removed. Default: all.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    static readonly Option<bool> Force = new("--force")
    {
        Description =
            "Also delete unmerged data of CLUSTER, which may be the only copy. "
            + "That of open losses stays, except with -D and no CLUSTER.",
    };

    static readonly Option<string?> OlderThan = new("--older-than")
    {
        Description = "Keep the data that is younger than this, such as 30d.",
        HelpName = "AGE",
    };

    static readonly Option<string?> Data = new("--data-directory", "-D")
    {
        Description = "Delete what the hook has saved for this member, instead of the service's data.",
        HelpName = "DIR",
    };

    static readonly Option<bool> DryRun = new("--dry-run") { Description = "List the data, and delete nothing." };

    const string Examples = """
        primacy prune
            Delete merged rows, and WAL that is not the only copy.
        primacy prune orders --force
            Also delete unmerged data, such as that of dismissed losses.
        primacy prune -D /var/lib/postgresql/17/main --older-than 30d
            On a member, as its owner: delete old WAL whose rows the hook has exported.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("prune", "Delete saved copies that are no longer needed.", Examples)
        {
            Arguments = { Cluster },
            Options = { Force, OlderThan, Data, DryRun, ServiceConnection.Options, SharedOptions.Output },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        var text = call.GetValue(OlderThan) ?? (call.GetValue(Data) is null ? "0" : $"{MemberPruning.FetchDays}d");
        if (DurationSyntax.Parse(text) is not { } age)
            return call.Fail(ConsoleOutput.Sanitize($"--older-than requires an age such as 30d, got '{text}'"));
        var body = new PruneBody(
            call.GetValue(Cluster),
            call.GetValue(Force),
            call.GetValue(DryRun),
            (long)age.TotalSeconds
        );
        if (call.GetValue(Data) is not { } data)
            return await call.Api.ShowAsync(
                ServiceRequest.Send(HttpMethod.Post, "/api/v1/prune", body, ApiJson.Compact.PruneBody),
                ApiJson.Readable.PruneReport,
                Write
            );
        if (await MemberPruning.RunAsync(call, data, body) is not { } report)
            return ExitCodes.Failed;
        call.Show(report, ApiJson.Readable.PruneReport, Write);
        if (!call.IsJson && report.Entries.Any(one => one.State is PrunedEntry.Recent))
            call.Screen.Paragraph(
                "If no loss is open, --force --older-than 0 also deletes the recent copies. "
                    + "Without the name of a cluster, that asks for your confirmation instead of asking the service."
            );
        return ExitCodes.Success;
    }

    static void Write(ConsoleOutput screen, PruneReport report)
    {
        if (report.Entries.Count > 0)
            screen.Table(["DIRECTORY", "SIZE", "FREED", "STATE"], report.Entries.Select(Row));
        foreach (var line in Summarize(report))
            screen.Line(line);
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
            yield return "Unmerged data may be the only copy, also of transactions that a merge has skipped. "
                + "To delete it, name the cluster and add --force.";
    }

    static string[] Row(PrunedEntry entry) => [entry.Path, Size(entry.Bytes), Size(entry.FreedBytes), entry.State];

    static string Size(long bytes) => HumanReadable.Bytes((ulong)bytes);
}
