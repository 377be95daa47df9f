using System.Net;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Leadership;
using Primacy.Metrics.Scraping;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications;
using Primacy.Notifications.Webhook;
using Primacy.Postgres;
using Primacy.Saving.CatchUp;
using Primacy.Saving.Copies;
using Primacy.Sites;
using Primacy.Web.Access;
using Primacy.Web.Security;

namespace Primacy.Configuration;

/// <summary>The complete configuration of the service.</summary>
internal sealed record WatchOptions
{
    public static IPEndPoint ListenDefault { get; } = new(IPAddress.Loopback, 9432);

    public required IReadOnlyList<ClusterOptions> Clusters { get; init; }

    public IReadOnlyList<WebhookOptions> Webhooks { get; init; } = [];

    /// <summary>The receivers and routes, in addition to the webhooks.</summary>
    public NotificationOptions Notifications { get; init; } = NotificationOptions.None;

    /// <summary>Authentication and authorization of HTTP requests.</summary>
    public AccessOptions Access { get; init; } = AccessOptions.None;

    /// <summary>Recurring maintenance windows.</summary>
    public EquatableArray<RecurringMaintenance> Maintenance { get; init; }

    /// <summary>The clusters that are no longer sites of one database.</summary>
    public EquatableArray<SiteSeparation> SeparateSites { get; init; }

    /// <summary>The metrics to collect from the monitored servers; null disables this.</summary>
    public ExporterOptions? Exporter { get; init; }

    /// <summary>Settings for discovery in Kubernetes; null disables it.</summary>
    public KubernetesOptions? Kubernetes { get; init; }

    /// <summary>Settings for leader election among several replicas; null for a single instance.</summary>
    public LeadershipOptions? Leadership { get; init; }

    /// <summary>Disables repairs for all clusters, regardless of their own settings.</summary>
    public bool IsRepairOff { get; init; }

    /// <summary>Settings that apply to every discovered cluster.</summary>
    public DiscoveredClusterDefaults? Discovered { get; init; }

    /// <summary>
    /// The address of the web interface, the API and the metrics; null disables them. Port 0 selects a free port.
    /// </summary>
    public IPEndPoint? Listen { get; init; } = ListenDefault;

    /// <summary>The web configuration file with TLS and users; null for plain HTTP without authentication.</summary>
    public WebConfigSource? Web { get; init; }

    /// <summary>The listener for members that catch up; null for none.</summary>
    public CatchUpOptions? CatchUp { get; init; }

    /// <summary>The directory that contains the journal.</summary>
    public required string StateDirectory { get; init; }

    public SplitOptions Splits { get; init; } = new();
}

/// <summary>Settings that apply to every discovered cluster.</summary>
internal sealed record DiscoveredClusterDefaults
{
    /// <summary>The connection settings; host and port are set for each instance.</summary>
    public required ConnectionSettings Connection { get; init; }

    /// <summary>
    /// The namespaces whose servers get the password of <see cref="Connection"/>. In other namespaces,
    /// every user who can create a pod could request it.
    /// </summary>
    public EquatableArray<string> TrustedNamespaces { get; init; }

    /// <summary>The timings and the settings for repairs.</summary>
    public required ClusterOptions Template { get; init; }

    /// <summary>Whether to query Patroni's REST API on pods that run it.</summary>
    public bool QueriesPatroni { get; init; } = true;

    /// <summary>
    /// Whether to read repmgr's metadata on every instance; null does so only with credentials from a Secret. Without
    /// permission, each attempt would write an error to the server's log.
    /// </summary>
    public bool? QueriesRepmgr { get; init; }

    /// <summary>Whether to query every pgpool; null does so only with credentials from a Secret.</summary>
    public bool? QueriesPgpool { get; init; }

    /// <summary>True if Primacy runs in the same Kubernetes as the clusters, where their Services have names.</summary>
    public bool ReachesServices { get; init; }
}
