using Primacy.Metrics.Collectors;
using Primacy.Metrics.CustomQueries;

namespace Primacy.Metrics.Scraping;

internal sealed record ExporterOptions
{
    public EquatableArray<CollectorSwitch> Collectors { get; init; } = [];

    public StatementFilter Statements { get; init; } = new();

    /// <summary>Custom queries in the order of the configuration.</summary>
    public EquatableArray<CustomQuery> Queries { get; init; } = [];

    public EquatableArray<CustomQueryFile> Files { get; init; } = [];

    public DatabaseFilter Databases { get; init; } = new();

    public EquatableArray<ConstantLabel> ConstantLabels { get; init; } = [];

    /// <summary>Credentials that a scrape request may select by name.</summary>
    public EquatableArray<AuthModule> AuthModules { get; init; } = [];

    public bool AllowsUnconfiguredTargets { get; init; }

    public IEnumerable<string> LabelNames => ["cluster", "server", .. ConstantLabels.Select(label => label.Name)];

    public ScrapeTimeouts Times { get; init; } = new();
}

/// <summary>Credentials that a scrape request selects by name; never returned to the caller.</summary>
/// <param name="Name">The value of <c>auth_module</c> that selects it.</param>
/// <param name="Options">Further libpq connection parameters.</param>
internal sealed record AuthModule(string Name, string User, string Password, EquatableArray<AuthOption> Options)
{
    /// <summary>Omits the password.</summary>
    public override string ToString() => Name;
}

internal sealed record AuthOption(string Keyword, string Value)
{
    /// <summary>Omits the value, which may be the passphrase of a key.</summary>
    public override string ToString() => Keyword;
}

internal sealed record CollectorSwitch(string Name, bool IsOn);

/// <summary>A label that is added to every scraped sample.</summary>
internal sealed record ConstantLabel(string Name, string Value);

/// <summary>Selects the databases that are scraped in addition to the configured one.</summary>
internal sealed record DatabaseFilter
{
    /// <summary>True if the server's other databases are scraped at all.</summary>
    public bool IsDiscoveryEnabled { get; init; }

    /// <summary>The only databases to scrape; empty for all.</summary>
    public EquatableArray<string> Include { get; init; } = [];

    /// <summary>Databases that are never scraped.</summary>
    public EquatableArray<string> Exclude { get; init; } = [];

    public bool Includes(string database) =>
        !Exclude.Contains(database) && (Include.Count == 0 || Include.Contains(database));
}

internal sealed record ScrapeTimeouts
{
    /// <summary>
    /// The time limit of a collector on one server, which the server enforces as its statement timeout.
    /// </summary>
    public TimeSpan Collector { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// The time limit of a scrape if the request does not carry one. Prometheus sends its own, which is ten seconds by
    /// default.
    /// </summary>
    public TimeSpan Scrape { get; init; } = TimeSpan.FromSeconds(9);

    /// <summary>The time after which an unused connection is closed.</summary>
    public TimeSpan Idle { get; init; } = TimeSpan.FromMinutes(5);
}
