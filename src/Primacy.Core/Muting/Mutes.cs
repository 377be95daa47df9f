using Primacy.Incidents;

namespace Primacy.Muting;

/// <summary>
/// All silences, acknowledgements and maintenance windows, including expired ones within the retention time.
/// </summary>
internal sealed record Mutes
{
    public static Mutes None { get; } = new();

    public EquatableArray<Silence> Silences { get; init; }

    public EquatableArray<Acknowledgement> Acknowledgements { get; init; }

    public EquatableArray<MaintenanceWindow> Windows { get; init; }

    public EquatableArray<RecurringMaintenance> Recurring { get; init; }

    /// <summary>Returns the mute of an incident that ends last, or null if it is not muted.</summary>
    /// <param name="labels">All labels of the incident.</param>
    public Mute? ActiveFor(Incident incident, EquatableArray<Label> labels, DateTimeOffset now) =>
        FindStarted(incident, labels, now).Where(mute => mute.Until > now).MaxBy(mute => mute.Until);

    /// <summary>Returns the time at which the last mute of an incident ended; null if there was none.</summary>
    public DateTimeOffset? LastEndFor(Incident incident, EquatableArray<Label> labels, DateTimeOffset now) =>
        FindStarted(incident, labels, now).Where(mute => mute.Until <= now).MaxBy(mute => mute.Until)?.Until;

    /// <summary>
    /// Returns the entries that are missing or older in another replica's set. Mutes are only ever shortened, and a
    /// later acknowledgement replaces an earlier one, so all replicas reach the same state in whatever order they
    /// exchange changes. Recurring windows come from the configuration and are not exchanged.
    /// </summary>
    public Mutes NewerThan(Mutes others) =>
        new()
        {
            Silences = NewerThan(Silences, others.Silences, one => one.Id, (one, known) => one.EndsAt < known.EndsAt),
            Acknowledgements = NewerThan(
                Acknowledgements,
                others.Acknowledgements,
                one => one.Incident.Key,
                (one, known) => one.At > known.At || (one.At == known.At && one.Until < known.Until)
            ),
            Windows = NewerThan(Windows, others.Windows, one => one.Id, (one, known) => one.Until < known.Until),
        };

    public Mutes MergedWith(Mutes changes) =>
        this with
        {
            Silences = MergedWith(Silences, changes.Silences, one => one.Id),
            Acknowledgements = MergedWith(Acknowledgements, changes.Acknowledgements, one => one.Incident.Key),
            Windows = MergedWith(Windows, changes.Windows, one => one.Id),
        };

    static EquatableArray<T> NewerThan<T>(
        EquatableArray<T> all,
        EquatableArray<T> others,
        Func<T, string> keyOf,
        Func<T, T, bool> isNewer
    )
        where T : class, IEquatable<T>
    {
        var known = others.ToDictionary(keyOf);
        return [.. all.Where(one => !known.TryGetValue(keyOf(one), out var other) || isNewer(one, other))];
    }

    static EquatableArray<T> MergedWith<T>(EquatableArray<T> all, EquatableArray<T> changes, Func<T, string> keyOf)
        where T : class, IEquatable<T>
    {
        var keys = changes.Select(keyOf).ToHashSet();
        return [.. all.Where(one => !keys.Contains(keyOf(one))), .. changes];
    }

    IEnumerable<Mute> FindStarted(Incident incident, EquatableArray<Label> labels, DateTimeOffset now)
    {
        foreach (var silence in Silences)
        {
            if (silence.StartsAt <= now && silence.Covers(labels))
                yield return new(MuteKind.Silence, silence.Id, silence.CreatedBy, silence.Comment, silence.EndsAt);
        }
        foreach (var known in Acknowledgements)
        {
            if (known.At <= now && known.Covers(incident))
                yield return new(MuteKind.Acknowledgement, incident.Key, known.By, known.Reason, known.Until);
        }
        foreach (var window in Windows.Concat(Recurring.Select(one => one.Newest(now)).OfType<MaintenanceWindow>()))
        {
            if (window.From <= now && window.Covers(incident))
                yield return new(MuteKind.Maintenance, window.Id, window.By, window.Reason, window.Until);
        }
    }
}

/// <summary>The reason why notifications of an incident are muted.</summary>
/// <param name="Id">ID of the silence or window, or key of the acknowledged incident.</param>
internal sealed record Mute(MuteKind Kind, string Id, string By, string Reason, DateTimeOffset Until);

/// <summary>The reasons for muting an incident.</summary>
internal enum MuteKind
{
    Silence,
    Acknowledgement,
    Maintenance,

    /// <summary>Another replica sends the notification.</summary>
    OtherReplica,

    /// <summary>The end of the critical alert has just told what this warning says.</summary>
    Merge,

    /// <summary>The condition has ended during another mute, and the incident is about to be resolved.</summary>
    Ending,
}

/// <summary>The states of a silence, an acknowledgement or a window, named as in Alertmanager.</summary>
internal enum MutePhase
{
    Pending,

    Active,

    /// <summary>It has ended or was ended early.</summary>
    Expired,
}

/// <summary>
/// Computes phases. The start is inclusive and the end exclusive, so that adjacent windows do not overlap.
/// </summary>
internal static class MutePhases
{
    public static MutePhase At(DateTimeOffset now, DateTimeOffset from, DateTimeOffset until) =>
        now >= until ? MutePhase.Expired
        : now >= from ? MutePhase.Active
        : MutePhase.Pending;
}

/// <summary>Validates times and comments of mutes.</summary>
internal static class MuteValidation
{
    const int LengthMax = 1000;

    public static IEnumerable<string> FindErrors(string name, string reason)
    {
        if (string.IsNullOrWhiteSpace(reason))
            yield return $"'{name}' is empty: give a reason for the on-call engineer.";
        else if (reason.Length > LengthMax)
            yield return $"'{name}' must have at most {LengthMax} characters, got {reason.Length}.";
    }

    public static IEnumerable<string> FindErrors(DateTimeOffset from, DateTimeOffset until, DateTimeOffset now)
    {
        if (until <= from)
            yield return "The end must be after the start.";
        else if (until <= now)
            yield return "The end is in the past.";
    }
}
