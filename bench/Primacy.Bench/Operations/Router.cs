using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>An address at which customers write, and the work of a DBA on it.</summary>
internal abstract class Router(Site site, RouterKind kind)
{
    public RouterKind Kind => kind;

    public virtual (string Host, int Port) Address => (Hosts.Address(kind.Host!), ManagedStack.RouterPort);

    /// <summary>Its entry in <c>writeAddresses</c>.</summary>
    public virtual string Setting => $"{Address.Host}:{Address.Port}";

    protected Site Site => site;

    protected StackHosts Hosts => site.Hosts;

    /// <summary>Call it when the cluster has its first primary.</summary>
    public abstract Task CreateAsync();

    /// <summary>Makes it run and lead to the primary, with the current logins.</summary>
    public abstract Task ResetAsync();

    public virtual Task StopAsync() => Hosts.KillAsync(kind.Host!);

    /// <summary>Makes it miss changes of the primary, until <see cref="ResetAsync"/>.</summary>
    public abstract Task StickAsync();

    /// <summary>Starts its program, and waits for a new line in its log.</summary>
    protected async Task LaunchAsync(Func<Task> start, string log, string line)
    {
        var logged = Hosts.Read(kind.Host!, log).Length;
        await start();
        await Hosts.UntilAsync(
            () => Hosts.Read(kind.Host!, log)[logged..].Contains(line, StringComparison.Ordinal),
            $"{kind} has started"
        );
    }
}

/// <param name="Host">The host of its processes; null if it has none.</param>
internal sealed record RouterKind(string Name, PeerKind Manager, string? Host, Func<Site, Router> Create)
{
    public static readonly RouterKind HaProxy = new(
        "haproxy",
        PeerKind.Patroni,
        StackHosts.Router,
        site => new HaProxy(site)
    );
    public static readonly RouterKind PgBouncer = new(
        "pgbouncer",
        PeerKind.Patroni,
        Site.Pooler,
        site => new PgBouncer(site)
    );
    public static readonly RouterKind Pgpool = new(
        "pgpool",
        PeerKind.Repmgr,
        StackHosts.Router,
        site => new Pgpool(site)
    );
    public static readonly RouterKind VirtualAddress = new(
        "address",
        PeerKind.Repmgr,
        null,
        site => new VirtualAddress(site)
    );

    public static RouterKind[] All => [HaProxy, PgBouncer, Pgpool, VirtualAddress];

    public override string ToString() => Name;
}

/// <summary>
/// HAProxy with Patroni's checks. It runs at every site with Patroni, because the subscriber uses it.
/// </summary>
internal sealed class HaProxy(Site site) : Router(site, RouterKind.HaProxy)
{
    public override Task CreateAsync() => Task.CompletedTask;

    public override Task ResetAsync() => Site.Stack.ResetRouterAsync(Site.Primary);

    /// <summary>A configuration without checks replaces the right one.</summary>
    public override async Task StickAsync()
    {
        await StopAsync();
        await Hosts.RunAsync(
            StackHosts.Router,
            $"sed -i -e /default-server/d -e '/ server {Site.Primary} /b' -e '/ server /d' patroni.cfg"
        );
        await Hosts.StartAsync(StackHosts.Router, "haproxy", "haproxy -db -f patroni.cfg");
    }
}

/// <summary>pgpool with its own health checks. The DBA restarts it with -D after each change of the cluster.</summary>
internal sealed class Pgpool(Site site) : Router(site, RouterKind.Pgpool)
{
    public override async Task CreateAsync()
    {
        await Site.Systems.RunQuietlyAsync(StackHosts.Router, "install -d -o postgres /run/postgresql");
        await Site.Stack.StartRouterAsync();
    }

    public override Task ResetAsync() =>
        LaunchAsync(() => Site.Stack.ResetRouterAsync(Site.Primary), "pgpool.log", "successfully started");

    public override Task StickAsync() => ReloadAsync("'health_check_period = 0' 'failover_on_backend_shutdown = off'");

    /// <summary>Makes its health check give up a silent server after about 90 s, until the next reset.</summary>
    public Task SlowHealthCheckAsync() => ReloadAsync("'health_check_timeout = 20' 'health_check_max_retries = 8'");

