using System.Collections.Concurrent;
using System.Globalization;

namespace Primacy.Peers.Stacks;

/// <summary>The events of a run. All times are seconds since 1970, as in the logs of the servers.</summary>
internal sealed class Timeline
{
    readonly ConcurrentQueue<TimelineEvent> _events = new();

    public static double Now => (TimeProvider.System.GetUtcNow() - DateTimeOffset.UnixEpoch).TotalSeconds;

    public IEnumerable<TimelineEvent> Events => _events;

    public void Add(string source, string text) => _events.Enqueue(new(Now, source, text));

    /// <summary>Returns all events in order, with their times relative to <paramref name="origin"/>.</summary>
    public string Format(double origin, IEnumerable<TimelineEvent> others) =>
        string.Concat(
            _events
                .Concat(others)
                .OrderBy(one => one.At)
                .Select(one =>
                    string.Create(CultureInfo.InvariantCulture, $"{one.At - origin, 7:0.00} {one.Source}: {one.Text}\n")
                )
        );
}

internal sealed record TimelineEvent(double At, string Source, string Text);
