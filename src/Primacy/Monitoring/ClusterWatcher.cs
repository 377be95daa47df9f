using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Guarding;
using Primacy.Incidents;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Monitors one cluster in a sequential loop: check, write to the journal, publish. Unexpected errors end the loop,
/// which can be run again.
/// </summary>
internal sealed partial class ClusterWatcher(
    ClusterOptions cluster,
    JournalWriter journal,
    SnapshotFeed feed,
    AdmissionControl admission,
    TimeProvider time,
    ILogger<ClusterWatcher> logger,
    HealthyInterval? healthyInterval = null,
    ProtectionLookup? findProtection = null,
    SiteRegistry? sites = null,
    FindSavedWal? findSavedWal = null
)
{
    /// <summary>Held while the cluster is checked more often than usual.</summary>
    Permit? _fastPolling;

    /// <summary>Monitors the cluster until it is cancelled. Does not block until the first check has ended.</summary>
    public async Task RunAsync(ProbeHandover handover, CancellationToken cancellation)
    {
        try
        {
            await Task.Run(() => WatchAsync(handover, cancellation), CancellationToken.None);
        }
        finally
        {
            UpdateFastPolling(isNeeded: false);
        }
    }

    async Task WatchAsync(ProbeHandover handover, CancellationToken cancellation)
    {
        await using var observer = new ClusterObserver(
            cluster,
            admission,
            time,
            handover,
            new(logger, cluster.Name),
            findSavedWal
        )
        {
            FindSites = system => sites?.Find(cluster.Name, system, journal.Branches),
        };
        await handover.CloseAsync();
        using var timer = new PeriodicTimer(cluster.Interval, time);
        var (state, interval) = (journal.Load(), cluster.Interval);
        observer.Start(cluster.Addresses.Any() ? journal.LoadAddresses() : []);
        for (var cycle = 1L; ; cycle++)
        {
            var started = time.GetTimestamp();
            var protection = findProtection?.Invoke(cluster.Name);
            state = state with
            {
                ProtectionWarning = protection?.Warning,
                ReportedFences = feed.FencesOf(cluster.Name),
            };
            var step = await observer.ObserveAsync(state, interval, cancellation);
            state = step.State;
            if (StandbyClusters.IsDeclared(step.View, cluster.Policy.Analysis))
                sites?.Search(step.View);
            var isFast = UpdateFastPolling(isNeeded: step.FastInterval is not null);
            // Durable before it is visible. A view that still lacks first results is only worth storing for an event.
            if (observer.IsComplete || step.Events.Count > 0)
                await journal.WriteAsync(step with { Events = [.. step.Events.Select(WithDelay)] });
            feed.Publish(
                new ClusterSnapshot
                {
                    Cluster = cluster.Name,
                    At = time.GetUtcNow(),
                    Cycle = cycle,
                    Duration = time.GetElapsedTime(started),
                    View = step.View,
                    Assessment = step.Assessment,
                    Incidents = state.Incidents,
                    Losses = journal.Losses?.FiringOf(cluster.Name) ?? default,
                    HeldLosses = journal.Losses?.HeldOf(cluster.Name) ?? default,
                    Ledger = state.Incidents.Count == 0 ? null : journal.Losses?.LedgerOf(cluster.Name),
                    IsStarting = observer.IsStarting,
                    IsComplete = observer.IsComplete,
                    AttentionInterval = isFast ? step.FastInterval : null,
                    JournalError = journal.Error,
                    Succession = journal.Succession,
                    Branches = journal.Branches,
                    Protection = protection?.State,
                    Sites = step.Sites,
                }
            );
            Log(step.Events);

            var isHealthy =
                step is { Assessment.Headline.Code: VerdictCode.Healthy, State.Incidents: [], FastInterval: null };
            var paced = PaceFor(step.View);
            var usual = isHealthy && healthyInterval is not null ? healthyInterval(paced) : paced.Interval;
            // Unusual states are checked more often. Setting the period restarts it, so it is only set when it changes.
            interval = isFast ? step.NextInterval(usual) : usual;
            if (timer.Period != interval)
                timer.Period = interval;
            // A fence may only lack this evidence, so the next check does not wait for the timer.
            if (step.Assessment.Split is { Recommendation.IsPending: true })
            {
                await observer
                    .NextEvidence.WaitAsync(interval, time, cancellation)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                cancellation.ThrowIfCancellationRequested();
            }
            else if (!await timer.WaitForNextTickAsync(cancellation))
                return;
            if (!isFast)
                await WaitForTurnAsync();
        }
    }

    /// <summary>A guard takes a service that probes less often for one that is cut off.</summary>
    ClusterOptions PaceFor(ClusterView view) =>
        cluster.Interval > GuardState.Quiet && view.Members.Any(one => one.State?.Usage?.Guard is not null)
            ? cluster with
            {
                Interval = GuardState.Quiet,
            }
            : cluster;

    /// <summary>
    /// A recommendation, or the decision of automation, follows within seconds, and its notification has the findings.
    /// </summary>
    IncidentEvent WithDelay(IncidentEvent change) =>
        change is { Kind: IncidentEventKind.Changed, Incident.IsFiringSplit: true }
        && (
            change.Incident.Verdict.Recommendation is { IsPending: true }
            || cluster is { Repair: RepairMode.Protect, RepairOptions.IsShadow: false }
        )
            ? change with
            {
                IsDelayed = true,
            }
            : change;

    /// <summary>Takes a permit if one is needed and free, or releases it. Returns whether one is held.</summary>
    bool UpdateFastPolling(bool isNeeded)
    {
        if (!isNeeded)
            _fastPolling?.Dispose();
        _fastPolling = isNeeded ? _fastPolling ?? admission.FastPolling.TryEnter() : null;
        return _fastPolling is not null;
    }

    /// <summary>
    /// Starts routine checks only as fast as the process finishes its other work. The thread pool prefers timers to
    /// responses, so an overloaded process would keep sending probes while their answers time out unread. With this
    /// queue it checks less often instead, and logins, confirmations and notifications stay fast.
    /// </summary>
    async ValueTask WaitForTurnAsync()
    {
        using var permit = await admission.RoutineChecks.EnterAsync(CancellationToken.None);
        await Task.Yield();
    }

    void Log(EquatableArray<IncidentEvent> events)
    {
        foreach (var change in events)
        {
            var (cluster, code, summary) = (
                change.Incident.Cluster,
                change.Incident.Code.Slug,
                SummaryOf(change.Incident.Verdict)
            );
            if (change.Kind is IncidentEventKind.Fired or IncidentEventKind.Changed)
                LogFiring(cluster, code, summary);
            else if (change.Kind is IncidentEventKind.Resolved)
                LogResolved(cluster, code, change.Incident.Key);
            else if (change.Kind is IncidentEventKind.Opened)
                LogPending(cluster, code, summary);
            else
                LogWithdrawn(cluster, code, change.Incident.Key);
        }
    }

    /// <summary>The log includes the reason why a member is unreachable, as the operator has to fix that.</summary>
    static string SummaryOf(Verdict verdict) =>
        verdict is { Code: VerdictCode.Blind, Evidence: [var first, ..] }
            ? $"{verdict.Summary} {first.Text}"
            : verdict.Summary;

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: {Code} is firing. {Summary}")]
    partial void LogFiring(string cluster, string code, string summary);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: {Code} is resolved ({Key})")]
    partial void LogResolved(string cluster, string code, string key);

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: {Code} is pending: it fires if it lasts. {Summary}"
    )]
    partial void LogPending(string cluster, string code, string summary);

    [LoggerMessage(Level = LogLevel.Information, Message = "{Cluster}: {Code} ended before it fired ({Key})")]
    partial void LogWithdrawn(string cluster, string code, string key);
}

/// <summary>Returns the protection of a cluster; null until its members have been probed.</summary>
internal delegate ProtectionTracker? ProtectionLookup(string cluster);

/// <summary>Returns the interval for a healthy cluster, which is longer if it is assigned to other replicas.</summary>
internal delegate TimeSpan HealthyInterval(ClusterOptions cluster);
