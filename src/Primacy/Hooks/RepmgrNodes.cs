using System.Text.Json.Nodes;
using Primacy.Postgres;

namespace Primacy.Hooks;

/// <summary>The table repmgr.nodes, as the running server of a member has it.</summary>
/// <param name="ConfigFile">The configuration file of that server.</param>
/// <param name="Others">All nodes but the member itself, in the order of their IDs.</param>
internal sealed record RepmgrNodes(string ConfigFile, bool IsWitness, IReadOnlyList<RepmgrNodes.Node> Others)
{
    const string Query = """
        SELECT json_build_array(current_setting('config_file'),
                   coalesce(json_agg(json_build_array(node_id, type, conninfo) ORDER BY node_id), '[]'))
          FROM repmgr.nodes
        """;

    public static ServerAddress OwnAddressOf(ManagedMember member) => AddressOf(member.GetSetting("conninfo") ?? "");

    public static async Task<RepmgrNodes> ReadAsync(ManagedMember member, CancellationToken cancellation)
    {
        var result = await MemberLogin.OfRepmgr(member).QueryAsync(member, OwnAddressOf(member), Query, cancellation);
        if (!result.IsSuccess || JsonNode.Parse(result.Output) is not JsonArray { Count: 2 } row)
            throw new HookException($"as {member.Owner.Name}: {result.Errors.Trim()}");
        var id = member.GetSetting("node_id")?.TrimStart('0');
        var nodes = row[1]!
            .AsArray()
            .ToLookup(one => $"{one![0]}" == id, one => new Node($"{one![2]}", $"{one[1]}" is "witness"));
        return new($"{row[0]}", nodes[true].Any(one => one.IsWitness), [.. nodes[false]]);
    }

    static ServerAddress AddressOf(string conninfo) =>
        new(
            Conninfo.Find(conninfo, "host")
                ?? Conninfo.Find(conninfo, "hostaddr")
                ?? throw new HookException(
                    "the guard needs each conninfo of repmgr in the form 'host=db1 user=repmgr'"
                ),
            Conninfo.Find(conninfo, "port") ?? "5432"
        );

    internal sealed record Node(string Login, bool IsWitness)
    {
        public ServerAddress Address => AddressOf(Login);
    }
}
