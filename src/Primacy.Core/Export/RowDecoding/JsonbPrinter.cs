using static System.Buffers.Binary.BinaryPrimitives;

namespace Primacy.Export.RowDecoding;

/// <summary>Prints one value of jsonb. See utils/jsonb.h of PostgreSQL.</summary>
internal sealed class JsonbPrinter(DatabaseEncoding encoding, ValueText text)
{
    const int DepthMax = 200;
    const uint CountBits = 0x0FFFFFFF;

    static readonly StoredType Numeric = new("numeric_out", -1, 4);

    public string Print(ReadOnlySpan<byte> value) => AddContainer(value, 0).ToString();

    /// <summary>An object has all keys first, and then all values. An entry has its length or its end.</summary>
    ValueText AddContainer(ReadOnlySpan<byte> container, int depth)
    {
        var header = ReadUInt32LittleEndian(container);
        var (count, isScalar, isObject) = ((int)(header & CountBits), (header >> 28 & 1) != 0, (header >> 29 & 1) != 0);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, container.Length);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(depth, DepthMax);
        var entries = new (uint Kind, int Start, int End)[isObject ? 2 * count : count];
        var data = container[(4 + 4 * entries.Length)..];
        for (var (i, start) = (0, 0); i < entries.Length; start = entries[i++].End)
        {
            var entry = ReadUInt32LittleEndian(container[(4 + 4 * i)..]);
            entries[i] = (entry >> 28 & 7, start, (int)(entry & CountBits) + (entry >> 31 == 0 ? start : 0));
        }
        if (isScalar)
            return AddEntry(data, entries[0], depth);
        text.Add(isObject ? "{" : "[");
        for (var i = 0; i < count; i++)
        {
            text.Separate(i);
            if (isObject)
                AddEntry(data, entries[i], depth).Add(":");
            AddEntry(data, entries[isObject ? count + i : i], depth);
        }
        return text.Add(isObject ? "}" : "]");
    }

    ValueText AddEntry(ReadOnlySpan<byte> data, (uint Kind, int Start, int End) entry, int depth)
    {
        var aligned = StoredValue.Align(entry.Start, 4);
        return entry.Kind switch
        {
            0 => text.QuoteJson(encoding.Decode(data[entry.Start..entry.End])),
            1 => text.Add(ScalarPrinter.PrintNumeric(StoredValue.Unpack(StoredValue.Take(data, ref aligned, Numeric)))),
            2 => text.Add("false"),
            3 => text.Add("true"),
            4 => text.Add("null"),
            5 => AddContainer(data[aligned..entry.End], depth + 1),
            _ => throw new ArgumentOutOfRangeException(nameof(entry)),
        };
    }
}
