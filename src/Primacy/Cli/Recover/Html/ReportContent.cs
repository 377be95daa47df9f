using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Primacy.Analysis;
using Primacy.Export.Writing;
using Primacy.Merge;
using Primacy.Merge.Review;

namespace Primacy.Cli.Recover.Html;

/// <summary>The cases and transactions for which the report has room. Those that wait come first.</summary>
internal sealed class ReportContent
{
    public const int MegabytesMax = 25;

    long _room = MegabytesMax * 1_000_000;
    int _omittedCases;
    int _omittedTransactions;
    int _shortenedTransactions;

    public List<ReportDatabase> Databases { get; } = [];

    public static ReportContent Select(IEnumerable<MergeResult> results)
    {
        var content = new ReportContent();
        Source[] sources = [.. results.Select(result => new Source(result))];
        foreach (var source in sources)
        {
            content.Databases.Add(source.Target);
            foreach (var one in source.Result.Cases)
                content.AddCase(source, one);
        }
        var rest =
            from source in sources
            from transaction in source.Remaining.Values
            orderby transaction.Fate is not Fates.Waiting, transaction.Committed
            select (source, transaction.Id);
        foreach (var (source, id) in rest.ToList())
            content.AddTransaction(source, id);
        return content;
    }

    public IEnumerable<string> ListOmissions(string csvCommand)
    {
        if (_omittedTransactions > 0)
            yield return $"This file is limited to {MegabytesMax} MB, and keeps the waiting transactions first. "
                + $"It lacks {HumanReadable.Count(_omittedTransactions, "transaction")}. "
                + $"The CSV has all: {csvCommand}";
        if (_omittedCases > 0)
            yield return $"There was no room for {HumanReadable.Count(_omittedCases, "case")}. "
                + "Ask for a new report after your decisions are applied.";
        if (_shortenedTransactions > 0)
            yield return $"Only the first {ReportRows.RowsMax:N0} rows of "
                + $"{HumanReadable.Count(_shortenedTransactions, "transaction")} are shown and searched. "
                + $"The CSV has all: {csvCommand}";
    }

    void AddCase(Source source, ReviewCase one)
    {
        if (!Reserve(one, ReportJson.Default.ReviewCase))
        {
            _omittedCases++;
            return;
        }
        source.Target.Cases.Add(one);
        foreach (var id in one.Transactions)
            AddTransaction(source, id);
    }

    void AddTransaction(Source source, long id)
    {
        if (!source.Remaining.Remove(id, out var transaction))
            return;
        LostRow[] rows = [.. source.Rows[id]];
        var shown = _room > 0 ? source.Shown.Describe(transaction, rows, source.Caveats[id]) : null;
        if (shown is null || !Reserve(shown, ReportJson.Default.ReportTransaction))
        {
            _omittedTransactions++;
            return;
        }
        source.Target.Transactions.Add(shown);
        // A transaction keeps its parents, even if they take the last room.
        foreach (var parent in source.Shown.TakeNewParents())
        {
            Reserve(parent, ReportJson.Default.ReportParent);
            source.Target.Parents.Add(parent);
        }
        if (shown.Rows.Count < rows.Length)
            _shortenedTransactions++;
    }

    /// <summary>The first item that does not fit ends the list, unless it would not even fit alone.</summary>
    bool Reserve<T>(T item, JsonTypeInfo<T> type)
    {
        var bytes = JsonSerializer.SerializeToUtf8Bytes(item, type).Length;
        if (bytes > MegabytesMax * 1_000_000)
            return false;
        _room -= bytes;
        return _room >= 0;
    }

    sealed record Source(MergeResult Result)
    {
        /// <summary>A dry run stores no skip, so the file of decisions has to repeat those that it shows.</summary>
        public ReportDatabase Target { get; } =
            new(
                Result.Database,
                $"[{ExportDirectory.Escape(Result.Database)}]",
                Result is { ChangesChoice: true, SkipLine: not "" } ? [Result.SkipLine] : []
            );

        public ReportRows Shown { get; } = new([.. Result.Cases.SelectMany(one => one.Changes ?? [])]);

        public Dictionary<long, LostTransaction> Remaining { get; } =
            Result.Transactions.DistinctBy(one => one.Id).ToDictionary(one => one.Id);

        public ILookup<long, LostRow> Rows { get; } = Result.LostRows.ToLookup(row => row.Transaction);

        public ILookup<long, string> Caveats { get; } =
            Result
                .Caveats.SelectMany(caveat => caveat.Transactions, (caveat, id) => (id, caveat.Text))
                .ToLookup(one => one.id, one => one.Text);
    }
}
