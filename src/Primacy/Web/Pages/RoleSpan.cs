using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Web.Pages;

/// <summary>The role of an instance during a period.</summary>
internal readonly record struct RoleSpan(
    ObservedRole Role,
    TimelineId? Timeline,
    DateTimeOffset From,
    DateTimeOffset To
)
{
    /// <summary>"primary on timeline 2".</summary>
    public string Text => ObservedRoleText.Of(Role, Timeline);
}

/// <summary>
/// Turns observations into periods. An observation holds until the next one; a longer gap is shown as not monitored.
/// </summary>
internal static class RoleSpans
{
    /// <param name="observations">The observations, oldest first.</param>
    /// <param name="until">The end of the last period.</param>
    /// <param name="gapMax">The longest time for which an observation holds.</param>
    public static IReadOnlyList<(InstanceId Instance, List<RoleSpan> Spans)> Of(
        IReadOnlyList<ClusterRoles> observations,
        DateTimeOffset until,
        TimeSpan gapMax
    )
    {
        var rows = new Dictionary<InstanceId, List<RoleSpan>>();
        for (var i = 0; i < observations.Count; i++)
        {
            var (from, to) = (observations[i].At, i + 1 < observations.Count ? observations[i + 1].At : until);
            if (to <= from)
                continue;
            var seenUntil = to - from > gapMax ? from + gapMax : to;
            foreach (var member in observations[i].Members)
            {
                if (!rows.TryGetValue(member.Instance, out var row))
                    rows.Add(member.Instance, row = []);
                Add(row, new RoleSpan(member.Role, member.Timeline, from, seenUntil));
                if (seenUntil < to)
                    Add(row, new RoleSpan(ObservedRole.NotObserved, null, seenUntil, to));
            }
        }
        // Current members come first, in their order, then former members.
        var current =
            observations.Count == 0 ? [] : observations[^1].Members.Select(member => member.Instance).ToArray();
        return [.. current.Concat(rows.Keys.Except(current)).Where(rows.ContainsKey).Select(id => (id, rows[id]))];
    }

    /// <summary>Returns the periods in which more than one instance was a primary.</summary>
    public static IReadOnlyList<RoleSpan> FindOverlaps(IEnumerable<IReadOnlyList<RoleSpan>> rows)
    {
        var changes = rows.SelectMany(row => row.Where(span => span.Role is ObservedRole.Primary))
            .SelectMany(span => (IEnumerable<(DateTimeOffset At, int Step)>)[(span.From, 1), (span.To, -1)])
            .OrderBy(change => change.At)
            .ThenBy(change => change.Step);
        var overlaps = new List<RoleSpan>();
        var (count, since) = (0, default(DateTimeOffset));
        foreach (var (at, step) in changes)
        {
            count += step;
            if (count == 2 && step == 1)
                since = at;
            else if (count == 1 && step == -1 && at > since)
                overlaps.Add(new RoleSpan(ObservedRole.Primary, null, since, at));
        }
        return overlaps;
    }

    static void Add(List<RoleSpan> row, RoleSpan span)
    {
        if (row is [.., var last] && (last.Role, last.Timeline, last.To) == (span.Role, span.Timeline, span.From))
            row[^1] = last with { To = span.To };
        else
            row.Add(span);
    }
}

/// <summary>Text and CSS classes for the observed role of an instance.</summary>
internal static class ObservedRoleText
{
    public static string Of(ObservedRole seen, TimelineId? timeline) =>
        timeline is { } known && seen is ObservedRole.Primary or ObservedRole.Standby or ObservedRole.NotStreaming
            ? $"{Of(seen)} on timeline {known}"
            : Of(seen);

    public static string Of(ObservedRole seen) =>
        seen switch
        {
            ObservedRole.Primary => "primary",
            ObservedRole.Standby => "standby",
            ObservedRole.NotStreaming => "standby, not streaming",
            ObservedRole.Foreign => "server of another cluster",
            ObservedRole.Down => "down",
            ObservedRole.Unreachable => "no response",
            ObservedRole.UnreachablePrimary => "no response, was primary",
            _ => "not monitored",
        };

    /// <summary>Returns the role in one or two words, for narrow places.</summary>
    public static string Short(ObservedRole seen) =>
        seen switch
        {
            ObservedRole.NotStreaming => "standby",
            ObservedRole.Foreign => "foreign",
            ObservedRole.Unreachable or ObservedRole.UnreachablePrimary => "no response",
            ObservedRole.NotObserved => "",
            _ => Of(seen),
        };

    public static string ToneOf(ObservedRole seen) =>
        seen switch
        {
            ObservedRole.Primary => "as-primary",
            ObservedRole.Standby => "as-standby",
            ObservedRole.NotStreaming => "as-idle",
            ObservedRole.Foreign => "as-foreign",
            ObservedRole.Down => "as-down",
            ObservedRole.Unreachable => "as-unseen",
            ObservedRole.UnreachablePrimary => "as-unseen-primary",
            _ => "as-nothing",
        };
}
