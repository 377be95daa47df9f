using System.Globalization;
using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Web.Pages;

/// <summary>
/// The roles of all instances over the last hours. Horizontal positions are in per cent, so that the diagram fits a
/// phone as well as a wall display.
/// </summary>
internal sealed record RoleTimeline
{
    public const int HoursDefault = 6;

    public const int FirstY = 22;
    public const int RowPitch = 46;
    public const int BarHeight = 18;

    const int RowsMax = 20;
    const int BarsMax = 120;

    /// <summary>With more bars than this, titles are left out: changes that frequent are listed as text.</summary>
    const int TitledBarsMax = 80;

    const int SwitchesMax = 48;
    const int ChangesMax = 30;

    /// <summary>The shortest period that is shown.</summary>
    static readonly TimeSpan WindowMin = TimeSpan.FromSeconds(20);

    /// <summary>A gap at the start that is at least this long is left out.</summary>
    static readonly TimeSpan ShownGapMin = TimeSpan.FromMinutes(2);

    /// <summary>The minimum width of a bar with a label, in per cent.</summary>
    const double WordsMin = 14;

    /// <summary>The periods to choose from.</summary>
    public static IReadOnlyList<int> HoursChoices { get; } = [1, 3, 6, 12, 24];

    public required string Cluster { get; init; }

    public required int Hours { get; init; }

    /// <summary>The shown period: the requested one, or less if the stored history is shorter.</summary>
    public required TimeSpan Window { get; init; }

    public required IReadOnlyList<RoleTimelineRow> Rows { get; init; }

    /// <summary>Periods with two primaries at once.</summary>
    public required IReadOnlyList<RoleBar> Overlaps { get; init; }

    public required IReadOnlyList<TimeTick> Ticks { get; init; }

    /// <summary>The changes as text, newest first.</summary>
    public required IReadOnlyList<RoleChange> Changes { get; init; }

    /// <summary>A remark about missing parts; null if there are none.</summary>
    public string? Note { get; init; }

    /// <summary>The text shown instead of an empty diagram; null if there is something to draw.</summary>
    public string? EmptyText { get; init; }

    public int Height => FirstY + RowPitch * (Rows.Count + (Overlaps.Count > 0 ? 1 : 0));

    public string Description =>
        PageText.Cut(
            $"Roles of each instance of {Cluster} in the last {WindowText}. "
                + (Overlaps.Count > 0 ? "There were two primaries at once. " : "")
                + string.Join(' ', Rows.Select(row => $"{row.Name}: {row.CurrentRole} now.")),
            PageText.DescriptionMax
        );

    public string WindowText =>
        Window.TotalHours switch
        {
            1 => "hour",
            < 2 / 60.0 => $"{Math.Ceiling(Window.TotalSeconds)} seconds",
            < 2 => $"{Math.Ceiling(Window.TotalMinutes)} minutes",
            var hours when hours % 1 == 0 => $"{hours} hours",
            var hours => $"{hours:F1} hours",
        };

