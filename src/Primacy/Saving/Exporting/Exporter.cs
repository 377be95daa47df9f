using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Exporting;

/// <summary>Writes the rows of a source durably, with the summary by which the catalog lists them.</summary>
/// <param name="Path">A new directory.</param>
internal sealed record Exporter(string Path, TimeProvider Time)
{
    static readonly TimeSpan SpaceInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Throws if the export has to end for lack of space; null if only the disk limits it.</summary>
    public Action? EnsureSpace { get; init; }

    /// <summary>The size to which a decoder limits the export, by leaving out the largest transactions.</summary>
    public long SpaceBytes { get; init; } = long.MaxValue;

    /// <inheritdoc cref="ExportSummary.Incident"/>
    public string? Incident { get; init; }

    /// <summary>Leaves the rest of the disk to the journal and to WAL, but ignores the budget.</summary>
    public static Exporter OutsideBudget(string path, string stateDirectory, TimeProvider time) =>
        new(path, time)
        {
            EnsureSpace = () => EnsureReserve(stateDirectory),
            SpaceBytes = SplitStore.MeasureFree(stateDirectory),
        };

    /// <summary>Reads a source as long as there is space for it. After an exception, no directory is left.</summary>
    public Task<DataDivergence> ExportAsync(ExportSource source, CancellationToken cancellation) =>
        ExportDirectory.WriteAsync(
            Path,
            async files =>
            {
                using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
                var run = source.ReadAsync(files, SpaceBytes, stop.Token);
                try
                {
                    while (EnsureSpace is not null && !run.IsCompleted)
                    {
                        await Task.WhenAny(run, Task.Delay(SpaceInterval, Time, CancellationToken.None));
                        EnsureSpace();
                    }
                    var read = await run;
                    EnsureSpace?.Invoke();
                    return Finish(files, source, read);
                }
                finally
                {
                    await stop.CancelAsync();
                    await ((Task)run).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }
            }
        );

    DataDivergence Finish(ExportDirectory files, ExportSource source, DataDivergence read)
    {
        read = read with { At = source.At ?? read.At };
        var result = source.CutOff is { } cutOff ? read with { Gaps = [.. read.Gaps, cutOff] } : read;
        // What was read before a cut is complete in itself, so the sides are described without that gap.
        var summary = ExportSummary.Of(read, source.View) with
        {
            Incident = Incident,
        };
        summary.WithGaps(result.Gaps).WithApplicable(files.Path).Write(files.Path);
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

/// <summary>The place from which an export gets its rows: running servers, a stopped data directory, or WAL.</summary>
internal abstract record ExportSource
{
    /// <summary>Has the timelines of the servers that are read; null if they are not members.</summary>
    public ClusterView? View { get; init; }

    /// <summary>The time up to which it has the commits; null for the end of the reading.</summary>
    public DateTimeOffset? At { get; init; }

    /// <summary>The gap of a source that ends before its branch does; null if it does not.</summary>
    public Gap? CutOff { get; init; }

    /// <summary>Writes the transactions and the files of the tables.</summary>
    /// <param name="spaceBytes">The size to which a decoder limits them.</param>
    public abstract Task<DataDivergence> ReadAsync(
        ExportDirectory files,
        long spaceBytes,
        CancellationToken cancellation
    );
}
