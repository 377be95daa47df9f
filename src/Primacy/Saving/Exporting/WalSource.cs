using Primacy.Export.Decoding;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Saving.Exporting;

/// <summary>WAL whose rows are decoded: a recording, an archive, or the files of a stopped server.</summary>
/// <param name="Primary">It has the definitions of the tables.</param>
internal sealed record WalSource(RecordedBranch Branch, (InstanceId, ConnectionSettings) Primary) : ExportSource
{
    /// <summary>The parts after the fork that are known to be damaged or missing.</summary>
    public EquatableArray<Gap> Holes { get; init; }

    /// <inheritdoc cref="RecordedBranch.IsEmpty"/>
    public bool IsEmpty => Branch.IsEmpty && Holes is [];

    public override async Task<DataDivergence> ReadAsync(
        ExportDirectory files,
        long spaceBytes,
        CancellationToken cancellation
    )
    {
        Branch.Limits = Branch.Limits with { SpaceBytes = Math.Min(Branch.Limits.SpaceBytes, spaceBytes) };
        var decoded = await Task.Run(() => Branch.ExportAsync(Primary, files, cancellation), cancellation);
        return decoded with { Gaps = [.. Holes, .. decoded.Gaps] };
    }
}
