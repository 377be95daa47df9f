using Primacy.Analysis;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>Exports the rows that a stopped server has and the primary lacks.</summary>
internal sealed class RowRescue(LocalServer local, Action<string> report, TimeProvider time)
{
    static readonly TimeSpan FlushTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Writes the export. It leaves no directory if there is nothing to rescue.</summary>
    /// <param name="fork">The fork of their histories; null if only their WAL can show it.</param>
    /// <exception cref="RejoinException">Nothing was exported, and the server may have rows of its own.</exception>
    public async Task<RescueResult> RunAsync(
        ConnectionSettings primary,
        HistoryFork? fork,
        string path,
        CancellationToken cancellation
    )
    {
        await CheckStoppedAsync(cancellation);
        var source = new DirectorySource(local, primary, fork, report, time);
        var read = await new Exporter(path, time).ExportAsync(source, cancellation);
        var saved = ExportSummary.Of(read).WithApplicable(path).Sides[0];
        var result = new RescueResult(read.Sides[0].Fork, saved.Commits, [.. saved.Tables], read.Gaps)
        {
            Databases = [.. saved.Databases ?? []],
            Prepared = read.Sides[0].Prepared,
            HasOnlyMergesOfRival = saved.OnlyMergesOfRival && read is { Unapplied: [], Gaps: [] },
        };
        if (result.IsEmpty)
            Directory.Delete(path, recursive: true);
        report(
            result.IsEmpty
                ? "The server has no transactions that the primary lacks."
                : $"Rescued {HumanReadable.Count(result.Commits, "transaction")}. The rows are in {path}."
        );
        foreach (var name in result.Prepared)
            report($"The transaction '{name}' was only prepared, so no merge brings it back.");
        foreach (var gap in read.NotCovered)
            report($"Not covered: {gap}");
        if (read.Unapplied is [var first, ..])
            report(
                $"{Path.Combine(path, ExportDirectory.UnappliedFile)} lists "
                    + $"{HumanReadable.Count(read.Unapplied.Count, "change")} to repeat by hand, such as: {first.Text}."
            );
        await RequestFlushAsync(primary, cancellation);
        return result;
    }

    /// <summary>
    /// Reading the primary's rows writes WAL for hint bits. A rewound server needs that WAL to become consistent, and
    /// an idle primary would send it up to 15 s later. A rollback has it flushed, and waits for no standby.
    /// </summary>
    static async Task RequestFlushAsync(ConnectionSettings primary, CancellationToken cancellation)
    {
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(primary, FlushTimeout, cancellation);
            await connection.QueryAsync("BEGIN; SELECT txid_current(); ROLLBACK");
        }
        // The export is complete, and the rewind only takes longer.
        catch (Exception fault) when (fault is OperationCanceledException || ConnectionErrors.IsExpected(fault)) { }
    }

    async Task CheckStoppedAsync(CancellationToken cancellation)
    {
        if (local.IsRunning)
            throw new RejoinException("the server runs: stop it, or use 'primacy divergence CLUSTER --export DIR'");
        await local.RemoveStaleLockAsync(time, cancellation);
        if (local.IsNewCopy)
            throw new RejoinException("the data directory is a backup or was rewound, and has not been started since");
    }
}

/// <param name="Commits">The number of transactions that only the stopped server has.</param>
/// <param name="Gaps">Everything that the export lacks.</param>
internal sealed record RescueResult(Lsn Fork, long Commits, EquatableArray<LostTable> Tables, EquatableArray<Gap> Gaps)
{
    /// <inheritdoc cref="LossCount.Databases"/>
    public EquatableArray<string> Databases { get; init; }

    /// <inheritdoc cref="LossCount.Prepared"/>
    public EquatableArray<string> Prepared { get; init; }

    /// <inheritdoc cref="SavedCopy.HasOnlyMergesOfRival"/>
    public bool HasOnlyMergesOfRival { get; init; }

    public bool IsEmpty => Commits == 0 && Prepared.Count == 0 && Gaps.Count == 0;

    /// <summary>True if each gap is an unlogged table, whose files a rejoin keeps.</summary>
    public bool LacksOnlyUnloggedTables => Gaps.All(gap => gap.Kind is GapKind.UnloggedTable);
}

/// <summary>Receives the outcome of a rescue.</summary>
internal interface IRescueReport
{
    /// <summary>The control data by which a service finds the cluster. Nothing is sent without it.</summary>
    ControlData? Server { get; set; }

    /// <summary>The fork according to the timeline histories; null if they do not show it.</summary>
    Lsn? Fork { get; set; }

    Task SendAsync(RescueResult result, string path);

    /// <param name="directory">The directory in which the WAL is kept.</param>
    Task SendFailureAsync(string error, string? directory);
}
