using System.Runtime.InteropServices;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Saving.CatchUp;

/// <summary>
/// Makes the standby on this host replay what was appended. A promotion would wait for that without a time limit.
/// </summary>
/// <param name="ask">Asks the service whether a record is replayed.</param>
/// <param name="isOwnProcess">Checks whether a process belongs to the standby.</param>
/// <param name="limit">The time from now on in which all appended WAL has to be replayed.</param>
internal sealed partial class StandbyReplay(
    Func<Lsn, CancellationToken, Task<CatchUpReplay>> ask,
    Func<int, bool> isOwnProcess,
    TimeSpan limit,
    TimeProvider time
)
{
    const int ReloadSignal = 1;
    const int TerminateSignal = 15;

    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    readonly long _started = time.GetTimestamp();
    ulong _allowedBytes = ReplayPace.FirstBytes;
    ulong _pendingBytes;
    Lsn _lastRecord;

    /// <summary>The bytes that may be appended before <see cref="WaitAsync"/> is due.</summary>
    public ulong Room => _allowedBytes - Math.Min(_allowedBytes, _pendingBytes);

    /// <summary>True if appended WAL is not known to be replayed.</summary>
    public bool IsPending => _pendingBytes > 0;

    TimeSpan Left => limit - time.GetElapsedTime(_started);

    public void Add(ulong bytes, Lsn lastRecord) => (_pendingBytes, _lastRecord) = (_pendingBytes + bytes, lastRecord);

    /// <summary>Waits until all appended WAL is replayed.</summary>
    /// <exception cref="CatchUpException">The time is over, or the service does not respond.</exception>
    public async Task WaitAsync()
    {
        var began = time.GetTimestamp();
        using var deadline = new Deadline(TimeSpan.FromTicks(Math.Max(0, Left.Ticks)), time);
        try
        {
            while (await ask(_lastRecord, deadline.Token) is { Done: false } state)
            {
                // The startup process reads pg_wal only after the WAL receiver has ended. It starts a new one itself.
                foreach (var blocker in state.Blockers.Where(isOwnProcess))
                    _ = Signal(blocker, TerminateSignal);
                if (state.Sleeping is { } startup && isOwnProcess(startup))
                    _ = Signal(startup, ReloadSignal);
                await Task.Delay(Pause, time);
            }
        }
        catch (HttpRequestException fault)
        {
            throw new CatchUpException(deadline.HasExpired ? "its replay has used up the time" : fault.Message);
        }
        (_allowedBytes, _pendingBytes) = (ReplayPace.Next(_pendingBytes, time.GetElapsedTime(began), Left), 0);
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Signal(int processId, int signal);
}
