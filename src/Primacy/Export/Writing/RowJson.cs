using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;

namespace Primacy.Export.Writing;

/// <summary>Writes rows as JSON. Numbers and booleans are JSON values, all others PostgreSQL's text.</summary>
internal static class RowJson
{
    public static JsonWriterOptions Options { get; } =
        new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping, SkipValidation = true };

    /// <summary>The last time of a commit; neighbouring rows mostly have the same.</summary>
    [ThreadStatic]
    static (long At, JsonEncodedText Text)? s_committed;

    static JsonEncodedText Encode(string text) => JsonEncodedText.Encode(text, Options.Encoder);

    /// <summary>Returns the properties of a line of the changes of one side.</summary>
    public static Action<Utf8JsonWriter> Change(
        string change,
        RowSource table,
        ForkRow? old,
        string?[]? row,
        CommittedTransaction? transaction
    ) =>
        json =>
        {
            json.WriteString("change"u8, change);
            if (old is { })
                WriteRow(json, "old", table.Columns, old.Values, old.Unknown);
            if (row is { })
                WriteRow(json, "new", table.Columns, row);
            WriteTransaction(json, transaction);
        };

    /// <summary>Returns the known values of a row as an object.</summary>
    public static string ToText(RowSource table, ForkRow row)
    {
        var text = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(text, Options))
            WriteValues(json, table.Columns, row.Values, row.Unknown);
        return Encoding.UTF8.GetString(text.WrittenSpan);
    }

    /// <summary>Returns the properties of a line of the conflicts.</summary>
    /// <param name="fork">The known values at the fork; null for different rows with the same key.</param>
    public static Action<Utf8JsonWriter> Conflict(Dictionary<string, string?>? fork, params ConflictingRow[] sides) =>
        json =>
        {
            json.WriteString("same", fork is null ? "key" : "row");
            json.WriteStartObject("sides");
            foreach (var (table, values, _) in sides)
                WriteRow(json, table.Side.Name, table.Rows?.Columns ?? [], values);
            json.WriteEndObject();
            if (fork is { })
            {
                var known = sides
                    .SelectMany(side => side.Table.Rows?.Columns ?? [])
                    .IntersectBy(fork.Keys, column => column.Name)
                    .ToArray();
                WriteRow(json, "fork", known, [.. known.Select(column => fork[column.Name])]);
            }
            json.WriteStartObject("changes");
            foreach (var side in sides)
            {
                json.WriteStartObject(side.Table.Side.Name);
                json.WriteString("row", side.Change);
                WriteTransaction(json, side.Table.FindTransaction(side.History));
                json.WriteEndObject();
            }
            json.WriteEndObject();
        };

    static void WriteTransaction(Utf8JsonWriter json, CommittedTransaction? transaction)
    {
        if (transaction is not { } known)
            return;
        json.WriteNumber("transaction"u8, known.Id);
        if (s_committed is not { } last || last.At != known.At)
            s_committed = last = (known.At, Encode(TimePrinter.PrintTimestamp(known.At)));
        json.WriteString("committed"u8, last.Text);
    }

    static void WriteRow(
        Utf8JsonWriter json,
        string name,
        IReadOnlyList<RowColumn> columns,
        string?[]? row,
        bool[]? omitted = null
    )
    {
        json.WritePropertyName(name);
        if (row is null)
            json.WriteNullValue();
        else
            WriteValues(json, columns, row, omitted);
    }

    static void WriteValues(Utf8JsonWriter json, IReadOnlyList<RowColumn> columns, string?[] row, bool[]? omitted)
    {
        json.WriteStartObject();
        for (var i = 0; i < columns.Count; i++)
        {
            if (omitted?[i] is true)
                continue;
            json.WritePropertyName(columns[i].JsonName);
            WriteValue(json, row[i], columns[i].IsNumberOrBoolean);
        }
        json.WriteEndObject();
    }

    public static void WriteValue(Utf8JsonWriter json, string? value, bool isNumberOrBoolean)
    {
        if (value is null)
            json.WriteNullValue();
        else if (!isNumberOrBoolean)
            WriteText(json, value);
        else if (value is "t" or "f")
            json.WriteBooleanValue(value == "t");
        else if (long.TryParse(value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var n) && n != 0)
            json.WriteNumberValue(n);
        // NaN and Infinity are no JSON numbers.
        else if (char.IsAsciiDigit(value[^1]))
            json.WriteRawValue(value);
        else
            json.WriteStringValue(value);
    }

    /// <summary>Escaping a long text at once would take up to thirty times its size.</summary>
    static void WriteText(Utf8JsonWriter json, ReadOnlySpan<char> text)
    {
        const int SegmentLength = 64 << 10;
        if (text.Length <= SegmentLength)
        {
            json.WriteStringValue(text);
            return;
        }
        for (; text.Length > SegmentLength; text = text[SegmentLength..])
            json.WriteStringValueSegment(text[..SegmentLength], isFinalSegment: false);
        json.WriteStringValueSegment(text, isFinalSegment: true);
    }
}
