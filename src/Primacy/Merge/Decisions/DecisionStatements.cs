using System.Globalization;
using Primacy.Postgres;

namespace Primacy.Merge.Decisions;

/// <summary>The statements that fill the tables of ParsedLines.sql. The server takes no line apart.</summary>
internal static class DecisionStatements
{
    const string FileOrigin = "file";
    const string KeptOrigin = "kept";

    /// <summary>Reads the lines that undo logs have for this loss, and loads their decisions.</summary>
    public static MergeStatement LoadAccepted { get; } =
        new("SELECT line FROM merge_stored_lines WHERE origin = 'accepted'")
        {
            Continue = lines => Copy(Parse(lines, "accepted")),
        };

    /// <summary>Loads the decisions that a run is given.</summary>
    /// <exception cref="DecisionException">A line is invalid.</exception>
    public static MergeStatement[] Load(MergeOptions options) =>
        [
            .. Copy([
                .. Parse(
                    options.Decisions.Split('\n'),
                    options.AreDecisionsKept ? KeptOrigin : FileOrigin,
                    $"{options.DecisionsName}, line"
                ),
                .. Parse(options.Answers, "answer"),
                .. Parse(options.KeptLines, KeptOrigin),
                .. Parse(options.Proposals, "proposal"),
            ]),
            Store(options.Proposals),
        ];

    /// <summary>Loads the pairs that a dry run has found after it has read its other decisions.</summary>
    public static MergeStatement[] LoadWaits(IReadOnlyList<TransactionDecision> waits) =>
        [
            new(
                "COPY merge_waits FROM STDIN",
                waits.Select(one => $"{{{string.Join(',', one.Ids.Order())}}}\t{ToCopyText(ServerJson.Of(one.Twins))}")
            ),
            Store(waits.Select(one => one.Format())),
        ];

    static MergeStatement Store(IEnumerable<string> lines) =>
        new($"INSERT INTO merge_stored_lines SELECT 'proposal', unnest({SqlText.ArrayOf(lines, "text")})");

    /// <param name="source">Precedes the number of a line in messages; null to use the origin.</param>
    static IEnumerable<Line> Parse(IEnumerable<string> lines, string origin, string? source = null)
    {
        foreach (var (index, text) in lines.Index())
        {
            var place = $"{source ?? origin} {index + 1}";
            if (DecisionParser.Parse(text).Require(place) is not { } decision)
                continue;
            yield return new(origin, place, text, decision);
            if (decision is TransactionDecision { Choice.Answer: { } answer })
                yield return new(origin, place, text, answer);
        }
    }

    static IEnumerable<MergeStatement> Copy(IEnumerable<Line> lines) =>
        from row in lines.SelectMany(ListRows)
        group row by row.Table into rows
        let columns = string.Join(", ", rows.First().Cells.Select(cell => cell.Column))
        select new MergeStatement(
            $"COPY {rows.Key} ({columns}) FROM STDIN;",
            rows.Select(row => string.Join('\t', row.Cells.Select(cell => ToCopyText(cell.Value))))
        );

    static IEnumerable<Row> ListRows(Line line) =>
        line.Decision switch
        {
            NameDecision decision => decision.Names.Select(name => ToRow(line, decision, name)),
            TransactionDecision { Choice: { } choice } decision => [ToRow(line, decision, choice)],
            TransactionDecision decision => decision.Ids.Select(id => ToRow(line, decision, id)),
            _ => throw new ArgumentOutOfRangeException(nameof(line)),
        };

    static Row ToRow(Line line, NameDecision decision, string name) =>
        new(
            "merge_name_lines",
            ("origin", line.Origin),
            ("place", line.Place),
            ("verb", decision.Verb.ToWord()),
            ("takes_tables", decision.Verb.Syntax().Subject is Subject.Table or Subject.TableOrColumn),
            ("takes_columns", decision.Verb.Syntax().Subject is Subject.Column or Subject.TableOrColumn),
            ("name", name),
            ("parent", decision.Parent),
            ("kind", decision.Condition?.Column),
            ("kind_value", decision.IsOtherwise ? "otherwise" : decision.Condition?.Value),
            ("prefix", decision.Prefix),
            ("fork", decision.Fork),
            ("seconds", decision.Seconds),
            ("sign", decision.Term?.Sign),
            ("amount", decision.Term?.Amount),
            ("link", decision.Term?.Link),
            ("key", decision.Term?.Key)
        );

    static Row ToRow(Line line, TransactionDecision decision, long id) =>
        new(
            "merge_transaction_lines",
            ("origin", line.Origin),
            ("place", line.Place),
            ("verb", decision.Verb.ToWord()),
            ("id", id),
            ("anchor", decision.Time),
            ("twins", ServerJson.Of(decision.Twins))
        );

    static Row ToRow(Line line, TransactionDecision decision, ReportChoice choice) =>
        new(
            "merge_reviews",
            ("place", line.Place),
            ("line", line.Text),
            ("choice", choice.Word),
            ("ids", $"{{{string.Join(',', decision.Ids)}}}"),
            ("anchor", decision.Time),
            ("facts", ServerJson.Of(choice.Facts)),
            ("is_given", line.Origin is FileOrigin)
        );

    static string ToCopyText(IConvertible? value) => SqlText.CopyValue(value?.ToString(CultureInfo.InvariantCulture));

    sealed record Line(string Origin, string Place, string Text, Decision Decision);

    sealed record Row(string Table, params (string Column, IConvertible? Value)[] Cells);
}
