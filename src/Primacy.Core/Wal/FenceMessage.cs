using System.Text;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// The logical messages with which a fence by settings marks its start and its end in the server's WAL. A commit
/// between them may have waited for a standby that does not exist, and then its client has got an error.
/// </summary>
/// <remarks>
/// Every copy of that WAL has the marks, and they need neither a clock nor a privilege. They are not transactional, so
/// they count as no commit.
/// </remarks>
internal static class FenceMessage
{
    const string Set = "set";
    const string Lifted = "lifted";

    /// <summary>Returns the statement that writes a mark, unless the server is a standby.</summary>
    public static string ToSql(bool isSet) =>
        $"SELECT pg_logical_emit_message(false, '{FenceSettings.Mark}', '{(isSet ? Set : Lifted)}') "
        + "WHERE NOT pg_is_in_recovery()";

    /// <summary>Returns whether the server is fenced after a record; null if the record does not show that.</summary>
    public static bool? Read(in WalRecord record)
    {
        // A standby gets the marks of its primary, but not the settings.
        if (TransactionBaseline.FindPromotion(record) is not null)
            return false;
        if (record.ResourceManager is not ResourceManager.LogicalMessage)
            return null;
        var main = WalRecordContent.Of(record).Main;
        return Has(main, Set) ? true
            : Has(main, Lifted) ? false
            : null;
    }

    /// <summary>A message ends with its prefix, a zero byte and its content. See replication/message.h.</summary>
    static bool Has(ReadOnlySpan<byte> message, string content) =>
        message.EndsWith(Encoding.ASCII.GetBytes($"{FenceSettings.Mark}\0{content}"));
}
