using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.RowComparison;

/// <summary>
/// Changes that an export only names: logical messages, and the options of databases and roles. A fence changes those
/// options, too, and only the decoded rows tell the two apart. So none of them makes a transaction count as lost.
/// </summary>
internal sealed class UncountedChanges
{
    /// <summary>Takes the place of a transaction's number in the history of options.</summary>
    public const int NoTransaction = -1;

    readonly List<(uint Id, RelationFile File, RowPosition From, RowPosition To, Lsn End)> _options = [];
    readonly HashSet<uint> _openSenders = [];

    /// <summary>True if a transaction has sent a message to logical consumers, as an outbox does.</summary>
    public bool HasMessages { get; private set; }

    public static bool AreOptions(RelationFile file) =>
        file.Number is CatalogFiles.Databases or CatalogFiles.DefaultSettings;

    public void AddOption(uint id, RelationFile file, RowPosition from, RowPosition to, Lsn end) =>
        _options.Add((id, file, from, to, end));

    public void AddMessage(uint id) => _openSenders.Add(id);

    public void AddEnd(in TransactionEnd end, bool isLost)
    {
        for (var i = 0; _openSenders.Count > 0 && i <= end.SubtransactionCount; i++)
            HasMessages |= _openSenders.Remove(i == 0 ? end.TransactionId : end.Subtransaction(i - 1)) && isLost;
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
