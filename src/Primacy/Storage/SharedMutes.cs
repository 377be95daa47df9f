using System.Text.Json;
using System.Text.Json.Serialization;
using Primacy.Kubernetes.Leadership;
using Primacy.Muting;
using Primacy.Notifications.Muting;

namespace Primacy.Storage;

/// <summary>
/// Shares silences, acknowledgements and maintenance windows between replicas. Each replica also stores them in its
/// journal, and shares later what was changed while the API server was unreachable.
/// </summary>
internal sealed partial class SharedMutes(MuteService muteService, TimeProvider time, ILogger<SharedMutes> logger)
    : ISharedState
{
    /// <summary>
    /// Kubernetes limits all annotations of an object to 256 KiB, of which the notification log uses up to 160,000
    /// characters.
    /// </summary>
    const int CharactersMax = 80_000;

    /// <summary>
    /// The time for which the end of an acknowledgement is shared. Acknowledgements are long and their incidents end.
    /// Ended silences and windows are shared as long as they are stored, so that a replica that was offline does not
    /// restore them.
    /// </summary>
    static readonly TimeSpan EndedAcknowledgementRetention = TimeSpan.FromDays(1);

    string? _read;
    Mutes _shared = Mutes.None;
    bool _isTruncated;

    public void Read(string? text)
    {
        if (text == _read)
            return;
        (_read, _shared) = (text, StoredMutes.Read(text));
        muteService.Merge(_shared);
    }

    public string? Wanted()
    {
        var own = Kept(muteService.Mutes, time.GetUtcNow());
        if (own.NewerThan(_shared) == Mutes.None)
            return _read;
        // Entries that do not fit are no reason to write: two replicas with different parts would overwrite each other
        // for ever.
        var (part, text) = FitToLimit(own);
        return part.NewerThan(_shared) == Mutes.None ? _read : text;
    }

    static Mutes Kept(Mutes all, DateTimeOffset now) =>
        MuteLimits.Retained(all, now) with
        {
            Acknowledgements = [.. all.Acknowledgements.Where(one => now - one.Until < EndedAcknowledgementRetention)],
        };

    /// <summary>Returns the entries that fit into the annotation, those that end last first.</summary>
    (Mutes Part, string Text) FitToLimit(Mutes all)
    {
        var (part, text) = (all, StoredMutes.Write(all));
        var isTruncated = text.Length > CharactersMax;
        if (isTruncated && !_isTruncated)
            LogTruncated(CharactersMax);
        _isTruncated = isTruncated;
        for (var count = LongestCount(all); text.Length > CharactersMax; text = StoredMutes.Write(part))
        {
            count = count * 3 / 4;
            part = new Mutes
            {
                Silences = [.. all.Silences.OrderByDescending(one => one.EndsAt).Take(count)],
                Acknowledgements = [.. all.Acknowledgements.OrderByDescending(one => one.Until).Take(count)],
                Windows = [.. all.Windows.OrderByDescending(one => one.Until).Take(count)],
            };
        }
        return (part, text);
    }

    static int LongestCount(Mutes all) =>
        Math.Max(Math.Max(all.Silences.Count, all.Acknowledgements.Count), all.Windows.Count);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Silences, acknowledgements and maintenance windows exceed the {Characters} characters that replicas can share: those that end first "
            + "only apply to the replica where they were created"
    )]
    partial void LogTruncated(int characters);
}

/// <summary>
/// An acknowledgement in the format that replicas share. It includes what is needed to detect that the incident got
/// worse, but not the evidence, which each replica has itself.
/// </summary>
internal sealed record StoredAcknowledgement(
    StoredIncident Incident,
    string By,
    [property: JsonPropertyName("why")] string Reason,
    string At,
    string Until
);

/// <summary>Silences, acknowledgements and maintenance windows in the format that replicas share.</summary>
internal sealed record StoredMutes(
    IReadOnlyList<StoredSilence> Silences,
    IReadOnlyList<StoredAcknowledgement> Acknowledgements,
    IReadOnlyList<StoredMaintenanceWindow> Windows
)
{
    public static string Write(Mutes mutes) =>
        JsonSerializer.Serialize(mutes.ToStored(), StorageJson.Default.StoredMutes);

    /// <summary>
    /// Treats unreadable text as if nothing was muted, because a superfluous notification is better than a missing one.
    /// </summary>
    public static Mutes Read(string? text)
    {
        try
        {
            return string.IsNullOrEmpty(text)
                ? Mutes.None
                : JsonSerializer.Deserialize(text, StorageJson.Default.StoredMutes)?.ToMutes() ?? Mutes.None;
        }
        // The serializer has no option to reject null items in lists.
        catch (Exception e) when (e is JsonException or FormatException or NullReferenceException)
        {
            return Mutes.None;
        }
    }

    Mutes ToMutes() =>
        new()
        {
            Silences = [.. Silences.Select(StoredMapper.ToSilence).DistinctBy(one => one.Id)],
            Acknowledgements =
            [
                .. Acknowledgements.Select(StoredMapper.ToAcknowledgement).DistinctBy(one => one.Incident.Key),
            ],
            Windows = [.. Windows.Select(StoredMapper.ToWindow).DistinctBy(one => one.Id)],
        };
}

internal sealed record StoredSilence(
    string Id,
    IReadOnlyList<StoredMatcher> Matchers,
    string StartsAt,
    string EndsAt,
    string CreatedBy,
    string Comment,
    string CreatedAt
);

internal sealed record StoredMaintenanceWindow(
    string Id,
    string Cluster,
    string From,
    string Until,
    string By,
    string Reason
);
