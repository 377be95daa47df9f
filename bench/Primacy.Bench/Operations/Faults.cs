using Npgsql;
using Primacy.Lab;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>The crashes and splits between the planned work. Only <see cref="OnCall"/> repairs their effects.</summary>
internal static class Faults
{
    /// <summary>Long enough for an outage that needs a page.</summary>
    const int OutageSeconds = OutageJudge.UnpagedSeconds + 10;

    /// <summary>Longer than the minute after which failing logins may page.</summary>
    const int FailingLoginSeconds = OutageJudge.SilenceSeconds + 20;

    public static Task CrashAsync(Site site) => CrashAsync(site, []);

    /// <summary>The standbys lack the last seconds, which the catch-up can supply.</summary>
    public static Task CrashWithLagAsync(Site site) => CrashAsync(site, site.Standbys);

    /// <summary>Primacy lacks them too, so only the hook can save them.</summary>
    public static Task CrashUnseenAsync(Site site) => CrashAsync(site, [.. site.Standbys, Site.Watcher]);

    public static async Task CrashStandbyAsync(Site site)
    {
        var node = site.DrawStandby();
        site.Note($"{node} fails");
        await site.Hosts.PowerOffAsync(node);
        await site.DelayAsync(site.Random.Next(5, 40));
        await site.Manager.BootAsync(node);
    }

    /// <summary>Patroni demotes a primary that is cut off. repmgr leaves it to its clients.</summary>
    public static async Task PartitionAsync(Site site)
    {
        var (old, others) = (site.Primary, (string[])[.. site.Standbys, StackHosts.Etcd]);
        site.Note($"{old} is cut off");
        await site.Hosts.CutAsync(old, others);
        await WaitForPromotionAsync(site);
        site.Shop.Reconnect();
        await site.DelayAsync(8);
        site.Note("the partition ends");
        await site.Hosts.HealAsync(old, others);
    }

    /// <summary>One customer still reaches the primary. Primacy, the routers and the other members do not.</summary>
    public static async Task IsolateWithCustomerAsync(Site site)
    {
        var old = site.Primary;
        var customer = await site.Shop.AdmitAtAsync(old);
        site.Note($"{old} is cut off together with customer {customer.Number}");
        await site.Hosts.PartitionAsync([old], site.Hosts.All.Except([old]));
        var cut = Timeline.Now;
        await WaitForPromotionAsync(site);
        site.Shop.Reconnect();
        await site.Shop.WaitForCustomersAsync();
        await site.DelayAsync(20);
        if (!site.Shop.Receipts.Any(one => one.Customer == customer.Number && one.At > cut))
            throw new LabException($"No customer has committed on {old} behind the partition.");
        site.Note("the partition ends");
        await site.Hosts.EndPartitionAsync();
        customer.End();
        await site.Hosts.UntilAsync(() => customer.IsAway, $"the customer has left {old}");
    }

    /// <summary>
    /// The application keeps all connections busy that PgBouncer allows in its database. Customers wait for their turn
    /// and commit, while Primacy's role gets no connection.
    /// </summary>
    public static async Task FillPoolAsync(Site site)
    {
        const int Connections = 5;
        var pooler = (PgBouncer)site.FindRouter(RouterKind.PgBouncer)!;
        var (start, end) = (Timeline.Now, Timeline.Now + FailingLoginSeconds);
        site.Note($"{pooler.Kind} is busy");
        await pooler.LimitAsync(Connections);
        var load = Task.WhenAll(Enumerable.Range(0, 2 * Connections + 2).Select(_ => OccupyAsync()));
        await site.DelayAsync(FailingLoginSeconds - 10);
        var roles = await site.QueryAsync(
            "SELECT DISTINCT usename::text FROM pg_stat_activity "
                + $"WHERE datname = current_database() AND client_addr = '{site.Hosts.Address(Site.Pooler)}'"
        );
        await load;
        await pooler.LimitAsync(null);
        site.Outages.Starvations.Add((start, Timeline.Now));
        site.Note($"{pooler.Kind} had connections for {string.Join(", ", roles)}");
        site.Alerts.CheckNothingIsPaged(start);

        async Task OccupyAsync()
        {
            var (host, port) = pooler.Address;
            await using var session = ManagedStack.Connection(host, port, ManagedStack.ApplicationRole, Site.Database);
            await session.OpenAsync();
            while (Timeline.Now < end)
                await new NpgsqlCommand("SELECT pg_sleep(0.25)::text", session).ExecuteNonQueryAsync();
        }
    }

