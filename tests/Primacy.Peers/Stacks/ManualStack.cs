using System.Globalization;

namespace Primacy.Peers.Stacks;

/// <summary>Servers without an HA manager behind PgBouncer. A script promotes a standby and moves the router.</summary>
internal sealed class ManualStack(StackHosts hosts, StackOptions options) : ManagedStack(hosts, options)
{
    public override string ManagersSetting(string cluster) => "none";

    public override IEnumerable<string> CommandSettings(string executable) =>
        [
            "rejoinCommand: "
                + Remote(
                    $"{executable} rejoin --no-copy -D data --primary 'host={{primaryHost}} user=postgres' "
                        + "--start-command 'sh ~/ctl start'"
                ),
        ];

    public override async Task StartAsync()
    {
        await InitializeAsync("");
        foreach (var node in Nodes.Skip(1))
            await CloneAsync(node, "db1");
        await WaitForStandbysAsync("db1");
    }

    public override Task BootAsync(string node)
    {
        Hosts.PowerOn(node);
        return StartServerAsync(node);
    }

    public override async Task FailOverAsync(string failed)
    {
        await Hosts.DelayUntilAsync(Timeline.Now + Options.TimeoutSeconds);
        await PromoteNewestAsync([.. Nodes.Except([failed])]);
    }

    public override async Task SwitchOverAsync(string primary, string candidate)
    {
        await Hosts.RunAsync(primary, "sh ctl stop && touch data/standby.signal");
        await PromoteAsync(candidate, Nodes.Except([primary, candidate]));
        await StartServerAsync(primary);
        await FollowAsync(primary, candidate);
    }

    public override Task RestorePrimaryAsync(IReadOnlyList<ServerState> servers) =>
        servers.Where(one => one.Role is NodeRole.Standby).Select(one => one.Node).ToArray() is [_, ..] standbys
            ? PromoteNewestAsync(standbys)
            : Task.WhenAll(servers.Select(server => BootAsync(server.Node)));

    public override async Task CloneAsync(string node, string primary)
    {
        // Without the slot, the backup's checkpoint removes WAL that the other standby is still receiving.
        await QueryAsync(primary, "SELECT pg_create_physical_replication_slot('clone', true)::text");
        try
        {
            await Hosts.RunAsync(node, $"pg_basebackup -D data -c fast --no-sync --no-manifest -d '{Source(primary)}'");
            await Hosts.RunAsync(node, "touch data/standby.signal");
            await StartServerAsync(node);
            await FollowAsync(node, primary);
        }
        finally
        {
            await QueryAsync(primary, "SELECT pg_drop_replication_slot('clone')::text");
        }
    }

    protected override Task LaunchRouterAsync(string primary)
    {
        PgBouncerProcess.Configure(this, StackHosts.Router, primary);
        return PgBouncerProcess.StartAsync(Hosts, StackHosts.Router);
    }

    string Source(string primary) => $"host={Hosts.Address(primary)} user=postgres";

    async Task PromoteNewestAsync(string[] standbys)
    {
        const string Position = "SELECT (greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0')::text";
        var positions = await Task.WhenAll(standbys.Select(node => QueryAsync(node, Position)));
        var newest = standbys.Zip(positions).MaxBy(one => long.Parse(one.Second[0], CultureInfo.InvariantCulture));
        await PromoteAsync(newest.First, standbys.Except([newest.First]));
    }

    async Task PromoteAsync(string node, IEnumerable<string> followers)
    {
        await QueryAsync(node, "SELECT pg_promote()::text");
        foreach (var follower in followers)
            await FollowAsync(follower, node);
        await ResetRouterAsync(node);
    }

    async Task FollowAsync(string node, string primary)
    {
        await QueryAsync(node, $"ALTER SYSTEM SET primary_conninfo = '{Source(primary)}'");
        await QueryAsync(node, "SELECT pg_reload_conf()::text");
    }
}
