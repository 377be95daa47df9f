using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>Describes a server that refuses the writes of clients because of a fence or closed databases.</summary>
internal static class FenceDescription
{
    /// <summary>Returns the state as the end of a sentence that starts with the instance.</summary>
    public static string Of(ServerState state) =>
        state.ClosedDatabases is { } names ? $"is fenced: connections to {names} are refused" : "is fenced";

    /// <summary>Returns the statements that lift a fence without a running service.</summary>
    public static string ManualRemedy(ServerState state)
    {
        string?[] parts =
        [
            state.FenceSettings?.LiftScript,
            state.ClosedDatabases is null
                ? null
                : "ALTER DATABASE name ALLOW_CONNECTIONS true; for each closed database, with CONNECTION LIMIT -1 if its limit is 0.",
        ];
        return $"To lift the fence by hand, run there: {string.Join(' ', parts.OfType<string>())}";
    }
}
