using static System.Buffers.Binary.BinaryPrimitives;

namespace Primacy.Export.RowDecoding;

/// <summary>The known rows of a page: its last image, and the rows that were written since.</summary>
/// <remarks>Few rows of an image are ever needed, so a row is copied only on request.</remarks>
internal sealed class RememberedPage
{
    const int HeaderBytes = 24;
    const int ItemBytes = 4;
    const int BytesPerEntry = 80;
    const int BytesPerPage = 300;

    /// <summary>Null stands for an unknown row, which hides that of the image.</summary>
    readonly Dictionary<ushort, StoredRow?> _written = [];
    int _items;

    public byte[]? Image { get; private set; }

    /// <summary>The memory that it takes.</summary>
    public int Bytes { get; private set; } = BytesPerPage;

    /// <summary>Replaces all rows. Throws if one is not within the image.</summary>
    public void Replace(byte[] image)
    {
        _written.Clear();
        (Image, _items) = (image, (ReadUInt16LittleEndian(image.AsSpan(12)) - HeaderBytes) / ItemBytes);
        for (var offset = 1; offset <= _items; offset++)
            _ = TryRead(offset, out _, out _);
        Bytes = BytesPerPage + image.Length;
    }

    public void Write(ushort offset, StoredRow? row)
    {
        if (_written.Remove(offset, out var former))
            Bytes -= Measure(former);
        _written.Add(offset, row);
        Bytes += Measure(row);
    }

    /// <summary>Returns null if the row is not known.</summary>
    public StoredRow? Find(ushort offset)
    {
        if (_written.TryGetValue(offset, out var written))
            return written;
        return offset > 0 && offset <= _items && TryRead(offset, out var row, out var writer)
            ? new StoredRow(row.ToArray(), writer)
            : null;
    }

    static int Measure(StoredRow? row) => BytesPerEntry + (row?.Bytes.Length ?? 0);

    bool TryRead(int offset, out ReadOnlySpan<byte> row, out uint writer)
    {
        var item = ReadInt32LittleEndian(Image.AsSpan(HeaderBytes + ItemBytes * (offset - 1)));
        var (start, isInUse, length) = (item & 0x7FFF, (item >> 15 & 3) == 1, item >>> 17);
        row = isInUse ? Image.AsSpan(start, length)[RowDecoder.SkippedBytes..] : [];
        writer = isInUse ? ReadUInt32LittleEndian(Image.AsSpan(start)) : 0;
        return isInUse;
    }
}
