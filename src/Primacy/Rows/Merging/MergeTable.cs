using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Exporting;
using Primacy.Rows.Reading;

namespace Primacy.Rows.Merging;

/// <summary>Writes the changes of one side to a table into its merge script, in the format of pg_temp.stage.</summary>
internal sealed class MergeTable : IDisposable
{
    const string UnknownAtFork = ", or its value at the fork is unknown";

    static readonly JsonSerializerOptions ForkOptions = new() { Encoder = RowJson.Options.Encoder };

    readonly MergeScript _script;
    readonly ExportedTable _from;
    readonly string _name;

    /// <summary>The columns of both sides, with their index in the rows of each; -1 where a side lacks it.</summary>
    readonly (RowColumn Column, int New, int Old)[] _columns;

    /// <summary>For each column, whether it identifies a row.</summary>
    readonly bool[] _isMatched;
    readonly StringBuilder _line = new();

    public MergeTable(MergeScript script, ExportedTable from, ExportedTable to)
    {
        var (source, target) = (from.Rows!, to.Rows ?? from.Rows!);
        (_script, _from, _name) = (script, from, $"{from.Changes.Relation!.Schema}.{from.Changes.Relation.Name}");
        _columns =
        [
            .. source
                .Columns.UnionBy(target.Columns, column => column.Name)
                .Select(column => (column, source.IndexOf(column.Name), target.IndexOf(column.Name))),
        ];
        _isMatched =
        [
            .. _columns.Select(one => one.Old >= 0 && (!target.HasPrimaryKey || target.Columns[one.Old].IsKey)),
        ];
        var (staged, names) = (script.NameTable(), _columns.Select(one => one.Column.Name).ToArray());
        script.WriteLine(
            $"CALL pg_temp.stage('{staged}', {SqlText.QuoteLiteral(target.Name)}, {SqlText.ArrayOf(names, "name")}, "
                + $"{SqlText.ArrayOf(names.Where((_, i) => _isMatched[i]), "name")}, "
                + $"{SqlText.ArrayOf(names.Take(source.Columns.Count), "name")});"
        );
        string[] all = ["#row", "#group", "#change", "#columns", "#fork", .. names];
        script.WriteLine($"COPY {staged} ({string.Join(", ", all.Select(SqlText.QuoteIdentifier))}) FROM STDIN;");
    }

    public void Insert(RowHistory? history, string?[] row)
    {
        if (Require(history) is { } known)
            Write(_script.NumberRow(known), "i\t\\N\t\\N", row, isNew: true);
    }

    public void Delete(RowHistory? history, string?[] old)
    {
        if (Require(history) is { } known)
            Write(_script.NumberRow(known), "d\t\\N\t\\N", old, isNew: false);
    }

    public void Update(RowHistory? history, string?[] old, string?[] row)
    {
        var changed = Enumerable.Range(0, _columns.Length).Where(i => _columns[i].New >= 0 && Differs(i)).ToList();
        if (Require(history) is { } known)
            WriteUpdate(known, old, row, changed, null);

        bool Differs(int index) => row[_columns[index].New] != old.ElementAtOrDefault(_columns[index].Old);
    }

    /// <summary>Adds a row that both sides have changed. If both have deleted it, nothing is left to do.</summary>
    /// <param name="fork">Its known values at the fork.</param>
    public void Merge(ConflictingRow own, ConflictingRow other, Dictionary<string, string?> fork)
    {
        if (_from.Changes.IsEmptied || Require(own.History) is not { } history)
            return;
        if (own.Values is null)
        {
            var numbers = _from.Rows!.Columns.Select(one => one.IsNumber ? fork.GetValueOrDefault(one.Name) : null);
            Write(_script.NumberRow(history), "x\t\\N\t\\N", [.. numbers], isNew: true);
        }
        if (own.Values is { } && other.Values is { })
            MergeColumns(history, own, other, fork);
        else if (own.Change != "deleted" || other.Change != "deleted")
            _script.Hold(history, $"{own.Change} a row of {_name} that {other.Table.Side.Name} has {other.Change}");
    }

    public void Dispose() => _script.WriteLine(MergeScript.EndOfData);

    void MergeColumns(RowHistory history, ConflictingRow own, ConflictingRow other, Dictionary<string, string?> fork)
    {
        var (changed, sums) = (new List<int>(), new List<(string Column, string Value)>());
        foreach (var (index, (column, at, oldAt)) in _columns.Index().Where(one => one.Item.New >= 0))
        {
            var (mine, theirs) = (own.Values![at], other.Values!.ElementAtOrDefault(oldAt));
            var before = theirs;
            var isKnown = oldAt < 0 || column.IsGenerated || fork.TryGetValue(column.Name, out before);
            if (isKnown && (mine == before || theirs == before))
                AddIf(mine != before);
            else if (column is { IsNumber: true, IsKey: false } && (before, mine, theirs) is ({ }, { }, { }))
            {
                // Even equal results need both differences: each side may have taken 5 from a balance.
                changed.Add(index);
                sums.Add((column.Name, before));
            }
            else if (
                before is { }
                && own.ReadStamp(column, mine) is { } one
                && other.ReadStamp(column, theirs) is { } two
            )
                AddIf(one > two);
            else if (mine != theirs || column.IsNumber)
                _script.Hold(history, $"both sides changed {_name}.{column.Name}{(isKnown ? "" : UnknownAtFork)}");

            void AddIf(bool isChanged) => changed.AddRange(isChanged ? [index] : []);
        }
        WriteUpdate(history, other.Values!, own.Values!, changed, sums);
    }

    /// <summary>A row without a transaction may belong to any that changed the table.</summary>
    RowHistory? Require(RowHistory? history)
    {
        if (history is null)
            _script.Hold(_from.File, $"changed {_name}, which has rows of unknown transactions");
        return history;
    }

    void WriteUpdate(
        RowHistory history,
        string?[] old,
        string?[] row,
        List<int> changed,
        List<(string Column, string Value)>? sums
    )
    {
        if (changed.Count == 0)
            return;
        var numbers = string.Join(',', changed.Select(index => (index + 1).ToString(CultureInfo.InvariantCulture)));
        var fork = sums is null
            ? null
            : new JsonObject(sums.Select(sum => KeyValuePair.Create(sum.Column, (JsonNode?)sum.Value))).ToJsonString(
                ForkOptions
            );
        var start = _script.NumberRow(history);
        Write(start, $"o\t{{{numbers}}}\t\\N", old, isNew: false, changed);
        Write(start, $"u\t{{{numbers}}}\t{SqlText.CopyValue(fork)}", row, isNew: true, changed);
    }

    void Write((int Number, int Group) start, string change, string?[] row, bool isNew, List<int>? changed = null)
    {
        _line.Clear().Append(start.Number).Append('\t').Append(start.Group).Append('\t').Append(change);
        for (var i = 0; i < _columns.Length; i++)
        {
            var at = isNew ? _columns[i].New : _columns[i].Old;
            var isNeeded = at >= 0 && (changed is null || changed.Contains(i) || (_isMatched[i] && !isNew));
            _line.Append('\t').Append(SqlText.CopyValue(isNeeded ? row[at] : null));
        }
        _script.WriteData(_line);
    }
}
