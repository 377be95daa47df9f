using System.Collections.Immutable;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Presets;
using Primacy.Monitoring;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Kubernetes.Discovery;

/// <summary>
/// Discovers PostgreSQL clusters in Kubernetes and keeps watching them. This class only runs the watches;
/// ClusterAssembler and ExpectedMembership interpret the objects.
/// </summary>
/// <param name="store">Persists the expected membership across restarts.</param>
internal sealed partial class ClusterDiscovery(
    KubernetesOptions options,
    KubernetesConnection connection,
    IMembershipStore store,
    TimeProvider time,
    ILoggerFactory loggers
)
{
    /// <summary>Combines the several changes of a starting pod into one update.</summary>
    static readonly TimeSpan SettleDelay = TimeSpan.FromMilliseconds(200);

    /// <summary>Interval at which expired members are removed.</summary>
    static readonly TimeSpan ReviewInterval = TimeSpan.FromSeconds(10);

    readonly ILogger _logger = loggers.CreateLogger<ClusterDiscovery>();
    readonly ChangeSignal _changed = new();
    readonly LeaseRenewalTracker _renewals = new();
    readonly List<ResourceWatch> _watches = [];
    readonly Dictionary<ClusterKey, EquatableArray<SecretReference>> _secretReferences = [];
    readonly HashSet<ClusterKey> _installed = [];
    readonly ObjectReader _reader = new(Annotations(options));
    readonly LockConfirmations _locks = new(
        connection,
        new(Annotations(options)),
        time,
        loggers.CreateLogger<ClusterDiscovery>()
    );
    readonly Dictionary<ClusterKey, DateTimeOffset> _grownAt = [];
    readonly PodReplacementTracker _replacements = new();
    ClusterKey[]? _keys;
    Dictionary<ClusterKey, PlannedRestarts> _restarts = [];
    PresetCache[] _presets = [];
    EquatableArray<ExpectedCluster> _expected;
    ImmutableDictionary<ClusterKey, DatedReport[]> _reports = ImmutableDictionary<ClusterKey, DatedReport[]>.Empty;
    DiscoveryResult _result = DiscoveryResult.Empty;

    /// <summary>The result of the latest discovery pass, including skipped pods.</summary>
    public DiscoveryResult Result => Volatile.Read(ref _result);

    public EquatableArray<ManagerReport> GetManagerReports(ClusterKey cluster) =>
        Volatile.Read(ref _reports).TryGetValue(cluster, out var reports)
            ? [.. reports.Select(_locks.Apply).OfType<ManagerReport>()]
            : [];

    /// <summary>The expected clusters, also those whose Secrets are not read yet; null before the first pass.</summary>
    public IReadOnlyList<ClusterKey>? Keys => Volatile.Read(ref _keys);

    /// <inheritdoc cref="LockConfirmations.Request"/>
    public void ConfirmLocks(ClusterKey cluster, DateTimeOffset since, CancellationToken stop)
    {
        foreach (var report in Volatile.Read(ref _reports).GetValueOrDefault(cluster, []))
            _locks.Request(report, since, stop);
    }

    /// <summary>Runs until cancelled.</summary>
    /// <param name="onChanged">Receives the clusters to monitor whenever they change.</param>
    public async Task RunAsync(Action<EquatableArray<ClusterTarget>> onChanged, CancellationToken cancellation)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        _presets = [.. SelectPresets(options).Select(preset => new PresetCache(preset, [.. CreateCaches(preset)]))];
        _expected = [.. Load().Where(known => IsWanted(known.Key))];
        // Monitor the known clusters even if the API server is unreachable at startup.
        if (_expected.Count > 0 && options.Secret is null)
            onChanged([.. _expected.Select(known => CreateTarget(known, DiscoveryResult.Empty))]);
        await using var secrets = new SecretWatches(CreateWatch, _changed.Set, time);
        Task[] watches = [.. _watches.Select(watch => watch.RunAsync(stop.Token))];
        var review = ReviewAsync(secrets, onChanged, stop.Token);
        try
        {
            // These tasks never complete normally, so the first one to end has failed.
            await await Task.WhenAny([review, .. watches]);
        }
        finally
        {
            await stop.CancelAsync();
            await Task.WhenAll([review, .. watches]).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Returns the configured presets, followed by one preset for each custom selector.</summary>
    public static IEnumerable<IPreset> SelectPresets(KubernetesOptions options) =>
        BuiltInPresets
            .All.Where(preset => options.Presets?.Contains(preset.Name) ?? true)
            .Concat(options.Selectors.Select(selector => new SelectorPreset(selector)));

    async Task ReviewAsync(
        SecretWatches secrets,
        Action<EquatableArray<ClusterTarget>> onChanged,
        CancellationToken cancellation
    )
    {
        EquatableArray<ClusterTarget>? current = null;
        while (true)
        {
            await _changed.WaitAsync(ReviewInterval, time, cancellation);
            await Task.Delay(SettleDelay, time, cancellation);
            if (!_presets.All(preset => preset.IsReady))
                continue;
            var targets = await DiscoverAsync(secrets);
            if (targets == current)
                continue;
            current = targets;
            onChanged(targets);
        }
    }

    async Task<EquatableArray<ClusterTarget>> DiscoverAsync(SecretWatches secrets)
    {
        var now = time.GetUtcNow();
        var all = ClusterAssembler.Assemble(_presets.Select(preset => (preset.Preset, preset.Objects)));
        var found = all with
        {
            Clusters = [.. all.Clusters.Where(cluster => IsWanted(cluster.Key))],
            UnreadablePresets = [.. _presets.Where(preset => preset.IsIncomplete).Select(preset => preset.Preset.Name)],
        };
        var known = ExpectedMembership.Reconcile(_expected, found, now, options.Forget);
        NoteGrowth(known, now);
        _replacements.Update(known, found, now);
        Save(known);
        _restarts = found.Clusters.ToDictionary(
            one => one.Key,
            one => _restarts.GetValueOrDefault(one.Key).After(one.Phase, now)
        );
        Volatile.Write(ref _keys, [.. known.Select(cluster => cluster.Key)]);
        _locks.RemoveUnused();
        Volatile.Write(ref _result, found);
        Volatile.Write(ref _reports, DateReports(found, now));
        UpdateSecretReferences(found, known);
        _installed.IntersectWith(known.Select(cluster => cluster.Key));
        await secrets.WatchOnlyAsync(
            _secretReferences.SelectMany(r => r.Value.Select(one => (r.Key.Namespace, one.Name))).ToHashSet()
        );
        return
        [
            .. known.Select(cluster => WithCredentials(CreateTarget(cluster, found), secrets)).OfType<ClusterTarget>(),
        ];
    }

    bool IsWanted(ClusterKey cluster) => !options.Excluded.Contains($"{cluster.Namespace}/{cluster.Name}");

    /// <summary>Adds the first login that exists; returns null until the cluster's Secrets have been read.</summary>
    ClusterTarget? WithCredentials(ClusterTarget cluster, SecretWatches secrets)
    {
        var (ns, references) = (cluster.Key.Namespace, _secretReferences.GetValueOrDefault(cluster.Key));
        // pgpool's Secret may be added later, which must not interrupt the monitoring.
        var logins = references.Where(reference => !reference.IsForPcp).ToArray();
        if (!logins.All(reference => secrets.IsReady(ns, reference.Name)))
            return null;
        return cluster with
        {
            Credentials = FindFirst(logins),
            PcpCredentials = FindFirst(references.Where(reference => reference.IsForPcp)),
            PgpoolCredentials = FindFirst(references.Where(reference => reference.IsForPgpool)),
        };

        SecretCredentials? FindFirst(IEnumerable<SecretReference> candidates) =>
            candidates
                .Select(reference => ReadCredentials(reference, secrets.Find(ns, reference.Name)))
                .FirstOrDefault(login => login.Password is not null);
    }

    /// <summary>Notes the clusters that have gained a member since the last pass, also from none.</summary>
    void NoteGrowth(EquatableArray<ExpectedCluster> known, DateTimeOffset now)
    {
        if (_keys is null || known == _expected)
            return;
        foreach (var (key, _) in Members(known).Except(Members(_expected)))
            _grownAt[key] = now;
        foreach (var gone in _keys.Except(known.Select(cluster => cluster.Key)))
            _grownAt.Remove(gone);

        static IEnumerable<(ClusterKey, string)> Members(EquatableArray<ExpectedCluster> clusters) =>
            clusters.SelectMany(cluster => cluster.Instances.Select(instance => (cluster.Key, instance.Name)));
    }

    /// <summary>Checks for a new cluster whose pods have not all been ready yet.</summary>
    bool IsInstalling(DiscoveredCluster? cluster)
    {
        if (cluster is null)
            return false;
        if (cluster.CreatedAtIfNotReady is not { } created)
            _installed.Add(cluster.Key);
        else if (!_installed.Contains(cluster.Key))
            return time.GetUtcNow() - created < Incidents.RoutineChanges.StartTimeMax;
        return false;
    }

    EquatableArray<ExpectedCluster> Load()
    {
        try
        {
            return store.Load();
        }
        catch (JournalException)
        {
            // The watchers report the state of the journal.
            return [];
        }
    }

    void Save(EquatableArray<ExpectedCluster> known)
    {
        if (known == _expected)
            return;
        var before = _expected.ToDictionary(cluster => cluster.Key);
        var changed = known.Where(c => !before.Remove(c.Key, out var old) || old != c).ToArray();
        _expected = known;
        try
        {
            store.Save(changed, before.Keys);
        }
        catch (JournalException e)
        {
            // Monitoring must not depend on the journal.
            LogNotSaved(e.Message);
        }
    }

    ImmutableDictionary<ClusterKey, DatedReport[]> DateReports(DiscoveryResult found, DateTimeOffset now)
    {
        _renewals.Keep(found.Clusters.Select(cluster => cluster.Key).ToHashSet());
        return found.Clusters.ToImmutableDictionary(
            cluster => cluster.Key,
            cluster => DateReports(cluster, now).ToArray()
        );
    }

    IEnumerable<DatedReport> DateReports(DiscoveredCluster cluster, DateTimeOffset now)
    {
        var cache = FindPreset(cluster.Key)!;
        return cluster.Reports.Select(report => new DatedReport(
            report,
            cache,
            _renewals.RenewedAt(cluster.Key, report, now)
        ));
    }

    PresetCache? FindPreset(ClusterKey cluster) => Array.Find(_presets, cache => cache.Preset.Name == cluster.Preset);

    /// <summary>An expected cluster without any remaining objects keeps its last known Secret.</summary>
    void UpdateSecretReferences(DiscoveryResult found, EquatableArray<ExpectedCluster> known)
    {
        if (options.Secret is not { } source)
            return;
        foreach (var cluster in found.Clusters)
        {
            SecretReference[] pcp = cluster.PcpSecret is { } secret ? [secret] : [];
            if (source.Reference is { } own)
            {
                var name = own.Name.Replace("{cluster}", cluster.Key.Name, StringComparison.Ordinal);
                _secretReferences[cluster.Key] = [own with { Name = name }, .. pcp];
            }
            else if (cluster.Secrets.Count > 0)
                _secretReferences[cluster.Key] = [.. cluster.Secrets, .. pcp];
        }
        var expected = known.Select(cluster => cluster.Key).ToHashSet();
        foreach (var removed in _secretReferences.Keys.Where(key => !expected.Contains(key)).ToArray())
            _secretReferences.Remove(removed);
    }

    static SecretCredentials ReadCredentials(SecretReference reference, KubernetesSecret? secret) =>
        new(
            (reference.UserKey is { } key ? secret?.Value(key) : null) ?? reference.User,
            reference.PasswordKeys.Select(key => secret?.Value(key)).FirstOrDefault(value => value is not null)
        )
        {
            IsLastResort = reference.IsLastResort,
        };

    ClusterTarget CreateTarget(ExpectedCluster cluster, DiscoveryResult found)
    {
        var preset = FindPreset(cluster.Key)?.Preset;
        var current = found.Clusters.FirstOrDefault(discovered => discovered.Key == cluster.Key);
        return new(cluster.Key, cluster.Instances)
        {
            PatroniPort = preset?.PatroniPort,
            RepmgrDatabase = preset?.RepmgrDatabase,
            SplitTolerance = current?.SplitTolerance,
            UnguardedPods = current?.UnguardedPods ?? [],
            HasGuardSidecar = current?.HasGuardSidecar is true,
            Pgpools = current?.Pgpools ?? [],
            WriteServices = current?.WriteServices ?? [],
            IsInstalling = IsInstalling(current),
            RestartsUntil = _restarts.GetValueOrDefault(cluster.Key).Until,
            IsStopping =
                current is { DeclaredCount: 0 }
                || (cluster.WasDeclared && current is { IsDeclared: false, IsTerminating: true }),
            CreatedAt = current?.CreatedAt,
            GrownAt = _grownAt.TryGetValue(cluster.Key, out var grown) ? grown : null,
            Replacements = _replacements.Of(cluster),
            OperatorWrites = preset?.OperatorWrites ?? OperatorWrites.None,
        };
    }

    IEnumerable<ObjectCache> CreateCaches(IPreset preset)
    {
        string?[] namespaces = options.Namespaces.Count == 0 ? [null] : [.. options.Namespaces];
        foreach (var selector in preset.Selectors)
        {
            foreach (var ns in namespaces)
            {
                var cache = new ObjectCache(selector.Kind, _changed.Set, time);
                _watches.Add(CreateWatch(new ResourceCollection(selector.Kind, ns, selector.Labels), cache));
                yield return cache;
            }
        }
    }

    ResourceWatch CreateWatch(ResourceCollection collection, ObjectCache cache) =>
        new(connection, collection, _reader, cache, time, loggers.CreateLogger<ResourceWatch>());

    static HashSet<string> Annotations(KubernetesOptions options) =>
        [
            .. BuiltInPresets.Annotations,
            .. options.Selectors.SelectMany(selector => new[] { selector.Cluster, selector.Port }).OfType<string>(),
        ];

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "Kubernetes: the expected members could not be saved for the next start: {Error}"
    )]
    partial void LogNotSaved(string error);
}

