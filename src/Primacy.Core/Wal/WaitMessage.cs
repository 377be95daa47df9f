using System.Globalization;
using System.Text;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// The logical messages with which a guard names the commits that wait during its hold, and those that have stopped
/// waiting. A commit that is named only by the first kind was not acknowledged to its client.
/// </summary>
/// <remarks>
/// A hold takes effect a moment after it is set, so marks for its start and its end, as in <see cref="FenceMessage"/>,
/// would enclose acknowledged commits, too.
/// </remarks>
/// <param name="Transactions">The IDs of the transactions.</param>
internal sealed record WaitMessage(bool IsWaiting, EquatableArray<uint> Transactions)
{
    const string Waiting = "waiting";
    const string Ended = "ended";

    static readonly byte[] Prefix = Encoding.ASCII.GetBytes($"{HoldSettings.Mark}\0");

    public string ToSql() =>
        $"SELECT pg_logical_emit_message(false, '{HoldSettings.Mark}', "
        + $"'{(IsWaiting ? Waiting : Ended)} {string.Join(' ', Transactions)}')";

    /// <summary>Returns null for other records. A message ends with its prefix, a zero byte and its content.</summary>
    public static WaitMessage? Read(in WalRecord record)
    {
        if (record.ResourceManager is not ResourceManager.LogicalMessage)
            return null;
        var main = WalRecordContent.Of(record).Main;
        if (main.LastIndexOf(Prefix) is not (>= 0 and var at))
            return null;
        return
            Encoding.ASCII.GetString(main[(at + Prefix.Length)..]).Split(' ')
                is [(Waiting or Ended) and var kind, .. var ids]
            ? new(
                kind is Waiting,
                [.. ids.Select(id => uint.TryParse(id, CultureInfo.InvariantCulture, out var number) ? number : 0)]
            )
            : null;
    }
}
