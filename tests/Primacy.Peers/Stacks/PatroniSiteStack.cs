using System.Text.Json;

namespace Primacy.Peers.Stacks;

/// <summary>
/// Two Patroni clusters of one database. The last node is the standby cluster west, and the others are east. The router
/// leads to one site, until the operator moves it.
/// </summary>
internal sealed class PatroniSiteStack(StackHosts hosts, StackOptions options) : PatroniStack(hosts, options)
{
    /// <summary>The site whose files make it begin as a standby cluster.</summary>
    string _cloned = "west";

    public override string ClusterOf(string node) => node == Nodes[^1] ? "west" : "east";

    /// <summary>Returns the members of the site to which a node does not belong.</summary>
    public string[] OtherSiteOf(string node) => [.. Nodes.Except(MembersOf(ClusterOf(node)))];

    /// <summary>Removes standby_cluster, as Patroni's manual advises.</summary>
    public Task PromoteSiteAsync(string member) => SetSourceAsync(member, "null");

    /// <summary>Adds standby_cluster. That works while the site is stopped, because only etcd is needed.</summary>
    public Task DemoteSiteAsync(string member) => SetSourceAsync(member, SourceOf(member));

    /// <summary>Removes a stopped site with its data, so that its next start creates it as a standby cluster.</summary>
    public async Task RecreateSiteAsync(string[] members)
    {
        _cloned = ClusterOf(members[0]);
        foreach (var node in members)
        {
            Hosts.PowerOn(node);
            await Hosts.RunAsync(node, "rm -rf data");
            WriteConfiguration(node);
        }
        await Hosts.RunAsync(
            members[0],
            $"printf '{_cloned}\\nYes I am aware\\n' | {PeerPrograms.PatroniControl} -c patroni.yml remove {_cloned}"
        );
    }

    /// <summary>Stops the Patroni of a node, which shuts its server down.</summary>
    public async Task StopAsync(string node)
    {
        await Hosts.SignalAsync(node, HostSignal.Terminate, "patroni");
        await Hosts.UntilAsync(async () => !await Hosts.IsRunningAsync(node), $"{node} has stopped");
        await Hosts.PowerOffAsync(node);
    }

    /// <summary>Only the leader of a standby cluster follows the primary itself.</summary>
    public override async Task<List<string>> FollowersAsync(ServerState primary)
    {
        var followers = await base.FollowersAsync(primary);
        foreach (var node in followers.ToArray())
            followers.AddRange(await base.FollowersAsync(await StateAsync(node)));
        return followers;
    }

    public override Task WaitForStandbysAsync(string primary) =>
        Hosts.UntilAsync(
            async () => (await FollowersAsync(await StateAsync(primary))).Count == Nodes.Count - 1,
            $"both sites follow {primary}"
        );

    protected override string BootstrapSetting(string node) =>
        ClusterOf(node) == _cloned ? $"standby_cluster: {SourceOf(node)}" : "";

    string SourceOf(string member) =>
        JsonSerializer.Serialize(
            new { host = string.Join(',', OtherSiteOf(member).Select(Hosts.Address)), port = Port }
        );

    Task SetSourceAsync(string member, string source) =>
        Hosts.RunAsync(
            StackHosts.Etcd,
            $"{PeerPrograms.PatroniControl} -c {Hosts.Home(member)}/patroni.yml edit-config --force -q "
                + $"--set 'standby_cluster={source}'"
        );
}