    /// <summary>New sessions of pgpool hang until it has detached the standby, while open ones commit.</summary>
    public static async Task SilenceStandbyAsync(Site site)
    {
        var (pgpool, standby) = ((Pgpool)site.FindRouter(RouterKind.Pgpool)!, site.DrawStandby());
        await pgpool.SlowHealthCheckAsync();
        await site.Shop.WaitForCustomersAsync();
        site.Note($"the cable of {standby} is pulled");
        var start = Timeline.Now;
        await site.Hosts.UnplugAsync(standby);
        await site.DelayAsync(OutageSeconds);
        site.Alerts.Require(pgpool.HasDetachedAny(), $"late: pgpool has waited for {standby} for {OutageSeconds} s");
        await site.DelayAsync(FailingLoginSeconds - OutageSeconds);
        site.Alerts.CheckStandbyIsNamed(standby, start);
        site.Note("the cable is back");
        await site.Hosts.PlugAsync(standby);
    }

    /// <summary>The leader key expires while the server keeps running.</summary>
    public static async Task FreezePatroniAsync(Site site)
    {
        site.Note($"Patroni hangs on {site.Primary}");
        await site.Hosts.SignalAsync(site.Primary, HostSignal.Stop, "patroni");
        await WaitForPromotionAsync(site);
    }

    /// <summary>With the archive, the shutdown of a demoted leader skips WAL that has no commit.</summary>
    public static async Task PullCableAsync(Site site)
    {
        var old = site.Primary;
        site.Note($"the cable of {old} is pulled");
        await site.Hosts.UnplugAsync(old);
        await WaitForPromotionAsync(site);
        await site.Shop.WaitForCustomersAsync();
        site.Note("the cable is back");
        await site.Hosts.PlugAsync(old);
    }

    /// <summary>Unlike a crash, this closes no connection, so the standbys go on waiting for WAL.</summary>
    public static async Task CutPowerAsync(Site site)
    {
        // The early alert needs a primary that has been busy for some time.
        await site.DelayAsync(20);
        var (old, cut) = (site.Primary, Timeline.Now);
        site.Note($"{old} loses its power");
        await site.Hosts.UnplugAsync(old);
        await site.Hosts.PowerOffAsync(old);
        await WaitForPromotionAsync(site);
        site.Alerts.CheckOutageIsPaged(cut);
        await site.Shop.WaitForCustomersAsync();
        await site.Hosts.PlugAsync(old);
        await site.Manager.BootAsync(old);
    }

    /// <summary>Patroni demotes its leader, and promotes no other member.</summary>
    public static async Task StopEtcdAsync(Site site)
    {
        site.Note("etcd is unreachable");
        await site.Hosts.UnplugAsync(StackHosts.Etcd);
        await site.Alerts.CheckCauseIsNamedAsync("etcd");
        await site.Hosts.PlugAsync(StackHosts.Etcd);
    }

    /// <summary>
    /// Open sessions and replication go on, but no client can log in. Patroni keeps its leader, and repmgr fails over.
    /// </summary>
    public static Task FreezePostmasterAsync(Site site) =>
        BlockLoginsAsync(site, "kill -STOP $id", "kill -CONT $id", OutageJudge.SilenceSeconds + 10);

    /// <summary>The same, but each login fails at once, because the postmaster may start no further process.</summary>
    public static Task LimitProcessesAsync(Site site) =>
        BlockLoginsAsync(
            site,
            "prlimit --pid $id --nproc=1:",
            "prlimit --pid $id --nproc=$(prlimit --pid $id --nproc --output HARD --noheadings --raw):",
            OutageSeconds
        );

    /// <summary>Patroni keeps its leader key, but HAProxy drops the primary.</summary>
    public static async Task SilencePatroniApiAsync(Site site)
    {
        site.Note($"the API of Patroni on {site.Primary} stops answering");
        await site.Hosts.SilencePortAsync(site.Primary, PatroniStack.ApiPort);
        await site.DelayAsync(OutageSeconds);
        site.Note("the API answers again");
        await site.Hosts.OpenPortsAsync(site.Primary);
    }

