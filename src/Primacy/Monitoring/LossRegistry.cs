using System.Collections.Concurrent;
using System.Diagnostics;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;

namespace Primacy.Monitoring;

/// <summary>Stores the incidents of losses. Its methods throw <see cref="JournalException"/>.</summary>
internal interface ILossStore
{
    /// <summary>Returns the open and closed losses of all clusters, oldest first.</summary>
    IReadOnlyList<Incident> LoadLosses();

    /// <summary>Writes an incident, its event and the deliveries in one transaction.</summary>
    void Append(LossChange change);

    /// <summary>Returns the branches of a cluster that are not abandoned yet; null if none are stored.</summary>
    BranchTracker? LoadBranches(string cluster);

    /// <summary>Returns the branches from a copy outside the journal; null if there is none.</summary>
    BranchTracker? RestoreBranches(string cluster) => null;

    void SaveBranches(string cluster, BranchTracker branches);
}

/// <summary>Lists the saved copies of a cluster.</summary>
internal delegate IEnumerable<SavedCopy> ListCopies(string cluster);

/// <summary>
/// Holds the ledgers of all clusters, apart from the incidents about their topology. While the journal cannot be
/// written, changes wait here and are notified from memory. Thread-safe.
/// </summary>
internal sealed partial class LossRegistry(
    ILossStore store,
    Action<EquatableArray<IncidentEvent>> notify,
    TimeProvider time,
    ILogger<LossRegistry> logger
)
{
    const int ReceiptsMax = 16;

    readonly Lock _gate = new();
    readonly ConcurrentDictionary<string, EquatableArray<Incident>> _byCluster = new();
    readonly ConcurrentDictionary<string, EquatableArray<CatchUpReceipt>> _receipts = new();
    readonly List<LossChange> _unwritten = [];
    ILookup<string, (string Replica, Loss Loss)>? _shared;
    bool _isLoaded;

    public ILossStore Store => store;

    /// <summary>
    /// Returns the other replica that was to record the WAL of a cluster at a time; null if none was.
    /// </summary>
    public Func<string, DateTimeOffset, string?> FindRecorder { get; set; } = (_, _) => null;

    /// <summary>The clusters that have or had a loss.</summary>
    public IEnumerable<string> Clusters => _byCluster.Keys;

    public IEnumerable<Incident> All => _byCluster.SelectMany(cluster => cluster.Value);

    /// <summary>Returns the open and closed losses of a cluster, oldest first.</summary>
    public EquatableArray<Incident> Of(string cluster) => _byCluster.GetValueOrDefault(cluster);

    /// <summary>Returns the notified losses of a cluster. The newest of the most severe ones is the last.</summary>
    public EquatableArray<Incident> FiringOf(string cluster) =>
        Of(cluster) is { Count: > 0 } all
            ? [.. all.Where(one => one.Phase is IncidentPhase.Firing).OrderBy(one => one.Verdict.Severity)]
            : default;

    /// <summary>Returns the known losses of a cluster whose alerts wait for a fetch.</summary>
    public EquatableArray<Incident> HeldOf(string cluster) =>
        Of(cluster) is { Count: > 0 } all
            ? [.. all.Where(one => LossWaits.IsAlertHeld(one, time.GetUtcNow()))]
            : default;

    /// <summary>Returns the newest catch-ups of a cluster. The entry of their failover stores them.</summary>
    public EquatableArray<CatchUpReceipt> ReceiptsOf(string cluster) => _receipts.GetValueOrDefault(cluster);

    public void AddReceipt(string cluster, CatchUpReceipt receipt) =>
        _receipts.AddOrUpdate(cluster, _ => [receipt], (_, all) => [.. all.Union([receipt]).TakeLast(ReceiptsMax)]);

    public LossLedger LedgerOf(string cluster) => new(cluster, Of(cluster), time.GetUtcNow());

    /// <summary>
    /// Changes the newest ledger of a cluster, stores and notifies the changes, and returns the result.
    /// </summary>
    public LossLedger Change(string cluster, Func<LossLedger, LossLedger> change)
    {
        lock (_gate)
        {
            var before = LedgerOf(cluster);
            var ledger = change(before);
            foreach (var one in ledger.Changes)
                Apply(one);
            LogIfInvalid(before, ledger);
            return ledger;
        }
    }

    /// <summary>
    /// Adds a branch together with its recording. Its entry may fire already, since the failover that has led to a
    /// split, and then this change is notified at once.
    /// </summary>
    public void AddAbandoned(string cluster, Loss branch, ListCopies? listCopies = null)
    {
        try
        {
            branch = branch with
            {
                Copies = branch.Copies with
                {
                    Recording = branch.WithCopies(listCopies?.Invoke(cluster) ?? []).Copies.Recording,
                },
            };
        }
        // Whatever has failed, the branch needs its entry.
        catch (Exception fault)
        {
            logger.LogIfDefect("Listing saved copies", fault);
            LogUnlisted(cluster, fault.Message);
        }
        if (branch.Branch.SeenAt is { } seenAt)
            branch = branch.WithSilentReplica(FindRecorder(cluster, seenAt));
        Change(cluster, ledger => ledger.AddAbandoned(CatchUpReceipt.AddTo(branch, ReceiptsOf(cluster))));
    }

    /// <summary>Notes the losses of the other replicas, by cluster. It never waits for the journal.</summary>
    public void SetShared(ILookup<string, (string Replica, Loss Loss)> shared) => Volatile.Write(ref _shared, shared);

    /// <summary>Adds the losses of the other replicas to the ledgers.</summary>
    public void AddShared()
    {
        foreach (var cluster in Volatile.Read(ref _shared)?.ToArray() ?? [])
            Change(
                cluster.Key,
                ledger =>
                    cluster.Aggregate(
                        ledger,
                        (next, one) => next.AddShared(one.Loss).WithAnswerOf(one.Replica, one.Loss)
                    )
            );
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

    /// <summary>A change that violates a rule is applied all the same, because it may be the alert of a loss.</summary>
    void LogIfInvalid(LossLedger before, LossLedger after)
    {
        try
        {
            LedgerInvariants.Assert(before, after);
        }
        catch (UnreachableException fault)
        {
            logger.LogIfDefect($"Checking the losses of {after.Cluster}", fault);
        }
    }

    void Apply(LossChange change)
    {
        var incident = change.Incident;
        _unwritten.RemoveAll(one => one.Kind is null && one.Incident.Key == incident.Key);
        UpdateUnwritten(incident);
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

    /// <summary>A waiting event is delivered again when it is written, and must not give outdated advice.</summary>
    void UpdateUnwritten(Incident newest)
    {
        for (var i = 0; i < _unwritten.Count; i++)
        {
            var (waiting, kind) = _unwritten[i];
            if (waiting.Key == newest.Key && waiting.Phase == newest.Phase)
                _unwritten[i] = new(newest with { LastSeen = waiting.LastSeen }, kind);
        }
    }

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "{Cluster}: cannot write a loss to the journal, will retry: {Fault}"
    )]
    partial void LogUnwritten(string cluster, string fault);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: cannot list the saved WAL, will retry: {Fault}")]
    partial void LogUnlisted(string cluster, string fault);

    [LoggerMessage(Message = "{Cluster}: {Summary}")]
    partial void LogChanged(LogLevel level, string cluster, string summary);
}
