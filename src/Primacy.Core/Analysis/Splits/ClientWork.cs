using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Compares the work that clients have done on the sides of a split. A majority of the members is not a quorum:
/// standbys stay with an old primary if they fail to follow, and leave it together if they are cut off.
/// </summary>
internal static class ClientWork
{
    /// <summary>The least work that counts as much: in transactions or, without their number, in WAL.</summary>
    const long MuchCommitsMin = 100;
    const ulong MuchBytesMin = 16 << 20;

    /// <summary>A primary has little of its own if it lacks this many times as much.</summary>
    const int LittleRatio = 10;

    /// <summary>Fewer transactions on a promoted server may be an operator's test.</summary>
    const long FailoverCommitsMin = 10;
    const int FailoverRatio = 2;

    /// <summary>Checks whether a primary lacks much of the other's work, and has little of its own.</summary>
    public static bool LacksMuch(Divergence pair, InstanceId primary)
    {
        var (older, newer) = (
            pair.OlderWrote?.ClientCommits ?? pair.OlderTransactionIds,
            pair.NewerWrote?.ClientCommits
        );
        var (own, ownBytes, lacked, lackedBytes) =
            primary == pair.Newer
                ? (newer, pair.NewerBytes, older, pair.OlderBytes)
                : (older, pair.OlderBytes, newer, pair.NewerBytes);
        var isMuch = lacked is null ? lackedBytes >= MuchBytesMin : lacked >= MuchCommitsMin;
        var isLittle =
            own is null || lacked is null ? ownBytes * LittleRatio < lackedBytes : own * LittleRatio < lacked;
        return isMuch && isLittle;
    }

    /// <summary>Returns a rival whose work outweighs a majority for this primary; null if there is none.</summary>
    public static InstanceId? FindBusierRival(ClusterView view, IEnumerable<Divergence> pairs, InstanceId primary)
    {
        foreach (var pair in pairs)
        {
            if (pair.Newer == primary && pair.OlderWrote is not null && LacksMuch(pair, primary))
                return pair.Older;
            if (pair.Older == primary && IsNewerBusier(view, pair))
                return pair.Newer;
        }
        return null;
    }

    /// <summary>If the older primary was absent, the promotion was a failover, and a smaller lead is enough.</summary>
    static bool IsNewerBusier(ClusterView view, Divergence pair) =>
        ReturnedPrimary.HasServedClients(view, pair)
        && (
            LacksMuch(pair, pair.Older)
            || (
                pair is { OlderWrote: { } older, NewerWrote: { ClientCommits: >= FailoverCommitsMin } newer }
                && newer.ClientCommits > FailoverRatio * older.ClientCommits
                && Takeover.Of(view, pair)?.Absence is not null
            )
        );
}