    public static async Task StopRouterAsync(Site site, Router router)
    {
        site.Note($"{router.Kind} is stopped");
        await router.StopAsync();
        await site.DelayAsync(OutageSeconds);
        site.Note($"{router.Kind} is started");
        await router.ResetAsync();
    }

    public static async Task FreezeRouterAsync(Site site, Router router)
    {
        site.Note($"{router.Kind} hangs");
        await site.Hosts.SignalAsync(router.Kind.Host!, HostSignal.Stop);
        await site.DelayAsync(OutageSeconds);
        site.Note($"{router.Kind} resumes");
        await site.Hosts.SignalAsync(router.Kind.Host!, HostSignal.Continue);
    }

    /// <summary>The switchover works, but a router stays at the old primary.</summary>
    public static async Task StickRouterAsync(Site site, Router router)
    {
        site.Note($"{router.Kind} stays at {site.Primary}");
        await router.StickAsync();
        await site.Shop.WaitForCustomersAsync();
        await site.Manager.SwitchOverAsync(site.DrawStandby());
        await WaitForPromotionAsync(site);
        await site.DelayAsync(OutageSeconds);
        site.Note($"the DBA corrects {router.Kind}");
        await router.ResetAsync();
    }

    /// <summary>One standby misses the failover, and streams from the old primary again when that returns.</summary>
    public static async Task StrandStandbyAsync(Site site)
    {
        var (old, stray, start) = (site.Primary, site.DrawStandby(), Timeline.Now);
        site.Note($"the HA manager of {stray} stops working, and the cable of {old} is pulled");
        await site.Manager.SuspendAsync(stray);
        await site.Hosts.UnplugAsync(old);
        await WaitForPromotionAsync(site);
        await site.Shop.WaitForCustomersAsync();
        await site.DelayAsync(20);
        site.Note("the cable is back");
        await site.Hosts.PlugAsync(old);
        await site.DelayAsync(20);
        site.Alerts.CheckIsNotAdvised(old, start);
        await site.Manager.ContinueAsync(stray);
    }

    static async Task CrashAsync(Site site, string[] cut)
    {
        var (old, recoversEarly) = (site.Primary, site.Random.Next(2) == 0);
        await site.Hosts.CutAsync(old, cut);
        await site.DelayAsync(cut is [] ? 0 : 5);
        site.Note($"{old} fails");
        var crashed = Timeline.Now;
        await site.Hosts.PowerOffAsync(old);
        await WaitForPromotionAsync(site);
        await site.Judge.CheckPromotionAsync(crashed, isStreamed: !cut.Contains(Site.Watcher));
        await site.Shop.WaitForCustomersAsync();
        await site.DelayAsync(5);
        if (recoversEarly)
            await site.OnCall.RecoverAsync();
        site.Note($"{old} returns");
        // Not earlier, because the kernel would still deliver what the killed processes have sent.
        await site.Hosts.HealAsync(old, cut);
        await site.Manager.BootAsync(old);
    }

    /// <summary>Runs two commands on the primary, in which $id is its postmaster.</summary>
    static async Task BlockLoginsAsync(Site site, string block, string release, int seconds)
    {
        var (old, postmaster) = (site.Primary, $"id=$(head -n 1 {site.Data}/postmaster.pid)");
        await site.Systems.PostgresAsync(old, $"{postmaster}; {block}");
        site.Shop.Reconnect();
        await site.DelayAsync(seconds);
        await NotePromotionAsync(site, site.Standbys);
        await site.Systems.TryPostgresAsync(old, $"{postmaster}; {release}");
    }

    static async Task WaitForPromotionAsync(Site site)
    {
        var candidates = site.Standbys;
        await site.Hosts.UntilAsync(() => NotePromotionAsync(site, candidates), "a standby is promoted");
    }

    /// <summary>Returns true if one of the candidates is a primary.</summary>
    static async Task<bool> NotePromotionAsync(Site site, string[] candidates)
    {
        var servers = await Task.WhenAll(candidates.Select(site.Stack.StateAsync));
        if (servers.FirstOrDefault(one => one.Role is NodeRole.Primary) is not { } promoted)
            return false;
        site.Primary = promoted.Node;
        site.Note($"{site.Primary} is promoted");
        return true;
    }
}
