namespace Primacy.Hosting;

/// <summary>
/// Background work that begins when the whole service has started. The host binds its port last, and a process that
/// fails there must not have probed or repaired a server, sent a notification or become the leader. Work that
/// throws is run again.
/// </summary>
internal abstract class DeferredService(IHostApplicationLifetime lifetime) : BackgroundService
{
    protected abstract ILogger Logger { get; }

    protected virtual string Name => GetType().Name;

    protected abstract Task RunAsync(CancellationToken stoppingToken);

    protected sealed override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using (lifetime.ApplicationStarted.Register(started.SetResult))
            await started.Task.WaitAsync(stoppingToken);
        await Supervision.RunAsync(Name, () => RunAsync(stoppingToken), Logger, stoppingToken);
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
            return new Loop<T>(
                stop => run(owner, stop),
                provider.GetRequiredService<IHostApplicationLifetime>(),
                provider.GetRequiredService<ILogger<T>>()
            );
        });

    sealed class Loop<T>(Func<CancellationToken, Task> run, IHostApplicationLifetime lifetime, ILogger logger)
        : DeferredService(lifetime)
    {
        protected override ILogger Logger => logger;

        protected override string Name => typeof(T).Name;

        protected override Task RunAsync(CancellationToken stoppingToken) => run(stoppingToken);
    }
}
