using Primacy.Incidents;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>A cluster's readiness for a failover, and its latest failovers.</summary>
internal sealed record FailoverSection(FailoverReadinessReport Readiness, IReadOnlyList<Incident> Latest)
{
    public const int LinesMax = 8;

    public string Answer =>
        Readiness.Status switch
        {
            "ready" => "✓ Ready.",
            "at-risk" => "⚠ At risk.",
            "not-ready" => "✖ Not ready.",
            _ => "? Not known.",
        };

    public IEnumerable<string> Slots =>
        Readiness
            .Candidates.Where(candidate => candidate.Slots.Count > 0)
            .Take(LinesMax)
            .Select(candidate =>
                $"Logical slots on {candidate.Instance}: {string.Join(", ", candidate.Slots.Select(slot => slot.Describe()))}."
            );
}
