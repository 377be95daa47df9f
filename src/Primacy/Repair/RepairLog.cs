using System.Collections.Concurrent;
using System.Collections.Immutable;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Saving.Exporting;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The instructions of operators for future repairs of a cluster, and its last gaps.</summary>
internal sealed record RepairInstructions(string Cluster)
{
    /// <summary>The key of the incident that must not be repaired automatically; null if there is none.</summary>
    public string? VetoedIncident { get; init; }

    public string? VetoedBy { get; init; }

    /// <summary>The number of vetoes since Primacy has started. Like a run, it does not outlast the process.</summary>
    public int Vetoes { get; private init; }

    /// <summary>The ID of the automatic run after which automation was re-armed; null if it never was.</summary>
    public string? RearmedAfter { get; init; }

    public StandingOrder? Order { get; init; }

    public StoredGaps Gaps { get; init; }

    public RepairInstructions WithVeto(string incident, string by) =>
        this with
        {
            VetoedIncident = incident,
            VetoedBy = by,
            Vetoes = Vetoes + 1,
        };

    public RepairInstructions Without(StandingOrder ended) => Order == ended ? this with { Order = null } : this;

    /// <summary>Returns the change that is stored together with an entry; null if there is none.</summary>
    public static Func<RepairInstructions, RepairInstructions>? FindChange(RepairLogEntry entry) =>
        entry switch
        {
            { EndedOrder: { } order } => known => known.Without(order),
            { CompletedGap: { } promotion } => known => known with { Gaps = known.Gaps with { Completed = promotion } },
            _ => null,
        };
}

