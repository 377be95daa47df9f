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
        var old = all.Values.Where(one => now - one.At > (IsOpen(one) ? OpenRetention : ResolvedRetention));
        var kept = all.RemoveRange(old.Select(one => one.Subject));
        var excess = kept.Values.OrderBy(IsOpen).ThenBy(one => one.At).Take(Math.Max(0, kept.Count - CountMax));
        return kept.RemoveRange(excess.Select(one => one.Subject));

        static bool IsOpen(NotificationLogEntry entry) => entry.Kind is NotificationKind.Firing;
    }
}

/// <summary>
/// The latest notification that a receiver got, or is about to get, about one verdict of one cluster.
/// </summary>
/// <param name="Key">The incident key that the receiver knows.</param>
/// <param name="Fingerprint">The fingerprint of the notification; null for an update claim that is finished.</param>
/// <param name="At">The time, by that replica's clock.</param>
internal sealed record NotificationLogEntry(
    string Receiver,
    string Cluster,
    string Verdict,
    string Key,
    string? Fingerprint,
    NotificationKind Kind,
    string By,
    DateTimeOffset At
)
{
    public NotificationState State { get; init; }

    /// <summary>The end of the mute; null unless the notification is muted.</summary>
    public DateTimeOffset? MutedUntil { get; private init; }

    public NotificationSubject Subject => new(Receiver, Cluster, Verdict);

    public NotificationLogEntry AsDelivered() => this with { State = NotificationState.Delivered, MutedUntil = null };

    public NotificationLogEntry AsMuted(DateTimeOffset until) =>
        this with
        {
            State = NotificationState.Muted,
            MutedUntil = until,
        };

    /// <summary>
    /// Returns true if this entry is an intent to send what the other entry says was already delivered.
    /// </summary>
    public bool IsSupersededBy(NotificationLogEntry? other) =>
        State is not NotificationState.Delivered
        && other?.State is NotificationState.Delivered
        && other.Fingerprint == Fingerprint;

    /// <summary>Returns true if the other entry records the same notification as delivered, by any replica.</summary>
    public bool IsSameDelivery(NotificationLogEntry? other) =>
        other?.State is NotificationState.Delivered && other.Key == Key && other.Fingerprint == Fingerprint;
}

internal enum NotificationState
{
    /// <summary>A replica is about to send it.</summary>
    Sending,
    Muted,
    Delivered,
}

internal enum NotificationKind
{
    Firing,
    Resolved,

    /// <summary>The right to send a change or the resolution. See <see cref="NotificationSubject.OfUpdate"/>.</summary>
    UpdateClaim,
}

/// <summary>
/// An entry in the annotation. Replicas of different releases read each other's entries, so this format must stay.
/// </summary>
internal sealed record StoredNotification(
    string? Receiver,
    string? Cluster,
    string? Verdict,
    string? Key,
    string? News,
    bool IsOver,
    string? By,
    DateTimeOffset At,
    bool IsTold,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)] DateTimeOffset? MutedUntil
)
{
    public static StoredNotification Of(NotificationLogEntry entry) =>
        new(
            entry.Receiver,
            entry.Cluster,
            entry.Verdict,
            entry.Key,
            entry.Fingerprint ?? "",
            entry.Kind is not NotificationKind.Firing,
            entry.By,
            entry.At,
            entry.State is NotificationState.Delivered,
            entry.MutedUntil
        );

    /// <summary>Returns null if a property is missing: the annotation may have been edited by hand.</summary>
    public NotificationLogEntry? ToEntry()
    {
        if (Receiver is null || Cluster is null || Verdict is null || Key is null || News is null || By is null)
            return null;
        var kind = IsOver ? NotificationKind.Resolved : NotificationKind.Firing;
        if (Verdict.EndsWith(NotificationSubject.UpdateSuffix, StringComparison.Ordinal))
            kind = NotificationKind.UpdateClaim;
        var entry = new NotificationLogEntry(Receiver, Cluster, Verdict, Key, News == "" ? null : News, kind, By, At);
        if (IsTold)
            return entry.AsDelivered();
        return MutedUntil is { } until ? entry.AsMuted(until) : entry;
    }
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(IReadOnlyList<StoredNotification>))]
internal sealed partial class NotificationLogJson : JsonSerializerContext
{
    public static string Write(NotificationLog log) =>
        JsonSerializer.Serialize(
            [.. log.Entries.Values.OrderBy(entry => entry.At).Select(Leadership.StoredNotification.Of)],
            Default.IReadOnlyListStoredNotification
        );

    /// <summary>Invalid text is treated as an empty log: a duplicate page is better than none.</summary>
    public static NotificationLog Read(string? text)
    {
        if (string.IsNullOrEmpty(text))
            return NotificationLog.Empty;
        try
        {
            var entries = JsonSerializer.Deserialize(text, Default.IReadOnlyListStoredNotification) ?? [];
            var complete = entries.Select(entry => entry?.ToEntry()).OfType<NotificationLogEntry>();
            return new NotificationLog(
                complete.DistinctBy(entry => entry.Subject).ToImmutableDictionary(entry => entry.Subject)
            );
        }
        catch (JsonException)
        {
            return NotificationLog.Empty;
        }
    }
}

/// <summary>Identifies an incident across replicas, which each assign their own incident key.</summary>
internal readonly record struct NotificationSubject(string Receiver, string Cluster, string Verdict)
{
    public const string UpdateSuffix = "/update";

    public static NotificationSubject Of(string receiver, Incident incident) =>
        new(receiver, incident.Cluster, incident.Topic);

    /// <summary>
    /// Returns the subject under which changes and the resolution are claimed. The incident's own entry must keep
    /// saying what the receiver knows.
    /// </summary>
    public static NotificationSubject OfUpdate(string receiver, Incident incident) =>
        new(receiver, incident.Cluster, incident.Topic + UpdateSuffix);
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
            .. incident.Loss is { } loss ? (string[])[$"{loss.News}"] : [],
            .. incident.Loss is { Export: null, Copies.Recording: not null } ? (string[])["recorded"] : [],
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
