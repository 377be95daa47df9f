using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowComparison;

/// <summary>
/// Changes that a merge only lists: logical messages, and the options of databases and roles. A fence changes those
/// options, too, so their transactions count as lost only once the decoded rows tell the two apart.
/// </summary>
internal sealed class UncountedChanges
{
    /// <summary>Takes the place of a transaction's number in the history of options.</summary>
    public const int NoTransaction = -1;

    readonly List<(uint Id, RelationFile File, RowPosition From, RowPosition To, Lsn End)> _options = [];
    readonly HashSet<uint> _openSenders = [];
    readonly HashSet<uint> _openSetters = [];

    /// <summary>The lost transactions that have changed options and no rows, by the IDs in their records.</summary>
    readonly Dictionary<uint, uint> _setters = [];
    readonly HashSet<uint> _counted = [];

    /// <summary>
    /// The transactions in which clients have only changed options or sent messages. Messages count only until another
    /// transaction shows the loss, because many are heartbeats.
    /// </summary>
    public int Commits => _counted.Count;

    /// <summary>True if there may be such a transaction.</summary>
    public bool MayHaveCommits => _counted.Count + _setters.Count > 0;

    /// <summary>True if a transaction has sent a message to logical consumers, as an outbox does.</summary>
    public bool HasMessages { get; private set; }

    public static bool AreOptions(RelationFile file) =>
        file.Number is CatalogFiles.Databases or CatalogFiles.DefaultSettings;

    public void AddOption(uint id, RelationFile file, RowPosition from, RowPosition to, Lsn end)
    {
        _options.Add((id, file, from, to, end));
        _openSetters.Add(id);
    }

    /// <summary>Counts the transaction whose record of an option ends at a position.</summary>
    public void CountOption(Lsn end)
    {
        if (_setters.TryGetValue(_options.Find(one => one.End == end).Id, out var transaction))
            _counted.Add(transaction);
    }

    /// <summary>Only a transactional message is a part of its transaction. See replication/message.h.</summary>
    public void AddMessage(in WalRecord record)
    {
        const int IsTransactionalAt = sizeof(uint);
        var main = WalRecordContent.Of(record).Main;
        if (main.Length <= IsTransactionalAt || main[IsTransactionalAt] != 0)
            _openSenders.Add(record.TransactionId);
    }

    /// <param name="isCounted">True if it counts for other changes.</param>
    /// <param name="followsRows">True if an earlier transaction does.</param>
    public void AddEnd(in TransactionEnd end, bool isLost, bool isCounted, bool followsRows)
    {
        if (_openSenders.Count + _openSetters.Count == 0)
            return;
        for (var i = 0; i <= end.SubtransactionCount; i++)
        {
            var id = i == 0 ? end.TransactionId : end.Subtransaction(i - 1);
            if (_openSetters.Remove(id) && isLost && !isCounted)
                _setters[id] = end.TransactionId;
            var hasSent = _openSenders.Remove(id) && isLost;
            HasMessages |= hasSent;
            if (hasSent && !isCounted && !followsRows)
                _counted.Add(end.TransactionId);
        }
    }

    /// <summary>Returns the net changes of a catalog of options.</summary>
    public FileHistory FindHistory(RelationFile file, Func<uint, bool> isLost)
    {
        var history = new FileHistory();
        foreach (var change in _options.Where(one => one.File == file && isLost(one.Id)))
        {
            var first =
                history.Remove(change.From) ?? new(NoTransaction, change.From, change.End, change.End, IsMoved: false);
            if (change.To != default)
                history.Add(change.To, first with { Last = change.End });
            else if (first.Origin != default)
                history.Deleted[first.Origin] = first;
        }
        return history;
    }
}
