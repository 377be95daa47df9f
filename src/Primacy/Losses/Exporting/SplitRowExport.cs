using System.Collections.Concurrent;
using System.Globalization;
using Primacy.Analysis;
using Primacy.Files;
using Primacy.Incidents;
using Primacy.Losses.Copies;
using Primacy.Repair;
using Primacy.RowComparison;
using Primacy.Rows.Exporting;
using Primacy.Rows.Merging;
using Primacy.Topology;

namespace Primacy.Losses.Exporting;

/// <summary>
/// Saves the changed rows while servers are diverged, since they cannot be read any more after a rewind.
/// </summary>
internal sealed partial class SplitRowExport(
    SplitStore store,
    RepairPolicy policy,
    TimeProvider time,
    ILogger<SplitRowExport> logger
)
{
    static readonly TimeSpan SpaceInterval = TimeSpan.FromMilliseconds(100);

    readonly ConcurrentDictionary<string, (string Incident, DataDivergence Result, string Path)> _latest = new();

    /// <summary>What the last complete export of each server has.</summary>
    readonly ConcurrentDictionary<(string Cluster, InstanceId Instance), DivergedSide> _exported = new();

    /// <summary>The fenced server of each cluster that a repair has exported completely.</summary>
    readonly ConcurrentDictionary<string, DivergedSide> _losers = new();

    /// <summary>
    /// Checks whether the rows of a cluster are kept as current as the load allows. Its HA manager may rewind a side
    /// that is not fenced at any moment.
    /// </summary>
    public bool IsContinuous(string cluster) => IsEnabled(cluster) && policy.GetMode(cluster) is RepairMode.Protect;

    public bool IsEnabled(string cluster) =>
        store.Options.BytesMax > 0 && (store.Options.ExportsRows ?? policy.GetMode(cluster) is RepairMode.Protect);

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
            || (hasFormer && Covers(former.Result, counted) && CountCommits(former.Result) == CountCommits(counted))
        )
            return;
        var path = Path.Combine(
            store.GetDirectory(cluster),
            $"rows-{time.GetUtcNow().ToString(Incident.KeyTimeFormat, CultureInfo.InvariantCulture)}"
        );
        try
        {
            store.EnsureSpace(1);
            var result = await WriteAsync(path, ExportAsync, () => store.EnsureSpace(0), time, cancellation);
            _latest[cluster] = (incident, result, path);
            Note(cluster, result);
            LogExported(hasFormer ? LogLevel.Debug : LogLevel.Information, cluster, path);
            if (hasFormer && Covers(result, former.Result) && Directory.Exists(former.Path))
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
            DateScripts(directory, at, "was exported during the split");
            return written with { At = at };
        }
    }

    /// <summary>Gives scripts the time of their data, by which a download finds the newest ones.</summary>
    /// <param name="staleness">Why they may lack later commits; null if there are none.</param>
    public static void DateScripts(ExportDirectory directory, DateTimeOffset at, string? staleness)
    {
        var note = $"\\echo 'This script {staleness}. It may lack what was committed after {HumanReadable.Utc(at)}.'";
        foreach (var script in MergeScript.FindAll(new(directory.Path)))
        {
            if (staleness is not null)
                File.AppendAllLines(script.FullName, [note]);
            script.LastWriteTimeUtc = at.UtcDateTime;
        }
    }

    /// <summary>Notes an export that was saved, so that a recording of the same rows gets no second script.</summary>
    public void Note(string cluster, DataDivergence export)
    {
        foreach (var side in export.IsComplete ? export.Sides : [])
            _exported[(cluster, side.Instance)] = side;
        if (export is { IsComplete: true, Sides: [var loser] })
            _losers[cluster] = loser;
    }

    /// <summary>Returns how many commits of a server since a fork are in a complete export.</summary>
    public long CountExported(string cluster, InstanceId instance, Lsn fork) =>
        _exported.GetValueOrDefault((cluster, instance)) is { } side && side.Fork == fork ? side.Commits : 0;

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

    static long CountCommits(DataDivergence result) => result.Sides.Sum(side => side.Commits);

    /// <summary>Checks that one result has all sides of another one, and no further gaps.</summary>
    static bool Covers(DataDivergence one, DataDivergence other) =>
        !one.Gaps.Except(other.Gaps).Any()
        && other.Sides.All(side => one.Sides.Any(own => (own.Instance, own.Fork) == (side.Instance, side.Fork)));

    /// <summary>Runs an export as long as a check of the space passes.</summary>
    public static Task<DataDivergence> WriteAsync(
        string path,
        Func<ExportDirectory, CancellationToken, Task<DataDivergence>> export,
        Action ensureSpace,
        TimeProvider time,
        CancellationToken cancellation
    ) =>
        ExportDirectory.WriteAsync(
            path,
            async directory =>
            {
                using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
                var run = export(directory, stop.Token);
                try
                {
                    do
                    {
                        await Task.WhenAny(run, Task.Delay(SpaceInterval, time, CancellationToken.None));
                        ensureSpace();
                    } while (!run.IsCompleted);
                    var result = await run;
                    // A rewind may follow at once.
                    DurableFile.SyncTree(directory.Path);
                    ExportSummary.Of(result).Write(directory.Path);
                    return result;
                }
                finally
                {
                    await stop.CancelAsync();
                    await ((Task)run).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }
        );

    [LoggerMessage(Message = "{Cluster}: the changed rows are in {Directory}")]
    partial void LogExported(LogLevel level, string cluster, string directory);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: the changed rows were not exported: {Reason}")]
    partial void LogFailed(string cluster, string reason);
}
