using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// A loss as <c>primacy recover</c> would find it now. The ledger leaves an entry unchanged while its server is a side
/// of a split, and does not know whether the cluster has a primary to merge into.
/// </summary>
internal sealed record ShownLoss(Incident Incident)
{
    /// <summary>True if its server is a side of a split whose outcome is open.</summary>
    public bool IsDisputed { get; private init; }

    /// <summary>The step that has to come before any merge or dry run; null if there is none.</summary>
    public (string Next, string Command)? Precondition { get; private init; }

    public IncidentStatus Status =>
        (Incident.Loss, Precondition) switch
        {
            ({ } loss, var (next, command)) when IsDisputed => new(
                $"{loss.Instance} is a primary in a split, and what is lost depends on how that ends.",
                NextAction.None,
                next,
                command
            )
            {
                Detail = $"{loss.Instance} still has its commits.",
            },
            ({ } loss, var (next, command)) when NeedsPrimary(loss) => IncidentStatus.Of(Incident) with
            {
                Action = NextAction.None,
                Next = next,
                Command = command,
            },
            _ => IncidentStatus.Of(Incident),
        };

    /// <summary>Returns an incident unchanged, unless it is an open loss. It stores and notifies nothing.</summary>
    /// <param name="split">The firing split; null if there is none.</param>
    /// <param name="listCopies">Is called only for the loser of a fenced split.</param>
    public static ShownLoss Of(
        Incident incident,
        LossLedger ledger,
        Incident? split,
        (ClusterView View, Verdict Headline, BranchTracker Branches) cluster,
        Func<IEnumerable<SavedCopy>> listCopies
    )
    {
        var (view, headline, branches) = cluster;
        if (incident.Loss is not { Outcome: null } loss)
            return new(incident);
        var kept = FencedSplit.FindKept(split, view);
        var endSplit = ("End the split first", $"primacy plan {incident.Cluster}");
        if (branches.IsLive(loss) && (split is not null || view.Primaries.Count > 1))
        {
            if (
                kept is null
                || kept.Id == loss.Instance
                || ledger.AddLosers(split, view, branches).Find(loss)?.Loss is not { } counted
                || counted.Branch.Split != split?.Key
            )
                return new(incident) { IsDisputed = true, Precondition = endSplit };
            var current = counted.WithCopies(listCopies());
            current = current with { Outcome = current.FindOutcome() };
            return new(incident with { Loss = current, Verdict = LossDescription.VerdictOf(current) });
        }
        if (view.Primaries.Count > 1 && kept is null)
            return new(incident) { Precondition = endSplit };
        return headline.Code is VerdictCode.NoPrimary or VerdictCode.OutdatedPrimary
            ? new(incident)
            {
                Precondition = ("Get a primary to merge into first", $"primacy status {incident.Cluster}"),
            }
            : new(incident);
    }

    /// <summary>The rescue on a stopped member and a dismissal work at any time.</summary>
    static bool NeedsPrimary(Loss loss) =>
        (LossDescription.StepOf(loss), loss.FindSource())
            is not ((LossStep.Dismiss, _) or (LossStep.Rescue, LossSource.StoppedMember));
}
