using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;

namespace Primacy.Evidence.RowComparison;

/// <summary>Writes rows as JSON. Numbers and booleans are JSON values, all others PostgreSQL's text.</summary>
internal static class RowJson
{
    static readonly JsonWriterOptions Options = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Returns an object on one line.</summary>
    public static string Write(Action<Utf8JsonWriter> content)
    {
        using var buffer = new MemoryStream();
        using (var json = new Utf8JsonWriter(buffer, Options))
        {
            json.WriteStartObject();
            content(json);
            json.WriteEndObject();
        }
        return Encoding.UTF8.GetString(buffer.GetBuffer(), 0, (int)buffer.Length);
    }

    public static void WriteRow(Utf8JsonWriter json, string name, IReadOnlyList<RowColumn> columns, string?[]? row)
    {
        json.WritePropertyName(name);
        if (row is null)
        {
            json.WriteNullValue();
            return;
        }
        json.WriteStartObject();
        foreach (var (index, column) in columns.Index())
        {
            json.WritePropertyName(column.Name);
            WriteValue(json, row[index], column.IsNumberOrBoolean);
        }
        json.WriteEndObject();
    }

    public static void WriteValue(Utf8JsonWriter json, string? value, bool isNumberOrBoolean)
    {
        if (value is null)
            json.WriteNullValue();
        else if (!isNumberOrBoolean)
            json.WriteStringValue(value);
        else if (value is "t" or "f")
            json.WriteBooleanValue(value == "t");
        // NaN and Infinity are no JSON numbers.
        else if (char.IsAsciiDigit(value[^1]))
            json.WriteRawValue(value);
        else
            json.WriteStringValue(value);
    }
}
