using Primacy.Analysis;
using Primacy.Archive;
using Primacy.Merge;
using Primacy.Web.Api;

namespace Primacy.Cli.Recover;

/// <summary>Selects a loss that is only listed: the one of --loss, or else the last that was merged.</summary>
internal sealed class LossSelection(CommandCall call, RecoveryService service)
{
    const int LossesShown = 5;

    public async Task<LossReport> FindAsync(string key)
    {
        // The loss of a fenced primary gets its count with this request.
        await service.ListLossesAsync();
        var all = await service.ListAllLossesAsync();
        if (all.FirstOrDefault(one => one.Key == key) is { } named)
            return named;
        Write($"The losses of {service.Cluster}:", ListBranches(all));
        throw new RecoveryException($"--loss: {service.Cluster} has no loss '{key}'");
    }

    /// <summary>Returns null if no loss was merged.</summary>
    public async Task<LossReport?> FindLastMergedAsync()
    {
        var branches = ListBranches(await service.ListAllLossesAsync());
        var last = Array.Find(branches, one => one.Merges.Count > 0);
        Write("To list another loss, add:", Array.FindAll(branches, one => one != last));
        return last;
    }

    /// <summary>Names the other losses within a day of the listed ones, which a reader may expect there.</summary>
    public async Task<List<string>> DescribeNeighboursAsync(RecoveryReport report)
    {
        var all = await service.ListAllLossesAsync();
        var listed = all.Where(loss => report.Copies.Any(copy => copy.Loss == loss.Key)).ToArray();
        return
        [
            .. from other in ListBranches(all)
            where listed.All(loss => (loss.From, loss.Fork) != (other.From, other.Fork))
            where listed.Any(loss => (loss.Since - other.Since).Duration() < TimeSpan.FromDays(1))
            select $"This report lacks the loss at {HumanReadable.Utc(other.Since)}. "
                + $"Your administrator gets its report with --loss {other.Key}",
        ];
    }

    /// <summary>Gives the result of a dry run the meaning that it has for a closed loss.</summary>
    public static CopyReport Settle(CopyReport copy, LossReport loss)
    {
        if (loss is { Merged: false, Dismissal: { } dismissal })
            copy = copy with { Databases = [.. copy.Databases.Select(one => Dismiss(one, dismissal))] };
        return copy with
        {
            IsSettled =
                (loss.Merged || loss.Dismissal is not null)
                && copy.Error is null
                && copy.Databases.All(one => one is { Applied: 0, Held: 0, Error: null }),
        };
    }

    /// <summary>No merge follows a dismissal, so all that is still missing is left out.</summary>
    static MergeResult Dismiss(MergeResult result, string dismissal)
    {
        HashSet<long> missing =
        [
            .. result.Transactions.Where(one => one.Fate is Fates.Ready or Fates.Waiting).Select(one => one.Id),
        ];
        return result with
        {
            Applied = 0,
            Held = 0,
            Skipped = result.Total - result.Earlier,
            Cases = [],
            Questions = [],
            Transactions =
            [
                .. result.Transactions.Select(one =>
                    missing.Contains(one.Id) ? one with { Fate = Fates.Skipped, DecidedBy = dismissal } : one
                ),
            ],
            LostRows =
            [
                .. result.LostRows.Select(row => missing.Contains(row.Transaction) ? row with { Keys = [] } : row),
            ],
        };
    }

    /// <summary>An undo, or a warning about later commits, gives one branch a further incident.</summary>
    static LossReport[] ListBranches(IEnumerable<LossReport> all) =>
        [
            .. all.Where(one => one.Commits > 0 || one.Merges.Count > 0)
                .GroupBy(
                    one => (one.From, one.Fork),
                    (_, incidents) => incidents.First() with { Since = incidents.Last().Since }
                )
                .OrderByDescending(one => one.Since),
        ];

    void Write(string title, LossReport[] losses) =>
        new ConsoleOutput(call.Error).Commands(
            title,
            [
                .. losses
                    .Take(LossesShown)
                    .Select(one =>
                        $"--loss {ConsoleOutput.ShellQuoted(one.Key)}  # of {one.From}, at {HumanReadable.Utc(one.Since)}"
                    ),
            ]
        );
}
