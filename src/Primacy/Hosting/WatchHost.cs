using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting.Systemd;
using Primacy.Configuration;
using Primacy.Files;
using Primacy.Kubernetes.Discovery;
using Primacy.Kubernetes.Events;
using Primacy.Metrics;
using Primacy.Metrics.Scraping;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Notifications.Muting;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Readiness;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Storage;
using Primacy.Web;
using Primacy.Web.Access;
using Primacy.Web.Api;

namespace Primacy.Hosting;

/// <summary>The running service. Builds the application and applies new configurations to it.</summary>
internal sealed partial class WatchHost : IAsyncDisposable
{
    readonly WebApplication _app;
    readonly SqliteJournal _journal;
    readonly CancellationToken _stopped;
    readonly Lock _lock = new();
    WatchOptions? _configured;
    EquatableArray<ClusterTarget> _discovered;

    WatchHost(WebApplication app, SqliteJournal journal) =>
        (_app, _journal, _stopped) = (app, journal, app.Lifetime.ApplicationStopped);

    public IServiceProvider Services => _app.Services;

    /// <summary>Reloads the configuration.</summary>
    public Reload Reload => Services.GetRequiredService<Reload>();

    /// <summary>The URL of the web interface, the API and the metrics; null if the service does not listen.</summary>
    public Uri? Address { get; private set; }

    public ILogger<T> Logger<T>() => Services.GetRequiredService<ILogger<T>>();

    public Task Stopped => _app.WaitForShutdownAsync();

    DiscoveryService Discovery => Services.GetRequiredService<DiscoveryService>();

