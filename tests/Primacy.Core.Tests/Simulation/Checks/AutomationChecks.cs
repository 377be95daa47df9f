using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Repair;
using Primacy.Simulation.Monitoring;

namespace Primacy.Simulation.Checks;

/// <summary>
/// Automation fences a primary with client transactions only if it has returned, or against a quorum. Its decisions
/// are compared with the actual state in every poll in which they are due, and not carried out.
/// </summary>
sealed class AutomationChecks
{
    static readonly ActionAvailability Possible = new ActionAvailability.Possible("", "");

    static readonly AvailableActions Actions = new(Possible, [new("sql", FenceEffect.BlocksWrites, Possible)])
    {
        Rejoins = [new("command", null, Possible)],
    };

    static readonly RepairContext Context = new(RepairMode.Protect, RepairOptions.Default);

    AutomationCountdown _countdown = new();

    /// <summary>True if a fence was due.</summary>
    public bool HasActed { get; private set; }

    public void Restarted() => _countdown = new();

    public void Check(ClusterStep step, WatcherInput seen)
    {
        if (!step.State.Incidents.Any(incident => incident.Code is VerdictCode.MultiplePrimaries))
            return;
        var decision = new AutomationPolicy(
            Context with
            {
                Managers = new(true, ManagerStatement.FindEvident(step.View)),
            },
            step.View,
            step.Assessment,
            step.State.Incidents,
            _ => Actions
        ).Decide();
        _countdown = _countdown.Next(decision, step.View.At, isDelivered: true);
        if (_countdown.NeedsAnnouncement)
            _countdown = _countdown.AfterAnnouncement();
        if (_countdown.FindDue(TimeSpan.Zero) is not { } effect)
            return;
        HasActed = true;
        var (keep, loser) = (effect.Keep!.Instance, effect.Server.Instance);
        var split = ((Detection.Present)step.Assessment.Of(VerdictCode.MultiplePrimaries)).Verdict;
        var lost = seen.Samples[loser.Name].ClientCommitsNotIn(seen.Samples[keep.Name]);
        // While its newest WAL is being counted, a returned primary keeps the stronger reason that nothing is lost.
        var hasReturned =
            split.Recommendation is PrimaryRecommendation.Keep { Basis: RecommendationBasis.Returned }
            || ReturnedPrimary.Recommend(step.View, split.Divergences)?.Instance == keep;
        Invariant.Require(
            lost == 0 || hasReturned || RecommendationChecks.IsElected(keep, split, seen),
            $"automation would stop {loser}, which has {lost} client transactions: {effect.Reason}"
        );
    }
}
