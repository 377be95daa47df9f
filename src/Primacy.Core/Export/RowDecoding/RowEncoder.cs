using static System.Buffers.Binary.BinaryPrimitives;

namespace Primacy.Export.RowDecoding;

/// <summary>A value as a server sends it in binary, and the number of bytes that it takes in its row.</summary>
/// <param name="Sent">Null if its type is not supported.</param>
/// <param name="Size">0 for NULL.</param>
internal readonly record struct SentValue(StoredType Type, byte[]? Sent, int Size);

/// <summary>
/// Rebuilds the stored form of a row from its values. The record of an update needs it, because it leaves out the
/// bytes that have not changed.
/// </summary>
internal static class RowEncoder
{
    const int ShortSizeMax = 127;

    /// <summary>Returns null unless every value has its known size, which a compressed or large one has not.</summary>
    public static byte[]? Encode(IReadOnlyList<SentValue> values)
    {
        const byte HasNulls = 1;
        var (present, data) = (new byte[(values.Count + 7) / 8], new List<byte>());
        foreach (var (i, (type, sent, size)) in values.Index().Where(value => value.Item.Size > 0))
        {
            if (sent is null || AddHeader(type, ToStored(type, sent), size) is not { } value)
                return null;
            present[i / 8] |= (byte)(1 << i % 8);
            if (type.Length >= 0 || (value[0] & 1) == 0)
                data.AddRange(new byte[StoredValue.Align(data.Count, type.Alignment) - data.Count]);
            data.AddRange(value);
        }
        var dataAt = (byte)(RowDecoder.SkippedBytes + RowDecoder.RowHeaderBytes + present.Length);
        return [(byte)values.Count, (byte)(values.Count >> 8), HasNulls, 0, dataAt, .. present, .. data];
    }

    static byte[]? AddHeader(StoredType type, byte[] content, int size) =>
        (size - content.Length) switch
        {
            0 when type.Length >= 0 => content,
            1 when type.Length < 0 && size <= ShortSizeMax => [(byte)(size << 1 | 1), .. content],
            StoredValue.HeaderBytes when type.Length < 0 => [.. BitConverter.GetBytes(size << 2), .. content],
            _ => null,
        };

    static byte[] ToStored(StoredType type, byte[] sent) =>
        type switch
        {
            { Output: "numeric_out" } => ToNumeric(sent),
            { Length: > 0 and <= sizeof(long) } => [.. Enumerable.Reverse(sent)],
            _ => sent,
        };

    /// <summary>The counterpart of <see cref="ScalarPrinter.PrintNumeric"/>.</summary>
    static byte[] ToNumeric(byte[] sent)
    {
        int[] words = [.. sent.Chunk(2).Select(word => (int)ReadUInt16BigEndian(word))];
        var (weight, sign, scale) = ((short)words[1], words[2], words[3]);
        int[] header =
            sign >= 0xC000 ? [sign]
            : scale < 64 && weight is >= -64 and < 64 ? [0x8000 | sign >> 1 | scale << 7 | weight & 0x7F]
            : [sign | scale, weight];
        return [.. header.Concat(words.Skip(4)).SelectMany(word => BitConverter.GetBytes((ushort)word))];
    }
}
