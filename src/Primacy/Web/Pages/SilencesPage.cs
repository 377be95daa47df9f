using System.Globalization;
using Primacy.Analysis;
using Primacy.Muting;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The page that lists mutes.</summary>
internal sealed record SilencesPage
{
    /// <summary>The verdicts that cause notifications.</summary>
    public static IReadOnlyList<string> Verdicts { get; } = [.. VerdictCodes.Alerting.Select(code => code.Slug)];

    /// <summary>Limits of the lists, which keep the page small.</summary>
    const int LinesMax = 40;

    const int ClustersMax = 200;

    /// <summary>The mutes, earliest end first.</summary>
    public required IReadOnlyList<MuteRow> AllLines { get; init; }

    public IEnumerable<MuteRow> Lines => AllLines.Take(LinesMax);

    public int OmittedLines => Math.Max(0, AllLines.Count - LinesMax);

    public required IReadOnlyList<string> AllClusters { get; init; }

    /// <summary>The names that the browser suggests for the cluster field.</summary>
    public IEnumerable<string> Clusters => AllClusters.Take(ClustersMax);

    /// <summary>The form's fields; null if the visitor may not act.</summary>
    public ActionForm? Form { get; init; }

    public bool MaySignIn { get; init; }

    public string Cluster { get; init; } = "";

    public string Verdict { get; init; } = "";

    public string Comment { get; init; } = "";

    public int Hours { get; init; } = ActionForm.HoursDefault;

    /// <summary>The entered maintenance window, shown again if the request was rejected.</summary>
    public required MaintenanceForm Maintenance { get; init; }

    /// <summary>The names of the notification receivers.</summary>
    public IReadOnlyList<string> Receivers { get; init; } = [];

    /// <summary>The responses to a test of the receivers; empty if none was made.</summary>
    public IReadOnlyList<ReceiverTestReport> TestResults { get; init; } = [];

    public IReadOnlyList<string> Errors { get; init; } = [];
}

/// <summary>Fields that every form has.</summary>
/// <param name="Actor">The signed-in user.</param>
/// <param name="AntiforgeryToken">The token that proves that the form came from this service.</param>
internal sealed record ActionForm(string Actor, string AntiforgeryToken)
{
    /// <summary>Durations to choose from. The API accepts any time.</summary>
    public static IReadOnlyList<int> Hours { get; } = [1, 2, 4, 8, 24, 72];

    public const int HoursDefault = 4;
}

/// <summary>A maintenance window as entered in the form.</summary>
/// <param name="From">The start in UTC; empty for now.</param>
internal sealed record MaintenanceForm(
    string Cluster,
    string From = "",
    int Hours = ActionForm.HoursDefault,
    string Reason = ""
)
{
    /// <summary>The formats in which browsers submit a datetime-local field.</summary>
    static readonly string[] s_times = ["yyyy-MM-dd'T'HH:mm", "yyyy-MM-dd'T'HH:mm:ss"];

    /// <summary>Returns the start; null if the entered text is invalid.</summary>
    public DateTimeOffset? Begins(DateTimeOffset now) =>
        From.Length == 0 ? now
        : DateTimeOffset.TryParseExact(
            From,
            s_times,
            CultureInfo.InvariantCulture,
            DateTimeStyles.AssumeUniversal,
            out var from
        )
            ? from
        : null;
}

/// <summary>A mute in the table of the silences page.</summary>
/// <param name="Kind">silence, acknowledgement or maintenance.</param>
/// <param name="Id">The id of the silence or window, or the incident's key.</param>
/// <param name="Target">The muted incidents.</param>
/// <param name="By">The user who created it.</param>
internal sealed record MuteRow(
    string Kind,
    string Id,
    string Target,
    DateTimeOffset From,
    DateTimeOffset Until,
    string By,
    string Reason
)
{
    /// <summary>True if it can be ended here; recurring windows can only be changed in the configuration.</summary>
    public bool MayEnd { get; init; } = true;

    public string Times => $"{Utc(From)} to {Utc(Until)}";

    /// <summary>"silence by anna until 2026-03-01 04:00 UTC: the switch is replaced"; null without a mute.</summary>
    public static string? Describe(Mute? mute) =>
        mute is null
            ? null
            : PageText.Sentence($"{mute.Kind.Word} by {mute.By} until {Utc(mute.Until)}: {mute.Reason}");

    /// <summary>Returns all current and future mutes, earliest end first.</summary>
    public static IReadOnlyList<MuteRow> Of(Mutes mutes, DateTimeOffset now)
    {
        var recurring = mutes.Recurring.Select(one => one.Newest(now)).OfType<MaintenanceWindow>();
        MuteRow[] all =
        [
            .. mutes.Silences.Select(Of),
            .. mutes.Acknowledgements.Select(Of),
            .. mutes.Windows.Select(Of),
            .. recurring.Select(one => Of(one) with { MayEnd = false }),
        ];
        return [.. all.Where(row => row.Until > now).OrderBy(row => row.Until)];
    }

    static MuteRow Of(Silence one) =>
        new(
            MuteKind.Silence.Word,
            one.Id,
            string.Join(' ', one.Matchers),
            one.StartsAt,
            one.EndsAt,
            one.CreatedBy,
            one.Comment
        );

    static MuteRow Of(Acknowledgement one) =>
        new(MuteKind.Acknowledgement.Word, one.Incident.Key, one.Incident.Key, one.At, one.Until, one.By, one.Reason);

    static MuteRow Of(MaintenanceWindow one) =>
        new(MuteKind.Maintenance.Word, one.Id, $"cluster=\"{one.Cluster}\"", one.From, one.Until, one.By, one.Reason);

    static string Utc(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd HH:mm 'UTC'", CultureInfo.InvariantCulture);
}
