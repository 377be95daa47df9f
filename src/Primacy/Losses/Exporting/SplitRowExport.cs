using System.Collections.Concurrent;
using System.Globalization;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses.Copies;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.RowComparison;
using Primacy.Rows.Exporting;

namespace Primacy.Losses.Exporting;

/// <summary>
/// Saves the changed rows while servers are diverged, since they cannot be read any more after a rewind.
/// </summary>
internal sealed partial class SplitRowExport(
    SplitStore store,
    IServerLookup lookup,
    SnapshotFeed feed,
    TimeProvider time,
    ILogger<SplitRowExport> logger
)
{
    readonly ConcurrentDictionary<string, (string Incident, DataDivergence Result, string Path)> _latest = new();

    /// <summary>The fenced server of each cluster that a repair has exported completely.</summary>
    readonly ConcurrentDictionary<string, DivergedSide> _losers = new();

    /// <summary>
    /// Checks whether the rows of a cluster are kept as current as the load allows. Its HA manager may rewind a side
    /// that is not fenced at any moment.
    /// </summary>
    public bool IsContinuous(string cluster) =>
        IsEnabled(cluster) && lookup.FindCluster(cluster)?.Repair is RepairMode.Protect;

    public bool IsEnabled(string cluster) =>
        store.Options.BytesMax > 0
        && (store.Options.ExportsRows ?? lookup.FindCluster(cluster)?.Repair is RepairMode.Protect);

    /// <summary>Checks whether WAL that a member lacks is recorded, for its rows or for a catch-up.</summary>
    public bool NeedsWal(string cluster) =>
        IsEnabled(cluster)
        || (store.Options.BytesMax > 0 && lookup.FindCluster(cluster)?.RepairOptions.AllowsCatchUp is true);

    /// <summary>Exports the rows if that is configured and they have changed. Errors are logged.</summary>
    /// <param name="counted">The result of the latest reading without rows.</param>
    /// <param name="export">Reads the servers, and writes the rows to a directory.</param>
    /// <param name="cancellation">Ends the export and deletes its files.</param>
    public async Task UpdateAsync(
        string cluster,
        string incident,
        DataDivergence counted,
        Func<ExportDirectory, CancellationToken, Task<DataDivergence>> export,
        CancellationToken cancellation
    )
    {
        var hasFormer = _latest.TryGetValue(cluster, out var former) && former.Incident == incident;
        if (
            !IsEnabled(cluster)
            || counted.Tables.Count == 0
            || IsLoserSaved(cluster, counted)
            || (hasFormer && Replaces(former.Result, counted))
        )
            return;
        var path = Path.Combine(
            store.GetDirectory(cluster),
            $"rows-{time.GetUtcNow().ToString(Incident.KeyTimeFormat, CultureInfo.InvariantCulture)}"
        );
        try
        {
            store.EnsureSpace(1);
            var writer = new ExportWriter(path, () => store.EnsureSpace(0), time)
            {
                View = feed.Newest.GetValueOrDefault(cluster)?.View,
            };
            var result = await writer.WriteAsync(ExportAsync, cancellation);
            _latest[cluster] = (incident, result, path);
            Note(cluster, result);
            LogExported(hasFormer ? LogLevel.Debug : LogLevel.Information, cluster, path);
            if (hasFormer && Replaces(result, former.Result) && Directory.Exists(former.Path))
                Directory.Delete(former.Path, recursive: true);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException or BranchStorageException)
        {
            LogFailed(cluster, fault.Message);
        }
        catch (OperationCanceledException)
        {
            LogFailed(cluster, "the export was not finished in time");
        }

        async Task<DataDivergence> ExportAsync(ExportDirectory directory, CancellationToken stop)
        {
            var at = time.GetUtcNow();
            var written = await export(directory, stop);
            ExportWriter.AddWarning(directory, "was exported during the split", HumanReadable.Utc(at));
            return written with { At = at };
        }
    }

    /// <summary>Notes the export of a fenced server, after which both sides need not be exported again.</summary>
    public void Note(string cluster, DataDivergence export)
    {
        if (export is { IsComplete: true, Sides: [var loser] })
            _losers[cluster] = loser;
    }

    /// <summary>Returns a sentence about the exports of an incident; null if none are configured.</summary>
    public string? Describe(string cluster, string incident) =>
        !IsEnabled(cluster) ? null
        : _latest.TryGetValue(cluster, out var latest) && latest.Incident == incident
            ? $"The latest rows may be missing from the exports in {store.GetDirectory(cluster)}/rows-*."
        : "No rows were exported since Primacy started.";

    bool IsLoserSaved(string cluster, DataDivergence counted) =>
        counted.Sides.Count == 2
        && _losers.TryGetValue(cluster, out var saved)
        && counted.Sides.Any(side => side with { To = saved.To } == saved);

    static bool Replaces(DataDivergence newer, DataDivergence older) =>
        CopyPolicy.Replaces(
            [.. ExportSummary.Of(newer).ToCopies("", [])],
            [.. ExportSummary.Of(older).ToCopies("", [])]
        );

    [LoggerMessage(Message = "{Cluster}: the changed rows are in {Directory}")]
    partial void LogExported(LogLevel level, string cluster, string directory);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: the changed rows were not exported: {Reason}")]
    partial void LogFailed(string cluster, string reason);
}
