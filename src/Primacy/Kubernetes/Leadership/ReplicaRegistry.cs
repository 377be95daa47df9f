using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;

namespace Primacy.Kubernetes.Leadership;

/// <summary>
/// The live replicas. Each one increments a heartbeat counter in the Lease, so that all replicas know in which order to
/// notify during an outage of the API server, and with which others they share the clusters.
/// </summary>
/// <param name="Heartbeats">The heartbeat counter of each replica.</param>
internal sealed record ReplicaRegistry(ImmutableSortedDictionary<string, long> Heartbeats)
{
    /// <summary>A replica is considered gone after this many lease durations without a heartbeat.</summary>
    const int MissedLeasesMax = 3;

    public static ReplicaRegistry Empty { get; } =
        new(ImmutableSortedDictionary.Create<string, long>(StringComparer.Ordinal));

    /// <summary>The time at which each counter last changed, by the local clock.</summary>
    ImmutableDictionary<string, TimeSpan> SeenAt { get; init; } = ImmutableDictionary<string, TimeSpan>.Empty;

    /// <summary>Takes over the counters from the Lease and keeps the times of unchanged ones.</summary>
    public ReplicaRegistry Update(ImmutableSortedDictionary<string, long> heartbeats, TimeSpan now) =>
        new(heartbeats)
        {
            SeenAt = heartbeats.ToImmutableDictionary(
                one => one.Key,
                one => Heartbeats.TryGetValue(one.Key, out var before) && before == one.Value ? SeenAt[one.Key] : now
            ),
        };

    public bool IsHeartbeatDue(string identity, TimeSpan duration, TimeSpan now) =>
        !SeenAt.TryGetValue(identity, out var at) || now - at >= duration;

    /// <summary>
    /// Returns the counters to write: with a new heartbeat of this replica and without replicas that are gone.
    /// </summary>
    /// <param name="asOf">The last time at which all replicas were able to send heartbeats.</param>
    public ImmutableSortedDictionary<string, long> CountHeartbeat(string identity, TimeSpan duration, TimeSpan asOf) =>
        Heartbeats
            .RemoveRange(Heartbeats.Keys.Where(one => one != identity && !IsLive(one, duration, asOf)))
            .SetItem(identity, Heartbeats.GetValueOrDefault(identity) + 1);

    /// <summary>Returns the number of live replicas that notify before the given one.</summary>
    /// <param name="holder">The holder of the Lease, which notifies first.</param>
    /// <param name="asOf">The last time at which all replicas were able to send heartbeats.</param>
    public int Rank(string identity, string holder, TimeSpan duration, TimeSpan asOf) =>
        identity == holder
            ? 0
            : 1
                + Heartbeats.Keys.Count(one =>
                    one != holder && string.CompareOrdinal(one, identity) < 0 && IsLive(one, duration, asOf)
                );

    /// <summary>
    /// Returns the live replicas with a second heartbeat, which had one lease to find the clusters and connect.
    /// </summary>
    public EquatableArray<string> FindEstablished(TimeSpan duration, TimeSpan asOf) =>
        [.. Heartbeats.Where(one => one.Value > 1 && IsLive(one.Key, duration, asOf)).Select(one => one.Key)];

    bool IsLive(string identity, TimeSpan duration, TimeSpan now) =>
        now - SeenAt[identity] < MissedLeasesMax * duration;
}

[JsonSerializable(typeof(IReadOnlyDictionary<string, long>))]
internal sealed partial class ReplicaRegistryJson : JsonSerializerContext
{
    public static string Write(ImmutableSortedDictionary<string, long> replicas) =>
        JsonSerializer.Serialize(replicas, Default.IReadOnlyDictionaryStringInt64);

    /// <summary>Invalid text is treated as if there were no heartbeats.</summary>
    public static ImmutableSortedDictionary<string, long> Read(string? text)
    {
        if (string.IsNullOrEmpty(text))
            return ReplicaRegistry.Empty.Heartbeats;
        try
        {
            return ReplicaRegistry.Empty.Heartbeats.AddRange(
                JsonSerializer.Deserialize(text, Default.IReadOnlyDictionaryStringInt64)
                    ?? ReplicaRegistry.Empty.Heartbeats
            );
        }
        catch (JsonException)
        {
            return ReplicaRegistry.Empty.Heartbeats;
        }
    }
}
