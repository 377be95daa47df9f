using System.Runtime.CompilerServices;
using Primacy.Evidence;
using Primacy.Export;
using Primacy.Export.Decoding;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Saving.Recording;
using Primacy.Topology;

namespace Primacy.Saving.Downloads;

/// <summary>The saved copies in the state directory, as users fetch them.</summary>
internal sealed class SavedData(
    string stateDirectory,
    SplitStore store,
    CopyCatalog catalog,
    LossRegistry losses,
    IServerLookup lookup,
    DivergenceReader reader,
    SavingRequests requests,
    FindEarlierWal findEarlier,
    TimeProvider time
)
{
    /// <summary>The directory of a download that has the rows of the servers that are diverged now.</summary>
    public const string Current = "current";

    /// <summary>The file of a download that lists the files to merge, by their paths in it.</summary>
    public const string ListOfFiles = "scripts.txt";

    static readonly TimeSpan DecodingTimeout = TimeSpan.FromMinutes(1);

    /// <inheritdoc cref="SplitStore.FindShortage"/>
    public string? FindShortage(string cluster) => store.FindShortage(cluster, store.TryReadShares());

    /// <summary>
    /// Writes all that is saved of a cluster as a compressed tar archive. If servers are diverged, their rows are
    /// exported for it, as the directory "current". If they do not fit, that has only the reason.
    /// </summary>
    public async Task WriteAsync(ClusterSnapshot snapshot, Stream output, CancellationToken cancellation)
    {
        var work = NameWorkDirectory();
        var current = Path.Combine(work, Current);
        try
        {
            var failure = await TryCompareAsync(snapshot.View, current, cancellation);
            if (!Directory.Exists(current))
                failure ??= await WaitForDecodingAsync(snapshot.Cluster, cancellation);
            await DownloadArchive.WriteAsync(output, snapshot.Cluster, FillAsync, cancellation);

            async Task FillAsync(DownloadArchive archive)
            {
                if (failure is { })
                    await archive.AddTextAsync($"{Current}/{ExportDirectory.GapsFile}", failure);
                await AddAllAsync(archive, snapshot, current);
            }
        }
        finally
        {
            SplitStore.TryDelete(work);
        }
    }

    /// <summary>
    /// Writes the best copy of one loss that this service can deliver: the transactions of the lost side, or else the
    /// WAL. Returns false, without any output, if there is none, or if the primary has the branch again.
    /// </summary>
    /// <param name="key">The key of its incident.</param>
    /// <exception cref="BranchStorageException">A member has the only copy, and its export does not fit.</exception>
    public async Task<bool> TryWriteLossAsync(
        ClusterSnapshot snapshot,
        string key,
        Stream output,
        CancellationToken cancellation
    )
    {
        var (cluster, work) = (snapshot.Cluster, NameWorkDirectory());
        try
        {
            await WaitForDecodingAsync(cluster, cancellation);
            var saved = catalog.Synchronize(cluster);
            if (FindLoss() is not { } loss)
                return false;
            BranchStorageException? shortage = null;
            var number = 0;
            await foreach (var open in ListSourcesAsync(loss, snapshot.View, ListCopies, cancellation))
            {
                var exporter = Exporter.OutsideBudget(Path.Combine(work, $"{number++}"), stateDirectory, time);
                // If it fails, the client gets the saved export or the WAL, and the loss stays open for the rest.
                Task export = Task.Run(() => exporter.ExportAsync(open(), cancellation), cancellation);
                await export.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellation.ThrowIfCancellationRequested();
                shortage ??= export.Exception?.InnerException as BranchStorageException;
            }
            var copies = ListCopies().Where(copy => copy.Kind is CopyKind.Export && copy.IsOf(loss)).ToList();
            losses.Change(cluster, ledger => ledger.Update(key, one => one.WithReadingsOf(copies)));
            var files = CopyPolicy.FindBest(copies) switch
            {
                null => ListWal(FindLoss()?.FindUnexportedWal()),
                // What fitted here is merged, and the client may have room for the rest.
                var best
                    when RecordedBranch.HasLackedRoom(best.Path)
                        && FindLoss() is { Merges.Count: > 0, Copies.Recording: { Replica: null } wal } => ListWal(wal),
                var best => ListExports(best, CopyPolicy.FindAbler(best, copies), FindLoss()),
            };
            if (files.Count == 0 && shortage is not null)
                throw new BranchStorageException($"{shortage.Message} Free some space there, and repeat this command.");
            if (files.Count > 0)
                await DownloadArchive.WriteAsync(output, cluster, FillAsync, cancellation);
            return files.Count > 0;

            IEnumerable<SavedCopy> ListCopies() => catalog.Read(cluster, work).Concat(saved);

            async Task FillAsync(DownloadArchive archive)
            {
                foreach (var (name, path) in files)
                    await archive.AddFileAsync(name, path);
            }
        }
        finally
        {
            SplitStore.TryDelete(work);
        }

        Loss? FindLoss() => losses.LedgerOf(cluster).FindMergeable(key);
    }

    static Dictionary<string, string> ListExports(SavedCopy best, SavedCopy? abler, Loss? loss)
    {
        var files = ListExport(best, "");
        // The client would warn of later commits, which the ledger has ruled out since the export was written.
        if (loss is not null && CopyPolicy.IsProvenComplete(best, loss))
            files.Remove(ExportDirectory.GapsFile);
        return files.Concat(abler is null ? [] : ListExport(abler, "shorter-copy/")).ToDictionary();
    }

    static Dictionary<string, string> ListExport(SavedCopy export, string prefix) =>
        Directory
            .GetFiles(export.Path)
            .Concat(CopyCatalog.ListTransactionFiles(export))
            .ToDictionary(file => prefix + Path.GetRelativePath(export.Path, file));

    /// <summary>Includes the segments of the recordings that it continues.</summary>
    static Dictionary<string, string> ListWal(LossRecording? recording) =>
        recording is { Replica: null, Path: var path }
            ? Directory
                .GetFiles(path)
                .Where(file => Path.GetExtension(file) is ".json" or ".history")
                .Concat(new RecordingDecoder(path).Segments.Values)
                .ToDictionary(SegmentFile.PlainName)
            : [];

    string NameWorkDirectory() => Path.Combine(store.Root, $".download-{Guid.NewGuid():N}");

    async Task AddAllAsync(DownloadArchive archive, ClusterSnapshot snapshot, string current)
    {
        List<SavedCopy> copies = [.. catalog.Synchronize(snapshot.Cluster), .. catalog.Read(snapshot.Cluster, current)];
        var entries = losses.LedgerOf(snapshot.Cluster).Losses;
        var recommended = CopyPolicy.Recommend(
            copies,
            entries,
            snapshot.FindSplit() is not null || Directory.Exists(current)
        );
        List<string> paths = [];
        foreach (var (name, path) in store.FindEntries(snapshot.Cluster).Prepend((Current, current)))
        {
            // Nothing of it is lost so far.
            if (
                BranchDirectory.ReadManifest(path) is { Precaution: true } wal
                && CopyCatalog.ReadRecording(path, wal).FindWriter(snapshot.View, entries) is { }
            )
                continue;
            if (!await archive.AddDirectoryAsync(name, path))
                continue;
            var own = copies.FindAll(one =>
                one.Kind is CopyKind.Export && (one.Path == path || Path.GetDirectoryName(one.Path) == path)
            );
            var best = own.FindAll(recommended.Contains);
            paths.AddRange(
                best.SelectMany(CopyCatalog.ListTransactionFiles)
                    .Select(file => $"{name}/{Path.GetRelativePath(path, file)}")
            );
            if (name != Current && best is [] && own is [var first, ..])
                await archive.AddTextAsync(
                    $"{name}/{CopyCatalog.StaleFile}",
                    CopyPolicy.FindStaleness(first.Path, copies, entries) ?? "No open loss has these transactions."
                );
            if (catalog.Obstacles.GetValueOrDefault(path) is { } obstacle)
                await archive.AddTextAsync($"{name}/{ExportDirectory.GapsFile}", obstacle);
        }
        if (paths.Count > 0)
            await archive.AddTextAsync(ListOfFiles, string.Join('\n', paths));
    }

    /// <summary>Returns a sentence if the rows of the last failover are not ready in time.</summary>
    async Task<string?> WaitForDecodingAsync(string cluster, CancellationToken cancellation)
    {
        try
        {
            await requests.AddAsync(cluster).WaitAsync(DecodingTimeout, time, cancellation);
            return null;
        }
        catch (TimeoutException)
        {
            return "The WAL of the old primary is not decoded yet. Repeat the export later.";
        }
    }

    /// <summary>Returns functions, because a recording may turn out to be damaged when it is opened.</summary>
    /// <param name="listCopies">Includes the exports of the sources so far.</param>
    async IAsyncEnumerable<Func<ExportSource>> ListSourcesAsync(
        Loss loss,
        ClusterView view,
        Func<IEnumerable<SavedCopy>> listCopies,
        [EnumeratorCancellation] CancellationToken cancellation
    )
    {
        if (FindServers(view, view.Primaries is [var only] ? [only.Id] : [loss.Kept]) is not [var primary])
            yield break;
        var (members, unexported) = ExportPolicy.FindSources(loss, view);
        foreach (var holder in FindServers(view, members))
            yield return () => new ServerSource(reader, [holder]) { Kept = primary, View = view };
        if ((ExportPolicy.FindFallback(loss, listCopies()) ?? unexported) is not { } wal)
            yield break;
        await using var earlier = BranchDirectory.ReadManifest(wal) is { } manifest ? findEarlier(manifest, wal) : null;
        yield return () =>
            new RecordingDecoder(wal) { EarlierWal = earlier is null ? null : earlier.TryReadIntoAsync }.ToSource(
                primary,
                loss.Fork,
                time,
                cancellation
            );
    }

    /// <summary>Returns why the rows could not be written; null if they were, or if no servers are diverged.</summary>
    async Task<string?> TryCompareAsync(ClusterView view, string path, CancellationToken cancellation)
    {
        if (FindServers(view, DivergedServers.Of(view)) is not { Length: > 1 } sides)
            return null;
        try
        {
            var source = new ServerSource(reader, sides) { View = view };
            await Exporter.OutsideBudget(path, stateDirectory, time).ExportAsync(source, cancellation);
            return null;
        }
        catch (Exception fault) when (fault is BranchStorageException or IOException or UnauthorizedAccessException)
        {
            return $"The current rows were not exported. {fault.Message}";
        }
    }

    (InstanceId, ConnectionSettings)[] FindServers(ClusterView view, IEnumerable<InstanceId> names) =>
        [
            .. from name in names
            let server = lookup.FindInstance(view.Cluster, name)
            where server is not null
            select (name, server.Connection),
        ];
}
