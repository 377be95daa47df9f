using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Messages;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Web.Pages;

/// <summary>Advice for the operator: the primary to keep, the data that would be lost, and the next step.</summary>
internal static class Advice
{
    const int SidesMax = 6;
    const int WordsMax = 400;

    /// <param name="snapshot">The newest check.</param>
    /// <param name="policy">The policy for notifications.</param>
    /// <param name="run">The last repair; null if there was none.</param>
    public static EquatableArray<AdviceLine> Of(ClusterSnapshot snapshot, IncidentPolicy policy, RepairRun? run)
    {
        var headline = snapshot.Assessment.Headline;
        return [.. Choice(headline), .. Doing(snapshot, headline, policy, run)];
    }

    /// <summary>Returns the primary to keep with the reason, and the data that would be lost with the others.</summary>
    public static IEnumerable<AdviceLine> Choice(Verdict headline) => [.. Keeping(headline), .. Losses(headline)];

    /// <summary>Returns the reason why no notification has been sent yet; null if that is not pending.</summary>
    public static string? PendingReason(Incident incident, IncidentPolicy policy)
    {
        if (incident.Phase is not IncidentPhase.Pending)
            return null;
        return policy.For(incident.Code) is { } wait && incident.ObservedFor < wait
            ? $"observed for {HumanReadable.Elapsed(incident.ObservedFor)}; notifications start after "
                + HumanReadable.Elapsed(wait)
            : "held back, because a more severe incident covers it";
    }

    static IEnumerable<AdviceLine> Keeping(Verdict headline) =>
        headline.Recommendation switch
        {
            PrimaryRecommendation.Keep keep => [new($"Keep {Name(keep.Instance)}", Sentence(keep.Reason), "good")],
            PrimaryRecommendation.Undecidable { TentativeChoice: { } leaning } none =>
            [
                new("No primary can be recommended yet", Sentence(none.Reason), "doubtful"),
                new(
                    $"{Name(leaning)} is favoured",
                    "The transactions counted so far favour it. This is not proof: an operator must decide.",
                    "doubtful"
                ),
            ],
            PrimaryRecommendation.Undecidable { IsPending: true } pending =>
            [
                new("The primary to keep is being determined", Sentence(pending.Reason), "doubtful"),
            ],
            PrimaryRecommendation.Undecidable none =>
            [
                new("No primary can be recommended", Sentence(none.Reason), "doubtful"),
            ],
            _ => [],
        };

    static IEnumerable<AdviceLine> Losses(Verdict headline)
    {
        if (headline is not { Split: { } split, Recommendation: { } recommendation })
            return [];
        var kept = (recommendation as PrimaryRecommendation.Keep)?.Instance;
        return split
            .Sides.Where(side => side.Instance != kept)
            .Take(SidesMax)
            .Select(side =>
                side.NothingLost
                    ? new AdviceLine($"Stopping {Name(side.Instance)}", "loses no client transactions.", "good")
                    : new AdviceLine($"Stopping {Name(side.Instance)} loses", $"{side.Harm}.", "grave")
            );
    }

    static IEnumerable<AdviceLine> Doing(
        ClusterSnapshot snapshot,
        Verdict headline,
        IncidentPolicy policy,
        RepairRun? run
    )
    {
        if (snapshot.Incidents.FirstOrDefault(incident => incident.Code == headline.Code) is not { } incident)
            return [];
        var repair =
            run is { State: RepairRunState.Running } && run.Incident == incident.Key ? RepairDescription.Of(run) : null;
        return
        [
            new("Next", PageText.Cut(NextSteps.Of(incident with { Repair = repair }), PageText.SentenceMax), "plain"),
            .. PendingReason(incident, policy) is { } wait
                ? (AdviceLine[])[new("Not notified yet", $"{wait}.", "plain")]
                : [],
        ];
    }

    static string Name(InstanceId instance) => PageText.Name(instance.Name);

    static string Sentence(string reason) =>
        $"{PageText.Cut(char.ToUpperInvariant(reason[0]) + reason[1..], WordsMax)}.";
}

/// <summary>A line of advice.</summary>
/// <param name="Title">The subject: "Keep db2".</param>
/// <param name="Text">The reason or the rest of the sentence.</param>
/// <param name="Tone">plain, good, doubtful or grave.</param>
internal sealed record AdviceLine(string Title, string Text, string Tone);
