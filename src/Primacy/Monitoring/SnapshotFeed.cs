using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Repair;
using Primacy.Sites;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Publishes the latest snapshot of every cluster. Readers may miss snapshots, but never see an older one after a newer
/// one, and never block a watcher.
/// </summary>
internal sealed class SnapshotFeed
{
    ImmutableSortedDictionary<string, ClusterSnapshot> _newest = ImmutableSortedDictionary<
        string,
        ClusterSnapshot
    >.Empty;

    readonly ConcurrentDictionary<string, EquatableArray<ReportedFence>> _fences = new();

    /// <summary>Completed with the next change; null while no reader waits.</summary>
    TaskCompletionSource? _changed;

    SnapshotFeed? _acrossSites;

    TaskCompletionSource _primary = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The newest snapshot of each cluster, by name.</summary>
    public ImmutableSortedDictionary<string, ClusterSnapshot> Newest => Volatile.Read(ref _newest);

    /// <summary>The same snapshots as <see cref="ClusterSnapshot.AcrossSites"/>, for what saves lost commits.</summary>
    public SnapshotFeed AcrossSites =>
        LazyInitializer.EnsureInitialized(
            ref _acrossSites,
            () => new() { _newest = Newest.ToImmutableSortedDictionary(one => one.Key, one => one.Value.AcrossSites()) }
        );

    /// <summary>Returns the newest snapshot of the same cluster; the given one if the cluster was removed.</summary>
    public ClusterSnapshot NewestOf(ClusterSnapshot snapshot) => Newest.GetValueOrDefault(snapshot.Cluster) ?? snapshot;

    public void Publish(ClusterSnapshot snapshot)
    {
        var last = Newest.GetValueOrDefault(snapshot.Cluster);
        var havePrimariesChanged =
            (snapshot.FindSplit() is not null && last?.FindSplit() is null)
            || (IsUndecided(last) && !IsUndecided(snapshot))
            || (last is { IsComplete: true } && snapshot.View.Primaries.Count != last.View.Primaries.Count);
        ImmutableInterlocked.Update(ref _newest, static (all, one) => all.SetItem(one.Cluster, one), snapshot);
        Volatile.Read(ref _acrossSites)?.Publish(snapshot.AcrossSites());
        Signal();
        if (havePrimariesChanged)
            Interlocked.Exchange(ref _primary, new(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();

        static bool IsUndecided(ClusterSnapshot? one) => one?.FindSplit() is { Verdict.Recommendation.IsPending: true };
    }

    /// <summary>Completes when any cluster gets or loses a primary, or its split fires or is decided.</summary>
    public Task NextPrimary() => Volatile.Read(ref _primary).Task;

    /// <summary>Passes the result of a fence to the next check of its cluster.</summary>
    public void Report(string cluster, ReportedFence fence) =>
        _fences.AddOrUpdate(
            cluster,
            _ => [fence],
            (_, known) => [.. known.Where(one => one.Instance != fence.Instance), fence]
        );

    /// <summary>Returns the last reported fence of each member.</summary>
    public EquatableArray<ReportedFence> FencesOf(string cluster) => _fences.GetValueOrDefault(cluster);

    public void Remove(string cluster)
    {
        _fences.TryRemove(cluster, out _);
        ImmutableInterlocked.Update(ref _newest, static (all, name) => all.Remove(name), cluster);
        Volatile.Read(ref _acrossSites)?.Remove(cluster);
        Signal();
    }

    /// <summary>Returns the latest snapshots immediately, and again after each change.</summary>
    public async IAsyncEnumerable<ImmutableSortedDictionary<string, ClusterSnapshot>> ReadAllAsync(
        [EnumeratorCancellation] CancellationToken cancellation
    )
    {
        while (true)
        {
            var changed = NextChange();
            yield return Newest;
            await changed.WaitAsync(cancellation);
        }
    }

    void Signal() => Interlocked.Exchange(ref _changed, null)?.TrySetResult();

    Task NextChange()
    {
        var mine = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        return (Interlocked.CompareExchange(ref _changed, mine, null) ?? mine).Task;
    }
}

/// <summary>The result of one check of a cluster. It is immutable, and shared by pages, API and metrics.</summary>
internal sealed record ClusterSnapshot
{
    public required string Cluster { get; init; }

    /// <summary>The end of the check.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>Number of checks since the start of the process, including this one.</summary>
    public required long Cycle { get; init; }

    /// <summary>Duration of the check, including a confirmation of its result.</summary>
    public required TimeSpan Duration { get; init; }

    public required ClusterView View { get; init; }

    public required Assessment Assessment { get; init; }

    public required EquatableArray<Incident> Incidents { get; init; }

    /// <summary>The firing losses, oldest first. They affect neither the verdict, nor routing, nor repairs.</summary>
    public EquatableArray<Incident> Losses { get; init; }

    /// <summary>The known losses whose alerts wait for a fetch. Pages and commands show them already.</summary>
    public EquatableArray<Incident> HeldLosses { get; init; }

    /// <summary>The ledger while an incident is open, for the merges behind a fence; otherwise null.</summary>
    public LossLedger? Ledger { get; init; }

    /// <summary>The losses that people see. The newest of the most severe ones is the last.</summary>
    public EquatableArray<Incident> ShownLosses =>
        HeldLosses.Count == 0 ? Losses : [.. HeldLosses.Concat(Losses).OrderBy(one => one.Verdict.Severity)];

    /// <summary>The loss that people see instead of the verdict; null if the verdict comes first.</summary>
    public Incident? LeadingLoss =>
        ShownLosses is [.., var loss]
        && IncidentStatus.YieldsToLoss(Assessment.Headline)
        && loss.Verdict.Severity >= Assessment.Headline.Severity
            ? loss
            : null;

    /// <summary>Whether the first attempt to reach a member is still in progress.</summary>
    public bool IsStarting { get; init; }

    /// <summary>Whether every member has been probed since the start of the process.</summary>
    public required bool IsComplete { get; init; }

    /// <summary>The polling interval while the cluster is checked more often than usual; null otherwise.</summary>
    public TimeSpan? AttentionInterval { get; init; }

    /// <summary>The reason why the journal cannot be written; null if it can.</summary>
    public string? JournalError { get; init; }

    /// <summary>The last undisputed primary, and the number of failovers.</summary>
    public PrimarySuccession Succession { get; init; } = PrimarySuccession.None;

    /// <summary>The branches that are not abandoned yet.</summary>
    public BranchTracker Branches { get; init; } = BranchTracker.None;

    /// <summary>The protection; null in the first second of a service, and without a service.</summary>
    public ProtectionState? Protection { get; init; }

    /// <summary>The analysis together with the other sites of the database; null if it never had any.</summary>
    public SiteAnalysis? Sites { get; init; }

    /// <summary>Returns the snapshot with the members of all sites. It must not reach a repair.</summary>
    public ClusterSnapshot AcrossSites() =>
        Sites is null ? this : this with { View = Sites.View, IsComplete = IsComplete && Sites.Doubt is null };

    /// <summary>Returns the firing incident of multiple primaries; null if there is none.</summary>
    public Incident? FindSplit() => Incidents.Count == 0 ? null : Incidents.FirstOrDefault(one => one.IsFiringSplit);
}
