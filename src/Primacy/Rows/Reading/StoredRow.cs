using System.Security.Cryptography;
using Primacy.RowDecoding;

namespace Primacy.Rows.Reading;

/// <summary>The storage of a column, which may be dropped.</summary>
/// <param name="Missing">Its value in rows that are older than the column.</param>
internal sealed record ColumnStorage(StoredType Type, string? Missing);

/// <summary>
/// The values of a row as PostgreSQL stores them. Equal bytes prove equal values of any type. Long values are kept as
/// their hash only.
/// </summary>
/// <param name="values">For each stored column: its kind, its length and its bytes.</param>
internal sealed class StoredRow(byte[] values)
{
    const int ValueBytesMax = 100;
    const int ColumnCountBits = 0x07FF;

    enum Kind : byte
    {
        Missing,
        Null,
        Plain,

        /// <summary>Long, or a pointer to the TOAST table.</summary>
        Hashed,
    }

    /// <summary>Splits a result of <see cref="RowReplay"/>.</summary>
    public static StoredRow Parse(ReadOnlySpan<byte> row, IReadOnlyList<ColumnStorage> columns)
    {
        var (count, hasNulls) = (BitConverter.ToUInt16(row) & ColumnCountBits, (row[2] & 1) != 0);
        var data = row[RowDecoder.FindData(row)..];
        var (values, offset) = (new List<byte>(), 0);
        foreach (var (i, (type, _)) in columns.Take(count).Index())
        {
            var isNull = hasNulls && (row[RowDecoder.RowHeaderBytes + i / 8] >> i % 8 & 1) == 0;
            var value = isNull ? [] : StoredValue.Take(data, ref offset, type);
            var kind =
                isNull ? Kind.Null
                : value.Length > ValueBytesMax || (type.Length < 0 && StoredValue.IsPointer(value)) ? Kind.Hashed
                : Kind.Plain;
            value = kind is Kind.Hashed ? SHA256.HashData(value) : value;
            values.AddRange([(byte)kind, (byte)value.Length]);
            values.AddRange(value);
        }
        return new StoredRow([.. values]);
    }

    /// <summary>Returns whether another version of the row stores the same value in a column.</summary>
    public bool HasSame(int column, StoredRow other) =>
        Find(column, out var kind).SequenceEqual(other.Find(column, out var its)) && kind == its;

    /// <summary>Reads a value as text; false if its type or its length prevents that.</summary>
    public bool TryRead(int index, RowSource table, out string? text)
    {
        var bytes = Find(index, out var kind);
        var (type, missing) = table.Storage[index];
        text = kind switch
        {
            Kind.Missing => missing,
            Kind.Plain => table.Printer.Print(type, type.Length < 0 ? StoredValue.Unpack(bytes) : bytes),
            _ => null,
        };
        return text is { } || kind is Kind.Missing or Kind.Null;
    }

    ReadOnlySpan<byte> Find(int column, out Kind kind)
    {
        var at = 0;
        for (var i = 0; i < column && at < values.Length; i++)
            at += 2 + values[at + 1];
        kind = at < values.Length ? (Kind)values[at] : Kind.Missing;
        return kind is Kind.Missing ? default : values.AsSpan(at + 2, values[at + 1]);
    }
}
