using System.Globalization;
using Primacy.Incidents;
using Primacy.Losses.Copies;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Rows;
using Primacy.Topology;

namespace Primacy.Losses.Exporting;

/// <summary>
/// Exports the rows of a fenced primary, when nothing changes there any more. Like a kept branch, and unlike what is
/// saved during a split, a complete export is never deleted before it is merged or replaced.
/// </summary>
/// <param name="root">The directory of all exports.</param>
internal sealed class LoserRowExport(
    string root,
    SnapshotFeed feed,
    IServerLookup lookup,
    DivergenceReader reader,
    SplitRowExport exports,
    TimeProvider time
) : IAsyncDisposable
{
    /// <summary>A terminated session or a restarting standby makes one reading incomplete.</summary>
    const int AttemptsMax = 3;

    static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(2);
    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(30);

    readonly Dictionary<(string Cluster, InstanceId Loser), Export> _latest = [];
    readonly CancellationTokenSource _stop = new();
    readonly Lock _gate = new();

    /// <summary>
    /// Returns the export that has at least these client transactions, and starts one if none is complete or running.
    /// </summary>
    /// <param name="keep">The primary that shows the fork.</param>
    /// <param name="commits">Its client transactions as counted so far; null always needs a new export.</param>
    public Task<SavedRows> SaveAsync(RepairTarget loser, RepairTarget keep, long? commits)
    {
        lock (_gate)
        {
            var former =
                _latest.GetValueOrDefault((loser.Cluster, loser.Instance)) is { } one
                && (one.Loser, one.Keep) == (loser, keep)
                    ? one
                    : null;
            var isUseless = former?.Result is { IsCompletedSuccessfully: true, Result.IsComplete: false };
            if (former is not null && !isUseless && commits <= former.Commits)
                return former.Result;
            var result = Task.Run(() => ExportAsync(loser, keep, former?.Result));
            _latest[(loser.Cluster, loser.Instance)] = new(loser, keep, commits, result);
            return result;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_latest.Values.Select(one => (Task)one.Result))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    async Task<SavedRows> ExportAsync(RepairTarget loser, RepairTarget keep, Task<SavedRows>? former)
    {
        List<string?> earlier = [former is null ? null : (await former).Path];
        using var deadline = new Deadline(Deadline, time, _stop.Token);
        var result = await TryExportAsync(loser, keep, deadline.Token);
        for (var attempt = 1; attempt < AttemptsMax; attempt++)
        {
            if (result.IsComplete || deadline.Token.IsCancellationRequested)
                break;
            await Task.Delay(RetryPause, time, deadline.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var next = await TryExportAsync(loser, keep, deadline.Token);
            if (next.Path is null)
                continue;
            earlier.Add(result.Path);
            result = next;
        }
        foreach (var path in earlier.OfType<string>().Where(one => one != result.Path))
        {
            if (ReadCopies(path) is [_, ..] older && CopyPolicy.Replaces(ReadCopies(result.Path), older))
                SplitStore.TryDelete(path);
        }
        return result;
    }

    static SavedCopy[] ReadCopies(string? path) =>
        path is null ? [] : [.. ExportSummary.Read(path)?.ToCopies(path, []) ?? []];

    async Task<SavedRows> TryExportAsync(RepairTarget loser, RepairTarget keep, CancellationToken cancellation)
    {
        if (lookup.FindConnection(loser) is not { } losers || lookup.FindConnection(keep) is not { } keeps)
            return new(null, ["A server is no longer monitored. Add it to the configuration again."]);
        var name =
            $"{BranchDirectory.Sanitize(loser.Instance.Name)}-{time.GetUtcNow().ToString(Incident.KeyTimeFormat, CultureInfo.InvariantCulture)}";
        var path = Path.Combine(root, BranchDirectory.Sanitize(loser.Cluster), name);
        try
        {
            var writer = ExportWriter.OutsideBudget(path, Path.GetDirectoryName(root)!, time) with
            {
                View = feed.Newest.GetValueOrDefault(loser.Cluster)?.View,
            };
            var result = await writer.WriteAsync(
                (files, stop) => reader.ExportAsync((loser.Instance, losers), (keep.Instance, keeps), files, stop),
                cancellation
            );
            exports.Note(loser.Cluster, result);
            if (result.Sides.Count > 0)
                return new(path, result.NotCovered);
            SplitStore.TryDelete(path);
            return new(null, result.NotCovered);
        }
        // Whatever has failed, the rows count as not saved.
        catch (Exception fault)
        {
            const string TimedOut =
                "The export was not finished in time. Run 'primacy divergence CLUSTER --export DIR'.";
            return new(null, [fault is OperationCanceledException ? TimedOut : fault.Message]);
        }
    }

    sealed record Export(RepairTarget Loser, RepairTarget Keep, long? Commits, Task<SavedRows> Result);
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
