using System.Collections.Concurrent;
using System.Globalization;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Copies;

/// <summary>Lists the copies in any directory, for the ledger, downloads, the budget and merges.</summary>
internal sealed class CopyCatalog(SplitStore store, IServerLookup lookup, LossRegistry losses, SnapshotFeed feed)
{
    /// <summary>The file in a directory of a download that states why it is not the one to merge.</summary>
    public const string StaleFile = "stale.txt";

    /// <summary>The name of the side in an export that does not know its member, such as that of a rescue.</summary>
    public const string UnnamedSide = "loser";

    /// <summary>Keeps an older listing from replacing a newer one in the ledger.</summary>
    readonly Lock _gate = new();

    /// <summary>The reason why the last attempt to decode a recording has failed, by its directory.</summary>
    public ConcurrentDictionary<string, string> Obstacles { get; } = new();

    /// <summary>Gives the ledger of a cluster its copies, and marks the exports that are merged.</summary>
    /// <exception cref="IOException">The state directory cannot be read.</exception>
    public IReadOnlyList<SavedCopy> Synchronize(string cluster)
    {
        lock (_gate)
        {
            var copies = List(cluster);
            if (feed.Newest.GetValueOrDefault(cluster) is not { } snapshot)
                return copies;
            var known = losses.LedgerOf(cluster).Losses;
            var identified = copies.ConvertAll(copy => known.Any(copy.IsOf) ? copy : WithSystem(copy));
            var ledger = losses.Change(cluster, one => one.WithCopies(identified, snapshot.View, snapshot.Branches));
            foreach (var sides in copies.Where(one => one.Kind is CopyKind.Export).GroupBy(one => one.Path))
            {
                var isMerged =
                    CopyPolicy.IsMerged(sides, ledger.Losses) && !CopyPolicy.HasSkipped(sides, ledger.Losses);
                if (isMerged != sides.First().IsMerged && ExportSummary.Read(sides.Key) is { } summary)
                    TryWrite(summary with { Merged = isMerged }, sides.Key);
            }
            return copies;
        }
    }

    public List<SavedCopy> List(string cluster) =>
        [.. store.FindEntries(cluster).SelectMany(entry => Read(cluster, entry.Path))];

    /// <summary>Returns the copies in a directory, without the bookkeeping of their cluster.</summary>
    public IEnumerable<SavedCopy> Read(string cluster, string entry) =>
        from copy in ReadEntry(entry, lookup.FindCluster(cluster)?.Bookkeeping ?? [])
        select Obstacles.GetValueOrDefault(copy.Path) is { } obstacle
            ? copy with
            {
                Gaps = [new(GapKind.NoScript, copy.Instance.Name, obstacle)],
            }
            : copy;

    /// <summary>
    /// Returns the copies in a directory: a recording and what was decoded from it, the sides of an export, or those of
    /// each pair of three primaries.
    /// </summary>
    public static List<SavedCopy> ReadEntry(string entry, EquatableArray<TablePattern> bookkeeping = default)
    {
        var parts = SplitStore
            .List(entry)
            .Where(part => Path.GetExtension(part) != WalSegmentWriter.PartialSuffix && ExportSummary.Exists(part));
        var exports = parts
            .DefaultIfEmpty(entry)
            .SelectMany(part => ExportSummary.Read(part)?.ToCopies(part, bookkeeping) ?? [])
            // A reading that has failed may have counted transactions for which it has written no file.
            .Select(one =>
                one.Gaps is [] || ListTransactionFiles(one).Any() ? one : one with { Kind = CopyKind.Count }
            );
        if (BranchDirectory.ReadManifest(entry) is not { } manifest)
            return [.. exports];
        var wal = ReadWal(entry, manifest);
        return
        [
            wal with
            {
                HasNoScript =
                    ExportSummary.Read(Path.Combine(entry, SplitStore.DecodedRows)) is { Sides: [], Gaps.Length: > 0 },
            },
            .. exports.Select(one =>
                one with
                {
                    System = wal.System,
                    Timeline = wal.Timeline,
                    Lineage = wal.Lineage,
                    CurrentAt = wal.CurrentAt,
                    // A failed reading without a commit does not show that the WAL has none.
                    To = one.To ?? (one.Commits > 0 ? wal.To : null),
                }
            ),
        ];
    }

