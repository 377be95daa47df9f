using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Incidents;

namespace Primacy.Timelines;

/// <summary>Finds the best cause that the alerts of an event have named. Their last state often has lost it.</summary>
internal static class EventCause
{
    /// <summary>Returns the cause of the first outage of each kind in one line, and that of a split.</summary>
    public static IEnumerable<SummaryLine> Describe(IncidentGroup group, IEnumerable<IncidentEvent> events)
    {
        var outages = group.Outages.Where(one => !IncidentGroup.IsWithdrawn(one)).DistinctBy(one => one.Code).ToList();
        var cause = outages is []
            ? group.FailoversWithoutSplit.Select(FindFailure).FirstOrDefault()
            : string.Join(' ', outages.Select(one => DescribeOutage(one, events)));
        if (cause is not null)
            yield return new("Cause", cause);
        if (group.Splits.LastOrDefault() is { } split && FindBest(split, events) is { Split: { } details } verdict)
            yield return new(
                cause is null ? "Cause" : "Cause of the split",
                $"{(details.IsProven ? "" : "Not proven: ")}{DescribeSplit(verdict)}"
            );
    }

    /// <summary>Returns the verdict of a split that explains it best.</summary>
    public static Verdict FindBest(Incident split, IEnumerable<IncidentEvent> events) =>
        ListStates(split, events)
            .Select(one => one.Verdict)
            .OrderBy(one => (one.Split is not null, IsOfPatroni(one), one.Split?.IsProven))
            .Last();

    /// <summary>Returns the kind of a split with its explanation.</summary>
    public static string DescribeKind(Verdict split) =>
        IsOfPatroni(split)
            ? DescribeSplit(split)
            : $"{(split.Split!.IsProven ? "" : "perhaps ")}{split.SubKind?.Slug}. {split.Split.Reason}";

    /// <summary>Returns the first sentence of an alert, which has its finding and no advice.</summary>
    public static string FindingOf(Verdict verdict) => $"{verdict.Summary.Split(". ", 2)[0].TrimEnd('.')}.";

    /// <summary>Checks for a split that only looks like a partition.</summary>
    public static bool IsOfPatroni(Verdict split) =>
        split is { SubKind: SubKind.Partition, Split.Sides: var sides } && sides.Any(side => side.IsPatroniSilent);

    static string DescribeSplit(Verdict split) =>
        string.Concat(
            split
                .Split!.Sides.Where(side => side.IsPatroniSilent)
                .Where(side => split.Find(CauseCode.ReplacedByPatroni)?.Subjects.Contains(side.Instance) is not true)
                .Select(side => $"Patroni on {side.Instance} does not respond. ")
                .Append(split.Split.Reason)
        );

    static string DescribeOutage(Incident outage, IEnumerable<IncidentEvent> events)
    {
        // The last state of an alert may be from after the outage, or from a time when Primacy could not tell.
        var states = ListStates(outage, events).ToList();
        var best = states.LastOrDefault(one => NoPrimary.HasCause(one.Verdict), states[0]);
        return $"As seen at {best.At.UtcDateTime:HH:mm:ss} UTC: {FindingOf(best.Verdict)}";
    }

    static string? FindFailure(Incident failover) => failover.Verdict.Find(CauseCode.ProbeFailed)?.Sentence;

    static IEnumerable<(DateTimeOffset At, Verdict Verdict)> ListStates(
        Incident incident,
        IEnumerable<IncidentEvent> events
    ) =>
        events
            .Select(one => one.Incident)
            .Where(one => one.Key == incident.Key)
            .Append(incident)
            .Select(one => (one.LastSeen, one.Verdict));
}
