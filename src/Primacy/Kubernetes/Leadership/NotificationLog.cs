using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Analysis;
using Primacy.Incidents;

namespace Primacy.Kubernetes.Leadership;

/// <summary>
/// The notifications that the replicas have sent, as in Alertmanager's notification log. It is stored in an annotation
/// of the Lease, so each update is conditional on the latest version and needs no further object.
/// </summary>
internal sealed record NotificationLog(ImmutableDictionary<NotificationSubject, NotificationLogEntry> Entries)
{
    /// <summary>Annotations are limited to 256 KiB in total; an entry needs less than 400 bytes.</summary>
    const int CountMax = 400;

    /// <summary>
    /// Keeps the entry of a resolved incident for replicas that notice the resolution later.
    /// </summary>
    static readonly TimeSpan ResolvedRetention = TimeSpan.FromHours(1);

    /// <summary>Limits entries of clusters that are no longer monitored, which never resolve.</summary>
    static readonly TimeSpan OpenRetention = TimeSpan.FromDays(30);

    public static NotificationLog Empty { get; } =
        new(ImmutableDictionary<NotificationSubject, NotificationLogEntry>.Empty);

    public NotificationLogEntry? Find(NotificationSubject subject) => Entries.GetValueOrDefault(subject);

    /// <summary>
    /// Adds later entries. An intent to notify does not replace an entry that says the same notification was delivered.
    /// </summary>
    public NotificationLog With(IEnumerable<NotificationLogEntry> later, DateTimeOffset now)
    {
        var all = Entries;
        foreach (var entry in later)
        {
            if (!entry.IsSupersededBy(all.GetValueOrDefault(entry.Subject)))
                all = all.SetItem(entry.Subject, entry);
        }
        return all == Entries ? this : new NotificationLog(Trim(all, now));
    }

    static ImmutableDictionary<NotificationSubject, NotificationLogEntry> Trim(
        ImmutableDictionary<NotificationSubject, NotificationLogEntry> all,
        DateTimeOffset now
    )
    {
        var old = all.Values.Where(one => now - one.At > (one.IsOver ? ResolvedRetention : OpenRetention));
        var kept = all.RemoveRange(old.Select(one => one.Subject));
        var excess = kept
            .Values.OrderByDescending(one => one.IsOver)
            .ThenBy(one => one.At)
            .Take(Math.Max(0, kept.Count - CountMax));
        return kept.RemoveRange(excess.Select(one => one.Subject));
    }
}

/// <summary>
/// The latest notification that a receiver got, or is about to get, about one verdict of one cluster.
/// </summary>
/// <param name="Key">The incident key that the receiver knows.</param>
/// <param name="Fingerprint">The fingerprint of the notification.</param>
/// <param name="IsOver">True if the notification said that the incident is resolved.</param>
/// <param name="By">The replica that sent it.</param>
/// <param name="At">The time, by that replica's clock.</param>
internal sealed record NotificationLogEntry(
    string Receiver,
    string Cluster,
    string Verdict,
    string Key,
    [property: JsonPropertyName("news")] string Fingerprint,
    bool IsOver,
    string By,
    DateTimeOffset At
)
{
    /// <summary>True once delivered; false while the replica is about to send it.</summary>
    [JsonPropertyName("isTold")]
    public bool IsDelivered { get; init; }

    /// <summary>The end of a mute; null if the notification is not muted.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public DateTimeOffset? MutedUntil { get; init; }

    /// <summary>
    /// Returns true if this entry is an intent to send what the other entry says was already delivered.
    /// </summary>
    public bool IsSupersededBy(NotificationLogEntry? other) =>
        !IsDelivered && other is { IsDelivered: true } && other.Fingerprint == Fingerprint;

    /// <summary>Returns true if the other entry records the same notification as delivered, by any replica.</summary>
    public bool IsSameDelivery(NotificationLogEntry? other) =>
        other is { IsDelivered: true } && other.Key == Key && other.Fingerprint == Fingerprint;

    [JsonIgnore]
    public NotificationSubject Subject => new(Receiver, Cluster, Verdict);
}

/// <summary>Serializes the notification log for the annotation.</summary>
[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(IReadOnlyList<NotificationLogEntry>))]
internal sealed partial class NotificationLogJson : JsonSerializerContext
{
    public static string Write(NotificationLog log) =>
        JsonSerializer.Serialize(
            [.. log.Entries.Values.OrderBy(entry => entry.At)],
            Default.IReadOnlyListNotificationLogEntry
        );

    /// <summary>Invalid text is treated as an empty log: a duplicate page is better than none.</summary>
    public static NotificationLog Read(string? text)
    {
        if (string.IsNullOrEmpty(text))
            return NotificationLog.Empty;
        try
        {
            var entries = JsonSerializer.Deserialize(text, Default.IReadOnlyListNotificationLogEntry) ?? [];
            var complete = entries.Where(IsComplete).DistinctBy(entry => entry.Subject);
            return new NotificationLog(complete.ToImmutableDictionary(entry => entry.Subject));
        }
        catch (JsonException)
        {
            return NotificationLog.Empty;
        }
    }

    /// <summary>
    /// The annotation may have been edited by hand, and the serializer accepts null in required properties.
    /// </summary>
    static bool IsComplete(NotificationLogEntry? entry) =>
        entry is { Receiver: { }, Cluster: { }, Verdict: { }, Key: { }, Fingerprint: { }, By: { } };
}

/// <summary>Identifies an incident across replicas, which each assign their own incident key.</summary>
internal readonly record struct NotificationSubject(string Receiver, string Cluster, string Verdict)
{
    public static NotificationSubject Of(string receiver, Incident incident) =>
        new(receiver, incident.Cluster, incident.Code.Slug);

    /// <summary>
    /// Returns the subject under which changes and the resolution are claimed. The incident's own entry must keep
    /// saying what the receiver knows.
    /// </summary>
    public static NotificationSubject OfUpdate(string receiver, Incident incident) =>
        new(receiver, incident.Cluster, $"{incident.Code.Slug}/update");
}

/// <summary>
/// A fingerprint that is equal if two replicas would send the same notification: same primaries, same recommendation,
/// same data at risk. It ignores values that grow over time.
/// </summary>
internal static class NotificationFingerprint
{
    public static string Of(Incident incident)
    {
        if (incident.Phase is IncidentPhase.Resolved)
            return "over";
        var verdict = incident.Verdict;
        string[] parts =
        [
            string.Join(',', verdict.Subjects.Select(one => one.Name).Order(StringComparer.Ordinal)),
            string.Join(',', verdict.Primaries.Select(one => one.Name).Order(StringComparer.Ordinal)),
            GetKeptInstance(verdict.Recommendation),
            verdict.Recommendation is { LosesNothing: true }
                ? "-"
                : string.Join(',', verdict.Divergences.Select(one => one.State)),
            .. incident.Repair is { } repair ? (string[])[repair.Summary] : [],
        ];
        // While most of a cluster is unreachable, its visible members keep changing, which is not worth a notification.
        var text = verdict.Code == VerdictCode.Blind ? "" : string.Join('\n', parts);
        return Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)).AsSpan(0, 6));
    }

    static string GetKeptInstance(PrimaryRecommendation? recommendation) =>
        recommendation switch
        {
            PrimaryRecommendation.Keep keep => keep.Instance.Name,
            PrimaryRecommendation.Undecidable { TentativeChoice: { } tentative } => tentative.Name,
            { IsPending: true } => "?",
            _ => "",
        };
}
