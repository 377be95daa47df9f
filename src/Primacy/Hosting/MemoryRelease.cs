namespace Primacy.Hosting;

/// <summary>
/// Returns the memory of a finished export or download to the system. The garbage collector frees large buffers only
/// when further ones are allocated, which an idle service may not do for weeks.
/// </summary>
internal sealed class MemoryRelease : IDisposable
{
    /// <summary>A smaller growth is not worth a pause.</summary>
    const long GrowthMinBytes = 8 << 20;

    /// <summary>A service that allocates more between two checks is still at work.</summary>
    const long IdleBytesMax = 16 << 20;

    static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    readonly Timer _timer;
    long _allocatedBytes;
    long _settledBytes;

    public MemoryRelease() => _timer = new(_ => Check(), null, Interval, Interval);

    static long CommittedBytes => GC.GetGCMemoryInfo().TotalCommittedBytes;

    public void Dispose() => _timer.Dispose();

    void Check()
    {
        var allocated = GC.GetTotalAllocatedBytes();
        var isIdle = allocated - _allocatedBytes < IdleBytesMax;
        _allocatedBytes = allocated;
        if (!isIdle || CommittedBytes - _settledBytes < Math.Max(GrowthMinBytes, _settledBytes / 2))
            return;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        _settledBytes = CommittedBytes;
    }
}
