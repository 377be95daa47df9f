namespace Primacy.Topology;

/// <summary>Remembers members that reject Primacy's login while their cluster works.</summary>
internal static class LoginRejections
{
    /// <summary>A standby keeps its connection to a host that has died, so only a recent message counts.</summary>
    const int RecentMessageSeconds = 2;

    public static bool IsRejected(Observation? probe) =>
        probe?.Failure is ProbeFailure.Authentication or ProbeFailure.DatabaseMissing;

    public static LastKnownState Update(LastKnownState known, Observation? own, IEnumerable<Observation> all) =>
        IsRejected(own) && !known.HasRejectedLogin && all.Any(ShowsPrimary)
            ? known with
            {
                HasRejectedLogin = true,
            }
            : known;

    static bool ShowsPrimary(Observation probe) =>
        probe.State
            is { Role: ServerRole.Primary }
                or { Upstream: { IsStreaming: true, SecondsSinceMessage: null or <= RecentMessageSeconds } };
}
