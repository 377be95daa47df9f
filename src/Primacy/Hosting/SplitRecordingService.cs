using Microsoft.Extensions.Hosting;
using Primacy.Repair.Branches;

namespace Primacy.Hosting;

/// <summary>Records the WAL of split clusters, as a background service.</summary>
internal sealed class SplitRecordingService(SplitRecorder recorder, IHostApplicationLifetime lifetime)
    : DeferredService(lifetime)
{
    protected override Task RunAsync(CancellationToken stoppingToken) => recorder.RunAsync(stoppingToken);
}
