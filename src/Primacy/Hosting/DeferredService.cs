using Microsoft.Extensions.Hosting;

namespace Primacy.Hosting;

/// <summary>
/// Background work that begins when the whole service has started. The host binds its port last, and a process that
/// fails there must not have probed or repaired a server, sent a notification or become the leader.
/// </summary>
internal abstract class DeferredService(IHostApplicationLifetime lifetime) : BackgroundService
{
    protected abstract Task RunAsync(CancellationToken stoppingToken);

    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using (lifetime.ApplicationStarted.Register(started.SetResult))
            await started.Task.WaitAsync(stoppingToken);
        await RunAsync(stoppingToken);
    }
}