    public bool HasDetachedAny() =>
        Hosts.Read(StackHosts.Router, "pgpool_status").Contains("down", StringComparison.Ordinal);

    Task<string> ReloadAsync(string lines) =>
        Site.Systems.PostgresAsync(
            StackHosts.Router,
            $"""
            printf '\n%s\n' {lines} >>pgpool.conf
            pgpool -f ~/pgpool.conf reload
            """
        );
}

/// <summary>A router that a script of the site points to each new primary.</summary>
internal abstract class ScriptedRouter(Site site, RouterKind kind) : Router(site, kind)
{
    const double PollSeconds = 0.5;

    Task _move = Task.CompletedTask;
    volatile bool _isStuck;

    public override async Task CreateAsync()
    {
        await ResetAsync();
        _ = FollowAsync();
    }

    public override async Task ResetAsync()
    {
        await StickAsync();
        await PointToAsync(Site.Primary);
        _isStuck = false;
    }

    public override async Task StopAsync()
    {
        await StickAsync();
        await (Kind.Host is null ? Hosts.DropVirtualAddressAsync() : base.StopAsync());
    }

    public override async Task StickAsync()
    {
        _isStuck = true;
        await _move.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Returns a member that has become the primary since the last call; otherwise null.</summary>
    protected abstract Task<string?> FindNewPrimaryAsync();

    protected abstract Task PointToAsync(string node);

    async Task FollowAsync()
    {
        for (; !Site.HasEnded; await Site.DelayAsync(PollSeconds))
        {
            try
            {
                if (await FindNewPrimaryAsync() is not { } node || _isStuck)
                    continue;
                Site.Timeline.Add(Kind.Name, $"moves to {node}");
                await (_move = PointToAsync(node));
            }
            catch (Exception e) when (StackHosts.IsConnectionError(e))
            {
                // The router stays where it is while the primary is unknown.
            }
        }
    }
}

/// <summary>
/// PgBouncer, which is reloaded when the leader key in etcd changes, as with Patroni's template for confd.
/// </summary>
internal sealed class PgBouncer(Site site) : ScriptedRouter(site, RouterKind.PgBouncer)
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    string? _leader;
    int? _limit;

    /// <summary>PgBouncer has a limit for each database, so Primacy logs in to the application's.</summary>
    public override string Setting => $"host={Address.Host} port={Address.Port} dbname={Site.Database}";

    /// <summary>Sets both the pool's size and max_db_connections; null restores the defaults.</summary>
    public Task LimitAsync(int? connections)
    {
        _limit = connections;
        return ResetAsync();
    }

    protected override async Task<string?> FindNewPrimaryAsync()
    {
        var leader = await ((PatroniStack)Site.Stack).ReadLeaderKeyAsync("orders").WaitAsync(Timeout);
        return leader is null || leader == _leader ? null : _leader = leader;
    }

    protected override async Task PointToAsync(string node)
    {
        PgBouncerProcess.Configure(Site.Stack, Site.Pooler, node, _limit);
        if (await Hosts.IsRunningAsync(Site.Pooler, "pgbouncer"))
            await Hosts.SignalAsync(Site.Pooler, HostSignal.Hangup, "pgbouncer");
        else
            await LaunchAsync(() => PgBouncerProcess.StartAsync(Hosts, Site.Pooler), "pgbouncer.log", "process up");
    }
}

/// <summary>
/// An address that moves to each promoted member, as with a script for repmgr's event standby_promote.
/// </summary>
internal sealed class VirtualAddress(Site site) : ScriptedRouter(site, RouterKind.VirtualAddress)
{
    double _promotedAt;

    public override (string Host, int Port) Address => (Hosts.VirtualAddress, ManagedStack.Port);

    protected override Task<string?> FindNewPrimaryAsync()
    {
        var promotion = Site
            .Stack.Starts()
            .LastOrDefault(one => one.Kind is StartKind.Promotion && one.At > _promotedAt);
        _promotedAt = promotion?.At ?? _promotedAt;
        return Task.FromResult(promotion?.Node);
    }

    protected override Task PointToAsync(string node) => Hosts.MoveVirtualAddressAsync(node);
}
