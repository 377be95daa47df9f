using Primacy.Topology;
using Xunit;

namespace Primacy.Wal;

public sealed class WalExtensionTests
{
    const uint Segment = WalBuilder.SegmentBytes;

    readonly WalBuilder _wal = new(Segment);
    WalTail _tail;

    /// <summary>The standby's WAL ends shortly before its segment does.</summary>
    public WalExtensionTests()
    {
        AddBytes((int)Segment - 20_000);
        var last = Commit(1);
        _tail = new(default, new(1), Segment, last, _wal.End, _wal.End);
    }

    [Theory]
    [InlineData(7)]
    [InlineData(8192)]
    [InlineData(1 << 22)]
    public void Extension_InPiecesOfAnySize_ReleasesExactlyTheMissingBytes(int piece)
    {
        AddBytes(50_000);
        Commit(2);
        _wal.Switch();
        Commit(3);

        var (extension, released) = Extend([.. _wal.Bytes, .. new byte[100]], piece: piece);

        Assert.True(released.AsSpan().SequenceEqual(_wal.Bytes.AsSpan(Offset(_tail.End))));
        Assert.Equal((2, _wal.End, null), (extension.Transactions, extension.Tail.End, extension.Objection));
    }

    [Fact]
    public void Extension_WithADamagedRecord_EndsBeforeIt()
    {
        var random = new Random(57);
        var records = Enumerable.Range(0, 40).Select(_ => (Before: _wal.End, At: AddBytes(random.Next(3000)))).ToList();
        foreach (var (before, at) in records)
        {
            var source = _wal.Bytes;
            source[Offset(at) + random.Next(8)] ^= (byte)(1 << random.Next(8));

            Assert.Equal(before.BytesSince(_tail.End), (ulong)Extend(source).Released.Length);
        }
    }

    [Theory]
    [InlineData(-30_000)]
    [InlineData(-1)]
    [InlineData(99)]
    public void Extension_WhoseOverlapDiffers_ReleasesNothing(int fromEnd)
    {
        AddBytes(500);
        _tail = _tail with { Received = new(_tail.End.Value + 100) };
        var own = _wal.Bytes;
        own[Offset(_tail.End) + fromEnd] ^= 1;

        var (extension, released) = Extend(_wal.Bytes, own);

        Assert.Empty(released);
        Assert.Contains("differs", extension.Objection, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(4)]
    [InlineData(24)]
    [InlineData(8192 + 4)]
    public void Extension_WithAPageOfAnotherTimelineOrSystem_EndsBeforeIt(int field)
    {
        AddBytes(50_000);
        var source = _wal.Bytes;
        source[Segment + field] = 2;

        Assert.Empty(Extend(source).Released);
    }

    [Theory]
    [InlineData(0, 0x60)]
    [InlineData(5, 0)]
    public void Extension_WithARecordThatCouldStopTheStandby_EndsBeforeIt(byte manager, byte operation)
    {
        Commit(2);
        var risky = _wal.Add((ResourceManager)manager, operation, 0, new byte[32]);
        Commit(3);

        Assert.Equal(risky, Extend(_wal.Bytes).Extension.Reach);
    }

    [Fact]
    public void Extension_ThatEndsWithinARecord_ReachesThereAndReleasesNothing()
    {
        AddBytes(50_000);

        var (extension, released) = Extend([.. _wal.Bytes[..(int)Segment], .. new byte[100]]);

        Assert.Equal((0, new Lsn(2 * Segment)), (released.Length, extension.Reach));
    }

    [Fact]
    public void Extension_AfterASwitchWhoseZerosTheStandbyLacks_Continues()
    {
        _tail = _tail with { LastRecord = _wal.End, End = new(2 * Segment), EndsSegment = true };
        _wal.Switch();
        var own = _wal.Bytes;
        own[^1] = 1;
        Commit(2);

        Assert.Equal(1, Extend(_wal.Bytes, own).Extension.Transactions);
    }

    static int Offset(Lsn position) => (int)(position.Value - Segment);

    Lsn AddBytes(int count) => _wal.Add(ResourceManager.LogicalMessage, 0, 0, new byte[count]);

    Lsn Commit(uint transaction)
    {
        _wal.Insert(transaction, 20_000);
        return _wal.Commit(transaction);
    }

    (WalExtension Extension, byte[] Released) Extend(byte[] source, byte[]? own = null, int piece = 5000)
    {
        own ??= _wal.Bytes;
        var (extension, released) = (new WalExtension(_tail), new List<byte>());
        foreach (var data in source[Offset(_tail.OverlapStart)..].Chunk(piece))
        {
            var count = extension.CountOverlap(data.Length);
            extension.Add(data, count == 0 ? [] : own.AsSpan(Offset(extension.Position), count));
            var (at, bytes) = extension.Take();
            Assert.True(at.Value == _tail.OverlapEnd.Value + (ulong)released.Count);
            released.AddRange(bytes);
        }
        return (extension, [.. released]);
    }
}
