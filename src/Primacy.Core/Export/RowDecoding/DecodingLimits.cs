namespace Primacy.Export.RowDecoding;

/// <summary>Divides the memory and the disk among the parts of a decoding.</summary>
internal sealed record DecodingLimits(long MemoryBytes, long SpaceBytes)
{
    /// <summary>The history of a row takes up to a third of this while its table grows.</summary>
    const int MemoryPerRow = 600;

    /// <summary>The line of a transaction, or of a row without long values, takes about a quarter of this.</summary>
    const int SpacePerRow = 256;

    /// <summary>The number of rows and transactions whose history is kept.</summary>
    public int SizeMax =>
        (int)Math.Clamp(Math.Min(MemoryBytes / MemoryPerRow, SpaceBytes / SpacePerRow), 1_000, 1 << 28);

    /// <summary>The memory for the values of the rows that are written together. Each batch reads the WAL.</summary>
    public long BatchBytes => Math.Min(MemoryBytes / 8, 256 << 20);

    public int BatchRows => (int)(BatchBytes / 512);

    public long JsonBytes => SpaceBytes / 8;

    public long TransactionFileBytes => SpaceBytes / 8 * 5;
}

/// <summary>Space in files, whose second half is reserved for transactions that have taken little of it.</summary>
internal sealed class SpaceShare(long bytesMax)
{
    const int SmallBytesMax = 64 << 10;

    /// <summary>The bytes that each transaction has asked for since the first half was used up.</summary>
    readonly Dictionary<long, long> _requested = [];
    long _taken;
    long _takenForVersions;

    public bool TryTake(long transaction, long bytes)
    {
        if (_taken + bytes > bytesMax / 2)
        {
            var requested = _requested[transaction] = _requested.GetValueOrDefault(transaction) + bytes;
            if (requested > SmallBytesMax || _taken + bytes > bytesMax)
                return false;
        }
        _taken += bytes;
        return true;
    }

    /// <summary>Takes space for the keys of a row that did not fit, from no more than half of the reserve.</summary>
    public bool TryTakeForKeys(long bytes) => TryTakeUpTo(bytesMax / 4 * 3, bytes);

    /// <summary>Takes space for the versions of a row, which an export can do without.</summary>
    public bool TryTakeForVersions(long bytes)
    {
        var fits = _takenForVersions + bytes <= bytesMax / 4 && TryTakeUpTo(bytesMax / 4 * 3, bytes);
        _takenForVersions += fits ? bytes : 0;
        return fits;
    }

    bool TryTakeUpTo(long limit, long bytes)
    {
        var fits = _taken + bytes <= limit;
        _taken += fits ? bytes : 0;
        return fits;
    }
}
