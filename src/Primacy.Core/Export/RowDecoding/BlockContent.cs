using Primacy.Wal;

namespace Primacy.Export.RowDecoding;

/// <summary>What a record contains for one block. See access/xlogrecord.h of PostgreSQL.</summary>
/// <param name="Id">The number of the block in its record.</param>
/// <param name="ImageAt">The offset in the record of the page's image after the change, if it has one.</param>
internal sealed record BlockContent(byte Id, BlockReference Reference, ImageHeader Header, int ImageAt, byte[] Data)
{
    const byte BlocksMax = 32;
    const byte Origin = 253;
    const byte TopTransaction = 252;
    const byte HasImage = 0x10;

    /// <summary>Returns the blocks of a complete record.</summary>
    public static List<BlockContent> Of(in WalRecord record)
    {
        var content = record.Bytes[WalRecord.HeaderBytes..];
        var cursor = new ByteCursor(content);
        var end = WalRecordContent.Of(record).Main.Length;
        var headers = new List<(byte Id, BlockReference Reference, ImageHeader Image)>();
        var (block, bytes) = (default(BlockReference), 0);
        while (
            cursor.Left > bytes + end && cursor.TryRead(out byte id) && id is <= BlocksMax or Origin or TopTransaction
        )
        {
            var header = content[^cursor.Left..];
            if (id > BlocksMax)
                _ = cursor.Skip(id == Origin ? (ulong)sizeof(ushort) : sizeof(uint));
            else if (BlockReference.TryRead(ref cursor, record.Format, block.File, out block))
            {
                headers.Add((id, block, (header[0] & HasImage) == 0 ? default : ImageHeader.Read(header[3..])));
                bytes += (int)block.Bytes;
            }
        }
        var payload = content[^(bytes + end)..];
        var blocks = new List<BlockContent>(headers.Count);
        foreach (var (id, reference, image) in headers)
        {
            var data = payload[image.Length..(int)reference.Bytes];
            blocks.Add(new(id, reference, image, record.Bytes.Length - payload.Length, data.ToArray()));
            payload = payload[(int)reference.Bytes..];
        }
        return blocks;
    }

    /// <summary>Fills a page from the image. Returns false if it cannot be decompressed.</summary>
    public bool TryRestorePage(in WalRecord record, Decompressor zstd, Span<byte> page)
    {
        var image = record.Bytes.Slice(ImageAt, Header.Length);
        var method = Header.Flags & record.Format.CompressionFlags;
        var length = method == 0 ? image.Length : WalReader.PageBytes - Header.CompressedHoleLength;
        var unpacked = method switch
        {
            // The flag of pglz has moved in PostgreSQL 15.
            0x02 or 0x04 => Decompression.Pglz(image, length),
            0x08 => Decompression.Lz4(image, length),
            0x10 => zstd(image, length),
            _ => null,
        };
        if (method != 0 && unpacked is null)
            return false;
        var stored = method == 0 ? image : unpacked.AsSpan();
        page.Clear();
        stored[..Header.HoleOffset].CopyTo(page);
        stored[Header.HoleOffset..].CopyTo(page[^(length - Header.HoleOffset)..]);
        return true;
    }
}

/// <summary>Describes a page image, which lacks the unused middle of its page.</summary>
/// <param name="CompressedHoleLength">The size of that hole; valid only if the image is compressed.</param>
internal readonly record struct ImageHeader(ushort Length, ushort HoleOffset, byte Flags, ushort CompressedHoleLength)
{
    const byte HasHole = 1;

    public static ImageHeader Read(ReadOnlySpan<byte> bytes)
    {
        var cursor = new ByteCursor(bytes);
        _ = cursor.TryRead(out ushort length) & cursor.TryRead(out ushort offset) & cursor.TryRead(out byte flags);
        return new(length, offset, flags, (flags & HasHole) != 0 && cursor.TryRead(out ushort hole) ? hole : default);
    }
}
