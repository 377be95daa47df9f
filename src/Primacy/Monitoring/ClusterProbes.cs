using Primacy.Guarding;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>Probes the members of one cluster and keeps the newest result of each. Not thread-safe.</summary>
/// <param name="handover">Supplies connected probes, and gets them back; null to close them at the end.</param>
internal sealed class ClusterProbes(
    ClusterOptions cluster,
    AdmissionControl admission,
    TimeProvider time,
    ProbeHandover? handover = null,
    QueryDefects? defects = null
) : IAsyncDisposable
{
    /// <summary>
    /// Time without a change after which a cluster with a missing standby, or a standby cluster, counts as steady.
    /// </summary>
    static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(60);

    /// <summary>Time between checks while all members wait in the queue for their first login.</summary>
    static readonly TimeSpan QueuedInterval = TimeSpan.FromSeconds(20);

    readonly InstanceProbe[] _probes =
    [
        .. cluster.Instances.Select(i =>
            handover?.Take(cluster, i)
            ?? new InstanceProbe(i.Instance, i.Connection, cluster.Timeout, admission, time)
            {
                EntersFullServer = cluster.EntersFullServers,
                Defects = defects,
            }
        ),
    ];

    readonly Observation?[] _newest = new Observation?[cluster.Instances.Count];
    readonly (ServerState? State, long At)[] _lastKnown = new (ServerState?, long)[cluster.Instances.Count];
    readonly bool[] _isLate = new bool[cluster.Instances.Count];

    /// <summary>Whether details may be carried over from earlier probes.</summary>
    bool _isSteady;

    long _changedAt = time.GetTimestamp();

    public EquatableArray<Instance> Declared { get; } = cluster.Instances.Select(i => i.Instance).ToEquatableArray();

    /// <summary>The newest result of each member that has one.</summary>
    public IReadOnlyCollection<Observation> Newest => Array.FindAll(_newest, observation => observation is not null)!;

    /// <summary>Whether every member has been probed.</summary>
    public bool IsComplete => Array.TrueForAll(_newest, observation => observation is not null);

    /// <summary>Whether the first attempt to reach a member is still in progress.</summary>
    public bool IsStarting { get; private set; } = true;

    /// <inheritdoc cref="InstanceProbe.IsAddressFailing"/>
    public bool IsAddressFailing { get; set; }

    /// <summary>
    /// Probes all members in parallel and waits for the results, up to a time limit. A member that was late the last
    /// time does not delay the others: its former result stays valid until its probe ends or times out.
    /// </summary>
    /// <remarks>
    /// While the cluster is steady, only positions are read every time. When that ends, the remaining details are read
    /// again in the same check, and in every check until the cluster is steady again.
    /// </remarks>
    public async Task ProbeAllAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        await StartProbesAsync(timeout, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
        IsStarting = IsStarting && !Array.TrueForAll(_probes, probe => probe.HasHadTimeToAnswer);
        var (wasSteady, hasChanged) = (_isSteady, TakeResults());
        if (hasChanged)
            _changedAt = time.GetTimestamp();
        _isSteady = !hasChanged && (wasSteady || IsSettled());
        if (wasSteady && !_isSteady)
            await ProbeAgainAsync(
                [.. Declared.Where((_, i) => !_isLate[i] && _newest[i]?.State is { }).Select(m => m.Id)],
                cancellation
            );
    }

    /// <summary>Probes some members again, reading everything.</summary>
    public Task ProbeAgainAsync(EquatableArray<InstanceId> instances, CancellationToken cancellation)
    {
        return Task.WhenAll(
            Enumerable.Range(0, _probes.Length).Where(i => instances.Contains(Declared[i].Id)).Select(ReadAsync)
        );

        async Task ReadAsync(int index)
        {
            _isSteady = false;
            Keep(index, await _probes[index].ProbeAgainAsync(cancellation));
        }
    }

    ProbeScope ChooseScope()
    {
        if (_isSteady)
            return ProbeScope.Position;
        var hasFence = Array.Exists(_newest, one => one?.State is { Role: ServerRole.Primary, IsFenced: true });
        return hasFence ? ProbeScope.Rollbacks : ProbeScope.Details;
    }

    /// <inheritdoc cref="InstanceProbe.OpenTimeline"/>
    TimelineId? FindOpenTimeline() =>
        _lastKnown
            .Where(one => time.GetElapsedTime(one.At) < GuardState.SuccessorMemory)
            .Select(one => one.State is { Role: ServerRole.Primary, IsFenced: false } state ? state.Timeline : null)
            .MaxBy(timeline => timeline?.Value);

    /// <summary>
    /// Starts the probes, and completes when the check can continue. If all members are late, the process itself may be
    /// overloaded: it then waits for the first result, instead of analysing the former ones again and again.
    /// </summary>
    Task StartProbesAsync(TimeSpan timeout, CancellationToken cancellation)
    {
        var awaited = new List<Task>(_probes.Length);
        List<Task>? late = null;
        var (scope, open) = (ChooseScope(), FindOpenTimeline());
        for (var i = 0; i < _probes.Length; i++)
        {
            _probes[i].OpenTimeline = open;
            _probes[i].AreMembersTried = !IsStarting;
            _probes[i].IsAddressFailing = IsAddressFailing;
            if (_probes[i].IsBackingOff)
                continue;
            var probe = _probes[i].ProbeAsync(scope);
            // The answer of a returning primary must not wait for the next check, because its clients commit already.
            if (!_isLate[i] || _probes[i].IsPrimaryReturning)
                awaited.Add(probe);
            else if (_newest[i]?.Failure is null)
                (late ??= []).Add(probe);
        }
        return late?.Count == _probes.Length
            ? Task.WhenAny(late).WaitAsync(QueuedInterval, time, cancellation)
            : Task.WhenAll(awaited).WaitAsync(timeout, time, cancellation);
    }

    /// <summary>
    /// Returns whether a member has changed. A result that is merely late is not a change, which would cause more
    /// expensive queries on servers that are slow already.
    /// </summary>
    bool TakeResults()
    {
        var hasChanged = false;
        for (var i = 0; i < _probes.Length; i++)
        {
            if (_probes[i].IsBackingOff)
                continue;
            var result = _probes[i].TryTakeResult();
            _isLate[i] = result is null or { Failure: ProbeFailure.TimedOut };
            if (result is null)
                continue;
            hasChanged |= result.Failure is { } failure
                ? failure != _newest[i]?.Failure
                : !IsUnchanged(result.State, _newest[i]?.State);
            Keep(i, result);
        }
        return hasChanged;
    }

    void Keep(int index, Observation result)
    {
        _newest[index] = result;
        if (result.State is { } state)
            _lastKnown[index] = (state, time.GetTimestamp());
    }

    bool IsSettled()
    {
        var primaries = _newest.Count(observation => observation?.State?.Role is ServerRole.Primary);
        var allAnswer = Array.TrueForAll(_newest, observation => observation?.State is not null);
        return (primaries, allAnswer) switch
        {
            (1, true) => true,
            (1, false) or (0, true) => time.GetElapsedTime(_changedAt) > SettleTime,
            _ => false,
        };
    }

    static bool IsUnchanged(ServerState? now, ServerState? before) =>
        now is { } && before is { } && Essentials(now) == Essentials(before);

    static (ServerRole, TimelineId?, DateTimeOffset, bool, string?, string?) Essentials(ServerState state) =>
        (state.Role, state.Timeline, state.StartedAt, state.IsReadOnly, state.Upstream?.Status, state.Upstream?.Host);

    public async ValueTask DisposeAsync()
    {
        foreach (var (probe, instance) in _probes.Zip(cluster.Instances))
        {
            if (handover?.TryKeep(cluster, instance, probe) is not true)
                await probe.DisposeAsync();
        }
    }
}
