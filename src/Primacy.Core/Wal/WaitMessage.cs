using System.Globalization;
using System.Text;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// The logical message with which a guard names the commits that wait during its hold. Each one replaces the one
/// before. The commits of the last one before a fence or a restart were not acknowledged to their clients.
/// </summary>
/// <remarks>
/// A hold takes effect a moment after it is set, so marks for its start and its end, as in <see cref="FenceMessage"/>,
/// would enclose acknowledged commits, too.
/// </remarks>
internal static class WaitMessage
{
    static readonly byte[] Prefix = Encoding.ASCII.GetBytes($"{HoldSettings.Mark}\0");

    /// <param name="transactions">The IDs of the waiting transactions.</param>
    public static string ToSql(IEnumerable<uint> transactions) =>
        $"SELECT pg_logical_emit_message(false, '{HoldSettings.Mark}', '{string.Join(' ', transactions)}')";

    /// <summary>Returns null for other records. A message ends with its prefix, a zero byte and its content.</summary>
    public static uint[]? Read(in WalRecord record)
    {
        if (record.ResourceManager is not ResourceManager.LogicalMessage)
            return null;
        var main = WalRecordContent.Of(record).Main;
        if (main.LastIndexOf(Prefix) is not (>= 0 and var at))
            return null;
        var ids = Encoding
            .ASCII.GetString(main[(at + Prefix.Length)..])
            .Split(' ', StringSplitOptions.RemoveEmptyEntries);
        return Array.ConvertAll(
            ids,
            id => uint.TryParse(id, CultureInfo.InvariantCulture, out var number) ? number : 0
        );
    }

    /// <summary>Checks for a record that shows that the waiting sessions were ended.</summary>
    public static bool EndsWaits(in WalRecord record) =>
        FenceMessage.Read(record) is true || TransactionBaseline.IsShutdownCheckpoint(record);
}
