using System.Text;

namespace Primacy.Export.RowDecoding;

/// <summary>
/// The text of a value that consists of others. It can be far longer than the stored value, so it has a limit. An
/// unknown part and an exceeded limit both count as <see cref="MalformedData"/>.
/// </summary>
internal sealed class ValueText(int lengthMax)
{
    readonly StringBuilder _text = new(0, lengthMax);

    public ValueText Add(string? part)
    {
        ArgumentNullException.ThrowIfNull(part);
        _text.Append(part);
        return this;
    }

    /// <summary>Adds a separator before all items but the first.</summary>
    public ValueText Separate(int index, string separator = ",") => index == 0 ? this : Add(separator);

    /// <summary>Adds a text in the quotes of arrays, ranges, composites and hstore.</summary>
    public ValueText Quote(string? part) =>
        Add("\"")
            .Add(part?.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal))
            .Add("\"");

    /// <summary>Adds a string of JSON. Not every encoding accepts escapes for characters outside of ASCII.</summary>
    public ValueText QuoteJson(string? part)
    {
        ArgumentNullException.ThrowIfNull(part);
        _text.Append('"');
        foreach (var one in part)
        {
            if (one < ' ')
                _text.Append("\\u00").Append(Convert.ToHexStringLower([(byte)one]));
            else
                _text.Append(one is '"' or '\\' ? "\\" : "").Append(one);
        }
        return Add("\"");
    }

    public override string ToString() => _text.ToString();
}
