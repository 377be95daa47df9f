using Primacy.Evidence;
using Xunit;

namespace Primacy.Tests.Saving;

/// <summary>Compressed segments, intact and damaged.</summary>
public sealed class SegmentFileTests : IDisposable
{
    const int FrameBytes = 32 << 10;

    readonly TemporaryDirectory _files = new();
    readonly byte[] _plain = [.. Enumerable.Range(0, 4 * FrameBytes).Select(at => (byte)(1 + at / 5_000))];

    public SegmentFileTests()
    {
        File.WriteAllBytes(_files["segment"], _plain);
        SegmentFile.Compress(_files["segment"]);
    }

    string Compressed => _files["segment.zst"];

    public void Dispose() => _files.Dispose();

    [Fact]
    public void Compress_LeavesOrdinaryZstd_ThatOpensByEachFormerName()
    {
        using var unpacked = new MemoryStream();
        using (var file = File.OpenRead(Compressed))
        using (var zstd = new ZstdSharp.DecompressionStream(file))
            zstd.CopyTo(unpacked);

        Assert.Equal([Compressed], Directory.GetFiles(_files.Path));
        Assert.Equal(_plain, unpacked.ToArray());
        Assert.Equal(_plain, Read(_files["segment.partial"]));
    }

    [Fact]
    public void AnyChangedByte_CostsAtMostOneFrame_WhichReadsAsZeros()
    {
        var intact = File.ReadAllBytes(Compressed);
        for (var at = 0; at < intact.Length; at++)
        {
            File.WriteAllBytes(Compressed, [.. intact[..at], (byte)~intact[at], .. intact[(at + 1)..]]);

            var read = Read(Compressed);

            var lost = read.AsSpan().CommonPrefixLength(_plain) / FrameBytes * FrameBytes;
            var expected = _plain.ToArray();
            expected.AsSpan(lost, Math.Min(FrameBytes, expected.Length - lost)).Clear();
            Assert.True(read.AsSpan().SequenceEqual(expected), $"byte {at}");
        }
    }

    internal static byte[] Read(string path)
    {
        using var file = SegmentFile.Open(path);
        var content = new byte[file.Length];
        file.ReadExactly(content);
        return content;
    }
}
