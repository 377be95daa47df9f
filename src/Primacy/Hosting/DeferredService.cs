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

/// <summary>Registers the loop of a singleton as a <see cref="DeferredService"/>.</summary>
internal static class BackgroundLoops
{
    public static void AddLoop<T>(this IServiceCollection services, Func<T, CancellationToken, Task> run)
        where T : notnull =>
        services.AddSingleton<IHostedService>(provider =>
        {
            var owner = provider.GetRequiredService<T>();
            return new Loop(stop => run(owner, stop), provider.GetRequiredService<IHostApplicationLifetime>());
        });

    sealed class Loop(Func<CancellationToken, Task> run, IHostApplicationLifetime lifetime) : DeferredService(lifetime)
    {
        protected override Task RunAsync(CancellationToken stoppingToken) => run(stoppingToken);
    }
}
