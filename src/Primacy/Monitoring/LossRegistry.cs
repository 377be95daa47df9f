using System.Collections.Concurrent;
using Primacy.Incidents;
using Primacy.Losses;

namespace Primacy.Monitoring;

/// <summary>Stores the incidents of losses. Its methods throw <see cref="JournalException"/>.</summary>
internal interface ILossStore
{
    /// <summary>Returns the open and closed losses of all clusters, oldest first.</summary>
    IReadOnlyList<Incident> LoadLosses();

    /// <summary>Writes an incident, its event and the deliveries in one transaction.</summary>
    void Append(LossChange change);
}

/// <summary>
/// Holds the losses of all clusters, apart from the incidents about their topology. While the journal cannot be
/// written, changes wait here and are notified from memory. Thread-safe.
/// </summary>
internal sealed partial class LossRegistry(
    ILossStore store,
    Action<EquatableArray<IncidentEvent>> notify,
    TimeProvider time,
    ILogger<LossRegistry> logger
)
{
    readonly Lock _gate = new();
    readonly ConcurrentDictionary<string, EquatableArray<Incident>> _byCluster = new();
    readonly List<LossChange> _unwritten = [];
    bool _isLoaded;

    public IEnumerable<Incident> All => _byCluster.SelectMany(cluster => cluster.Value);

    /// <summary>Returns the open and closed losses of a cluster, oldest first.</summary>
    public EquatableArray<Incident> Of(string cluster) => _byCluster.GetValueOrDefault(cluster);

    public EquatableArray<Incident> FiringOf(string cluster) =>
        Of(cluster) is { Count: > 0 } all ? [.. all.Where(one => one.Phase is IncidentPhase.Firing)] : default;

    /// <inheritdoc cref="LossTracker.Add"/>
    public void Add(string cluster, Loss loss)
    {
        lock (_gate)
            Apply(LossTracker.Add(Of(cluster), cluster, loss, time.GetUtcNow()));
    }

    /// <summary>Changes the newest state of a loss unless it is closed, and returns its incident.</summary>
    public Incident Update(Incident incident, Func<Loss, Loss> change, bool mayFire = false)
    {
        lock (_gate)
        {
            var newest = Of(incident.Cluster).First(one => one.Key == incident.Key);
            if (newest.Loss is not { Outcome: null } loss)
                return newest;
            var changed = LossTracker.Update(newest, change(loss), time.GetUtcNow(), mayFire);
            Apply(changed);
            return changed?.Incident ?? newest;
        }
    }

    /// <summary>Reads the stored losses once, and writes the waiting changes. Returns the error, if any.</summary>
    public string? Synchronize()
    {
        lock (_gate)
        {
            try
            {
                for (; _unwritten.Count > 0; _unwritten.RemoveAt(0))
                    store.Append(_unwritten[0]);
                foreach (var cluster in (_isLoaded ? [] : store.LoadLosses()).GroupBy(one => one.Cluster))
                    _byCluster[cluster.Key] = [.. cluster];
                _isLoaded = true;
                return null;
            }
            catch (JournalException fault)
            {
                return fault.Message;
            }
        }
    }

    void Apply(LossChange? change)
    {
        if (change is not { Incident: var incident })
            return;
        _unwritten.RemoveAll(one => one.Kind is null && one.Incident.Key == incident.Key);
        _unwritten.Add(change);
        if (Synchronize() is { } fault && _unwritten.Count > 0 && change.Event is { } unwritten)
        {
            LogUnwritten(incident.Cluster, fault);
            notify([unwritten]);
        }
        var others = Of(incident.Cluster).Where(one => one.Key != incident.Key);
        _byCluster[incident.Cluster] = [.. others.Append(incident).OrderBy(one => one.Since)];
        if (change.Kind is not (null or IncidentEventKind.Opened))
            LogChanged(
                incident.FiredAt is null ? LogLevel.Information : LogLevel.Warning,
                incident.Cluster,
                incident.Verdict.Summary
            );
    }

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "{Cluster}: cannot write a loss to the journal, will retry: {Fault}"
    )]
    partial void LogUnwritten(string cluster, string fault);

    [LoggerMessage(Message = "{Cluster}: {Summary}")]
    partial void LogChanged(LogLevel level, string cluster, string summary);
}
