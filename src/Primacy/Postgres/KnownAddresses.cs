using System.Net;
using System.Net.Sockets;

namespace Primacy.Postgres;

/// <summary>
/// Resolves the names of servers, and uses their last addresses while DNS fails or hangs. Only the address is
/// remembered: the certificate and the identity of the server are checked as on any other connection.
/// </summary>
/// <param name="lookUp">The resolver. It throws <see cref="SocketException"/>.</param>
internal sealed class KnownAddresses(Func<string, Task<IPAddress[]>> lookUp, TimeProvider time)
{
    /// <summary>Scrapes may name any number of targets.</summary>
    const int NamesMax = 100_000;

    /// <summary>The number of other names that show whether DNS works.</summary>
    const int WitnessesMax = 3;

    /// <summary>A resolver waits 5 s or more for each name server, and a second primary commits meanwhile.</summary>
    public static readonly TimeSpan WaitMax = TimeSpan.FromSeconds(1);

    /// <summary>The wait for a name whose last lookup has failed.</summary>
    static readonly TimeSpan RepeatedWaitMax = TimeSpan.FromMilliseconds(100);

    /// <summary>A domain may also be gone on purpose, and its addresses then go to other servers.</summary>
    static readonly TimeSpan MissingTimeMax = TimeSpan.FromHours(24);

    readonly Dictionary<string, KnownName> _names = new(StringComparer.OrdinalIgnoreCase);
    readonly Lock _gate = new();

    public static KnownAddresses Shared { get; } =
        new(host => HostAddresses.ResolveAsync(host, CancellationToken.None), TimeProvider.System)
        {
            IsInPod = Environment.GetEnvironmentVariable("KUBERNETES_SERVICE_HOST") is not null,
        };

    /// <summary>The resolver, which a test replaces for its own names.</summary>
    public Func<string, Task<IPAddress[]>> LookUp { get; set; } = lookUp;

    /// <summary>True if a short name may be that of a pod.</summary>
    public bool IsInPod { get; init; }

    /// <summary>Returns the addresses, and why they are remembered ones; that is null for an answer of DNS.</summary>
    /// <exception cref="SocketException">The name does not resolve, and no former address may be used.</exception>
    public async Task<(IPAddress[] Addresses, string? Failure)> ResolveAsync(
        string host,
        CancellationToken cancellation
    )
    {
        if (IPAddress.TryParse(host, out var address))
            return ([address], null);
        if (Refresh(host) is not var (lookup, wait))
        {
            var found = await LookUp(host).WaitAsync(cancellation);
            Remember(host, found);
            return (found, null);
        }
        await lookup.WaitAsync(wait, time, cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
        lock (_gate)
        {
            if (!_names.TryGetValue(host, out var name))
                throw new SocketException((int)SocketError.HostNotFound);
            if (!lookup.IsCompleted)
                name.Failure ??= $"DNS does not respond for {host}";
            return (name.Addresses, name.Failure);
        }
    }

    /// <summary>Returns why the last addresses of a name are in use; null if they are not.</summary>
    public string? FindFailure(string host)
    {
        lock (_gate)
            return _names.GetValueOrDefault(host)?.Failure;
    }

    static string DomainOf(string host) => host.IndexOf('.') is >= 0 and var dot ? host[dot..] : "";

    /// <summary>Callers share a lookup, because each one that hangs takes a thread. Null for a new name.</summary>
    (Task Lookup, TimeSpan Wait)? Refresh(string host)
    {
        lock (_gate)
        {
            if (!_names.TryGetValue(host, out var name))
                return null;
            if (name.Lookup.IsCompleted)
                name.Lookup = Task.Run(() => RefreshAsync(host, name));
            return (name.Lookup, name.Failure is null ? WaitMax : RepeatedWaitMax);
        }
    }

    async Task RefreshAsync(string host, KnownName name)
    {
        var (found, error) = await TryLookUpAsync(host);
        if (found is not [])
        {
            Remember(host, found);
            return;
        }
        var isMissing = error is null or { SocketErrorCode: SocketError.HostNotFound or SocketError.NoData };
        var failure =
            !isMissing ? $"DNS fails for {host} ({error!.Message})"
            : await IsDomainMissingAsync(host) ? $"DNS has neither {host} nor the other servers"
            : null;
        lock (_gate)
        {
            name.Failure = failure;
            if (isMissing)
                name.MissingSince ??= time.GetTimestamp();
            if (failure is null || (name.MissingSince is { } since && time.GetElapsedTime(since) >= MissingTimeMax))
                _names.Remove(host);
        }
    }

    /// <summary>
    /// "No such name" is an answer: the server was removed, and another one may get its address. It is a failure of DNS
    /// only if the neighbours of the name are gone too, as when a private zone is lost. That does not apply to pods,
    /// which also restart together.
    /// </summary>
    async Task<bool> IsDomainMissingAsync(string host)
    {
        if ($"{host}.".Contains(".svc.", StringComparison.OrdinalIgnoreCase) || (IsInPod && host.Count('.') < 3))
            return false;
        string[] witnesses;
        lock (_gate)
        {
            var others = _names.Where(one => one.Value != _names.GetValueOrDefault(host)).ToList();
            var neighbours = others.FindAll(one => DomainOf(one.Key) == DomainOf(host));
            var newestFirst = (neighbours is [] ? others : neighbours).OrderByDescending(one => one.Value.ResolvedAt);
            witnesses = [.. newestFirst.Take(WitnessesMax).Select(one => one.Key)];
        }
        var answers = await Task.WhenAll(witnesses.Select(TryLookUpAsync));
        return answers is not [] && Array.TrueForAll(answers, one => one.Found is []);
    }

    async Task<(IPAddress[] Found, SocketException? Error)> TryLookUpAsync(string host)
    {
        try
        {
            return (await LookUp(host), null);
        }
        catch (SocketException error)
        {
            return ([], error);
        }
    }

    void Remember(string host, IPAddress[] addresses)
    {
        lock (_gate)
        {
            if (_names.TryGetValue(host, out var name))
                Release(addresses.Except(name.Addresses).ToArray());
            else if (addresses is [] || _names.Count >= NamesMax)
                return;
            else
                _names[host] = name = new();
            (name.Addresses, name.Failure, name.ResolvedAt) = (addresses, null, time.GetTimestamp());
            name.MissingSince = null;
        }
    }

    /// <summary>When a server moves to an address, as pods do, other names lose that address.</summary>
    void Release(IPAddress[] taken)
    {
        if (taken is [])
            return;
        foreach (var (host, _) in _names.Where(one => one.Value.Addresses.Intersect(taken).Any()).ToList())
            _names.Remove(host);
    }

    sealed class KnownName
    {
        public IPAddress[] Addresses { get; set; } = [];

        public long ResolvedAt { get; set; }

        /// <summary>The time of the first "no such name" since it last resolved.</summary>
        public long? MissingSince { get; set; }

        public string? Failure { get; set; }

        public Task Lookup { get; set; } = Task.CompletedTask;
    }
}
