using Primacy.Export;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Exporting;

/// <summary>Running servers whose rows are read by queries.</summary>
/// <param name="Servers">All sides of a split, or the one server that has lost.</param>
internal sealed record ServerSource(
    DivergenceReader Reader,
    IReadOnlyList<(InstanceId Instance, ConnectionSettings Settings)> Servers
) : ExportSource
{
    /// <summary>The primary that shows the fork of a single server; null if the servers are compared.</summary>
    public (InstanceId, ConnectionSettings)? Kept { get; init; }

    /// <summary>Compares the servers, without any rows.</summary>
    public async Task<DataDivergence> CountAsync(CancellationToken cancellation) =>
        WithUnreadMembers(await Reader.ReadAsync(Servers, null, cancellation));

    /// <remarks>Of more than two sides, each pair has its own fork, and so its own directory and summary.</remarks>
    public override async Task<DataDivergence> ReadAsync(
        ExportDirectory files,
        long spaceBytes,
        CancellationToken cancellation
    )
    {
        if (Kept is { } kept)
            return await Reader.ExportAsync(Servers.Single(), kept, files, cancellation);
        var pairs = await Reader.ReadPairsAsync(Servers, files, cancellation);
        foreach (var (directory, pair) in pairs)
        {
            if (directory is { Path: var path } && path != files.Path && Directory.Exists(path))
                ExportSummary.Of(pair, View).WithApplicable(path).Write(path);
        }
        return WithUnreadMembers(DataDivergence.Combine([.. pairs.Select(pair => pair.Result)]));
    }

    DataDivergence WithUnreadMembers(DataDivergence result) => View is null ? result : result.WithGapsOf(View);
}
