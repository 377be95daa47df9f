using Primacy.Guarding;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>Tries the application's addresses of a cluster in the background, independently of one another.</summary>
internal sealed class AddressPoller(ClusterOptions cluster, TimeProvider time, QueryDefects? defects = null)
    : IAsyncDisposable
{
    readonly CancellationTokenSource _stop = new();
    readonly PolledAddress[] _addresses =
    [
        .. cluster.Addresses.Select(address => new PolledAddress(
            new(address, cluster.Timeout > Delays.LoginTimeout ? cluster.Timeout : Delays.LoginTimeout, time, defects),
            new(address.Name, address.Origin)
        )),
    ];
    Task[] _polling = [];
    volatile ClusterView? _view;
    volatile bool _isStarting = true;

    /// <summary>Completes when a further primary becomes unreachable.</summary>
    volatile TaskCompletionSource _nextCutOff = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>The newest report of each address. Rethrows an unexpected error of the poller.</summary>
    public EquatableArray<AddressReport> Latest
    {
        get
        {
            Array.Find(_polling, one => one.IsFaulted)?.GetAwaiter().GetResult();
            return _addresses.Length == 0 ? default : [.. _addresses.Select(one => one.Report)];
        }
    }

    /// <param name="earlier">The reports from before a restart or a reload, which show what has worked.</param>
    public void Start(EquatableArray<AddressReport> earlier)
    {
        foreach (var address in _addresses)
        {
            if (earlier.FirstOrDefault(one => one.Address == address.Report.Address) is { } known)
                address.Report = address.Report.Resume(known);
        }
        _polling = [.. _addresses.Select(address => Task.Run(() => PollAsync(address)))];
    }

    /// <summary>Passes on the members' newest answers, which decide whether a login could do harm.</summary>
    /// <param name="isStarting">True while a member has not had the time to answer.</param>
    public void Follow(ClusterView view, bool isStarting)
    {
        var isCutOff = _addresses.Length > 0 && view.UnreachablePrimaries.Count > _view?.UnreachablePrimaries.Count;
        _view = view;
        _isStarting = isStarting;
        if (!isCutOff)
            return;
        var awaited = _nextCutOff;
        _nextCutOff = new(TaskCreationOptions.RunContinuationsAsynchronously);
        awaited.SetResult();
    }

    /// <summary>Tries each address once, for callers that check only once.</summary>
    public Task PollOnceAsync(CancellationToken cancellation) =>
        IsPointless(_view)
            ? Task.CompletedTask
            : Task.WhenAll(_addresses.Select(one => AskAsync(one, _ => false, cancellation)));

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        // Errors have been reported by Latest.
        await Task.WhenAll(_polling).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        foreach (var address in _addresses)
        {
            await address.KeepAsync(null);
            address.Probe.ForgetAbandoned();
        }
        _stop.Dispose();
    }

    /// <summary>
    /// Checks that the members themselves show that no primary runs. A login would then make pgpool give up a primary
    /// that only restarts, and make PgBouncer reject Primacy's role for its server_login_retry.
    /// </summary>
    static bool IsPointless(ClusterView? view) =>
        view is null || (view is { Primaries.Count: 0, Unreachable.Count: 0 } && !AwaitsSessions(view));

    /// <summary>Checks for a primary whose shutdown takes so long that it probably waits for its sessions.</summary>
    static bool AwaitsSessions(ClusterView view) =>
        view.PossiblyWritablePrimaries.Any(one =>
            one.IsShuttingDown && view.At - one.LastKnown!.SeenAt > 2 * Delays.LoginInterval
        );

    async Task PollAsync(PolledAddress address)
    {
        while (!_stop.IsCancellationRequested)
        {
            if (IsPointless(_view))
            {
                if (_view is not null)
                    address.Report = address.Report.WithoutPrimary(time.GetUtcNow());
                await Task.Delay(cluster.Interval, time, _stop.Token);
                continue;
            }
            if (address.Probe.MayBeProxy && MayHangOnOldPrimary(address.Report, _view))
                address.Probe.ForgetAbandoned();
            var cutOff = _nextCutOff.Task;
            await AskAsync(address, IsOnlyReachedByAddress, _stop.Token);
            // The pause begins after the answer, so that a slow router gets a rest. But the guard of a primary that
            // has just been cut off must notice the service before it makes commits wait.
            await cutOff
                .WaitAsync(Delays.LoginInterval, time, _stop.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Checks for an address that has not yet led to the successor of an unreachable primary. A proxy leaves a login on
    /// the old primary when it begins to send new ones to the successor.
    /// </summary>
    static bool MayHangOnOldPrimary(AddressReport address, ClusterView? view) =>
        view is { UnreachablePrimaries.Count: > 0, Primaries.Count: > 0 }
        && !view.Primaries.Any(one => one.State?.StartedAt == address.LastPrimary?.StartedAt);

    /// <summary>
    /// Checks for a primary whose guard gets no probes, so that only this session shows the service. That must not end
    /// a hold beside another primary.
    /// </summary>
    bool IsOnlyReachedByAddress(ReachedServer server) =>
        !server.IsInRecovery
        && _view is { Unreachable.Count: > 0 } view
        && !(server.IsFenced && (_isStarting || view.Members.Any(one => MayHaveReplaced(one, server, view.At))))
        && !view.Members.Any(one => one.State?.StartedAt == server.StartedAt);

    static bool MayHaveReplaced(Member member, ReachedServer server, DateTimeOffset now) =>
        member.KnownStart != server.StartedAt
        && member.LastKnown is { Role: ServerRole.Primary, WasFenced: false } known
        && now - known.SeenAt < GuardState.SuccessorMemory;

    static async Task AskAsync(PolledAddress address, Func<ReachedServer, bool> staysOn, CancellationToken cancellation)
    {
        var login = await address.Probe.LogInAsync(staysOn, cancellation);
        address.Report = login.Report.After(address.Report);
        // New sessions of pgpool hang while a standby is cut off, but open ones work. Any answer ends the former
        // session, because a smart shutdown would wait for it.
        if (!login.Report.HasTimedOut)
            await address.KeepAsync(login.Session);
    }

    sealed class PolledAddress(AddressProbe probe, AddressReport untried)
    {
        public volatile AddressReport Report = untried;

        KeptSession? _session;

        public AddressProbe Probe => probe;

        /// <summary>Replaces the session that stays open.</summary>
        public ValueTask KeepAsync(KeptSession? session) =>
            Interlocked.Exchange(ref _session, session)?.DisposeAsync() ?? ValueTask.CompletedTask;
    }
}
