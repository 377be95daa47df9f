using CsCheck;
using Primacy.Topology;
using Xunit;

namespace Primacy.Wal;

public sealed class WalReaderTests
{
    const ulong Start = 3 * WalBuilder.SegmentBytes;

    [Fact]
    public void Records_are_found_across_pages_and_segments() =>
        Gen.Select(Gen.Int[0, 60_000].Array[1, 40], Gen.Int[1, 100_000])
            .ForAll(
                (lengths, piece) =>
                {
                    var text = new WalBuilder(Start);
                    var written = Array.ConvertAll(
                        lengths,
                        length => text.Add(ResourceManager.LogicalMessage, 0, 7, new byte[length])
                    );
                    var reader = new WalReader(text.Start);

                    var found = WalReaderExtensions.All(reader, text.Bytes, piece);

                    Assert.Null(reader.Error);
                    Assert.Equal(written, found.Select(record => record.Lsn));
                    Assert.Equal(text.End, found[^1].End);
                    Assert.Equal((18, WalBuilder.SegmentBytes), (reader.Format?.Major, reader.SegmentBytes));
                },
                iter: 40
            );

    [Fact]
    public void Record_that_starts_before_the_first_page_is_skipped()
    {
        var text = new WalBuilder(Start);
        text.Add(ResourceManager.LogicalMessage, 0, 7, new byte[WalBuilder.SegmentBytes + 50_000]);
        var next = text.Insert(7, 16384);

        var reader = new WalReader(new Lsn(Start + WalBuilder.SegmentBytes));
        var found = WalReaderExtensions.All(reader, text.Bytes.AsSpan((int)WalBuilder.SegmentBytes), 5000);

        Assert.Null(reader.Error);
        Assert.Equal(next, Assert.Single(found).Lsn);
    }

    [Fact]
    public void Reading_continues_in_the_next_segment_after_a_switch()
    {
        var text = new WalBuilder(Start);
        text.Insert(7, 16384);
        text.Switch();
        var after = text.Insert(7, 16384);

        var found = WalReaderExtensions.All(new WalReader(text.Start), text.Bytes, 1000);

        Assert.Equal(3, found.Count);
        Assert.Equal(new Lsn(Start + WalBuilder.SegmentBytes), found[1].End);
        Assert.Equal(after, found[2].Lsn);
    }

    [Theory]
    [InlineData(WalBuilder.Magic18)]
    [InlineData(WalBuilder.Magic19)]
    public void Record_cut_off_by_a_crash_is_dropped(ushort magic)
    {
        var text = new WalBuilder(Start, magic);
        var before = text.Insert(7, 16384);
        text.CutOff(10_000);
        var after = text.Add(ResourceManager.Xlog, 0xD0, 0, new byte[16]);

        var reader = new WalReader(text.Start);

        Assert.Equal([before, after], WalReaderExtensions.All(reader, text.Bytes, 500).Select(record => record.Lsn));
        Assert.Null(reader.Error);
    }

    [Theory]
    [InlineData(0xD106, 13)]
    [InlineData(0xD10D, 14)]
    [InlineData(0xD110, 15)]
    [InlineData(0xD113, 16)]
    [InlineData(0xD116, 17)]
    [InlineData(0xD118, 18)]
    [InlineData(0xD122, 19)]
    public void Record_and_version_are_available_with_their_last_byte(int magic, int major)
    {
        var text = new WalBuilder(Start, (ushort)magic);
        var first = text.Add(ResourceManager.LogicalMessage, 0, 7, new byte[6]);
        var length = (int)(text.End.Value - first.Value);
        var reader = new WalReader(text.Start);
        ReadOnlySpan<byte> bytes = text.Bytes;

        for (var given = 1; given <= 40 + length; given++)
        {
            WalReaderExtensions.Feed(reader, ref bytes, 1);
            Assert.Equal(given < 40 + length ? WalReadResult.NeedsMoreData : WalReadResult.Record, reader.Read());
            Assert.Equal(given < 40 ? null : (int?)major, reader.Format?.Major);
        }
        Assert.Equal((first, text.End), (reader.Current.Lsn, reader.Current.End));
    }

    [Fact]
    public void Errors_are_reported_as_early_as_possible()
    {
        Assert.Equal(2, BytesUntilError(bytes => bytes[1] = 0));
        Assert.Equal(24, BytesUntilError(bytes => bytes[8] = 8));
        Assert.Equal(44, BytesUntilError(bytes => bytes[43] = 0xFF));

        static int BytesUntilError(Action<byte[]> change)
        {
            var text = new WalBuilder(Start);
            text.Insert(7, 16384);
            var bytes = text.Bytes;
            change(bytes);
            ReadOnlySpan<byte> left = bytes;
            var reader = new WalReader(text.Start);
            while (reader.Read() == WalReadResult.NeedsMoreData)
                WalReaderExtensions.Feed(reader, ref left, 1);
            return bytes.Length - left.Length;
        }
    }

