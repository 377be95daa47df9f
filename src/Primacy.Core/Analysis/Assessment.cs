using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Analysis;

/// <summary>The results of all detectors for one view, most severe first.</summary>
/// <param name="Headline">The most severe verdict that was found; blind when no verdict could be established.</param>
/// <param name="Findings">One result per detector, ordered by severity.</param>
internal sealed record Assessment(Verdict Headline, EquatableArray<Finding> Findings)
{
    /// <summary>The verdict about conflicting primaries; null if there are none.</summary>
    public Verdict? Split => (Of(VerdictCode.MultiplePrimaries) as Detection.Present)?.Verdict;

    public Detection Of(VerdictCode code)
    {
        foreach (var finding in Findings)
        {
            if (finding.Code == code)
                return finding.Detection;
        }
        return Detection.None;
    }

    public Assessment WithSplit(Verdict split)
    {
        var assessment = With(VerdictCode.MultiplePrimaries, split);
        return ReferenceEquals(Headline, Split) ? assessment with { Headline = split } : assessment;
    }

    /// <summary>Replaces the result of one detector, but not the headline.</summary>
    public Assessment With(VerdictCode code, Detection detection) =>
        new(Headline, [.. Findings.Select(finding => finding.Code == code ? new Finding(code, detection) : finding)]);

    /// <summary>Adds a fault that no detector has found, and determines the headline again.</summary>
    public Assessment WithFault(Verdict fault)
    {
        var findings = With(fault.Code, fault).With(VerdictCode.Healthy, Detection.None).Findings;
        return new(findings.Select(one => one.Detection).OfType<Detection.Present>().First().Verdict, findings);
    }

    /// <summary>
    /// Returns the assessment for a caller that does not wait for further evidence: what is still being determined
    /// stays undecided.
    /// </summary>
    public Assessment Conclude()
    {
        if (Split is not { Recommendation.IsPending: true } split)
            return this;
        const string Reason = "their WAL could not be compared in time; try a longer timeout";
        var undecided = new PrimaryRecommendation.Undecidable(Reason, Basis: RecommendationBasis.Open);
        return WithSplit(MultiplePrimaries.With(split, undecided));
    }
}

/// <summary>
/// The result of one detector: present, absent or undetermined. An undetermined result keeps an open incident open,
/// because a condition that can no longer be observed has not necessarily ended.
/// </summary>
internal abstract record Detection
{
    Detection() { }

    public static Detection None { get; } = new Absent();

    public static implicit operator Detection(Verdict verdict) => new Present(verdict);

    /// <summary>Returns absent, or undetermined if there are members whose answers would be needed.</summary>
    public static Detection NoneUnlessSilent(IReadOnlyList<Member> silent) =>
        silent.Count == 0 ? None : new Undetermined($"no response from {HumanReadable.List(silent.Select(m => m.Id))}");

    /// <summary>The condition holds.</summary>
    public sealed record Present(Verdict Verdict) : Detection;

    /// <summary>The condition does not hold.</summary>
    public sealed record Absent : Detection;

    /// <summary>The available evidence does not allow a decision.</summary>
    public sealed record Undetermined(string Reason) : Detection
    {
        /// <summary>True if an outage may be over, so that the time since the last poll is not added to it.</summary>
        public bool MayHaveEnded { get; init; }
    }
}

/// <summary>The result of one detector.</summary>
internal readonly record struct Finding(VerdictCode Code, Detection Detection);
