namespace Primacy.Topology;

/// <summary>
/// Recognizes declared names that lead to the same server, such as a virtual address beside the servers' own names.
/// Without this, one primary would look like two.
/// </summary>
internal static class ServerAliases
{
    /// <summary>
    /// Updates the instances that lead to the server of an earlier one. What was proven once holds until the server is
    /// restarted or the name leads elsewhere.
    /// </summary>
    public static void Update(List<LastKnownState> states, SequentialLookup<Observation> observed)
    {
        for (var i = 0; i < states.Count; i++)
        {
            if (observed.Find(states[i].Instance)?.State is not { } state)
                continue;
            var server = FindServer(states, i, state, observed);
            if (server != states[i].SameServerAs)
                states[i] = states[i] with { SameServerAs = server };
        }
    }

    /// <summary>Returns the superfluous names. Of several names, the first one that answers is the member.</summary>
    public static EquatableArray<ServerAlias> Find(Member[] members)
    {
        if (Array.TrueForAll(members, m => m.LastKnown?.SameServerAs is null))
            return [];
        var aliases = new List<ServerAlias>();
        foreach (var group in members.GroupBy(m => m.LastKnown?.SameServerAs ?? m.Id))
        {
            var server = group.FirstOrDefault(m => m.State is not null) ?? group.First();
            aliases.AddRange(group.Where(m => m.Id != server.Id).Select(m => new ServerAlias(m.Id, server.Id)));
        }
        return [.. aliases];
    }

    static InstanceId? FindServer(
        List<LastKnownState> states,
        int index,
        ServerState state,
        SequentialLookup<Observation> observed
    )
    {
        for (var i = 0; i < index; i++)
        {
            var other = states[i];
            if (
                other.StartedAt == state.StartedAt
                && other.System == state.System
                && (
                    states[index].SameServerAs == other.Instance
                    || SeeEachOther(state.Sessions, observed.Find(other.Instance)?.State?.Sessions)
                )
            )
                return other.SameServerAs ?? other.Instance;
        }
        return null;
    }

    /// <summary>
    /// Checks whether one session of Primacy sees the other one. Equal start times alone prove nothing: a virtual
    /// machine may have been copied while it was running.
    /// </summary>
    static bool SeeEachOther(ProbeSessions? one, ProbeSessions? other) =>
        one is not null && other is not null && (one.All.Contains(other.Own) || other.All.Contains(one.Own));
}

/// <summary>A declared name that leads to the server of another member.</summary>
/// <param name="Name">The superfluous name.</param>
internal sealed record ServerAlias(InstanceId Name, InstanceId Server);