    public static RoleTimeline Of(
        string cluster,
        RecordedRoles past,
        int hours,
        (DateTimeOffset Now, TimeSpan GapMax) time
    )
    {
        var from = StartOf(past.Observations, time.Now.AddHours(-hours), time.Now);
        var all = RoleSpans.Of(past.Observations, time.Now, time.GapMax);
        var scale = new TimeScale(from, time.Now);
        var shown = all.Take(RowsMax).ToArray();
        // Frequent changes would fill the page: find the finest resolution that stays within the limit.
        var grain = 0.1;
        while (grain < 20 && shown.Sum(row => scale.Bars(row.Spans, grain).Count) > BarsMax)
            grain *= 2;
        var isTitled = shown.Sum(row => scale.Bars(row.Spans, grain).Count) <= TitledBarsMax;
        var overlaps = RoleSpans.FindOverlaps(all.Select(row => row.Spans));
        var y = overlaps.Count > 0 ? FirstY + RowPitch : FirstY;
        return new RoleTimeline
        {
            Cluster = cluster,
            Hours = hours,
            Window = time.Now - from,
            Rows = [.. shown.Select((row, i) => RowOf(row.Instance, row.Spans, y + i * RowPitch))],
            Overlaps = scale.Bars(overlaps, grain),
            Ticks = scale.Ticks(),
            Changes = [.. ChangesOf(cluster, all).Take(ChangesMax)],
            Note = LeftOut(all.Count - shown.Length, past, from > time.Now.AddHours(-hours)),
            EmptyText = all.Count == 0 ? $"No observation of this cluster is stored for the last {hours} h." : null,
        };

        RoleTimelineRow RowOf(InstanceId instance, List<RoleSpan> spans, int top)
        {
            RoleBar[] bars = [.. scale.Bars(spans, grain).Select(bar => isTitled ? bar : bar with { Title = null })];
            var switches = scale.Switches(spans, SwitchesMax / shown.Length);
            return new(PageText.Name(instance.Name), spans[^1].Text, top, bars, switches);
        }
    }

    public static bool HasRoom(RoleBar bar) => bar.Width >= WordsMin;

    /// <summary>
    /// Returns the start of the diagram. A service that started recently would otherwise show slivers at the right.
    /// </summary>
    static DateTimeOffset StartOf(
        IReadOnlyList<ClusterRoles> observations,
        DateTimeOffset requested,
        DateTimeOffset now
    )
    {
        var first = observations.Count == 0 ? requested : observations[0].At;
        var latest = now - WindowMin;
        return first - requested < ShownGapMin ? requested
            : first < latest ? first
            : latest;
    }

    static string? LeftOut(int instances, RecordedRoles past, bool isShort) =>
        (instances, past.IsTruncated, isShort) switch
        {
            (> 0, _, _) => $"{instances} more instances are not shown.",
            (_, true, _) => "Too many changes: the start of the period is not shown. Select fewer hours.",
            (_, _, true) => "No earlier history is stored.",
            _ => null,
        };

    static IEnumerable<RoleChange> ChangesOf(
        string cluster,
        IEnumerable<(InstanceId Instance, List<RoleSpan> Spans)> all
    ) =>
        from row in all
        from change in row.Spans.Zip(row.Spans.Skip(1))
        orderby change.Second.From descending
        select new RoleChange(
            HumanReadable.Utc(change.Second.From),
            $"{PageText.Name(row.Instance.Name)} from {change.First.Text} to {change.Second.Text}",
            Links.ToHistory(cluster, change.Second.From, null)
        );
}

/// <summary>The row of one instance.</summary>
/// <param name="Y">The vertical position of the name; the bars are below it.</param>
/// <param name="Bars">The roles over time.</param>
/// <param name="TimelineChanges">The points at which its PostgreSQL timeline changed.</param>
internal sealed record RoleTimelineRow(
    string Name,
    string CurrentRole,
    int Y,
    IReadOnlyList<RoleBar> Bars,
    IReadOnlyList<TimeTick> TimelineChanges
)
{
    /// <summary>Returns the inset of a bar's label, which leaves room for the number of a new timeline.</summary>
    public int InsetOf(RoleBar bar) => TimelineChanges.Any(change => Math.Abs(change.At - bar.Start) < 1) ? 26 : 6;
}

/// <summary>A bar in an instance's row, in per cent of the width.</summary>
/// <param name="Tone">The CSS class, which sets the colour.</param>
/// <param name="Label">The label inside the bar, if there is room.</param>
/// <param name="Title">The role with its start and end; null if there are too many bars for titles.</param>
internal sealed record RoleBar(double Start, double Width, string Tone, string Label, string? Title)
{
    public string X => Percent(Start);

    public string W => Percent(Width);

    public static string Percent(double value) => $"{value:0.##}%";
}

/// <summary>A change of an instance's role.</summary>
/// <param name="HistoryUrl">The page that shows the cluster at that time.</param>
internal sealed record RoleChange(string Utc, string Text, string HistoryUrl);

