using Primacy.Files;
using Primacy.Losses.Copies;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows;
using Primacy.Rows.Exporting;
using Primacy.Rows.Merging;
using Primacy.Topology;

namespace Primacy.Losses.Exporting;

/// <summary>Writes an export durably, with the summary by which the catalog lists it.</summary>
/// <param name="Path">A new directory.</param>
/// <param name="EnsureSpace">Throws if the export has to end for lack of space.</param>
internal sealed record ExportWriter(string Path, Action EnsureSpace, TimeProvider Time)
{
    static readonly TimeSpan SpaceInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Has the timelines of the servers that are read; null if they are not members.</summary>
    public ClusterView? View { get; init; }

    /// <summary>The gap of a source that ends before its branch does; null if it does not.</summary>
    public Gap? CutOff { get; init; }

    /// <summary>The size to which a decoder limits the export, by leaving out the largest transactions.</summary>
    public long SpaceBytes { get; init; } = long.MaxValue;

    /// <summary>Leaves the rest of the disk to the journal and to WAL, but ignores the budget.</summary>
    public static ExportWriter OutsideBudget(string path, string stateDirectory, TimeProvider time) =>
        new(path, () => EnsureReserve(stateDirectory), time) { SpaceBytes = SplitStore.MeasureFree(stateDirectory) };

    /// <summary>Makes the scripts print why they may lack later commits.</summary>
    public static void AddWarning(ExportDirectory directory, string reason, string end)
    {
        foreach (var script in MergeScript.FindAll(new(directory.Path)))
            File.AppendAllLines(
                script.FullName,
                [$"\\echo 'This script {reason}. It may lack what was committed after {end}.'"]
            );
    }

    /// <summary>
    /// Reads diverged servers. With more than two, each pair has its own fork, and so a directory with its own summary.
    /// </summary>
    public static async Task<DataDivergence> CompareAsync(
        DivergenceReader reader,
        IReadOnlyList<(InstanceId Instance, ConnectionSettings Settings)> servers,
        ClusterView view,
        ExportDirectory? directory,
        CancellationToken cancellation
    )
    {
        if (directory is null || servers.Count <= 2)
            return (await reader.ReadAsync(servers, directory, cancellation)).WithGapsOf(view);
        List<DataDivergence> pairs = [];
        foreach (var (number, one) in servers.Index())
        foreach (var other in servers.Skip(number + 1))
        {
            var files = directory.Enter($"{one.Instance}-{other.Instance}");
            pairs.Add(await reader.ReadAsync([one, other], files, cancellation));
            if (Directory.Exists(files.Path))
                ExportSummary.Of(pairs[^1], view).Write(files.Path);
        }
        return DataDivergence.Combine(pairs).WithGapsOf(view);
    }

    /// <summary>Runs an export as long as there is space for it.</summary>
    public Task<DataDivergence> WriteAsync(
        Func<ExportDirectory, CancellationToken, Task<DataDivergence>> export,
        CancellationToken cancellation
    ) =>
        ExportDirectory.WriteAsync(
            Path,
            async directory =>
            {
                using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
                var run = export(directory, stop.Token);
                try
                {
                    do
                    {
                        await Task.WhenAny(run, Task.Delay(SpaceInterval, Time, CancellationToken.None));
                        EnsureSpace();
                    } while (!run.IsCompleted);
                    return Finish(directory, await run);
                }
                finally
                {
                    await stop.CancelAsync();
                    await ((Task)run).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }
        );

    /// <summary>
    /// What was read before a cut is complete in itself, so the sides are described without that gap.
    /// </summary>
    DataDivergence Finish(ExportDirectory directory, DataDivergence read)
    {
        var result = CutOff is null ? read : read with { Gaps = [.. read.Gaps, CutOff] };
        // A rewind may follow at once.
        DurableFile.SyncTree(directory.Path);
        ExportSummary.Of(read, View).WithGaps(result.Gaps).WithApplicable(directory.Path).Write(directory.Path);
        return result;
    }

    static void EnsureReserve(string stateDirectory)
    {
        if (SplitStore.MeasureFree(stateDirectory) == 0)
            throw new BranchStorageException(
                $"The rest of the disk of {stateDirectory} is reserved for the journal and for WAL."
            );
    }
}
