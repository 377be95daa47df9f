using System.Globalization;
using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Incidents;

namespace Primacy.Muting;

/// <summary>
/// A time window of planned maintenance. It mutes the expected incidents of a cluster. Multiple primaries and commits
/// that are known to be missing are notified anyway, unless a restore has left them out; use a silence to test them.
/// </summary>
internal sealed record MaintenanceWindow
{
    public required string Id { get; init; }

    public required string Cluster { get; init; }

    public required DateTimeOffset From { get; init; }

    public required DateTimeOffset Until { get; init; }

    public required string By { get; init; }

    public required string Reason { get; init; }

    public MutePhase PhaseAt(DateTimeOffset now) => MutePhases.At(now, From, Until);

    public bool Covers(Incident incident) =>
        incident.Cluster == Cluster
        && incident.Code is not VerdictCode.MultiplePrimaries
        && !UnexpectedPrimary.IsBetweenSites(incident.Verdict)
        && incident.Loss is not { IsCertain: true, IsOfRestore: false };

    /// <summary>Returns the window ended now, or never started if it has not begun.</summary>
    public MaintenanceWindow Ended(DateTimeOffset now) =>
        PhaseAt(now) is MutePhase.Expired ? this : this with { From = From < now ? From : now, Until = now };

    /// <summary>Returns all problems of a new window, one sentence each.</summary>
    public EquatableArray<string> Validate(DateTimeOffset now) =>
        [.. MuteValidation.FindErrors("reason", Reason), .. MuteValidation.FindErrors(From, Until, now)];
}

/// <summary>A day of the week with value equality, as required by <see cref="EquatableArray{T}"/>.</summary>
internal readonly record struct Weekday(DayOfWeek Day);

/// <summary>
/// A maintenance window that the configuration repeats, for example every Sunday from 02:00 UTC for two hours.
/// </summary>
/// <param name="Days">Days on which it starts; empty for every day.</param>
/// <param name="At">Start time in UTC.</param>
/// <param name="For">The duration, at most <see cref="Longest"/>.</param>
internal sealed record RecurringMaintenance(
    string Cluster,
    EquatableArray<Weekday> Days,
    TimeOnly At,
    TimeSpan For,
    string Reason
)
{
    public static TimeSpan Longest { get; } = TimeSpan.FromDays(6);

    /// <summary>Returns the current occurrence, or the most recent one.</summary>
    public MaintenanceWindow? Newest(DateTimeOffset now)
    {
        var today = DateOnly.FromDateTime(now.UtcDateTime);
        // Today's occurrence may be in the future; the one a week ago is not.
        for (var back = 0; back <= 7; back++)
        {
            var day = today.AddDays(-back);
            var from = new DateTimeOffset(day, At, TimeSpan.Zero);
            if (from <= now && (Days.Count == 0 || Days.Contains(new Weekday(day.DayOfWeek))))
                return Window(from);
        }
        return null;
    }

    MaintenanceWindow Window(DateTimeOffset from) =>
        new()
        {
            Id = $"{Cluster}/{from.UtcDateTime.ToString("yyyyMMdd'T'HHmm'Z'", CultureInfo.InvariantCulture)}",
            Cluster = Cluster,
            From = from,
            Until = from + For,
            By = "configuration",
            Reason = Reason,
        };
}
