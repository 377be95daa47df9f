using Primacy.Analysis;

namespace Primacy.Timelines;

/// <summary>Shortens the entries of a fault that comes and goes, such as the timeouts of an HA manager.</summary>
internal static class RepeatedEntries
{
    /// <summary>Fewer entries are easier to read than a note about them.</summary>
    const int CountMin = 4;

    /// <summary>After a longer pause, an entry is news again.</summary>
    static readonly TimeSpan PauseMax = TimeSpan.FromMinutes(2);

    /// <summary>
    /// Keeps the first and the last entry of each series. The last ones show the state in which a flapping has ended.
    /// </summary>
    /// <param name="entries">The entries in order of time.</param>
    public static List<TimelineEntry> Join(IReadOnlyList<TimelineEntry> entries)
    {
        TimelineEntry?[] joined = [.. entries];
        var topics = Enumerable
            .Range(0, entries.Count)
            .Where(index =>
                entries[index].Kind is not (TimelineEntryKind.Notification or TimelineEntryKind.OperatorAction)
            )
            .GroupBy(index =>
                entries[index].Topic ?? string.Join('\n', entries[index].Details.Prepend(entries[index].Text))
            );
        foreach (var series in topics.SelectMany(topic => Divide(topic, entries)).Where(one => one.Count >= CountMin))
        {
            var first = entries[series[0]];
            var note =
                $"This happened {series.Count} times until {HumanReadable.Utc(entries[series[^1]].At)}. "
                + "Only the first and the last time are listed.";
            joined[series[0]] = first with { Details = [.. first.Details, note] };
            foreach (var index in series[1..^1])
                joined[index] = null;
        }
        return [.. joined.OfType<TimelineEntry>()];
    }

    static List<List<int>> Divide(IEnumerable<int> indexes, IReadOnlyList<TimelineEntry> entries)
    {
        List<List<int>> all = [];
        foreach (var index in indexes)
        {
            if (all is [.., [.., var previous] last] && entries[index].At - entries[previous].At <= PauseMax)
                last.Add(index);
            else
                all.Add([index]);
        }
        return all;
    }
}
