using System.Globalization;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Saving.Recording;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Fetching;

/// <summary>
/// The WAL before a fetched branch, which has stayed on its member. The decoder reads it there if it needs older page
/// images, so that its size does not count against the budget.
/// </summary>
internal sealed class MemberWal(BranchManifest manifest, string directory, IServerLookup lookup) : IEarlierWal
{
    MemberFiles? _files;
    RemoteBranch? _branch;
    HashSet<string>? _names;

    public string? Interruption { get; private set; }

    public async Task<bool> TryReadIntoAsync(WalReader reader, Lsn end, CancellationToken cancellation)
    {
        try
        {
            _names ??= await OpenAsync(cancellation);
            if (_branch is null || !_names.Contains(_branch.NameOf(reader.Position)))
                return false;
            var skipped = (int)(reader.Position.Value % MemberFiles.PieceBytes);
            var piece = await _branch.ReadAsync(new(reader.Position.Value - (ulong)skipped));
            if (piece.Length < MemberFiles.PieceBytes)
                return false;
            var count = (int)Math.Min((ulong)(piece.Length - skipped), end.BytesSince(reader.Position));
            reader.SegmentBytes = (uint)manifest.SegmentBytes;
            piece.AsMemory(skipped, count).CopyTo(reader.GetMemory(count));
            reader.Advance(count);
            return true;
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            // The primary may still have it. Otherwise the export names the rows that this costs.
            _names = [];
            Interruption = $"{manifest.EarlierWal?.Member} could not be read: {ConnectionErrors.Describe(fault)}";
            return false;
        }
    }

    public ValueTask DisposeAsync() => _files?.DisposeAsync() ?? ValueTask.CompletedTask;

    /// <summary>Returns the names of the member's files.</summary>
    async Task<HashSet<string>> OpenAsync(CancellationToken cancellation)
    {
        if (
            manifest.EarlierWal is not { Member: { } member, Place: { } place }
            || BranchDirectory.ReadLineage(directory, new(manifest.Timeline)) is not { } lineage
            || lookup.FindCluster(manifest.Cluster) is not { } cluster
            || lookup.FindInstance(manifest.Cluster, new(member)) is not { } instance
        )
            return [];
        _files = await MemberFiles.OpenAsync(cluster, instance.Connection, cancellation);
        if (_files is null)
            return [];
        var system = new SystemIdentifier(ulong.Parse(manifest.SystemIdentifier, CultureInfo.InvariantCulture));
        _branch = new(_files, place, system, lineage, []);
        return [.. (await _files.ListAsync(place)).Keys];
    }
}
