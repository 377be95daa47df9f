using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>Tries the application's addresses of a cluster in the background, independently of one another.</summary>
internal sealed class AddressPoller(ClusterOptions cluster, TimeProvider time, QueryDefects? defects = null)
    : IAsyncDisposable
{
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>A login through a pooler takes several round trips more than a probe.</summary>
    static readonly TimeSpan TimeoutMin = TimeSpan.FromSeconds(4);

    readonly CancellationTokenSource _stop = new();
    readonly PolledAddress[] _addresses =
    [
        .. cluster.Addresses.Select(address => new PolledAddress(
            new(address, cluster.Timeout > TimeoutMin ? cluster.Timeout : TimeoutMin, time, defects),
            new(address.Name, address.Origin)
        )),
    ];
    Task[] _polling = [];
    volatile ClusterView? _view;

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
                address.Report = address.Report with { HasWorked = known.HasWorked, FailingSince = known.FailingSince };
        }
        _polling = [.. _addresses.Select(address => Task.Run(() => PollAsync(address)))];
    }

    /// <summary>Passes on the members' newest answers, which decide whether a login could do harm.</summary>
    public void Follow(ClusterView view) => _view = view;

    /// <summary>Tries each address once, for callers that check only once.</summary>
    public Task PollOnceAsync(CancellationToken cancellation) =>
        IsPointless(_view) ? Task.CompletedTask : Task.WhenAll(_addresses.Select(one => AskAsync(one, cancellation)));

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        // Errors have been reported by Latest.
        await Task.WhenAll(_polling).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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
        view.PossiblyWritablePrimaries.Any(one => one.IsShuttingDown && view.At - one.LastKnown!.SeenAt > 2 * Interval);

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
            await AskAsync(address, _stop.Token);
            // The pause begins after the answer, so that a slow router gets a rest.
            await Task.Delay(Interval, time, _stop.Token);
        }
    }

    async Task AskAsync(PolledAddress address, CancellationToken cancellation)
    {
        var report = await address.Probe.AskAsync(AwaitsSessions(_view!), cancellation);
        address.Report = report.After(address.Report);
    }

    sealed class PolledAddress(AddressProbe probe, AddressReport untried)
    {
        public volatile AddressReport Report = untried;

        public AddressProbe Probe => probe;
    }
}
