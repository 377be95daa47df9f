using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Recording;

/// <summary>The WAL before a saved branch, which is read on demand.</summary>
internal interface IEarlierWal : IAsyncDisposable
{
    /// <summary>The error after which it has supplied nothing more; null if there was none.</summary>
    string? Interruption { get; }

    /// <summary>Supplies the next data to a reader, up to an end position; false if it lacks them.</summary>
    Task<bool> TryReadIntoAsync(WalReader reader, Lsn end, CancellationToken cancellation);
}

/// <summary>Returns the WAL before the branch that is saved in a directory.</summary>
internal delegate IEarlierWal FindEarlierWal(BranchManifest manifest, string directory);
