using System.Text;
using System.Text.Unicode;

namespace Primacy.Export.RowDecoding;

/// <summary>The types and settings of a database on which the text of its values depends.</summary>
internal sealed record TypeCatalog
{
    /// <summary>The types that arrays may consist of, by their OIDs.</summary>
    public Dictionary<uint, StoredType> Elements { get; init; } = [];

    /// <summary>The types of bounds, by the OID of a range or multirange type.</summary>
    public Dictionary<uint, StoredType> Bounds { get; init; } = [];

    public Dictionary<uint, CompositeType> Composites { get; init; } = [];

    /// <summary>The labels of all enums, by their OIDs.</summary>
    public Dictionary<uint, string> Labels { get; init; } = [];

    public DatabaseEncoding Encoding { get; init; } = new(null);

    /// <summary>The number of fractional digits and the decimal point of lc_monetary.</summary>
    public (int Scale, string Point) Money { get; init; } = (2, ".");

    /// <summary>False before PostgreSQL 15, which has no text for a "char" outside of ASCII.</summary>
    public bool HasOctalChars { get; init; } = true;
}

/// <summary>The fields of a composite type, including dropped ones.</summary>
/// <param name="Relation">The OID under which pg_attribute lists them.</param>
/// <param name="StoredMin">A value with fewer fields lacks one that is not NULL, but has a default.</param>
internal sealed record CompositeType(uint Relation, IReadOnlyList<StoredColumn> Fields, int StoredMin = 0);

/// <summary>Converts the texts of a database. In every encoding of a server, ASCII stands for itself.</summary>
/// <param name="characters">The other characters, by their bytes as a big-endian number; null for UTF-8.</param>
internal sealed class DatabaseEncoding(Dictionary<uint, string>? characters)
{
    /// <summary>Returns null if a character is invalid, or has no equivalent in Unicode.</summary>
    public string? Decode(ReadOnlySpan<byte> bytes)
    {
        if (characters is null || Ascii.IsValid(bytes))
            return Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : null;
        var (text, pending) = (new StringBuilder(bytes.Length), 0u);
        foreach (var next in bytes)
        {
            if (pending >> 24 != 0)
                return null;
            pending = pending << 8 | next;
            if (pending < 0x80)
                text.Append((char)pending);
            else if (characters.TryGetValue(pending, out var character))
                text.Append(character);
            else
                continue;
            pending = 0;
        }
        return pending == 0 ? text.ToString() : null;
    }
}
