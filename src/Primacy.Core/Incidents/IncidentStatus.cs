using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>The state of a cluster and the next action, in the words of all pages, commands and messages.</summary>
/// <param name="Headline">The state: "Two primaries. Keep db1."</param>
/// <param name="Next">The action for the operator: "Fence db2"; null if there is none.</param>
/// <param name="Command">The command that begins the action; null if there is none.</param>
internal sealed record IncidentStatus(string Headline, NextAction Action, string? Next = null, string? Command = null)
{
    /// <summary>The cause of a failure, or the announcement of a repair; null if there is neither.</summary>
    public string? Detail { get; init; }

    /// <summary>The reason why automation leaves a split to a person; null unless it does.</summary>
    public string? Refusal { get; init; }

    /// <summary>The loss that comes before the verdict on the cluster; null if there is none.</summary>
    public Verdict? LeadingLoss { get; init; }

    /// <summary>The state of the loss whose next step follows that of the verdict; null if there is none.</summary>
    public IncidentStatus? DeferredLoss { get; init; }

    /// <summary>The step under way that will change the state; null if there is none.</summary>
    public AwaitedStep? Awaited { get; init; }

    /// <summary>True once at most one primary of a split accepts writes.</summary>
    public bool IsContained { get; init; }

    /// <inheritdoc cref="SplitDetails.AreClientsCutOff"/>
    public bool AreClientsCutOff { get; private init; }

    /// <summary>True if it states that a split has ended without a loss.</summary>
    public bool RulesOutLoss { get; private init; }

    /// <summary>The primary whose fence may show already, but is not verified yet; null if there is none.</summary>
    public InstanceId? Fencing { get; private init; }

    /// <summary>The counted transactions behind the fences of a decided split that no merge has handled.</summary>
    public long Missing { get; private init; }

    /// <summary>Checks whether clients may write to a primary although it may show a fence.</summary>
    public bool IsStillOpen(InstanceId primary, Verdict headline) => headline.IsLeaking(primary) || Fencing == primary;

    public static IncidentStatus WhileFencing(Verdict split, InstanceId loser) =>
        new($"{CountPrimaries(split)} Fencing {loser}.", NextAction.None, "Wait a few seconds") { Fencing = loser };

    public static IncidentStatus WhileRejoining(InstanceId loser) =>
        new(
            $"{loser} was fenced, and does not respond while the repair restarts it.",
            NextAction.None,
            "Wait for the repair"
        );

    public static IncidentStatus Of(Incident incident) =>
        incident.Loss is { } loss ? LossDescription.StatusOf(incident.Cluster, incident.Key, loss)
        : incident is { Code: VerdictCode.MultiplePrimaries, Phase: IncidentPhase.Resolved } ? AfterSplit(incident)
        : Of(incident.Cluster, incident.Verdict, incident.Repair, incident.MergedCommits);

    /// <summary>Checks whether the next step of a loss comes before that of a verdict.</summary>
    public static bool YieldsToLoss(Verdict verdict) =>
        verdict is { Severity: not Severity.Critical } or { Code: VerdictCode.StandbyOnLosingBranch };

    /// <summary>Adds the newest loss to a verdict. Its rows come before any rejoin, but not before an outage.</summary>
    public static IncidentStatus Of(string cluster, Verdict verdict, EquatableArray<Incident> losses)
    {
        if (verdict.Code is VerdictCode.MultiplePrimaries || losses.Count == 0)
            return Of(cluster, verdict);
        var loss = Of(losses[^1]);
        var others = losses.Count > 1 ? $" {losses.Count} losses are open." : "";
        // A summary that ends with a command has no period.
        if (!YieldsToLoss(verdict))
            return Of(cluster, verdict) with
            {
                Headline = $"{verdict.Summary.TrimEnd('.')}. {loss.Headline}{others}",
                // A merge must wait until it is clear which primary stays.
                DeferredLoss = verdict.Primaries.Count > 1 || verdict.Code is VerdictCode.OutdatedPrimary ? null : loss,
            };
        var fault = verdict.Code is VerdictCode.Healthy ? "" : $" {verdict.Summary}";
        return loss with { Headline = $"{loss.Headline}{others}{fault}" };
    }

