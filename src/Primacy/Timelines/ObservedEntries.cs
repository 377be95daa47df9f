using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Notifications.Messages;
using Primacy.Topology;

namespace Primacy.Timelines;

/// <summary>
/// Creates the timeline entries for changes in the cluster, by comparing consecutive observations. A page that shows an
/// open incident requests its timeline every few seconds; each observation is analyzed only once.
/// </summary>
/// <param name="listsMembers">True to list the members at the start and the end, which an event needs once.</param>
internal sealed class ObservedEntries(Incident incident, AnalysisPolicy policy, bool listsMembers)
{
    /// <summary>Maximum length of a sentence, since names and messages of servers can be very long.</summary>
    public const int TextMax = 1000;

    /// <summary>Maximum number of entries, which a server that flaps for a week would exceed.</summary>
    const int EntriesMax = 5000;

    readonly List<TimelineEntry> _all = [];
    readonly List<(DateTimeOffset, InstanceId, TimelineId)> _streamStarts = [];
    readonly VerdictChanges _verdicts = new(incident.Code);
    ClusterView? _previous;
    bool _hasStarted;
    bool _hasEnded;

    public string Incident => incident.Key;

    public IReadOnlyList<TimelineEntry> All => _all;

    /// <summary>The moments at which a standby was first seen to stream a timeline.</summary>
    public IReadOnlyList<(DateTimeOffset At, InstanceId Standby, TimelineId Timeline)> StreamStarts => _streamStarts;

    /// <summary>Extent of the observations read so far.</summary>
    public ObservationRange Range { get; private set; }

    public EventObservations Observations { get; private set; } = EventObservations.None;

    /// <summary>
    /// Returns true if reading can continue. An incident that has been resolved meanwhile is read again from the start,
    /// since its end changes the entries. So is one whose period a later event has cut short.
    /// </summary>
    public bool CanContinue(Incident current, AnalysisPolicy currentPolicy, bool lists, DateTimeOffset until) =>
        incident.Key == current.Key
        && incident.ResolvedAt == current.ResolvedAt
        && policy == currentPolicy
        && listsMembers == lists
        && (_previous?.At).MayBeAtMost(until);

    /// <summary>Reads the observations that are new since the last call.</summary>
    public void ReadNew(IIncidentHistory history, DateTimeOffset from, DateTimeOffset until)
    {
        var unwatched = Observations.Unwatched;
        var newer = history.ReadObservations(incident.Cluster, _previous?.At.AddTicks(1) ?? from, until, Visit);
        Range = new(Range.First ?? newer.First, Range.Omitted + newer.Omitted);
        // Omitted observations look like an outage of Primacy.
        if (newer.Omitted > 0)
            Observations = Observations with { Unwatched = unwatched };
    }

    /// <summary>Compares an observation with the previous one and adds entries for the changes.</summary>
    void Visit(ClusterView view)
    {
        if (_all.Count >= EntriesMax || view.At <= _previous?.At)
            return;
        Observations = Observations.With(view, _previous);
        if (_previous is { } previous)
        {
            Add(view, MemberChanges.Between(previous, view));
            Add(view, EvidenceChanges.Between(previous, view));
            foreach (var member in view.Members)
            {
                if (FindStreamed(member) is { } timeline && timeline != FindStreamed(previous[member.Id]))
                    _streamStarts.Add((view.At, member.Id, timeline));
            }
        }
        if (!_hasStarted && view.At >= incident.Since)
        {
            _hasStarted = true;
            Add(view, listsMembers ? [MembersOf(view, "")] : []);
        }
        if (_hasStarted && !_hasEnded)
            Add(view, _verdicts.In(view, Analyzer.Analyze(view, policy)));
        if (!_hasEnded && view.At >= incident.ResolvedAt)
        {
            _hasEnded = true;
            Add(view, listsMembers ? [MembersOf(view, "At resolution, ")] : []);
        }
        _previous = view;
    }

    static TimelineId? FindStreamed(Member? member) =>
        member?.State is { Role: ServerRole.Standby, Upstream.IsStreaming: true } state ? state.Timeline : null;

    void Add(ClusterView view, IEnumerable<ObservedChange> changes)
    {
        foreach (var change in changes)
        {
            var text = TextSanitizer.ToSingleLine(change.Text, TextMax);
            var details = change.Details.Select(detail => TextSanitizer.ToSingleLine(detail, TextMax));
            _all.Add(
                new(view.At, change.Kind, text)
                {
                    Mark = change.Mark,
                    Details = details.ToEquatableArray(),
                    Topic = change.Topic,
                }
            );
        }
    }

    /// <summary>Lists the members with their roles.</summary>
    ObservedChange MembersOf(ClusterView view, string prefix)
    {
        var explanation = Explanation.Of(view, Analyzer.Analyze(view, policy));
        var answering = view.Members.Count(member => member.State is not null);
        return new(
            $"{prefix}{answering} of {view.Members.Count} declared members respond{(prefix.Length > 0 ? "ed" : "")}."
        )
        {
            Details = [.. explanation.Observations.Take(view.Members.Count).Select(statement => statement.Text)],
        };
    }
}

/// <summary>A difference between an observation and the previous one.</summary>
internal sealed record ObservedChange(string Text, ExplanationMark Mark = ExplanationMark.Plain)
{
    public TimelineEntryKind Kind { get; init; } = TimelineEntryKind.Observation;

    public EquatableArray<string> Details { get; init; }

    /// <inheritdoc cref="TimelineEntry.Topic"/>
    public string? Topic { get; init; }
}
