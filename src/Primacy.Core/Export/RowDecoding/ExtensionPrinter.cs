using static System.Buffers.Binary.BinaryPrimitives;
using static System.FormattableString;

namespace Primacy.Export.RowDecoding;

/// <summary>Prints the types of hstore, ltree, pgvector and PostGIS.</summary>
internal sealed class ExtensionPrinter(DatabaseEncoding encoding, int lengthMax)
{
    /// <summary>Returns null for another type.</summary>
    public string? Print(StoredType type, ReadOnlySpan<byte> value) =>
        type.Output switch
        {
            "hstore:hstore_out" => PrintPairs(value),
            "ltree:ltree_out" => PrintLabels(value),
            "vector:vector_out" => PrintVector(value, isHalf: false),
            "vector:halfvec_out" => PrintVector(value, isHalf: true),
            "vector:sparsevec_out" => PrintSparseVector(value),
            "postgis:LWGEOM_out" or "postgis:geography_out" => GeometryPrinter.Print(value),
            _ => null,
        };

    /// <summary>See contrib/hstore/hstore.h. The ends of all keys and values precede their texts.</summary>
    string? PrintPairs(ReadOnlySpan<byte> value)
    {
        const int CountBits = 0x0FFFFFFF;
        const int IsNull = 0x40000000;
        var header = ReadInt32LittleEndian(value);
        // Without the highest bit, it has the format of PostgreSQL 8.4.
        if (header > 0)
            return null;
        var (entries, text) = (2 * (header & CountBits), new ValueText(lengthMax));
        var data = value[(4 + 4 * entries)..];
        for (var (i, start) = (0, 0); i < entries; i++)
        {
            var entry = ReadInt32LittleEndian(value[(4 + 4 * i)..]);
            var end = entry & (IsNull - 1);
            text.Separate(i, i % 2 == 0 ? ", " : "=>");
            if ((entry & IsNull) != 0)
                text.Add("NULL");
            else
                text.Quote(encoding.Decode(data[start..end]));
            start = end;
        }
        return text.ToString();
    }

    /// <summary>See contrib/ltree/ltree.h. Each label follows its length, and is padded.</summary>
    string PrintLabels(ReadOnlySpan<byte> value)
    {
        var text = new ValueText(lengthMax);
        for (var (i, at) = (0, 4); i < ReadUInt16LittleEndian(value); i++)
        {
            var length = ReadUInt16LittleEndian(value[at..]);
            text.Separate(i, ".").Add(encoding.Decode(value.Slice(at + sizeof(ushort), length)));
            at += StoredValue.Align(sizeof(ushort) + length, 8);
        }
        return text.ToString();
    }

    string PrintVector(ReadOnlySpan<byte> value, bool isHalf)
    {
        var text = new ValueText(lengthMax).Add("[");
        var numbers = value[4..];
        for (var i = 0; i < ReadUInt16LittleEndian(value); i++)
        {
            var number = isHalf
                ? (float)ReadHalfLittleEndian(numbers[(2 * i)..])
                : ReadSingleLittleEndian(numbers[(4 * i)..]);
            text.Separate(i).Add(Invariant($"{number}"));
        }
        return text.Add("]").ToString();
    }

    /// <summary>All indexes, which count from 0, precede all numbers.</summary>
    string PrintSparseVector(ReadOnlySpan<byte> value)
    {
        var (dimensions, count) = (ReadInt32LittleEndian(value), ReadInt32LittleEndian(value[4..]));
        var text = new ValueText(lengthMax).Add("{");
        for (var i = 0; i < count; i++)
        {
            var index = ReadInt32LittleEndian(value[(12 + 4 * i)..]);
            text.Separate(i).Add(Invariant($"{index + 1}:{ReadSingleLittleEndian(value[(12 + 4 * (count + i))..])}"));
        }
        return text.Add("}/").Add(Invariant($"{dimensions}")).ToString();
    }
}