    [Fact]
    public void Skipped_record_that_fills_its_page_has_no_further_continuation()
    {
        var text = new WalBuilder(Start);
        const int Rest = 2 * WalBuilder.PageBytes - 24;
        text.Add(
            ResourceManager.LogicalMessage,
            0,
            7,
            new byte[WalBuilder.PageBytes - 40 + Rest - WalBuilder.PageBytes - 29]
        );
        var next = text.Insert(7, 16384);
        Assert.Equal(2u * WalBuilder.PageBytes + 24, next.Value - Start);
        var bytes = text.Bytes.AsSpan(WalBuilder.PageBytes).ToArray();
        bytes[WalBuilder.PageBytes + 2] = 1;
        bytes[WalBuilder.PageBytes + 16] = 8;
        var reader = new WalReader(new Lsn(Start + WalBuilder.PageBytes));

        Assert.Empty(WalReaderExtensions.All(reader, bytes, 500));

        Assert.Equal("the WAL page before 0/304018 continues a record with 8 bytes instead of 0", reader.Error);
    }

    /// <summary>The reader is fed small pieces for weeks, so they must not cause allocations.</summary>
    [Fact]
    public void Buffer_is_reused()
    {
        var text = new WalBuilder(Start);
        for (var i = 0; i < 1000; i++)
            text.Add(ResourceManager.LogicalMessage, 0, 7, new byte[500]);
        var reader = new WalReader(text.Start);
        ReadOnlySpan<byte> bytes = text.Bytes;
        var first = ArrayOf(reader.GetMemory(5000));

        while (!bytes.IsEmpty)
        {
            Assert.Same(first, ArrayOf(reader.GetMemory(5000)));
            WalReaderExtensions.Feed(reader, ref bytes, 5000);
            while (reader.Read() == WalReadResult.Record) { }
        }

        static byte[] ArrayOf(Memory<byte> memory) =>
            System.Runtime.InteropServices.MemoryMarshal.TryGetArray<byte>(memory, out var segment)
                ? segment.Array!
                : [];
    }

    [Theory]
    [InlineData(0xD121)]
    [InlineData(0xD112)]
    [InlineData(0)]
    public void Unknown_version_is_rejected(int magic)
    {
        var text = new WalBuilder(Start, (ushort)magic);
        text.Insert(7, 16384);
        var reader = new WalReader(text.Start);

        Assert.Empty(WalReaderExtensions.All(reader, text.Bytes, 500));
        Assert.Contains("which is not of versions 13 to 19", reader.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void Pages_of_another_size_are_rejected()
    {
        var text = new WalBuilder(Start) { DeclaredPageBytes = 32768 };
        text.Insert(7, 16384);
        var reader = new WalReader(text.Start);

        Assert.Empty(WalReaderExtensions.All(reader, text.Bytes, 500));
        Assert.Contains("pages of 32768 bytes, but only 8192 are supported", reader.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void Changed_bytes_end_reading_without_wrong_records() =>
        Gen.Select(Gen.Int[0, 199], Gen.Byte[1, 255], Gen.Int[1, 30_000].Array[3, 12], Gen.Int[100, 20_000])
            .ForAll(
                (permille, flip, lengths, piece) =>
                {
                    var text = new WalBuilder(Start);
                    foreach (var length in lengths)
                        text.Add((ResourceManager)(length % 30), (byte)(length % 7 << 4), 7, new byte[length]);
                    var intact = WalReaderExtensions.All(new WalReader(text.Start), text.Bytes, piece);
                    var bytes = text.Bytes;
                    var at = (int)((long)bytes.Length * permille / 200);
                    bytes[at] ^= flip;
                    var changed = new Lsn(Start + (ulong)at);

                    var found = WalReaderExtensions.All(new WalReader(text.Start), bytes, piece);

                    var whole = intact.TakeWhile(record => record.End <= changed).ToList();
                    Assert.Equal(whole, found.Take(whole.Count));
                    Assert.All(found, record => Assert.Contains(record, intact));
                },
                iter: 300
            );

    [Fact]
    public void Random_bytes_after_a_header_are_rejected() =>
        Gen
            .Byte.Array[0, 20_000]
            .ForAll(
                noise =>
                {
                    var text = new WalBuilder(Start);
                    text.Insert(7, 16384);
                    var reader = new WalReader(text.Start);

                    var found = WalReaderExtensions.All(reader, [.. text.Bytes, .. noise], 777);

                    Assert.True(found.Count <= 2);
                },
                iter: 200
            );
}
