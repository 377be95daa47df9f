using System.Text.Json;
using Primacy.Kubernetes.Leadership;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;

namespace Primacy.Storage;

/// <summary>
/// Shares the losses among the replicas through the Lease. Only the leader records WAL, so the next leader has to learn
/// which replica has the rows. Each replica writes its own entries, and leaves those of the others.
/// </summary>
internal sealed class SharedLosses(string replica, LossRegistry losses, TimeProvider time) : ISharedState
{
    const int EntriesMax = 48;

    /// <summary>
    /// A Lease with more than 256 KiB of annotations cannot be renewed. An entry grows with the number of timelines.
    /// </summary>
    const int LengthMax = 64 << 10;

    /// <summary>The time for which a closed loss is shared with replicas that were down.</summary>
    static readonly TimeSpan ClosedTime = TimeSpan.FromDays(7);

    string? _text;
    StoredSharedLoss[] _others = [];

    public void Read(string? text)
    {
        if (text == _text)
            return;
        _text = text;
        try
        {
            var all = JsonSerializer.Deserialize(text ?? "[]", StorageJson.Default.StoredSharedLossArray) ?? [];
            _others = Array.FindAll(all, one => one is not null && one.Replica != replica);
            losses.SetShared(_others.ToLookup(one => one.Cluster, one => (one.Replica, ToLoss(one.Loss))));
        }
        // The annotation was edited. Each replica writes its entries again.
        catch (Exception fault) when (fault is JsonException or FormatException or OverflowException)
        {
            _others = [];
        }
    }

    public string? Wanted()
    {
        var own =
            from cluster in losses.Clusters
            from entry in losses.LedgerOf(cluster).Entries
            select new StoredSharedLoss(
                replica,
                cluster,
                entry.Incident.LastSeen,
                entry.Loss.AsSharedBy(replica).ToStored()
            );
        StoredSharedLoss[] all =
        [
            .. own.Concat(_others)
                .Where(one => time.GetUtcNow() - one.At < ClosedTime || IsOpen(one))
                .OrderByDescending(one => (one.Loss.OutcomeText is null, one.At))
                .ThenBy(one => one.Replica, StringComparer.Ordinal)
                .Take(EntriesMax),
        ];
        return all is [] && _text is null ? null : SerializeWithinLimit(all);
    }

    /// <summary>A replica that has returned without its volume must not wait for itself.</summary>
    Loss ToLoss(StoredLoss shared) =>
        shared.SilentReplica == replica ? shared.ToLoss().WithSilentReplica(null) : shared.ToLoss();

    /// <summary>Leaves out the entries for which the earlier ones have left no room.</summary>
    static string SerializeWithinLimit(StoredSharedLoss[] entries)
    {
        List<StoredSharedLoss> fitting = [];
        var room = LengthMax;
        foreach (var entry in entries)
        {
            var length = Serialize([entry]).Length;
            if (length > room)
                continue;
            room -= length;
            fitting.Add(entry);
        }
        return Serialize([.. fitting]);
    }

    static string Serialize(StoredSharedLoss[] entries) =>
        JsonSerializer.Serialize(entries, StorageJson.Default.StoredSharedLossArray);

    /// <summary>A replica that is gone never closes its entry.</summary>
    bool IsOpen(StoredSharedLoss shared) =>
        shared.Loss.OutcomeText is null
        && losses.LedgerOf(shared.Cluster).Find(shared.Loss.ToLoss())?.ResolvedAt is null;
}