/// <summary>A cluster to monitor, with its expected instances and the ways to connect to them.</summary>
internal sealed record ClusterTarget(ClusterKey Key, EquatableArray<ExpectedInstance> Instances)
{
    /// <summary>Credentials from a Secret; null if they are configured elsewhere.</summary>
    public SecretCredentials? Credentials { get; init; }

    /// <summary>The login that pgpool knows; null if it is the same as for the instances.</summary>
    public SecretCredentials? PgpoolCredentials { get; init; }

    /// <summary>The login at pgpool's pcp port; null if that is closed, or its Secret cannot be read.</summary>
    public SecretCredentials? PcpCredentials { get; init; }

    /// <summary>True if the servers have rejected the preferred one of the Secret's and the configured login.</summary>
    public bool UsesOtherLogin { get; init; }

    /// <inheritdoc cref="Incidents.IncidentPolicy.IsInstalling"/>
    public bool IsInstalling { get; init; }

    /// <inheritdoc cref="Incidents.IncidentPolicy.RestartsUntil"/>
    public DateTimeOffset? RestartsUntil { get; init; }

    /// <inheritdoc cref="Incidents.IncidentPolicy.IsStopping"/>
    public bool IsStopping { get; init; }

    /// <inheritdoc cref="Incidents.IncidentPolicy.CreatedAt"/>
    public DateTimeOffset? CreatedAt { get; init; }

