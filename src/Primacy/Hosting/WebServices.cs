using System.IO.Compression;
using Microsoft.AspNetCore.ResponseCompression;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Primacy.Configuration;
using Primacy.Configuration.PostgresExporter;
using Primacy.Metrics;
using Primacy.Metrics.Scraping;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications;
using Primacy.Notifications.Muting;
using Primacy.Postgres;
using Primacy.Repair.Automation;
using Primacy.Saving;
using Primacy.Timelines;
using Primacy.Web;
using Primacy.Web.Access;
using Primacy.Web.Api;
using Primacy.Web.Live;
using Primacy.Web.Pages;

namespace Primacy.Hosting;

/// <summary>
/// Registers the services behind the web interface, the API and the metrics endpoint. They also require a SnapshotFeed,
/// a TimeProvider, an IMeterFactory, the interfaces of the journal, a reload delegate and <see
/// cref="WatchedClusters"/>.
/// </summary>
internal static class WebServices
{
    public static void Add(IServiceCollection services)
    {
        // Authentication methods are tried in this order. A proxy may log in to the listener or send a token of its
        // own, but the user is the person that it names.
        services.AddSingleton<IAuthenticationMethod, ProxyAuthentication>();
        services.AddSingleton<IAuthenticationMethod, ListenerAuthentication>();
        services.AddSingleton<IAuthenticationMethod>(provider => provider.GetRequiredService<LocalToken>());
        services.AddSingleton<IAuthenticationMethod, BearerTokenAuthentication>();
        services.AddSingleton<IAuthenticationMethod, BasicTokenAuthentication>();
        services.AddSingleton<IAuthenticationMethod>(provider => provider.GetRequiredService<SessionAuthentication>());
        services.AddSingleton<SessionAuthentication>();
        services.AddSingleton<SignOuts>();
        services.AddSingleton<LocalToken>();
        services.AddSingleton<Authenticator>();
        services.AddSingleton<Authorization>();
        services.AddSingleton<DeniedRequestLog>();
        services.AddSingleton<AntiforgeryTokens>();
        services.AddSingleton<ActiveMutes>();
        services.AddSingleton<MuteService>();
        services.AddSingleton<ReceiverTester>();
        services.AddSingleton<FailingReceivers>(provider => () => provider.GetService<Outbox>()?.FindFailing() ?? []);
        services.AddSingleton<ClusterLabelLookup>(LabelsOf);
        services.AddSingleton<CurrentIncidentLookup>(provider =>
            incident =>
                provider
                    .GetRequiredService<SnapshotFeed>()
                    .Newest.GetValueOrDefault(incident.Cluster)
                    ?.Incidents.FirstOrDefault(one => one.Key == incident.Key)
        );
        // Replaced by LeadershipServices if there are several replicas.
        services.TryAddSingleton<LeadershipState>(() => LeadershipReport.Alone);
        RepairServices.Add(services);
        services.AddSingleton<WatcherLiveness>();
        services.AddSingleton<Overview>();
        services.AddSingleton<OverviewPageFactory>();
        services.AddSingleton<RoleTimelineCache>();
        services.AddSingleton<DeliveryCache>();
        services.AddSingleton<FailoverFragment>();
        services.AddSingleton<RepairFragments>();
        services.AddSingleton<ShownIncidents>();
        services.AddSingleton<LossFragments>();
        services.AddSingleton<ClusterPageFactory>();
        services.AddSingleton<TimelineBuilder>();
        AddEndpoints(services);
        services.AddSingleton<MeterReadings>();
        services.AddSingleton<CurrentStatus>(StatusOf);
        services.AddSingleton<MetricsPage>();
        services.AddSingleton<AdmissionControl>();
        services.AddSingleton<ConfiguredTargets>();
        services.AddSingleton<TargetResolver>(new ScrapeTargetReader(ProcessEnvironment.Current).Read);
        services.AddSingleton<AdHocTargets>();
        services.AddResponseCompression(compression =>
        {
            compression.Providers.Add<GzipCompressionProvider>();
            // Metrics compress well and contain no secrets, so compressing them over HTTPS is safe (see the BREACH
            // attack).
            compression.MimeTypes = ["text/plain", "application/openmetrics-text"];
            compression.EnableForHttps = true;
        });
        services.Configure<GzipCompressionProviderOptions>(gzip => gzip.Level = CompressionLevel.Fastest);
    }

    static void AddEndpoints(IServiceCollection services)
    {
        services.AddSingleton<ClusterLookup>();
        services.AddSingleton<Forms>();
        services.AddSingleton<ClusterRoutes>();
        services.AddSingleton<DivergenceRoutes>();
        services.AddSingleton<ExportRoutes>();
        services.AddSingleton<PlanRoutes>();
        services.AddSingleton<RepairControlRoutes>();
        services.AddSingleton<IncidentRoutes>();
        services.AddSingleton<PostmortemRoutes>();
        services.AddSingleton<AcknowledgementRoutes>();
        services.AddSingleton<LossRoutes>();
        services.AddSingleton<PruneRoutes>();
        services.AddSingleton<DecisionRoutes>();
        services.AddSingleton<MergeRoutes>();
        services.AddSingleton<RescueRoutes>();
        services.AddSingleton<CatchUpRoutes>();
        services.AddSingleton<SilenceRoutes>();
        services.AddSingleton<MaintenanceRoutes>();
        services.AddSingleton<ReceiverRoutes>();
        services.AddSingleton<ReloadRoutes>();
        services.AddSingleton<IEndpoints, HealthEndpoints>();
        services.AddSingleton<IEndpoints, RoutingEndpoints>();
        services.AddSingleton<IEndpoints, ApiEndpoints>();
        services.AddSingleton<IEndpoints, PageEndpoints>();
        services.AddSingleton<IEndpoints, SignInPages>();
        services.AddSingleton<IEndpoints, MutePages>();
        services.AddSingleton<IEndpoints, AcknowledgePages>();
        services.AddSingleton<IEndpoints, LossPages>();
        services.AddSingleton<IEndpoints, PlanPages>();
        services.AddSingleton<IEndpoints, RepairControlPages>();
        services.AddSingleton<IEndpoints, IncidentPages>();
        services.AddSingleton<IEndpoints, ManualEndpoints>();
    }

    static CurrentStatus StatusOf(IServiceProvider provider)
    {
        var liveness = provider.GetRequiredService<WatcherLiveness>();
        var states = provider.GetRequiredService<ClusterStatusReader>();
        return snapshot => liveness.IsStale(snapshot) ? null : states.ReadPresent(snapshot);
    }

    static ClusterLabelLookup LabelsOf(IServiceProvider provider) =>
        name =>
            provider.GetRequiredService<WatchedClusters>()().FirstOrDefault(one => one.Name == name) is { } found
                ? found.Labels.Select(label => new Label(label.Name, label.Value)).ToEquatableArray()
                : null;
}
