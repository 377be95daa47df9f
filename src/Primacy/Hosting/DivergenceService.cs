using Microsoft.Extensions.Hosting;
using Primacy.Repair;

namespace Primacy.Hosting;

/// <summary>Reads what diverged servers have written, as a background service.</summary>
internal sealed class DivergenceService(DivergenceMonitor monitor, IHostApplicationLifetime lifetime)
    : DeferredService(lifetime)
{
    protected override Task RunAsync(CancellationToken stoppingToken) => monitor.RunAsync(stoppingToken);
}