    /// <exception cref="JournalException">Another process uses the state directory.</exception>
    /// <exception cref="IOException">The listen address cannot be bound.</exception>
    public static async Task<WatchHost> StartAsync(
        WatchOptions options,
        Func<WatchHost, Reload> reload,
        Action<ILoggingBuilder> logging,
        CancellationToken cancellation,
        Action<IServiceCollection>? configureServices = null
    )
    {
        var journal = SqliteJournal.Open(options.StateDirectory, TimeProvider.System);
        WatchHost? host = null;
        Reload? reloadConfiguration = null;
        try
        {
            var app = Build(options, journal, stop => reloadConfiguration!(stop), logging, configureServices);
            host = new WatchHost(app, journal);
            reloadConfiguration = reload(host);
            if (journal.File.Warning is { } warning)
                LogJournalFault(host.Logger<WatchHost>(), warning);
            host.Restore(app.Services.GetRequiredService<MuteService>().Load);
            app.Services.GetRequiredService<SignOuts>().Load(journal.File.HasHung ? null : options.StateDirectory);
            host.Apply(options);
            // After the receivers are known, which are notified, and before requests are served.
            host.Restore(app.Services.GetRequiredService<RepairCoordinator>().RestoreRuns);
            await host.ListenAsync(options.Listen, cancellation);
            host.Address = options.Listen is null ? null : host.GetUrl();
            host.CreateLocalToken(options);
            lock (host._lock)
                host.ApplyReceivers(host.WithDiscovered());
            return host;
        }
        catch
        {
            if (host is null)
                journal.Dispose();
            else
                await host.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Applies new clusters and receivers. A changed listen address or state directory takes effect after a restart.
    /// </summary>
    public void Apply(WatchOptions options)
    {
        lock (_lock)
        {
            _configured = options;
            Services.GetRequiredService<Authenticator>().Use(options.Access);
            Services.GetRequiredService<CatchUpListener>().Use(options);
            Services.GetRequiredService<Heartbeat>().Use(options.Notifications.Heartbeat);
            Services.GetRequiredService<RepairPolicy>().IsDisabled = options.IsRepairOff;
            Services.GetRequiredService<SiteRegistry>().Separations = options.SeparateSites;
            Discovery.Changed = ApplyDiscovered;
            ApplyClusters(areReceiversNew: true);
        }
        Discovery.Use(options.Kubernetes);
    }

    /// <summary>Discovered clusters are added and removed in the same way as by a configuration reload.</summary>
    void ApplyDiscovered()
    {
        lock (_lock)
        {
            var isNewName = !_discovered.Select(c => c.Key).SequenceEqual(Discovery.Clusters.Select(c => c.Key));
            ApplyClusters(areReceiversNew: isNewName);
        }
    }

    void ApplyClusters(bool areReceiversNew)
    {
        _discovered = Discovery.Clusters;
        var options = WithDiscovered();
        if (areReceiversNew)
        {
            ApplyReceivers(options);
            // After the outbox, because this re-evaluates notifications held back by the previous windows.
            Services.GetRequiredService<MuteService>().SetRecurringMaintenance(options.Maintenance);
        }
        Services.GetRequiredService<ConfiguredTargets>().Configure(options.Exporter, Targets(options.Clusters));
        Services.GetRequiredService<ClusterSupervisor>().SetClusters(options.Clusters);
    }

    WatchOptions WithDiscovered()
    {
        var (options, discovery) = (_configured!, Discovery);
        if (options is not { Kubernetes: { }, Discovered: { } defaults })
            return options;
        var named = DiscoveredClusterOptions.AssignNames(
            discovery.Clusters,
            options.Clusters.Select(cluster => cluster.Name)
        );
        discovery.SetNames(named);
        return options with
        {
            Clusters =
            [
                .. options.Clusters,
                .. named.Select(n => DiscoveredClusterOptions.ToOptions(n.Key, n.Value, defaults, discovery)),
            ],
        };
    }

    /// <summary>
    /// Marks the custom query files that caused a rejected configuration, so that metrics show them as invalid.
    /// </summary>
    public void MarkInvalidFiles(IReadOnlyList<ConfigurationError> errors) =>
        Services
            .GetRequiredService<ConfiguredTargets>()
            .MarkFailedFiles(file => errors.Any(error => error.Source == file || error.UnreadableFile == file));

    public async Task StopAsync() => await _app.StopAsync();

    /// <summary>Stops first, because background work uses the journal and the other services until it ends.</summary>
    public async ValueTask DisposeAsync()
    {
        using (_journal)
        await using (_app)
        {
            if (!_stopped.IsCancellationRequested)
                await StopAsync();
        }
    }

    /// <summary>Takes over a part of the state of the last run. Monitoring does not depend on it.</summary>
    void Restore(Action restore)
    {
        try
        {
            if (!_journal.File.IsAbandoned)
                restore();
        }
        catch (Exception fault)
        {
            Logger<WatchHost>().LogIfDefect("Restoring the state", fault);
            LogJournalFault(Logger<WatchHost>(), fault.Message);
        }
    }

    [LoggerMessage(Level = LogLevel.Error, Message = "{Fault}")]
    static partial void LogJournalFault(ILogger logger, string fault);

    void CreateLocalToken(WatchOptions options)
    {
        // A disk that hangs must not hold up the start.
        if (options.Listen is not { } listen || _journal.File.HasHung)
            return;
        try
        {
            var listener = new IPEndPoint(listen.Address, Address!.Port);
            Services.GetRequiredService<LocalToken>().Create(options.StateDirectory, listener);
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException)
        {
            LogNoLocalToken(Logger<WatchHost>(), fault.Message);
        }
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Writing the local token failed, so commands on this host need a configured one: {Fault}"
    )]
    static partial void LogNoLocalToken(ILogger logger, string fault);

    static ScrapeTarget[] Targets(IReadOnlyList<ClusterOptions> clusters) =>
        [
            .. clusters.SelectMany(cluster =>
                cluster.Instances.Select(i => new ScrapeTarget(
                    cluster.Name,
                    i.Instance.Id.Name,
                    i.Instance.Host,
                    i.Connection with
                    {
                        ConnectTimeout = i.Connection.ConnectTimeout ?? cluster.Timeout,
                    }
                ))
            ),
        ];

    void ApplyReceivers(WatchOptions options)
    {
        var outbox = Services.GetRequiredService<Outbox>();
        var clusters = options.Clusters.ToDictionary(cluster => cluster.Name, cluster => cluster.Labels);
        outbox.Configure(WithPodEvents(options), options.Webhooks, clusters, Address);
        _journal.Routing = outbox.Routing;
        var page = options.Notifications.ExternalUrl ?? Address;
        Services.GetRequiredService<ReceiverTester>().Use(outbox.Receivers, page);
    }

    NotificationOptions WithPodEvents(WatchOptions options)
    {
        if (options.Kubernetes is not { WritesEvents: true })
            return options.Notifications;
        var discovery = Discovery;
        var events = new PodEventOptions(discovery.FindPod, () => discovery.Connection);
        return options.Notifications with { BuiltIn = [events.ToReceiver()] };
    }

    async Task ListenAsync(IPEndPoint? endpoint, CancellationToken cancellation)
    {
        try
        {
            await _app.StartAsync(cancellation);
        }
        catch (SocketException exception)
        {
            // Kestrel throws an IOException only if the address is in use, and a SocketException otherwise.
            throw new IOException($"Failed to listen on {endpoint}: {exception.Message}.", exception);
        }
    }

    static WebApplication Build(
        WatchOptions options,
        SqliteJournal journal,
        Reload reload,
        Action<ILoggingBuilder> logging,
        Action<IServiceCollection>? configureServices
    )
    {
        // The empty builder ignores ASP.NET Core settings from the environment and appsettings.json, which may belong
        // to other programs. The default builders would also watch the whole working directory for changes.
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Services.AddRoutingCore();
        logging(builder.Logging);
        builder.WebHost.UseKestrelCore();
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.AddServerHeader = false;
            kestrel.Limits.MaxConcurrentConnections = OpenFiles.ClientsMax;
            if (options.Listen is not { } endpoint)
                return;
            KestrelSetup.Listen(kestrel, endpoint, options.Web);
            // A disk that hangs must not hold up the start.
            if (!journal.File.HasHung)
                kestrel.ApplicationServices.GetRequiredService<LocalListener>().AddTo(kestrel, options.StateDirectory);
        });
        builder.Services.AddSingleton<LocalListener>();
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = TimeSpan.FromSeconds(10));
        builder.Services.AddSingleton<IMemoryPoolFactory<byte>, SharedMemoryPoolFactory>();
        LeadershipServices.Add(builder.Services, options);
        AddServices(builder.Services, journal, reload);
        RepairServices.AddFences(builder.Services, options);
        LossServices.Add(builder.Services, options);
        configureServices?.Invoke(builder.Services);
        KestrelSetup.AddServices(builder.Services, options.Web);
        if (options.Listen is null)
            builder.Services.Replace(ServiceDescriptor.Singleton<IServer, NoListenServer>());
        var app = builder.Build();
        KestrelSetup.Guard(app, options.Web);
        WebEndpoints.Guard(app);
        app.UseResponseCompression();
        WebEndpoints.Map(app);
        MetricsEndpoint.Map(app);
        return app;
    }

    static void AddServices(IServiceCollection services, SqliteJournal journal, Reload reload)
    {
        services.AddSingleton(TimeProvider.System);
        services.AddSingleton<SnapshotFeed>();
        JournalServices.Add(services, journal);
        services.AddSingleton<Outbox>();
        services.AddSingleton(reload);
        services.AddSingleton<IMembershipStore>(journal.ExpectedMembership);
        services.AddSingleton<DiscoveryService>();
        services.AddSingleton<IPodDiscovery>(provider => provider.GetRequiredService<DiscoveryService>());
        services.AddHostedService(provider => provider.GetRequiredService<DiscoveryService>());
        services.AddSingleton<WatchedClusters>(provider =>
        {
            // Not resolved at each call: a check in the background may still ask when the container is disposed.
            var supervisor = provider.GetRequiredService<ClusterSupervisor>();
            return () => supervisor.Clusters;
        });
        WebServices.Add(services);
        services.AddMetrics();
        services.AddSingleton<RemovedClusters>();
        services.AddSingleton(provider =>
            ActivatorUtilities.CreateInstance<SiteRegistry>(
                provider,
                Path.GetDirectoryName(journal.File.Path)!,
                (string cluster) => provider.GetRequiredService<DiscoveryService>().MayHave(cluster)
            )
        );
        services.AddSingleton<ClusterSupervisor>();
        services.AddSingleton<Func<ClusterOptions, ClusterWatcher>>(provider =>
            cluster => CreateWatcher(provider, cluster)
        );
        services.AddHostedService(provider => provider.GetRequiredService<ClusterSupervisor>());
        services.AddLoop<Outbox>((outbox, stop) => outbox.RunAsync(stop));
        services.AddSingleton<Heartbeat>();
        services.AddLoop<Heartbeat>((heartbeat, stop) => heartbeat.RunAsync(stop));
        services.AddSingleton<ISystemdNotifier, SystemdNotifier>();
        services.AddHostedService<SystemdStatus>();
        services.AddSingleton(provider =>
        {
            ActivatorUtilities.CreateInstance<RepairMetrics>(provider).Observe();
            return ActivatorUtilities.CreateInstance<RepairService>(provider);
        });
        services.AddLoop<RepairService>((repairs, stop) => repairs.RunAsync(stop));
        services.AddSingleton<IProtectionStore>(new SqliteProtection(journal.File));
        services.AddSingleton<ProtectionMonitor>();
        services.AddLoop<ProtectionMonitor>((monitor, stop) => monitor.RunAsync(stop));
    }

    static ClusterWatcher CreateWatcher(IServiceProvider provider, ClusterOptions cluster) =>
        new(
            cluster,
            provider.GetRequiredService<JournalWriterRegistry>().Get(cluster.Name),
            provider.GetRequiredService<SnapshotFeed>(),
            provider.GetRequiredService<AdmissionControl>(),
            provider.GetRequiredService<TimeProvider>(),
            provider.GetRequiredService<ILogger<ClusterWatcher>>(),
            provider.GetService<HealthyInterval>(),
            provider.GetRequiredService<ProtectionMonitor>().Find,
            provider.GetRequiredService<SiteRegistry>(),
            provider.GetService<SplitStore>() is { } store ? store.Find : null
        );

    /// <summary>
    /// Returns a URL that is reachable from other machines, because notifications link to it. A wildcard address is
    /// replaced by the host name.
    /// </summary>
    Uri GetUrl()
    {
        var server = Services.GetRequiredService<IServer>();
        var bound = new Uri(server.Features.Get<IServerAddressesFeature>()!.Addresses.First());
        var isWildcard = bound.Host is "0.0.0.0" or "[::]";
        return isWildcard ? new UriBuilder(bound) { Host = Environment.MachineName }.Uri : bound;
    }
}