    /// <param name="merged">The transactions of fenced primaries that are applied, or left out for good.</param>
    public static IncidentStatus Of(string cluster, Verdict verdict, RepairProgress? repair = null, long merged = 0)
    {
        if (verdict.Code is not VerdictCode.MultiplePrimaries)
        {
            var next = Delays.Of(verdict.Code) is null ? null : verdict.Code.Descriptor.NextStep(verdict);
            return new(verdict.Summary, NextAction.None, next);
        }
        // The verdict is from the poll before, and still shows the fence.
        if (repair is { Phase: RepairPhase.Lifted })
            return new($"The fence of {repair.Subject} is lifted.", NextAction.None, repair.Next);
        if (verdict is { IsInterruptedSplit: true, Situation: { } servers })
            return new(servers, NextAction.None, "Check the cluster", $"primacy status {cluster}");
        var plan = $"primacy plan {cluster}";
        if (verdict.Split?.Sides.FirstOrDefault(side => side.IsLeaking) is { Instance: var leaking })
            return DuringLeak(leaking, repair, plan);
        var fenced = verdict.Subjects.Where(one => IsFenced(verdict, one, repair)).ToEquatableArray();
        var open = verdict.Subjects.Except(fenced).ToEquatableArray();
        var situation =
            open.Count > 1
                ? CountPrimaries(verdict)
                : $"{HumanReadable.List(fenced)} {(fenced.Count == 1 ? "is" : "are")} fenced.";
        var usual = DuringSplit(verdict, open, fenced, plan);
        var status = repair?.Phase switch
        {
            RepairPhase.Failed => new(repair.Subject!, NextAction.Plan, "Retry", usual.Command ?? plan)
            {
                Detail = repair.Summary,
            },
            RepairPhase.Suspended => new(
                $"{usual.Headline} Primacy cannot fence.",
                NextAction.None,
                "Fence by hand, and then see what remains",
                plan
            )
            {
                Detail = $"{repair.Summary} {repair.Next}",
            },
            RepairPhase.Announced => Announced(usual.Headline, repair, plan),
            RepairPhase.Fencing when open.Count > 1 => new($"Fencing {repair.Subject}.", NextAction.None, repair.Next),
            RepairPhase.Fencing or RepairPhase.Fenced when open.Count == 1 => new(
                usual.Headline,
                NextAction.None,
                repair.Next
            ),
            RepairPhase.Declined => usual with { Refusal = repair.Summary },
            _ => usual,
        };
        status = status with { Headline = $"{situation} {status.Headline}", IsContained = open.Count == 1 };
        return WithRouting(WithFencedWork(status, verdict, open, merged), verdict);
    }

    /// <summary>Puts the routing first during an outage. A choice, a veto and a retry stay on offer.</summary>
    static IncidentStatus WithRouting(IncidentStatus status, Verdict split)
    {
        if (split.Split is not { AreClientsCutOff: true, OnlyWriter: not null })
            return status;
        status = status with { AreClientsCutOff = true };
        var step = FenceDescription.Reroute(split);
        return status is { Action: not NextAction.Choose, Detail: null }
            ? status with
            {
                Action = NextAction.None,
                Next = $"{step}.",
                Command = null,
            }
            : status with
            {
                Detail = $"{step}. {status.Detail}".TrimEnd(),
            };
    }

    /// <summary>Adds the amount of work behind the fences of a decided split, if any is counted.</summary>
    static IncidentStatus WithFencedWork(
        IncidentStatus status,
        Verdict split,
        EquatableArray<InstanceId> open,
        long merged
    )
    {
        if (open is not [var kept] || (split.Recommendation as PrimaryRecommendation.Keep)?.Instance != kept)
            return status;
        var (_, count, isFinal) = SplitLoss.Of(split, kept);
        if (count == 0)
            return status;
        var amount = $"{(isFinal ? "" : "At least ")}{HumanReadable.Count(count, "transaction")} did not reach {kept}.";
        var rest =
            merged == 0 ? ""
            : merged < count ? $" Still missing after the merge: {count - merged}."
            : " None of them is left to merge.";
        return status with { Headline = $"{status.Headline} {amount}{rest}", Missing = Math.Max(0, count - merged) };
    }

    static string CountPrimaries(Verdict split) =>
        $"{(split.Subjects.Count == 2 ? "Two" : $"{split.Subjects.Count}")} primaries.";

    static IncidentStatus DuringLeak(InstanceId leaking, RepairProgress? repair, string plan)
    {
        var headline = $"The fence of {leaking} leaks. Clients still commit there.";
        return repair is { Phase: RepairPhase.Announced }
            ? Announced(headline, repair, plan)
            : new(headline, NextAction.Plan, $"Stop {leaking} or its clients", plan) { Detail = repair?.Summary };
    }

    static IncidentStatus Announced(string headline, RepairProgress repair, string plan) =>
        new(headline, NextAction.Veto, "Veto", $"{plan} --veto --reason TEXT") { Detail = repair.Summary };

    static bool IsFenced(Verdict split, InstanceId instance, RepairProgress? repair) =>
        (repair?.Phase is RepairPhase.Fenced && repair.Subject == instance.Name)
        || split.Split?.Sides.Any(side => side.Instance == instance && side.IsFenced) is true;

