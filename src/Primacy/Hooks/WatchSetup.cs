using System.Net;
using Primacy.DataDirectory;

namespace Primacy.Hooks;

/// <summary>What <c>primacy guard --watch</c> needs to know on a member, according to its HA manager.</summary>
/// <param name="Servers">This member, then the other members and the witnesses.</param>
/// <param name="Patroni">Null under repmgr.</param>
internal sealed record WatchSetup(MemberLogin Login, IReadOnlyList<ServerAddress> Servers, PatroniApi? Patroni)
{
    public WatchNeed Need { get; init; }

    /// <summary>Reads the members of a running server's cluster.</summary>
    /// <param name="known">Other members to keep under Patroni, which does not list one that is down.</param>
    public static async Task<WatchSetup> ReadAsync(
        ManagedMember member,
        ServerAddress[] known,
        CancellationToken cancellation
    )
    {
        var setup = await (
            member.Configuration is PatroniConfiguration patroni
                ? AskPatroniAsync(member, patroni, known, cancellation)
                : AskRepmgrAsync(member, cancellation)
        );
        return await FindLocalAsync(member, setup.Login, cancellation) is { } local
            ? setup with
            {
                Servers = [local, .. setup.Servers.Skip(1)],
            }
            : setup;
    }

    static async Task<WatchSetup> AskRepmgrAsync(ManagedMember member, CancellationToken cancellation)
    {
        var nodes = await RepmgrNodes.ReadAsync(member, cancellation);
        ServerAddress[] servers = [RepmgrNodes.OwnAddressOf(member), .. nodes.Others.Select(one => one.Address)];
        return new(MemberLogin.OfRepmgr(member), servers, null)
        {
            Need =
                nodes.IsWitness ? WatchNeed.Witness
                : nodes.Others.All(one => one.IsWitness) ? WatchNeed.Single
                : WatchNeed.Needed,
        };
    }

    static async Task<WatchSetup> AskPatroniAsync(
        ManagedMember member,
        PatroniConfiguration patroni,
        ServerAddress[] known,
        CancellationToken cancellation
    )
    {
        var (api, name) = (PatroniApi.Of(patroni), patroni.GetText("name") ?? Dns.GetHostName());
        var members = await api.ListMembersAsync(member.Owner, cancellation);
        if (!members.Exists(one => one.Name == name))
            throw new HookException($"Patroni at {api.Url} does not list this member, {name}: wait until it does");
        var own = members.Find(one => one.Name == name).Address;
        var others = members.Select(one => one.Address).Concat(known).Except([own]);
        ServerAddress[] servers = [own, .. others.OrderBy(one => $"{one}", StringComparer.Ordinal)];
        return new(MemberLogin.OfPatroni(patroni, member.Owner), servers, api)
        {
            Need = servers is [_] ? WatchNeed.Single : WatchNeed.Needed,
        };
    }

    /// <summary>
    /// Returns an address of the server that needs no DNS, which a partition may take away; null if pg_hba.conf, the
    /// password file or the certificate only fit its name.
    /// </summary>
    static async Task<ServerAddress?> FindLocalAsync(
        ManagedMember member,
        MemberLogin login,
        CancellationToken cancellation
    )
    {
        if (
            new LocalServer(member.DataDirectory, "", []).LockFile
            is not [_, _, _, var port, var socket, var listen, ..]
        )
            return null;
        var directory = socket is ['/', ..] && !socket.Contains(',', StringComparison.Ordinal) ? socket : null;
        foreach (var host in new[] { directory, ServerAddress.FindLocalHost(listen) }.OfType<string>())
        {
            if ((await login.QueryAsync(member, new(host, port), "SELECT", cancellation)).IsSuccess)
                return new(host, port);
        }
        return null;
    }
}

/// <summary>Whether another server could be promoted in a member's place.</summary>
internal enum WatchNeed
{
    Needed,
    Single,
    Witness,
}