/// <summary>Converts times into per cent of the diagram's width.</summary>
internal sealed class TimeScale(DateTimeOffset from, DateTimeOffset to)
{
    const int TicksMax = 7;

    /// <summary>Labels with seconds are wider, and have to fit on a phone.</summary>
    const int TicksWithSecondsMax = 4;

    /// <summary>The per cent at each end in which a label would be cut off.</summary>
    const int Margin = 8;

    static readonly int[] s_tickSeconds = [5, 10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 14_400];

    /// <summary>
    /// Merges bars that are too narrow to be distinguished. The merged bar shows the most severe role.
    /// </summary>
    public IReadOnlyList<RoleBar> Bars(IReadOnlyList<RoleSpan> spans, double grain)
    {
        var bars = new List<RoleBar>();
        for (var i = 0; i < spans.Count; )
        {
            var (gravest, first) = (spans[i], spans[i]);
            var (start, end) = (At(first.From), At(first.To));
            var count = 1;
            for (; i + count < spans.Count && end - start < grain; count++)
            {
                var next = spans[i + count];
                end = At(next.To);
                if (GravityOf(next.Role) > GravityOf(gravest.Role))
                    gravest = next;
            }
            var last = spans[i + count - 1];
            i += count;
            if (end <= 0)
                continue;
            var words = count == 1 ? gravest.Text : $"{count} changes, including {gravest.Text}";
            bars.Add(
                new RoleBar(
                    start,
                    Math.Max(end - start, grain),
                    ObservedRoleText.ToneOf(gravest.Role),
                    ObservedRoleText.Short(gravest.Role),
                    $"{words}, {HumanReadable.Utc(first.From)} to {HumanReadable.Utc(last.To)}"
                )
            );
        }
        return bars;
    }

    /// <summary>Returns the newest changes of the PostgreSQL timeline.</summary>
    public IReadOnlyList<TimeTick> Switches(IReadOnlyList<RoleSpan> spans, int most)
    {
        var switches = new List<TimeTick>();
        TimelineId? known = null;
        foreach (var span in spans)
        {
            if (span.Timeline is not { } timeline || timeline == known)
                continue;
            if (known is not null)
                switches.Add(new TimeTick(At(span.From), $"{timeline}"));
            known = timeline;
        }
        return switches.Count <= most ? switches : switches[^most..];
    }

    /// <summary>Returns labels at full hours, or at even fractions of an hour.</summary>
    public IReadOnlyList<TimeTick> Ticks()
    {
        var step = TimeSpan.FromSeconds(
            s_tickSeconds.FirstOrDefault(
                seconds => (to - from).TotalSeconds / seconds <= (seconds < 60 ? TicksWithSecondsMax : TicksMax),
                s_tickSeconds[^1]
            )
        );
        var form = step < TimeSpan.FromMinutes(1) ? "HH:mm:ss" : "HH:mm";
        var first = new DateTimeOffset((from.UtcTicks / step.Ticks + 1) * step.Ticks, TimeSpan.Zero);
        var ticks = new List<TimeTick>();
        for (var at = first; at <= to; at += step)
            ticks.Add(new TimeTick(At(at), at.ToString(form, CultureInfo.InvariantCulture)));
        return ticks.FindAll(tick => tick.At is > Margin and < 100 - Margin);
    }

    double At(DateTimeOffset time) => Math.Clamp(100 * ((time - from) / (to - from)), 0, 100);

    static int GravityOf(ObservedRole seen) =>
        seen switch
        {
            ObservedRole.Primary => 6,
            ObservedRole.UnreachablePrimary => 5,
            ObservedRole.Foreign => 4,
            ObservedRole.Unreachable => 3,
            ObservedRole.Down => 2,
            ObservedRole.NotStreaming => 1,
            _ => 0,
        };
}

/// <summary>A labelled position on the time axis.</summary>
internal sealed record TimeTick(double At, string Text)
{
    public string X => RoleBar.Percent(At);
}