    static IncidentStatus DuringSplit(
        Verdict split,
        EquatableArray<InstanceId> open,
        EquatableArray<InstanceId> fenced,
        string plan
    )
    {
        var effect = split.Split is { AreClientsCutOff: true }
            ? "Clients still go there, and their writes fail."
            : "No more writes are lost.";
        const string Choose = "Choose the primary to keep";
        return (open.Count, split.Recommendation) switch
        {
            (0, _) => new("No primary accepts writes.", NextAction.Choose, Choose, $"{plan} --reopen --keep NAME"),
            (1, PrimaryRecommendation.Keep keep) when keep.Instance == open[0] => new(
                effect,
                NextAction.Plan,
                $"See how to rejoin {HumanReadable.List(fenced)}",
                plan
            ),
            (1, { IsPending: true }) => new(effect, NextAction.None, "Wait a few seconds"),
            (1, _) => new(effect, NextAction.Choose, Choose, $"{plan} --keep NAME"),
            (_, PrimaryRecommendation.Keep { Instance: var keep }) => new(
                $"Keep {keep}.",
                NextAction.Plan,
                $"Fence {HumanReadable.List(open.Except([keep]))}",
                plan
            ),
            (_, { IsPending: true }) => new("Comparing their data.", NextAction.None, "Wait a few seconds"),
            _ => new("Choose one.", NextAction.Choose, Choose, $"{plan} --keep NAME"),
        };
    }

    static IncidentStatus AfterSplit(Incident incident)
    {
        if (incident.IsClusterRemoved)
            return new("The cluster is no longer monitored. It may still be split.", NextAction.None);
        var (lost, count, isFinal) = SplitLoss.Of(incident.Verdict, incident.Kept);
        var names = HumanReadable.List(lost.Select(side => side.Instance));
        var hadNoCommits = incident.Kept is not null && lost.All(side => side.HasNoCommits);
        // A count ends before the last moments of an unfenced server, so only the ledger can rule out a loss.
        var isLossless = hadNoCommits && isFinal && !incident.HasOpenLoss;
        var isMerged = incident.MergedCommits > 0 && incident.MergedCommits >= count;
        var loss =
            incident.Kept is not { } kept ? "Writes may be missing."
            : isLossless ? $"Nothing was lost with {names}."
            : DescribeMissing(incident, count, isFinal, names, kept);
        var headline = $"{(incident.Kept is null ? "The split is over." : "One primary again.")} {loss}";
        var failure = incident.Repair is { Phase: RepairPhase.Failed } failed ? failed : null;
        var recover = $"primacy recover {incident.Cluster}";
        // A further failover can make a repair fail, and its loser the rightful primary.
        var rejoin = $"Rejoin {names} by hand, unless a later failover has chosen it as the primary";
        IncidentStatus status =
            failure is not null ? new($"{headline} {failure.Subject}", NextAction.None, rejoin)
            : isLossless || (isMerged && isFinal && !incident.HasOpenLoss) ? new(headline, NextAction.None)
            : hadNoCommits ? new(headline, NextAction.None, "See whether a loss is open", "primacy status")
            : new(headline, NextAction.Recover, "Get the rows back", recover);
        return status with { Detail = failure?.Summary, IsContained = true, RulesOutLoss = isLossless };
    }

    static string DescribeMissing(Incident split, long count, bool isFinal, string losers, InstanceId kept)
    {
        var (merged, skipped) = (split.MergedCommits, split.SkippedCommits);
        var missing = count - merged;
        var applied = HumanReadable.Count(merged - skipped, "transaction");
        var back =
            $"The merge has brought back {applied} of {losers}{(skipped > 0 ? $", and skipped {skipped}" : "")}.";
        if (missing <= 0)
            return merged == 0 ? $"Writes of {losers} may be missing on {kept}."
                : isFinal ? back
                : $"{back} Later ones may be missing on {kept}.";
        var amount = $"{(isFinal ? "" : "At least ")}{HumanReadable.Count(missing, "transaction")}";
        return $"{amount} {(missing == 1 ? "is" : "are")} not on {kept}.{(merged > 0 ? $" {back}" : "")}";
    }
}

/// <summary>The steps for which a command may have to wait.</summary>
internal enum AwaitedStep
{
    /// <summary>The first answers of the members.</summary>
    Start,

    /// <summary>The loss of a failover, or of a split whose other primary is gone, is not in the ledger yet.</summary>
    Ledger,

    /// <summary>A hook has the only copy of a loss, and its member has yet to rejoin.</summary>
    Rejoin,

    /// <summary>The WAL of a loss is being fetched or decoded.</summary>
    Fetch,
}

/// <summary>The kinds of actions that a page offers as a button.</summary>
internal enum NextAction
{
    None,
    Plan,
    Choose,
    Veto,
    Recover,
}
