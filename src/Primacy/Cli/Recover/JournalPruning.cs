using System.Text.Json;
using Primacy.Analysis;
using Primacy.Merge;
using Primacy.Postgres;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>Removes the rows that old merges of closed losses have saved for an undo.</summary>
internal sealed class JournalPruning(CommandCall call, RecoveryDialog dialog, MergeRunner runner)
{
    /// <param name="losses">The open losses; null if no service is used.</param>
    public async Task<int> RunAsync(TimeSpan age, IReadOnlyList<LossReport>? losses)
    {
        var forks = losses?.Where(loss => !loss.Merged).Select(loss => loss.Fork).OfType<string>().ToArray();
        var databases = call.GetValue(RecoverOptions.Database) is { } only ? [only] : await runner.ListDatabasesAsync();
        var (screen, hasFailed) = (RecoverOptions.ScreenOf(call), false);
        var old = await PruneAsync(databases, isDryRun: true);
        screen.Section(
            "The rows in the undo logs of these merges can be deleted:",
            [.. old.Select(one => $"{one.Database}: {HumanReadable.Utc(one.MergedAt)}")]
        );
        var isDryRun = call.GetValue(RecoverOptions.DryRun);
        if (old is [])
            screen.Line("No merge of a closed loss is that old.");
        else if (!isDryRun)
        {
            if (!await dialog.ConfirmAsync("Delete them? These merges can then no longer be undone."))
                return ExitCodes.Failed;
            old = await PruneAsync(old.Select(one => one.Database).Distinct(), isDryRun: false);
            screen.Line($"Deleted the rows in the undo logs of {HumanReadable.Count(old.Count, "merge")}.");
        }
        if (call.IsJson)
            call.Output.WriteLine(
                JsonSerializer.Serialize(
                    new(isDryRun, old),
                    new RecoveryJson(new(ApiJson.Readable.Options)).PrunedJournals
                )
            );
        return hasFailed ? ExitCodes.Failed : ExitCodes.Success;

        async Task<List<PrunedJournal>> PruneAsync(IEnumerable<string> names, bool isDryRun)
        {
            List<PrunedJournal> pruned = [];
            foreach (var name in names)
            {
                try
                {
                    var times = await runner.PruneAsync(name, age, forks, isDryRun);
                    pruned.AddRange(times.Select(at => new PrunedJournal(name, at)));
                }
                catch (ServerErrorException error)
                {
                    hasFailed = true;
                    dialog.ReportError($"database {name}: {MergeSession.Describe(error)}");
                }
            }
            return pruned;
        }
    }
}

/// <summary>The output of <c>primacy recover --prune</c>.</summary>
internal sealed record PrunedJournals(bool DryRun, IReadOnlyList<PrunedJournal> Merges);

internal sealed record PrunedJournal(string Database, DateTimeOffset MergedAt);
