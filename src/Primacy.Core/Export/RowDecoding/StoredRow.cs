using static System.Buffers.Binary.BinaryPrimitives;

namespace Primacy.Export.RowDecoding;

/// <summary>A row as PostgreSQL stores it. Equal bytes prove equal values of any type.</summary>
/// <param name="Bytes">The row from t_infomask2 on.</param>
/// <param name="Writer">The transaction or subtransaction that wrote it.</param>
internal readonly record struct StoredRow(byte[] Bytes, uint Writer)
{
    const int ColumnCountBits = 0x07FF;

    public static int CountColumns(byte[] row) => ReadUInt16LittleEndian(row) & ColumnCountBits;

    /// <summary>Returns the values with their headers; empty for NULL. Newer columns have none.</summary>
    /// <param name="types">The types of all columns, including dropped ones.</param>
    public static List<ReadOnlyMemory<byte>> Split(byte[] row, IEnumerable<StoredType> types)
    {
        var (count, hasNulls) = (CountColumns(row), (row[2] & 1) != 0);
        var data = row.AsMemory(RowDecoder.FindData(row));
        var (values, offset) = (new List<ReadOnlyMemory<byte>>(count), 0);
        foreach (var (i, type) in types.Take(count).Index())
        {
            var isNull = hasNulls && (row[RowDecoder.RowHeaderBytes + i / 8] >> i % 8 & 1) == 0;
            var length = isNull ? 0 : StoredValue.Take(data.Span, ref offset, type).Length;
            values.Add(data[(offset - length)..offset]);
        }
        return values;
    }

    /// <summary>Like <see cref="Split"/>, but returns null if the row does not have these types.</summary>
    public static List<ReadOnlyMemory<byte>>? TrySplit(byte[] row, IEnumerable<StoredType> types)
    {
        try
        {
            return Split(row, types);
        }
        catch (Exception fault) when (MalformedData.HasCaused(fault))
        {
            return null;
        }
    }

    /// <summary>Reads a row of a TOAST table: the OID of a value, the number of a chunk, and its content.</summary>
    public static (uint Value, int Number, byte[] Content) ReadChunk(byte[] row)
    {
        var values = row.AsSpan(RowDecoder.FindData(row));
        return (
            ReadUInt32LittleEndian(values),
            ReadInt32LittleEndian(values[4..]),
            [.. StoredValue.Unpack(values[8..])]
        );
    }
}
