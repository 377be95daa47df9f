using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Export.Writing;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Fetching;

/// <summary>
/// Copies the transactions that a hook has exported beside its WAL. They were read by queries before the rewind, so
/// they depend neither on the WAL before the fork nor on what has become of the primary's tables.
/// </summary>
/// <param name="place">The directory of the export on the member.</param>
internal sealed partial class RowDownload(MemberFiles files, string place, ExportSummary summary)
{
    /// <summary>The name of the member in the export of a rescue.</summary>
    const string Side = CopyCatalog.UnnamedSide;

    /// <summary>The summary is read into memory. Without it, the rows are decoded from the WAL.</summary>
    const int SummaryBytesMax = 16 << 20;

    SavedSide Saved => summary.Sides[0];

    public SavedCopy Copy => summary.ToCopies(place, []).First();

    /// <summary>The name of the rescue's directory.</summary>
    public string Name => Path.GetFileName(Path.GetDirectoryName(place))!;

    /// <summary>Returns null unless there is a finished export with commits after the fork of a loss.</summary>
    /// <param name="wal">The directory of WAL beside it, which need not exist.</param>
    public static async Task<RowDownload?> OpenAsync(MemberFiles files, string wal, Loss loss)
    {
        var place = $"{Path.GetDirectoryName(wal)}/rows";
        using var content = new MemoryStream();
        while (await files.ReadAsync($"{place}/{ExportSummary.FileName}", (ulong)content.Length) is [_, ..] piece)
        {
            if (content.Length + piece.Length > SummaryBytesMax)
                return null;
            await content.WriteAsync(piece);
        }
        return
            ExportSummary.Parse(content.ToArray()) is { Sides: [{ Instance: Side, Commits: > 0 } side] } summary
            && Lsn.Parse(side.Fork) == loss.Fork
            ? new(files, place, summary)
            : null;
    }

    /// <summary>Stores it as an export of the former primary, completely or not at all.</summary>
    /// <param name="end">The end of the branch, if known. The rescue has written more WAL, without commits.</param>
    /// <exception cref="BranchStorageException">It does not fit, or cannot be read.</exception>
    public async Task SaveAsync(Loss loss, Lsn? end, SplitStore store, string directory, bool inPods)
    {
        var partial = directory + WalSegmentWriter.PartialSuffix;
        try
        {
            PrivateDirectory.Create(partial);
            string[] lists = [ExportDirectory.GapsFile, ExportDirectory.UnappliedFile];
            // The member chooses these names. It would log an error for a path below one of the files.
            var names = (await files.ListAsync(place)).Keys.Except([ExportSummary.FileName, .. lists]);
            var fileNames = TransactionFile.NamesOf(Side).Zip(TransactionFile.NamesOf(loss.Instance.Name));
            foreach (var database in names.Where(name => DatabaseName().IsMatch(name)))
            foreach (var (source, name) in fileNames)
                await SaveFileAsync($"{database}/{source}", $"{database}/{name}");
            // To a function that does not know the name of a file, that file looks as if it did not exist.
            if (Saved.Period is not null && !CopyCatalog.ListTransactionFiles(partial, loss.Instance.Name).Any())
                throw new BranchStorageException(
                    $"The transactions in {place} cannot be read by the functions of an earlier release. To renew "
                        + $"them, {PlatformAdvice.Grant(inPods)}."
                );
            foreach (var list in lists)
                await SaveFileAsync(list, list);
            Lsn?[] ends = [end, Saved.To is { } read ? Lsn.Parse(read) : null];
            var side = Saved with
            {
                Instance = loss.Instance.Name,
                Timeline = loss.Timeline?.Value,
                To = ends.Min()?.ToString(),
            };
            DurableFile.SyncTree(partial);
            (summary with { Sides = [side], Merged = false }).WithApplicable(partial).Write(partial);
            Directory.Move(partial, directory);
            DurableFile.SyncDirectory($"{directory}/..");
        }
        finally
        {
            SplitStore.TryDelete(partial);
        }

        async Task SaveFileAsync(string source, string name)
        {
            if (await files.ReadAsync($"{place}/{source}", 0) is [])
                return;
            var path = Path.Combine(partial, name);
            PrivateDirectory.Create(Path.GetDirectoryName(path)!);
            await using var file = PrivateFile.Create(path);
            while (await files.ReadAsync($"{place}/{source}", (ulong)file.Position) is [_, ..] piece)
            {
                store.EnsureSpace(SplitStore.ClusterOf(directory), MemberFiles.PieceBytes);
                await file.WriteAsync(piece);
            }
        }
    }

    [GeneratedRegex($@"\A{WalFunctions.DatabaseName}\z")]
    private static partial Regex DatabaseName();
}