    /// <summary>Returns the sides of all finished exports below a directory, or the copy that one file is.</summary>
    public static List<ExportedCopy> FindExports(string path) =>
        [
            .. from file in File.Exists(path) ? [new FileInfo(path)] : TransactionFile.FindAll(new(path))
            let export = file.Directory?.Parent?.FullName ?? path
            where Path.GetExtension(export) != WalSegmentWriter.PartialSuffix
            orderby file.FullName
            group file by (Export: export, Side: SideOf(file)) into files
            select new ExportedCopy(ReadSide(files.Key.Export, files.Key.Side), [.. files]),
        ];

    /// <summary>Only its transactions show that an export is not of an earlier cluster with this name.</summary>
    static SavedCopy WithSystem(SavedCopy copy) =>
        copy is { Kind: CopyKind.Export, System: null, Commits: > 0, IsMerged: false }
            ? copy with
            {
                System = ListTransactionFiles(copy)
                    .Select(TransactionFile.ReadSystem)
                    .FirstOrDefault(one => one is not null),
            }
            : copy;

    static void TryWrite(ExportSummary summary, string directory)
    {
        try
        {
            summary.Write(directory);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            // The next listing tries again. A full disk must not stop the jobs that free it.
        }
    }

    static string SideOf(FileInfo file) =>
        Uri.UnescapeDataString(Path.GetFileNameWithoutExtension(file.Name).Split('.', 2)[^1]);

    /// <summary>Two rescues have the same name, so they are not known to be of the same branch.</summary>
    static SavedCopy ReadSide(string export, string side) =>
        ExportSummary.Read(export)?.ToCopies(export, []).FirstOrDefault(one => one.Instance.Name == side) is { } copy
            ? copy with
            {
                IsStale = ExportedCopy.ReadStaleness(export) is not null,
                IsUnidentified = side is UnnamedSide,
            }
            : DescribeOldExport(export, side);

    /// <summary>
    /// Describes scripts without a summary: those of version 0.2, those that 'divergence' has written without a service
    /// up to version 0.4, and one that was copied alone.
    /// </summary>
    static SavedCopy DescribeOldExport(string export, string side) =>
        new(CopyKind.Export, new(side), export, default) { IsUnidentified = true };

    /// <summary>
    /// Returns the name of a side's file in each database. An export on another host has today's name.
    /// </summary>
    public static string FindFileName(string export, string side) =>
        Path.GetFileName(ListTransactionFiles(export, side).FirstOrDefault(TransactionFile.NameOf(side)));

    public static IEnumerable<string> ListTransactionFiles(SavedCopy export) =>
        ListTransactionFiles(export.Path, export.Instance.Name);

    public static IEnumerable<string> ListTransactionFiles(string export, string side) =>
        from database in SplitStore.List(export)
        from name in TransactionFile.NamesOf(side)
        let file = Path.Combine(database, name)
        where File.Exists(file)
        select file;

    public static StoredRecording ReadRecording(string entry, BranchManifest manifest)
    {
        var fork =
            manifest.DecodedFor
            ?? ExportSummary.Read(Path.Combine(entry, SplitStore.DecodedRows))?.Sides.FirstOrDefault()?.Fork;
        return new(ReadWal(entry, manifest), manifest.StateIn(entry), manifest.ServerStartedAt)
        {
            IsPrecaution = manifest.Precaution,
            DecodedFor = fork is null ? null : Lsn.Parse(fork),
            Standby = manifest.Standby is { } name ? new(name) : null,
        };
    }

    public static SavedCopy ReadWal(string entry, BranchManifest manifest) =>
        new(CopyKind.Wal, new(manifest.Instance), entry, Lsn.Parse(manifest.From))
        {
            System = new(ulong.Parse(manifest.SystemIdentifier, CultureInfo.InvariantCulture)),
            Timeline = new(manifest.Timeline),
            Lineage = BranchDirectory.ReadLineage(entry, new(manifest.Timeline)),
            To = manifest.State is BranchManifest.Recording ? null : Lsn.Parse(manifest.HeldUpTo),
            ReachesEnd = manifest.State is BranchManifest.Complete,
            LastCommit = manifest.LastCommit is { } last ? Lsn.Parse(last) : null,
            HasEarlierWal = manifest.EarlierWal is not null,
            IntactFrom = manifest.IntactFrom is { } intact ? Lsn.Parse(intact) : null,
            Gaps = ExportSummary.Read(Path.Combine(entry, SplitStore.DecodedRows))?.ListGaps() ?? [],
            At = manifest.WrittenAt,
            CurrentAt = manifest.CurrentAt ?? manifest.BeganAt,
            Comparison = manifest.Comparison is { } compared
                ? new(compared.Fork is { } fork ? Lsn.Parse(fork) : null, compared.Contained)
                : null,
        };
}
