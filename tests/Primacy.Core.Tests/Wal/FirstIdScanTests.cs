using Xunit;

namespace Primacy.Wal;

/// <summary>The oldest ID that a server has used after its promotion.</summary>
public sealed class FirstIdScanTests
{
    const byte EndOfRecovery = 0x90;

    [Theory]
    [InlineData(true, 20u, 21u, 20u)]
    [InlineData(true, uint.MaxValue, 3u, uint.MaxValue)]
    [InlineData(false, 20u, 21u, null)]
    public void Scan_NewerIdWritesFirst_FindsTheOlderOne_OnlyAfterAPromotion(
        bool isPromoted,
        uint older,
        uint newer,
        uint? expected
    )
    {
        var wal = new WalBuilder(3 * WalBuilder.SegmentBytes);
        wal.Add(ResourceManager.Xlog, EndOfRecovery, 0, new byte[16]);
        wal.Insert(older - 5, 16384);
        var scan = new FirstIdScan(wal.Start, wal.End);
        if (isPromoted)
            wal.Add(ResourceManager.Xlog, EndOfRecovery, 0, new byte[16]);
        wal.Running(older);
        wal.Insert(newer, 16384);
        wal.Insert(older, 16384);
        wal.Commit(newer);
        WalReaderExtensions.Feed(scan.Reader, wal.Bytes);

        Assert.True(scan.Advance());

        Assert.Equal(expected, scan.First);
    }
}
