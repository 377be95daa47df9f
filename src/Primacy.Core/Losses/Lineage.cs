using System.Globalization;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>A timeline with its ancestors. It identifies a branch, which a number does not: numbers repeat.</summary>
internal sealed record Lineage(TimelineId Timeline, EquatableArray<TimelineSwitch> Switches)
{
    public static Lineage Of(TimelineId timeline, IEnumerable<TimelineSwitch> switches) =>
        new(timeline, [.. switches.Select(one => one with { Reason = "" })]);

    /// <summary>Returns null if the history of a member is not read yet, or the role may not read it.</summary>
    public static Lineage? Of(ClusterView view, Member member) =>
        view.HistoryOf(member) is { Timeline: { } timeline, Switches: { } switches } ? Of(timeline, switches)
        : member.State?.Timeline is { Value: 1 } first ? new(first, [])
        : null;

    /// <summary>Reads the form of <see cref="ToString"/>.</summary>
    /// <exception cref="FormatException">The text has another form.</exception>
    public static Lineage Parse(string text)
    {
        var words = text.Split(' ');
        var switches = words[..^1].Select(word => word.Split('@'));
        return new(
            ParseTimeline(words[^1]),
            [.. switches.Select(parts => new TimelineSwitch(ParseTimeline(parts[0]), Lsn.Parse(parts[^1]), ""))]
        );

        static TimelineId ParseTimeline(string number) =>
            uint.TryParse(number, CultureInfo.InvariantCulture, out var value)
                ? new(value)
                : throw new FormatException($"'{number}' is not a timeline");
    }

    /// <summary>Returns the lineage of the timeline that one of its switches has left.</summary>
    public Lineage Before(TimelineSwitch left) => new(left.Parent, [.. Switches.TakeWhile(one => one != left)]);

    /// <summary>Returns the last common position; null if the other lineage is unknown or equal.</summary>
    public Lsn? FindFork(Lineage? other) =>
        other is null ? null : TimelineHistories.FindFork(ToHistory(), other.ToHistory())?.At;

    /// <summary>Returns each ancestor with its end, and then the timeline: "1@0/5000 2@0/6000 3".</summary>
    public override string ToString() => string.Concat(Switches.Select(one => $"{one.Parent}@{one.At} ")) + Timeline;

    TimelineHistory ToHistory() =>
        new()
        {
            Instance = default,
            At = default,
            StartedAt = default,
            Timeline = Timeline,
            Switches = Switches,
        };
}
