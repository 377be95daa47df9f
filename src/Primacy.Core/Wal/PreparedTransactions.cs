using System.Text;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// The transactions that were prepared for a two-phase commit, and have not ended. The server has promised their
/// coordinator that it can commit them, so they are acknowledged work although they have no commit record.
/// </summary>
internal sealed class PreparedTransactions
{
    const byte Operations = 0x70;
    const byte Prepare = 0x10;

    readonly Dictionary<uint, (Lsn End, string Name)> _open = [];

    /// <summary>The end of the last record that has prepared one of them; null if there is none.</summary>
    public Lsn? Last => _open.Values.Max(one => (Lsn?)one.End);

    /// <summary>Returns the identifiers of those that were prepared after a position, in that order.</summary>
    public EquatableArray<string> ListAfter(Lsn position) =>
        _open.Count == 0
            ? []
            : [.. _open.Values.Where(one => one.End > position).OrderBy(one => one.End).Select(one => one.Name)];

    /// <summary>Adds a record of <see cref="ResourceManager.Transaction"/>.</summary>
    public void Add(in WalRecord record)
    {
        if ((record.Operation & Operations) == Prepare)
            _open[record.TransactionId] = (record.End, ReadName(record) ?? $"transaction {record.TransactionId}");
        else if (_open.Count > 0 && TransactionEnd.TryRead(record, out var end))
            _open.Remove(end.TransactionId);
    }

    /// <summary>The identifier follows the header, and ends with a zero byte.</summary>
    static string? ReadName(in WalRecord record)
    {
        var main = record.IsComplete ? WalRecordContent.Of(record).Main : default;
        var name = main[Math.Min(main.Length, record.Format.PrepareHeaderBytes)..];
        return name.IndexOf((byte)0) is >= 0 and var length ? Encoding.UTF8.GetString(name[..length]) : null;
    }
}
