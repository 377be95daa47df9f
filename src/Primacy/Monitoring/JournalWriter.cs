using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Sites;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Writes the state of a cluster to the journal when it has changed enough. Notifications are sent from the journal.
/// While it cannot be written, they are sent from memory, and each observation tries to write again. The writer
/// outlives the watchers of its cluster, so that a reload loses nothing that could not be written.
/// </summary>
internal sealed partial class JournalWriter(
    string cluster,
    IJournal journal,
    Action<EquatableArray<IncidentEvent>> notify,
    TimeProvider time,
    ILogger<JournalWriter> logger
)
{
    /// <summary>
    /// Maximum age of WAL positions in the journal. They change all the time, but are only needed to know roughly where
    /// an instance was.
    /// </summary>
    static readonly TimeSpan PositionAgeMax = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Maximum number of events that wait until the journal can be written. Beyond it, the oldest have only been
    /// notified.
    /// </summary>
    const int WaitingEventsMax = 1000;

    /// <summary>
    /// The state that the journal would have if all writes had succeeded; null before it was first read.
    /// </summary>
    ClusterState? _newest;

    LastKnownCluster _written = LastKnownCluster.Empty;
    BranchTracker _writtenBranches = BranchTracker.None;
    ClusterView? _view;
    EquatableArray<AddressReport>? _addresses;

    /// <summary>The members of all sites at the last observation; null if there are no other sites.</summary>
    ClusterView? _sites;

    /// <summary>The time of the last write that has added a view to the history.</summary>
    DateTimeOffset _viewStoredAt = DateTimeOffset.MinValue;
    EquatableArray<IncidentEvent> _waiting = [];

    /// <summary>
    /// The queue of all writers of the journal. Waiting for the journal's own lock would block the threads on which
    /// probes run, and their timeouts would cause yet more writes.
    /// </summary>
    public SemaphoreSlim Queue { get; init; } = new(1);

    /// <summary>Receives the branches that failovers and splits leave behind.</summary>
    public LossRegistry? Losses { get; init; }

    public ListCopies? ListCopies { get; init; }

    /// <summary>The reason why the journal cannot be written; null if it can.</summary>
    public string? Error { get; private set; }

    /// <summary>The undisputed primary, whose changes are recorded as failovers.</summary>
    public PrimarySuccession Succession { get; private set; } = PrimarySuccession.None;

    /// <summary>The branches that are not abandoned yet.</summary>
    public BranchTracker Branches { get; private set; } = BranchTracker.None;

    /// <summary>
    /// Returns the state from which a watcher continues: that of the journal, or a newer one that could not be written.
    /// </summary>
    public ClusterState Load()
    {
        // The first observation of a new watcher is always written: the declared members may have changed.
        _view = null;
        if (Error is not null && _newest is { } unwritten)
            return AsJournaled(unwritten);
        try
        {
            var state = journal.Load(cluster);
            if (_newest is null)
            {
                Succession = PrimarySuccession.From(state);
                Branches = LoadBranches(state);
                state = state with { LastKnown = state.LastKnown.AfterOutage() };
            }
            else
                state = state with { LastKnown = state.LastKnown.WithRefusalsOf(_newest.LastKnown) };
            (_newest, _written) = (state, state.LastKnown);
            return state;
        }
        catch (Exception fault)
        {
            logger.LogIfDefect("Reading the journal", fault);
            LogUnreadable(cluster, fault.Message);
            return AsJournaled(_newest ?? ClusterState.Initial);
        }
    }

    /// <summary>Returns the newest reports of the application's addresses, also from before a restart.</summary>
    public EquatableArray<AddressReport> LoadAddresses()
    {
        try
        {
            return _addresses ?? journal.LoadView(cluster)?.Evidence.Addresses ?? [];
        }
        catch (JournalException fault)
        {
            LogUnreadable(cluster, fault.Message);
            return [];
        }
    }

    BranchTracker LoadBranches(ClusterState state)
    {
        var stored = state.LastKnown.Instances is [] ? null : Losses?.Store.LoadBranches(cluster);
        var journaled = stored ?? BranchTracker.From(state);
        // A journal that knows no primary may have replaced a damaged one.
        return journaled.Branches is [] ? Losses?.Store.RestoreBranches(cluster) ?? journaled : journaled;
    }

    /// <summary>Removes what the journal does not store: it is only valid for the next observation.</summary>
    static ClusterState AsJournaled(ClusterState state) => new(state.LastKnown, state.Incidents);

    /// <summary>
    /// Writes an observation and its results, if they contain anything new. A split does not wait in the queue, and
    /// positions alone are left to a later observation if the journal is busy.
    /// </summary>
    public async ValueTask WriteAsync(ClusterStep step)
    {
        var before = _newest?.LastKnown ?? LastKnownCluster.Empty;
        var sitesBefore = _sites;
        (_newest, _sites, _addresses) = (step.State, step.Sites?.View, step.View.Evidence.Addresses);
        var isDue =
            step.Events.Count > 0
            || _waiting.Count > 0
            || Error is not null
            || Branches.IsWaitOver(step.View.At)
            || HaveSitesChanged(step, sitesBefore);
        if (isDue && step.Events.Any(one => one.Incident.Code is VerdictCode.MultiplePrimaries))
        {
            Append(step, before, sitesBefore);
            return;
        }
        if (isDue || HasNews(step.State.LastKnown) || HasNews(step.View, _view))
            await Queue.WaitAsync();
        else if (!ArePositionsOld(step) || !await Queue.WaitAsync(0))
            return;
        try
        {
            Append(step, before, sitesBefore);
        }
        finally
        {
            Queue.Release();
        }
    }

    bool ArePositionsOld(ClusterStep step) => (time.GetUtcNow() - _viewStoredAt).Duration() > PositionAgeMaxOf(step);

    /// <summary>
    /// After a restart, the last write shows how long a former primary was seen to be absent. Just after a promotion,
    /// the usual age would leave nothing of that time.
    /// </summary>
    static TimeSpan PositionAgeMaxOf(ClusterStep step)
    {
        var (isAbsent, isPromoted) = (false, false);
        foreach (var one in step.State.LastKnown.Instances)
        {
            if (one.Role is not ServerRole.Primary)
                continue;
            isAbsent |= one.ReachableSince is null;
            isPromoted |= one.RoleChanged && step.View.At - one.RoleSince < 2 * PositionAgeMax;
        }
        return isAbsent && isPromoted ? ForkDetection.UnobservedMax : PositionAgeMax;
    }

    /// <summary>The branches depend on the other sites, too.</summary>
    bool HaveSitesChanged(ClusterStep step, ClusterView? before) =>
        step.Sites is { View: var view }
            ? HasNews(view, before) || SiteBranches.FindUndisputed(step, Succession.Undisputed) != Branches.Undisputed
            : before is not null;

    void Append(ClusterStep step, LastKnownCluster before, ClusterView? sitesBefore)
    {
        var (state, events) = (step.State, step.Events);
        (Succession, var failover) = Succession.After(step, Losses?.ReceiptsOf(cluster) ?? default);
        if (failover is { })
        {
            events = [.. events, failover];
            LogFailover(cluster, failover.Incident.Verdict.Summary);
        }
        // Before the state: after a crash in between, the same branch is found again.
        var undisputed = SiteBranches.FindUndisputed(step, Succession.Undisputed);
        (Branches, var abandoned) = SiteBranches.After(Branches, before, sitesBefore, step, undisputed);
        if (undisputed is { } primary && step.Sites?.View.IsRemote(primary) is true)
            Succession = Succession.AsStandbySite();
        foreach (var loss in abandoned)
        {
            // The branch of a site that has returned is abandoned a second time.
            if (SiteBranches.FindPromotion(step, loss) is { } promotion && Losses?.LedgerOf(cluster).Find(loss) is null)
            {
                events = [.. events, promotion];
                LogFailover(cluster, promotion.Incident.Verdict.Summary);
            }
            Losses?.AddAbandoned(cluster, loss, ListCopies);
        }
        if (events.Count > 0 && Losses?.LedgerOf(cluster) is { } ledger)
            events = [.. events.Select(ledger.WithMerges).Select(ledger.WithOutageLoss)];
        try
        {
            var isDeleted = state is { DeletedSystem: not null, LastKnown.Instances: [] };
            var branches = isDeleted ? BranchTracker.None : Branches;
            if (branches.DiffersFrom(_writtenBranches))
                Losses?.Store.SaveBranches(cluster, branches);
            _writtenBranches = branches;
            Store(step, [.. _waiting, .. events]);
            if (Error is not null)
                LogRecovered(cluster);
            (_written, _view, _waiting, Error) = (state.LastKnown, step.View, [], null);
        }
        // Also a defect in the journal, which would fail again with every event.
        catch (Exception fault)
        {
            if (Error is null)
            {
                logger.LogIfDefect("Writing the journal", fault);
                LogFailed(cluster, fault.Message);
            }
            Error = fault.Message;
            _waiting = _waiting.Concat(events).TakeLast(WaitingEventsMax).ToEquatableArray();
            if (events.Count > 0)
                notify(events);
        }
    }

    /// <summary>
    /// The state replaces the former one, but views add up. Beside a diverged member or a busy standby the state is new
    /// at every poll, and its views would take gigabytes a day.
    /// </summary>
    void Store(ClusterStep step, EquatableArray<IncidentEvent> events)
    {
        var needsView = events.Count > 0 || ViewChangeDetector.HasChanged(step.View, _view) || ArePositionsOld(step);
        journal.Append(cluster, step.State.LastKnown, step.State.Incidents, events, needsView ? step.View : null);
        if (needsView)
            _viewStoredAt = time.GetUtcNow();
    }

    static bool HasNews(ClusterView view, ClusterView? before) =>
        ViewChangeDetector.HasChanged(view, before) || ViewChangeDetector.HasDivergedAnswered(view, before);

    bool HasNews(LastKnownCluster members)
    {
        if (members.System != _written.System || members.Instances.Count != _written.Instances.Count)
            return true;
        for (var i = 0; i < members.Instances.Count; i++)
        {
            if (HasNews(members.Instances[i], _written.Instances[i]))
                return true;
        }
        return false;
    }

    /// <summary>Returns whether anything but the WAL position has changed.</summary>
    static bool HasNews(LastKnownState now, LastKnownState written) =>
        written != now with { Lsn = written.Lsn, LsnAdvancedAt = written.LsnAdvancedAt, SeenAt = written.SeenAt };

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "{Cluster}: cannot write the journal, sending notifications from memory: {Fault}"
    )]
    partial void LogFailed(string cluster, string fault);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "{Cluster}: cannot read the journal, continuing with the state in memory: {Fault}"
    )]
    partial void LogUnreadable(string cluster, string fault);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: journal is writable again")]
    partial void LogRecovered(string cluster);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: {Summary}")]
    partial void LogFailover(string cluster, string summary);
}