    /// <inheritdoc cref="Incidents.IncidentPolicy.GrownAt"/>
    public DateTimeOffset? GrownAt { get; init; }

    /// <inheritdoc cref="Incidents.IncidentPolicy.Replacements"/>
    public EquatableArray<Incidents.MemberReplacement> Replacements { get; init; }

    public OperatorWrites OperatorWrites { get; init; }

    /// <summary>The port of Patroni's REST API; null if it is not available.</summary>
    public int? PatroniPort { get; init; }

    /// <summary>The database that contains repmgr's metadata; null if repmgr is not used.</summary>
    public string? RepmgrDatabase { get; init; }

    public EquatableArray<PgpoolAddress> Pgpools { get; init; }

    public EquatableArray<WriteService> WriteServices { get; init; }

    /// <inheritdoc cref="IPreset.GetSplitTolerance"/>
    public TimeSpan? SplitTolerance { get; init; }

    /// <inheritdoc cref="Repair.RepairOptions.UnguardedPods"/>
    public EquatableArray<string> UnguardedPods { get; init; }

    /// <inheritdoc cref="Repair.RepairOptions.HasGuardSidecar"/>
    public bool HasGuardSidecar { get; init; }
}

/// <summary>Credentials read from a Secret. The password is never printed.</summary>
internal sealed record SecretCredentials(string? User, string? Password)
{
    /// <inheritdoc cref="SecretReference.IsLastResort"/>
    public bool IsLastResort { get; init; }

    public override string ToString() => $"user={User}";
}
