using System.Collections.Concurrent;
using Primacy.Repair;
using Primacy.Saving.Copies;

namespace Primacy.Saving.Recording;

/// <summary>
/// The servers whose recording a plan has taken over. A plan needs a connection that a shutdown waits for, so it opens
/// its own. The service's stream rests while that one has caught up and is alive.
/// </summary>
internal sealed class PlanTakeovers(SplitStore store, TimeProvider time)
{
    readonly ConcurrentDictionary<string, Takeover> _byCluster = [];

    public SplitStore Store => store;

    public BranchRecording Add(WalRecording wal, Func<BranchRecording> start)
    {
        var receivedAt = 0L;
        wal.Received = () => Volatile.Write(ref receivedAt, time.GetTimestamp());
        var recording = start();
        _byCluster[wal.Target.Cluster] = new(
            wal.Target,
            recording,
            () => time.GetElapsedTime(Volatile.Read(ref receivedAt))
        );
        return recording;
    }

    public EquatableArray<RepairTarget> Of(string cluster) =>
        _byCluster.GetValueOrDefault(cluster) is { Recording: { HasEnded: false, HasCaughtUp: true } } plan
        && plan.MeasureSilence() < WalTransfer.SilenceMax
            ? [plan.Target]
            : [];

    sealed record Takeover(RepairTarget Target, BranchRecording Recording, Func<TimeSpan> MeasureSilence);
}
