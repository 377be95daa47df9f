using System.Globalization;
using Primacy.Analysis;
using Primacy.Export;
using Primacy.Export.RowComparison;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Exporting;

/// <summary>
/// Carries out <see cref="ExportPolicy"/> for the sides of a split and for a fenced primary. Their rows cannot be read
/// any more after a rewind.
/// </summary>
internal sealed partial class ServerExports(
    string stateDirectory,
    SplitStore store,
    FindSavingPolicy saving,
    SnapshotFeed feed,
    IServerLookup lookup,
    DivergenceReader reader,
    TimeProvider time,
    ILogger<ServerExports> logger
) : IAsyncDisposable
{
    static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(2);
    static readonly TimeSpan LoserDeadline = TimeSpan.FromMinutes(30);

    /// <summary>The latest export of each fenced server, which may still be running.</summary>
    readonly Dictionary<(string Cluster, InstanceId Loser), LoserExport> _losers = [];
    readonly CancellationTokenSource _stop = new();
    readonly Lock _gate = new();

    /// <summary>Exports the sides of a split within the budget, if that is due. Returns false after an error.</summary>
    /// <param name="counted">The result of the latest reading without rows.</param>
    /// <param name="cancellation">Ends the export and deletes its files.</param>
    public async Task<bool> SaveSidesAsync(
        string cluster,
        string incident,
        DataDivergence counted,
        ExportSource sides,
        CancellationToken cancellation
    )
    {
        try
        {
            var earlier = ListExports(cluster, incident);
            SavedCopy[] now = [.. ExportSummary.Of(counted).ToCopies("", [])];
            if (
                counted.Tables.Count == 0
                || !ExportPolicy.IsDueInSplit(saving(cluster), now, earlier.Select(ReadSides), ListFenced(cluster))
            )
                return true;
            var at = time.GetUtcNow();
            var path = Path.Combine(store.GetDirectory(cluster), NameAt("rows", at));
            store.EnsureSpace(cluster, 1);
            var exporter = new Exporter(path, time)
            {
                EnsureSpace = () => store.EnsureSpace(cluster, 0),
                Incident = incident,
            };
            await exporter.ExportAsync(sides with { At = at }, cancellation);
            LogExported(earlier is [] ? LogLevel.Information : LogLevel.Debug, cluster, path);
            DeleteReplaced(path, earlier);
            return true;
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException or BranchStorageException)
        {
            LogFailed(cluster, fault.Message);
        }
        catch (OperationCanceledException)
        {
            LogFailed(cluster, "the export was not finished in time");
        }
        return false;
    }

    /// <summary>Checks whether the disk and the budget allow an export to begin.</summary>
    public bool HasRoom(string cluster) =>
        store.TryReadShares() is { } shares
        && shares.FindShortage(BranchDirectory.Sanitize(cluster), 1, SpacePriority.Rows) is null;

    /// <summary>Returns a sentence about the exports of an incident; null if none are configured.</summary>
    public string? Describe(string cluster, string incident) =>
        !saving(cluster).SavesRows ? null
        : ListExports(cluster, incident) is [] ? "No rows of this split were exported."
        : $"The latest rows may be missing from the exports in {store.GetDirectory(cluster)}/rows-*.";

    /// <summary>
    /// Returns the export of a fenced primary that has these client transactions, and starts one if none is
    /// complete or running. Like a kept branch, it is never refused for the budget.
    /// </summary>
    /// <param name="keep">The primary that shows the fork.</param>
    /// <param name="work">Its client transactions as counted so far; null always needs a new export.</param>
    public Task<SavedRows> SaveLoserAsync(RepairTarget loser, RepairTarget keep, WorkCount? work)
    {
        lock (_gate)
        {
            var former =
                _losers.GetValueOrDefault((loser.Cluster, loser.Instance)) is { } one
                && (one.Loser, one.Keep) == (loser, keep)
                    ? one
                    : null;
            if (
                former is not null
                && !ExportPolicy.IsDueAfterFence(work, former.Work, former.Ended is { IsComplete: false })
            )
                return former.Result;
            var result = Task.Run(() => ExportLoserAsync(loser, keep, former?.Result));
            _losers[(loser.Cluster, loser.Instance)] = new(loser, keep, work, result);
            return result;
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_stop.IsCancellationRequested)
            return;
        await _stop.CancelAsync();
        await Task.WhenAll(_losers.Values.Select(one => (Task)one.Result))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    static string NameAt(string name, DateTimeOffset at) =>
        $"{name}-{at.ToString(Incident.KeyTimeFormat, CultureInfo.InvariantCulture)}";

    static SavedCopy[] ReadSides(string path) => [.. ExportSummary.Read(path)?.ToCopies(path, []) ?? []];

    /// <summary>An export whose summary cannot be read may have anything.</summary>
    static void DeleteReplaced(string path, IEnumerable<string> earlier)
    {
        var sides = ReadSides(path);
        foreach (var other in earlier.Where(one => one != path))
        {
            if (ExportSummary.Read(other) is { } older && CopyPolicy.Replaces(sides, [.. older.ToCopies(other, [])]))
                SplitStore.TryDelete(other);
        }
    }

    /// <summary>Another split may have the same servers and fork, if the cluster was created again.</summary>
    List<string> ListExports(string cluster, string incident) =>
        [
            .. from path in SplitStore.List(store.GetDirectory(cluster))
            where Path.GetExtension(path) != WalSegmentWriter.PartialSuffix
            where ExportSummary.Read(path)?.Incident == incident
            select path,
        ];

    SavedCopy[] ListFenced(string cluster)
    {
        string?[] paths;
        lock (_gate)
            paths = [.. _losers.Values.Where(one => one.Loser.Cluster == cluster).Select(one => one.Ended?.Path)];
        return [.. paths.OfType<string>().SelectMany(ReadSides)];
    }

    async Task<SavedRows> ExportLoserAsync(RepairTarget loser, RepairTarget keep, Task<SavedRows>? former)
    {
        List<string?> earlier = [former is null ? null : (await former).Path];
        using var deadline = new Deadline(LoserDeadline, time, _stop.Token);
        var stop = deadline.Token;
        var result = await TryExportAsync(loser, keep, stop);
        for (var tried = 1; ExportPolicy.IsRepeated(tried, result.IsComplete) && !stop.IsCancellationRequested; tried++)
        {
            await Task.Delay(RetryPause, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var next = await TryExportAsync(loser, keep, stop);
            if (next.Path is null)
                continue;
            earlier.Add(result.Path);
            result = next;
        }
        if (result.Path is { } path)
            DeleteReplaced(path, earlier.OfType<string>());
        return result;
    }

    async Task<SavedRows> TryExportAsync(RepairTarget loser, RepairTarget keep, CancellationToken cancellation)
    {
        if (lookup.FindConnection(loser) is not { } losers || lookup.FindConnection(keep) is not { } keeps)
            return new(null, ["A server is no longer monitored. Add it to the configuration again."]);
        var name = NameAt(BranchDirectory.Sanitize(loser.Instance.Name), time.GetUtcNow());
        var path = Path.Combine(stateDirectory, "rows", BranchDirectory.Sanitize(loser.Cluster), name);
        var source = new ServerSource(reader, [(loser.Instance, losers)])
        {
            Kept = (keep.Instance, keeps),
            View = feed.Newest.GetValueOrDefault(loser.Cluster)?.View,
        };
        try
        {
            var result = await Exporter.OutsideBudget(path, stateDirectory, time).ExportAsync(source, cancellation);
            if (result.Sides.Count > 0)
                return new(path, result.NotCovered);
            SplitStore.TryDelete(path);
            return new(null, result.NotCovered);
        }
        // Whatever has failed, the rows count as not saved.
        catch (Exception fault)
        {
            logger.LogIfDefect("Exporting rows", fault);
            const string TimedOut =
                "The export was not finished in time. Run 'primacy divergence CLUSTER --export DIR'.";
            return new(null, [fault is OperationCanceledException ? TimedOut : fault.Message]);
        }
    }

    [LoggerMessage(Message = "{Cluster}: the changed rows are in {Directory}")]
    partial void LogExported(LogLevel level, string cluster, string directory);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: the changed rows were not exported: {Reason}")]
    partial void LogFailed(string cluster, string reason);

    sealed record LoserExport(RepairTarget Loser, RepairTarget Keep, WorkCount? Work, Task<SavedRows> Result)
    {
        /// <summary>Its result; null while it is running.</summary>
        public SavedRows? Ended => Result.IsCompletedSuccessfully ? Result.Result : null;
    }
}

/// <summary>The result of exporting the rows of a fenced primary.</summary>
/// <param name="Path">The directory; null if nothing was exported.</param>
/// <param name="Gaps">The parts that are missing, one sentence each.</param>
internal sealed record SavedRows(string? Path, EquatableArray<string> Gaps)
{
    public bool IsComplete => Path is not null && Gaps.Count == 0;

    public string Summary =>
        IsComplete ? $"The rows are in {Path}."
        : Path is null ? $"The rows were not exported. {Gaps[0]}"
        : $"The rows in {Path} are incomplete. {Gaps[0]}";
}