/// <summary>
/// Records runs and all other decisions about repairs, and holds the instructions of operators. All methods throw
/// <see cref="JournalException"/> if the journal fails; the decision then has no effect.
/// </summary>
internal sealed partial class RepairLog(
    IRepairStore store,
    SnapshotFeed feed,
    RepairNotifier notifier,
    TimeProvider time,
    ILogger<RepairLog> logger
)
{
    readonly Lock _gate = new();
    readonly ConcurrentDictionary<string, RepairRun?> _latestRuns = new();
    readonly ConcurrentDictionary<string, (string Before, RepairRun[] Runs)> _earlierRuns = new();
    readonly Dictionary<string, (string? Incident, SavedRows Rows)> _savedRows = [];
    ImmutableDictionary<string, RepairInstructions>? _instructions;

    public ImmutableDictionary<string, RepairInstructions> Instructions
    {
        get
        {
            lock (_gate)
                return _instructions ??= store.GetInstructions().ToImmutableDictionary(one => one.Cluster);
        }
    }

    /// <summary>The runs of all clusters that are in progress.</summary>
    public IEnumerable<RepairRun> Running =>
        _latestRuns.Values.OfType<RepairRun>().Where(run => run.State is RepairRunState.Running);

    /// <inheritdoc cref="IRepairStore.Reserve"/>
    public ReserveState Reserve => store.Reserve;

    public RepairInstructions InstructionsFor(string cluster) =>
        Instructions.GetValueOrDefault(cluster) ?? new(cluster);

    /// <summary>Adds an entry to the audit log and to the timeline of the cluster's most severe incident.</summary>
    /// <param name="change">Changes the instructions in the same transaction.</param>
    /// <param name="actor">The operator; null for automation.</param>
    public void Write(
        ClusterSnapshot snapshot,
        RepairLogEntry entry,
        Func<RepairInstructions, RepairInstructions>? change = null,
        Actor? actor = null
    )
    {
        var cluster = snapshot.Cluster;
        var incident = snapshot.Incidents.Where(one => one.Phase is IncidentPhase.Firing).MinBy(one => one.Code)?.Key;
        lock (_gate)
        {
            var changed = change?.Invoke(InstructionsFor(cluster));
            store.Save(
                new AuditEntry(
                    time.GetUtcNow(),
                    actor ?? entry.Actor ?? RepairRun.Automation,
                    entry.Action,
                    incident ?? cluster,
                    entry.Text
                ),
                changed,
                snapshot.Incidents.FirstOrDefault(one => one.Key == changed?.VetoedIncident)
            );
            if (changed is not null)
                _instructions = Instructions.SetItem(cluster, changed);
        }
        LogWritten(cluster, entry.Action, entry.Text);
        if (entry is { Phase: RepairPhase.Fenced, Subject: { } fenced })
            feed.Report(cluster, new(new(fenced), time.GetUtcNow()));
        if (
            entry.Next is { } next
            && (entry.Alert ?? RepairMessages.SelectIncident(snapshot.Incidents)) is { } notified
        )
            notifier.Notify(cluster, notified, new(entry.Report, next, entry.Phase, entry.Subject), entry.IsDelayed);
    }

    /// <summary>Records the result of an export once, however many steps wait for it.</summary>
    public void Write(ClusterSnapshot snapshot, InstanceId loser, SavedRows rows)
    {
        var saved = (snapshot.FindSplit()?.Key, rows);
        lock (_gate)
        {
            if (_savedRows.GetValueOrDefault(snapshot.Cluster) != saved)
                Write(snapshot, new(AuditEntry.RowsAction, $"{loser}: {rows.Summary}"));
            _savedRows[snapshot.Cluster] = saved;
        }
    }

    /// <summary>
    /// Checks whether the fenced servers of the open split have no rows of their own, or a complete export after which
    /// no client has passed the fence.
    /// </summary>
    public bool HasSavedRows(ClusterSnapshot snapshot)
    {
        if (snapshot.FindSplit() is not { Verdict.Split.Sides: var sides } split)
            return false;
        SplitSide[] open = [.. sides.Where(side => side.AcceptsWrites)];
        if (open is [var kept] && SplitLoss.Of(split.Verdict, kept.Instance) is { Count: 0, IsFinal: true })
            return true;
        lock (_gate)
            return open.Length <= 1
                && _savedRows.TryGetValue(snapshot.Cluster, out var saved)
                && saved.Incident == split.Key
                && saved.Rows.IsComplete;
    }

    /// <inheritdoc cref="IRepairStore.AddGapEnds"/>
    public void AddGapEnds(string cluster, GapOrigin origin, string database, IReadOnlyDictionary<long, long> ends)
    {
        store.AddGapEnds(cluster, origin, database, ends);
        lock (_gate)
        {
            var known = InstructionsFor(cluster);
            var others = known.Gaps.Planned.Where(one => one.Instance != origin.Instance);
            var gaps = known.Gaps with { Planned = [.. others, origin] };
            _instructions = Instructions.SetItem(cluster, known with { Gaps = gaps });
        }
    }

    /// <summary>Returns the progress of a gap that an earlier process has begun, or that of a new one.</summary>
    public GapProgress ReadGap(string cluster, GapOrigin origin) =>
        InstructionsFor(cluster).Gaps.Planned.Contains(origin) ? store.GetGap(cluster, origin.Instance) : new();

    /// <summary>Saves a run before it becomes visible.</summary>
    public void Write(RepairRun run, string action, string text)
    {
        store.Save(run, new AuditEntry(time.GetUtcNow(), run.Actor, action, run.Incident, text));
        // A run that was replaced ends after the next one has started.
        var newest = _latestRuns.AddOrUpdate(run.Cluster, run, (_, old) => old?.StartedAt > run.StartedAt ? old : run);
        LogSaved(run.Cluster, run.Id, action, text);
        // While the split lasts, another attempt follows, or the announcement that none does.
        var isRepetition = run.IsRetry && feed.Newest.GetValueOrDefault(run.Cluster)?.Assessment.Split is not null;
        if (newest?.Id == run.Id && !isRepetition)
            notifier.Notify(run);
    }

    /// <summary>Makes the state of a run count although it is not saved, unless the next run has started.</summary>
    public void Remember(RepairRun run) =>
        _latestRuns.AddOrUpdate(run.Cluster, run, (_, latest) => latest?.Id == run.Id ? run : latest);

    /// <summary>Returns the run that is in progress, or the last one; null if there was none.</summary>
    public RepairRun? GetLatestRun(string cluster)
    {
        if (_latestRuns.TryGetValue(cluster, out var run))
            return run;
        // A request may contain any name, so only runs of existing clusters are cached.
        return feed.Newest.ContainsKey(cluster)
            ? _latestRuns.GetOrAdd(cluster, store.GetLatest)
            : store.GetLatest(cluster);
    }

    public RepairRun? GetLatestAutomaticRun(string cluster) => store.GetLatestAutomatic(cluster, 1).SingleOrDefault();

    /// <summary>Returns enough of the automatic runs before one to recognise a loop, the newest first.</summary>
    public IReadOnlyList<RepairRun> GetAutomaticRunsBefore(RepairRun last)
    {
        if (_earlierRuns.TryGetValue(last.Cluster, out var known) && known.Before == last.Id)
            return known.Runs;
        var latest = store.GetLatestAutomatic(last.Cluster, RepairGate.RepairsMax * PlanRetry.AttemptsMax);
        RepairRun[] runs = [.. latest.Where(run => run.Id != last.Id)];
        _earlierRuns[last.Cluster] = (last.Id, runs);
        return runs;
    }

    /// <inheritdoc cref="IRepairStore.HasLaterSplit"/>
    public bool HasLaterSplit(Incident split) => store.HasLaterSplit(split);

    /// <inheritdoc cref="IRepairStore.GetUnfinished"/>
    public IReadOnlyList<RepairRun> GetUnfinishedRuns() => store.GetUnfinished();

    /// <summary>Saves the end of a run. If the disk is full, the next start finds it as interrupted.</summary>
    public void End(RepairRun ended, string action)
    {
        try
        {
            Write(ended, action, ended.Outcome!);
        }
        catch (JournalException)
        {
            Remember(ended);
        }
    }

    public void LogIfDefect(Exception fault) => logger.LogIfDefect("A step of a repair", fault);

    [LoggerMessage(Level = LogLevel.Error, Message = "{Cluster}: repair {Run} failed unexpectedly")]
    public partial void LogFailed(Exception error, string cluster, string run);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: repair {Run}: {Act}: {What}")]
    partial void LogSaved(string cluster, string run, string act, string what);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: {Action}: {Text}")]
    partial void LogWritten(string cluster, string action, string text);
}
