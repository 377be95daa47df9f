using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Analysis.Splits;
using Primacy.Evidence;
using Primacy.Failovers;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Observes one cluster: it probes the members at every check, and collects the reports of managers and addresses,
/// and WAL evidence, in the background. Not thread-safe.
/// </summary>
internal sealed class ClusterObserver(
    ClusterOptions cluster,
    AdmissionControl admission,
    TimeProvider time,
    ProbeHandover? handover = null,
    QueryDefects? defects = null,
    FindSavedWal? findSavedWal = null
) : IAsyncDisposable
{
    readonly ClusterProbes _probes = new(cluster, admission, time, handover, defects);
    readonly ManagerPoller _managers = new(cluster, time, defects);
    readonly AddressPoller _addresses = new(cluster, time, defects);
    readonly EvidenceCollector _evidenceCollector = new(
        new WalEvidenceReader(cluster.Instances.ToDictionary(i => i.Instance.Id, i => i.Connection), time)
        {
            Bookkeeping = cluster.Bookkeeping,
            OperatorWrites = cluster.OperatorWrites,
            FindSaved = findSavedWal,
        },
        admission.HistoryReads,
        time
    );
    readonly ClusterPolicy _policy = cluster.Policy.ForPolling(cluster.Interval, cluster.Timeout);
    readonly ClockStepDetector _clock = new(time);
    SupplementaryEvidence _evidence = SupplementaryEvidence.None;
    Task _nextQuorum = Task.CompletedTask;

    /// <summary>Returns the other sites of the database, given its system identifier; null without a service.</summary>
    public Func<SystemIdentifier?, OtherSites?>? FindSites { get; init; }

    /// <summary>Whether every member has been probed.</summary>
    public bool IsComplete => _probes.IsComplete;

    /// <inheritdoc cref="ClusterProbes.IsStarting"/>
    public bool IsStarting => _probes.IsStarting;

    /// <summary>Completes when a comparison under way has ended, or a quorum has answered an urgent query.</summary>
    public Task NextEvidence =>
        _evidenceCollector.NextComparison is { } comparison ? Task.WhenAny(comparison, _nextQuorum) : _nextQuorum;

    /// <inheritdoc cref="AddressPoller.Start"/>
    public void Start(EquatableArray<AddressReport> earlier = default)
    {
        _evidence = _evidence with { CollectedSince = time.GetUtcNow() };
        _managers.Start();
        _addresses.Start(earlier);
    }

    /// <summary>
    /// Checks the cluster once: probes all members, analyses the result and, if the analysis asks for it, probes some
    /// members again to confirm it. Further evidence is requested in the background for later checks.
    /// </summary>
    public async Task<ClusterStep> ObserveAsync(ClusterState state, TimeSpan timeout, CancellationToken cancellation)
    {
        await _probes.ProbeAllAsync(timeout, cancellation);
        _nextQuorum = _managers.NextUrgentReport;
        _evidence = CollectEvidence(_managers.Latest);
        var step = Analyze(ClusterStateMachine.Step, state);
        if (step.InstancesToConfirm.Count > 0)
        {
            // An urgent fence needs both the confirmation and the comparison, so they run side by side.
            if (cluster.Repair is RepairMode.Protect)
            {
                foreach (var pair in step.EvidenceRequests.OfType<EvidenceRequest.CompareWal>())
                    _evidenceCollector.Compare(pair);
            }
            await _probes.ProbeAgainAsync(step.InstancesToConfirm, cancellation);

            // The first result is kept: a member that does not answer the second time may still be a primary.
            step = Analyze(ClusterStateMachine.Confirm, step.State);
        }
        _addresses.Follow(step.View, IsStarting);
        _probes.IsAddressFailing = AddressFaults.MayFailAtPrimary(step.View);
        if (step.View.Primaries.Count > 1 && ManagerVotes.PendingQuorum(step.View, step.View.Primaries) is not null)
            _managers.PollQuorumsNow(ManagerVotes.Since(step.View.Primaries));
        if (cluster.Managers.ReportFeed is { } feed && ManagerVotes.NeedsQuorumSince(step.View) is { } since)
            feed.RequestQuorum(cluster.Name, since, cancellation);
        if (step.Assessment.Split is { Recommendation.IsPending: true } split)
        {
            foreach (var pair in split.Divergences.Where(one => !one.IsCounted))
                _evidenceCollector.Hurry(pair.Older, pair.Newer);
        }
        // Only an urgent fence waits for a comparison.
        if (cluster.Repair is RepairMode.Protect)
            _evidenceCollector.Prepare(step.View);
        _evidenceCollector.FollowPromotion(step.View, UnusedPrimary.IsReported(step.State.Incidents));
        _evidenceCollector.Request(
            step.EvidenceRequests,
            isUrgent: step.Assessment.Headline.Severity is Severity.Critical
        );
        return step;
    }

    /// <summary>
    /// Waits for the requested evidence and repeats the analysis of the last check, for callers that check only once.
    /// </summary>
    public async Task<ClusterStep> ReevaluateAsync(ClusterState state, TimeSpan timeout, CancellationToken cancellation)
    {
        var asking = _addresses.PollOnceAsync(cancellation);
        var reports = await _managers.PollOnceAsync(cancellation);
        await asking;
        await _evidenceCollector.WaitUntilIdleAsync(timeout, cancellation);
        _evidence = CollectEvidence(reports);
        var step = Analyze(ClusterStateMachine.Confirm, state);
        _evidenceCollector.Request(step.EvidenceRequests);
        return step;
    }

    /// <summary>Reads the members that answered again, completely, for callers that check only once.</summary>
    public async Task<ClusterStep> ObserveAgainAsync(ClusterStep last, CancellationToken cancellation)
    {
        await _probes.ProbeAgainAsync(
            [.. last.View.Members.Where(m => m.State is { }).Select(m => m.Id)],
            cancellation
        );
        _evidence = CollectEvidence(_evidence.ManagerReports);
        return Analyze(ClusterStateMachine.Confirm, last.State);
    }

    public async ValueTask DisposeAsync()
    {
        await _evidenceCollector.DisposeAsync();
        await _managers.DisposeAsync();
        await _addresses.DisposeAsync();
        await _probes.DisposeAsync();
    }

    ClusterStep Analyze(AnalysisStep analyze, ClusterState state) =>
        analyze(
            cluster.Name,
            _probes.Declared,
            state,
            new ClusterObservations(_probes.Newest, _evidence)
            {
                IsStarting = _probes.IsStarting,
                Sites = FindSites?.Invoke(state.LastKnown.System),
                ClockStep = _clock.TakeStep(),
            },
            time.GetUtcNow(),
            _policy
        );

    SupplementaryEvidence CollectEvidence(EquatableArray<ManagerReport> reports)
    {
        var addresses = _addresses.Latest;
        return
            _evidenceCollector.TakeResults() || reports != _evidence.ManagerReports || addresses != _evidence.Addresses
            ? _evidence with
            {
                TimelineHistories = _evidenceCollector.Histories,
                WalComparisons = _evidenceCollector.Comparisons,
                ManagerReports = reports,
                Addresses = addresses,
                CommitPause = _evidenceCollector.CommitPause,
            }
            : _evidence;
    }

    delegate ClusterStep AnalysisStep(
        string cluster,
        EquatableArray<Instance> declared,
        ClusterState state,
        ClusterObservations observations,
        DateTimeOffset now,
        ClusterPolicy policy
    );
}
