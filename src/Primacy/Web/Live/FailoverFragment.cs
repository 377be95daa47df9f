using System.Runtime.CompilerServices;
using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Timelines;
using Primacy.Web.Api;
using Primacy.Web.Pages;

namespace Primacy.Web.Live;

/// <summary>Creates the fragment with the readiness for a failover and the latest failovers.</summary>
internal sealed class FailoverFragment(IncidentHistory history)
{
    /// <summary>
    /// The records cannot change while the succession stays the same, so they are read once for each.
    /// </summary>
    readonly ConditionalWeakTable<PrimarySuccession, IReadOnlyList<Incident>> _latest = [];

    public Fold Of(ClusterSnapshot snapshot)
    {
        var section = new FailoverSection(FailoverReadinessReport.From(snapshot.View), Latest(snapshot));
        return new("failover", "Ready for a failover?", () => Templates.Of(section), section.Answer);
    }

    IReadOnlyList<Incident> Latest(ClusterSnapshot snapshot)
    {
        try
        {
            return ReferenceEquals(snapshot.Succession, PrimarySuccession.None)
                ? []
                : _latest.GetValue(
                    snapshot.Succession,
                    _ => history(IncidentFilter.FailoversOf(snapshot.Cluster), FailoverSection.LinesMax)
                );
        }
        // The page reports journal errors elsewhere.
        catch (JournalException)
        {
            return [];
        }
    }
}
