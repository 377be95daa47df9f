using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>Describes a server that refuses the writes of clients because of a fence or closed databases.</summary>
internal static class FenceDescription
{
    /// <summary>Returns the state as the end of a sentence that starts with the instance.</summary>
    public static string Of(ServerState state) =>
        state.ClosedDatabases is { } names ? $"is fenced: connections to {names} are refused" : "is fenced";

    /// <summary>Returns the step that brings clients to the open primary, to continue a sentence.</summary>
    public static string Reroute(IEnumerable<InstanceId> fenced, InstanceId open) =>
        $"take {HumanReadable.List(fenced)} out of the routing (virtual address, load balancer, pooler or DNS), "
        + $"and send the clients to {open}";

    /// <summary>Returns that step for a split with one open primary, as a sentence without a full stop.</summary>
    public static string Reroute(Verdict split)
    {
        var open = split.Split!.OnlyWriter!.Instance;
        var isKept = (split.Recommendation as PrimaryRecommendation.Keep)?.Instance == open;
        return $"{(isKept ? "First" : $"If you keep {open}, first")} {Reroute(split.Split.Fenced, open)}";
    }

    /// <summary>Returns the statements that lift a fence without a running service.</summary>
    public static string ManualRemedy(ServerState state) =>
        $"To lift the fence by hand, run there: {Statements(state)}";

    /// <summary>Returns the same statements, after a warning if another member has the better copy.</summary>
    public static string ManualRemedy(ClusterView view, Member fenced) =>
        ReopenAdvice.FindBetterCopies(view, fenced) is []
            ? ManualRemedy(fenced.State!)
            : $"Only if you give up the commits that {fenced.Id} lacks, lift its fence by running there: "
                + Statements(fenced.State!);

    static string Statements(ServerState state)
    {
        string?[] parts =
        [
            state.FenceSettings?.LiftScript,
            state.ClosedDatabases is null
                ? null
                : "ALTER DATABASE name ALLOW_CONNECTIONS true; for each closed database, with CONNECTION LIMIT -1 if its limit is 0.",
        ];
        return string.Join(' ', parts.OfType<string>());
    }
}
