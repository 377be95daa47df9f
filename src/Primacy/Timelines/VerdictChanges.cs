using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Topology;
using static Primacy.Analysis.PrimaryRecommendation;

namespace Primacy.Timelines;

/// <summary>
/// Finds changes of one detector's verdict between observations: the cause of the incident, the recommended primary
/// with its votes, and the growth of diverged writes.
/// </summary>
internal sealed class VerdictChanges(VerdictCode code)
{
    /// <summary>
    /// Fraction of the elapsed time after which diverged writes are reported again, so that their entries become rarer.
    /// </summary>
    const double WritesReportFraction = 0.1;

    static readonly TimeSpan WritesReportMinimum = TimeSpan.FromSeconds(25);

    readonly Dictionary<string, string> _votes = [];
    (SubKind Kind, bool IsProven, bool IsOfPatroni)? _cause;
    string? _keep;
    EquatableArray<string>? _writes;
    Detection? _previous;
    DateTimeOffset _startedAt;
    DateTimeOffset _writesAt;

    /// <summary>Returns the changes since the previous observation.</summary>
    public IEnumerable<ObservedChange> In(ClusterView view, Assessment assessment)
    {
        var detection = assessment.Of(code);
        if (_previous is null)
            _startedAt = view.At;
        List<ObservedChange> all = [.. StateChanges(detection, assessment)];
        if (detection is Detection.Present { Verdict: var verdict })
            all.AddRange([
                .. Causes(verdict),
                .. Votes(verdict),
                .. Recommendations(verdict),
                .. Writes(verdict, view.At),
            ]);
        _previous = detection;
        return all;
    }

    /// <summary>Reports that the verdict became undetermined, is no longer detected, or is detected again.</summary>
    IEnumerable<ObservedChange> StateChanges(Detection detection, Assessment assessment)
    {
        if (code.Descriptor.Detect is null || detection.GetType() == _previous?.GetType())
            yield break;
        switch (detection)
        {
            case Detection.Undetermined { Reason: var reason }:
                yield return new($"{code.Slug} is undetermined: {reason}.", ExplanationMark.Doubtful)
                {
                    Topic = $"{code.Slug} undetermined",
                };
                break;
            case Detection.Absent:
                yield return new(
                    $"{code.Slug} is no longer detected. Current finding: {assessment.Headline.Summary}",
                    ExplanationMark.Good
                )
                {
                    Topic = $"{code.Slug} absent",
                };
                break;
            case Detection.Present { Verdict: var verdict } when _previous is not null:
                yield return new($"{code.Slug} is detected again: {verdict.Summary}", ExplanationMark.Doubtful)
                {
                    Topic = $"{code.Slug} present",
                };
                break;
        }
    }

    IEnumerable<ObservedChange> Causes(Verdict verdict)
    {
        if (verdict is not { SubKind: { } kind, Split: { } split })
            yield break;
        var cause = (kind, split.IsProven, EventCause.IsOfPatroni(verdict));
        if (cause != _cause)
            yield return new($"Cause: {EventCause.DescribeKind(verdict).TrimEnd('.')}.");
        _cause = cause;
    }

    /// <summary>Returns all votes in one entry at first, and then an entry for each vote that changes.</summary>
    List<ObservedChange> Votes(Verdict verdict)
    {
        var isFirst = _votes.Count == 0;
        var changed = new List<ObservedChange>();
        foreach (var vote in verdict.Split?.Votes ?? [])
        {
            var choice = vote.For?.Name ?? "";
            if (_votes.TryGetValue(vote.Voter, out var previous) && previous == choice)
                continue;
            _votes[vote.Voter] = choice;
            changed.Add(new(vote.Sentence) { Topic = $"vote {vote.Voter} {choice}" });
        }
        return isFirst && changed.Count > 0
            ? [new("Votes for the primary to keep:") { Details = [.. changed.Select(one => one.Text)] }]
            : changed;
    }

    IEnumerable<ObservedChange> Recommendations(Verdict verdict)
    {
        var (keep, text) = verdict.Recommendation switch
        {
            Keep one => (one.Instance.Name, $"Keep {one.Instance}: {one.Reason}."),
            Undecidable { TentativeChoice: { } tentative } undecided => (
                $"?{tentative}",
                $"Which primary to keep is undecidable, {tentative} leads so far: {undecided.Reason}."
            ),
            Undecidable { IsPending: true } pending => ("pending", SplitDescription.Recommendation(pending)),
            Undecidable undecided => ("?", $"Which primary to keep is undecidable: {undecided.Reason}."),
            _ => (null, null),
        };
        if (text is not null && keep != _keep)
            yield return new(text, verdict.Recommendation is Keep ? ExplanationMark.Good : ExplanationMark.Doubtful);
        _keep = keep;
    }

    IEnumerable<ObservedChange> Writes(Verdict verdict, DateTimeOffset at)
    {
        if (verdict.Split is not { Sides.Count: > 0 } split)
            yield break;
        var writes = split.Sides.Select(side => $"{side.Instance}: {side.Harm}.").ToEquatableArray();
        var pause = (at - _startedAt) * WritesReportFraction;
        if (
            writes == _writes
            || (_writes is not null && at - _writesAt < (pause > WritesReportMinimum ? pause : WritesReportMinimum))
        )
            yield break;
        (_writes, _writesAt) = (writes, at);
        yield return new("Writes on each side so far:", ExplanationMark.Doubtful)
        {
            Kind = TimelineEntryKind.Divergence,
            Details = writes,
        };
    }
}
