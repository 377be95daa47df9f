using static System.Buffers.Binary.BinaryPrimitives;

namespace Primacy.Export.RowDecoding;

/// <summary>Returns the content of compressed data, which has a known length; null if the data is invalid.</summary>
internal delegate byte[]? Decompressor(ReadOnlySpan<byte> source, int length);

/// <summary>The two methods with which PostgreSQL compresses both values and page images.</summary>
internal static class Decompression
{
    /// <summary>Each bit of a control byte announces a literal byte, or a length and a distance.</summary>
    public static byte[] Pglz(ReadOnlySpan<byte> source, int length)
    {
        var target = Allocate(source, length);
        var (read, written) = (0, 0);
        while (written < length)
        {
            var control = source[read++];
            for (var bit = 0; bit < 8 && written < length; bit++)
            {
                if ((control >> bit & 1) == 0)
                {
                    target[written++] = source[read++];
                    continue;
                }
                var (first, second) = (source[read++], source[read++]);
                var count = (first & 0x0F) + 3 + ((first & 0x0F) == 0x0F ? source[read++] : 0);
                Repeat(target, ref written, (first & 0xF0) << 4 | second, count);
            }
        }
        return target;
    }

    /// <summary>See https://github.com/lz4/lz4/blob/dev/doc/lz4_Block_format.md.</summary>
    public static byte[] Lz4(ReadOnlySpan<byte> source, int length)
    {
        var target = Allocate(source, length);
        var (read, written) = (0, 0);
        while (true)
        {
            var token = source[read++];
            var literals = ReadLength(source, ref read, token >> 4);
            source.Slice(read, literals).CopyTo(target.AsSpan(written));
            (read, written) = (read + literals, written + literals);
            if (written == length)
                return target;
            var distance = ReadUInt16LittleEndian(source[read..]);
            read += sizeof(ushort);
            Repeat(target, ref written, distance, ReadLength(source, ref read, token & 0x0F) + 4);
        }
    }

    /// <summary>With either method, a byte stands for at most 255 others.</summary>
    static byte[] Allocate(ReadOnlySpan<byte> source, int length)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(length / byte.MaxValue, source.Length);
        return new byte[length];
    }

    static int ReadLength(ReadOnlySpan<byte> source, ref int read, int length)
    {
        for (var hasMore = length == 0x0F; hasMore; hasMore = source[read++] == byte.MaxValue)
            length += source[read];
        return length;
    }

    /// <summary>Copies byte by byte, because the ranges may overlap.</summary>
    static void Repeat(byte[] target, ref int written, int distance, int count)
    {
        for (var end = Math.Min(written + count, target.Length); written < end; written++)
            target[written] = target[written - distance];
    }
}
