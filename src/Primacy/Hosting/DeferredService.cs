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

    /// <summary>
    /// Ends the work of a singleton when all loops have stopped, in the reverse order of these calls.
    /// </summary>
    public static void EndWithHost<T>(this IServiceCollection services)
        where T : IAsyncDisposable =>
        services.AddSingleton<IHostedService>(provider => new Ending(
            provider.GetRequiredService<T>(),
            provider.GetRequiredService<IHostApplicationLifetime>(),
            provider.GetRequiredService<ILogger<T>>()
        ));

    sealed class Ending(IAsyncDisposable owner, IHostApplicationLifetime lifetime, ILogger logger)
        : DeferredService(lifetime),
            IHostedLifecycleService
    {
        /// <summary>A host may be stopped twice at once, and both calls have to wait.</summary>
        readonly Lazy<Task> _end = new(() => owner.DisposeAsync().AsTask());

        protected override ILogger Logger => logger;

        public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StoppedAsync(CancellationToken cancellationToken) => _end.Value;

        protected override Task RunAsync(CancellationToken stoppingToken) => Task.CompletedTask;
    }

    sealed class Loop<T>(Func<CancellationToken, Task> run, IHostApplicationLifetime lifetime, ILogger logger)
        : DeferredService(lifetime)
    {
        protected override ILogger Logger => logger;

        protected override string Name => typeof(T).Name;

        protected override Task RunAsync(CancellationToken stoppingToken) => run(stoppingToken);
    }
}
