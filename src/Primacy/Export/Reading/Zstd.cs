namespace Primacy.Export.Reading;

/// <summary>Decompresses page images for the core, which has no libraries.</summary>
internal static class Zstd
{
    /// <inheritdoc cref="RowDecoding.Decompressor"/>
    public static byte[]? Decompress(ReadOnlySpan<byte> source, int length)
    {
        using var decompressor = new ZstdSharp.Decompressor();
        var target = new byte[length];
        try
        {
            return decompressor.Unwrap(source, target.AsSpan()) == length ? target : null;
        }
        catch (ZstdSharp.ZstdException)
        {
            return null;
        }
    }
}
