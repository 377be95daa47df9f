using static System.Buffers.Binary.BinaryPrimitives;

namespace Primacy.Export.RowDecoding;

/// <summary>How the values of a type are stored.</summary>
/// <param name="Output">
/// The C function that prints them, which a domain shares with its base type; LIBRARY:FUNCTION for an extension.
/// </param>
/// <param name="Length">Their size; negative if it varies.</param>
/// <param name="Alignment">They start at multiples of this number of bytes.</param>
internal sealed record StoredType(string Output, int Length, int Alignment)
{
    /// <summary>Separates them in the text of an array.</summary>
    public string Delimiter { get; init; } = ",";

    public bool IsInteger => Output is "int2out" or "int4out" or "int8out";

    public bool IsNumberOrBoolean =>
        Output
            is "boolout"
                or "int2out"
                or "int4out"
                or "int8out"
                or "oidout"
                or "float4out"
                or "float8out"
                or "numeric_out";

    bool IsText => Output is "textout" or "varcharout";

    /// <param name="alignment">The letter that the catalogs have for it.</param>
    public static StoredType Of(string output, int length, string alignment) =>
        new(output, length, 1 << "csid".IndexOf(alignment, StringComparison.Ordinal));

    /// <summary>Checks that a value has the same text in both types.</summary>
    public bool PrintsLike(StoredType other) =>
        Output == other.Output || (IsInteger && other.IsInteger) || (IsText && other.IsText);
}

/// <summary>Finds values in rows and arrays. See varatt.h of PostgreSQL.</summary>
internal static class StoredValue
{
    public const int HeaderBytes = 4;

    /// <summary>The offset in the content of an array with one dimension and no nulls.</summary>
    public const int FirstElementAt = 20;

    const int PointerBytes = 18;
    const uint SizeBits = 0x3FFFFFFF;

    public static int Align(int offset, int alignment) => (offset + alignment - 1) & -alignment;

    /// <summary>Returns the value at an offset, with the header of a variable size, and moves past it.</summary>
    public static ReadOnlySpan<byte> Take(ReadOnlySpan<byte> data, ref int offset, StoredType type)
    {
        // Padding is zero, and a header of one byte is not aligned.
        if (type.Length >= 0 || data[offset] == 0)
            offset = Align(offset, type.Alignment);
        var rest = data[offset..];
        var length =
            type.Length >= 0 ? type.Length
            : IsPointer(rest) ? PointerBytes
            : (rest[0] & 1) != 0 ? rest[0] >> 1
            : (int)(ReadUInt32LittleEndian(rest) >> 2);
        offset += length;
        return rest[..length];
    }

    /// <summary>Checks whether a value of a variable size is stored in a TOAST table.</summary>
    public static bool IsPointer(ReadOnlySpan<byte> value) => value[0] == 1;

    /// <summary>Returns the content of a value of a variable size that is not a pointer.</summary>
    public static ReadOnlySpan<byte> Unpack(ReadOnlySpan<byte> value) =>
        (value[0] & 1) != 0 ? value[1..]
        : (value[0] & 2) != 0 ? Decompress(value[HeaderBytes..])
        : value[HeaderBytes..];

    /// <summary>Returns the size that a value of a variable size has without compression.</summary>
    public static int Measure(ReadOnlySpan<byte> value) =>
        IsPointer(value) ? ReadPointer(value).Size
        : (value[0] & 3) == 2 ? (int)(ReadUInt32LittleEndian(value[HeaderBytes..]) & SizeBits)
        : value.Length;

    /// <summary>Returns the OIDs of the TOAST table and of the value, and its size without compression.</summary>
    public static (uint Table, uint Value, int Size) ReadPointer(ReadOnlySpan<byte> pointer) =>
        (
            ReadUInt32LittleEndian(pointer[14..]),
            ReadUInt32LittleEndian(pointer[10..]),
            ReadInt32LittleEndian(pointer[2..])
        );

    /// <summary>Returns the content that a pointer names; null if a chunk is missing.</summary>
    /// <param name="findChunk">Returns a chunk by the OIDs of its table and its value, and its number.</param>
    public static byte[]? Fetch(ReadOnlySpan<byte> pointer, Func<uint, uint, int, byte[]?> findChunk)
    {
        var (table, value, size) = ReadPointer(pointer);
        var storedSize = ReadUInt32LittleEndian(pointer[6..]) & SizeBits;
        var content = new List<byte>();
        for (var number = 0; content.Count < storedSize; number++)
        {
            if (findChunk(table, value, number) is not { } chunk)
                return null;
            content.AddRange(chunk);
        }
        return storedSize < size - HeaderBytes ? Decompress([.. content]) : [.. content];
    }

    static byte[] Decompress(ReadOnlySpan<byte> content)
    {
        var header = ReadUInt32LittleEndian(content);
        return header <= SizeBits
            ? Decompression.Pglz(content[sizeof(uint)..], (int)header)
            : Decompression.Lz4(content[sizeof(uint)..], (int)(header & SizeBits));
    }
}