/// <summary>
/// Keeps the journal writer of each monitored cluster across reloads, since only its memory contains what could not be
/// written yet. Not thread-safe.
/// </summary>
internal sealed class JournalWriterRegistry(
    IJournal journal,
    Action<EquatableArray<IncidentEvent>> notify,
    TimeProvider time,
    ILogger<JournalWriter> logger,
    LossRegistry? losses = null
) : IDisposable
{
    readonly Dictionary<string, JournalWriter> _writers = [];
    readonly SemaphoreSlim _queue = new(1);

    public ListCopies? ListCopies { get; init; }

    public JournalWriter Get(string cluster)
    {
        if (!_writers.TryGetValue(cluster, out var writer))
            _writers[cluster] = writer = new JournalWriter(cluster, journal, notify, time, logger)
            {
                Queue = _queue,
                Losses = losses,
                ListCopies = ListCopies,
            };
        return writer;
    }

    /// <summary>
    /// Removes the writer of a cluster that is no longer monitored. It is kept while the journal cannot be written:
    /// notifications were sent for incidents that only this writer knows.
    /// </summary>
    public void Remove(string cluster)
    {
        if (_writers.TryGetValue(cluster, out var writer) && writer.Error is null)
            _writers.Remove(cluster);
    }

    public void Dispose() => _queue.Dispose();
}
