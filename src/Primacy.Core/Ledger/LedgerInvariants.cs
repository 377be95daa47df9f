using System.Diagnostics;
using Primacy.Incidents;
using Primacy.Losses;
using static Primacy.Assertions;

namespace Primacy.Ledger;

/// <summary>The rules of docs/design/losses.md that a ledger shows by itself, with their numbers.</summary>
internal static class LedgerInvariants
{
    /// <summary>Checks the entries that a change has touched.</summary>
    /// <exception cref="UnreachableException">It violates a rule.</exception>
    public static void Assert(LossLedger before, LossLedger after)
    {
        if (after.Changes is [])
            return;
        var keys = after.Incidents.Select(one => one.Key).ToHashSet();
        Require(before.Incidents.All(one => keys.Contains(one.Key)), "Rule 1: an entry has disappeared");
        Require(keys.Count == after.Incidents.Count, "Rule 1: two entries have one key");
        foreach (var (incident, kind) in after.Changes)
        {
            var loss = incident.Loss!;
            if (loss.Outcome is { } outcome)
                AssertClosed(loss, outcome, isNew: kind is not null);
            else
                AssertOpen(incident, loss);
        }
    }

    static void AssertClosed(Loss loss, LossOutcome outcome, bool isNew)
    {
        var hasWork = loss.IsCounted || loss.HasUncountedCommit || loss.Count.Prepared is not [];
        Require(
            outcome.Kind is not LossEnding.NothingLost || !hasWork || loss.IsMerged,
            "Rule 2: a proof has closed an entry with the work of clients"
        );
        Require(
            outcome.Kind is not LossEnding.Merged || !isNew || loss.Merges is not [],
            "Rule 2: an entry is closed as merged without a merge"
        );
    }

    static void AssertOpen(Incident incident, Loss loss)
    {
        Require(incident.Phase is not IncidentPhase.Resolved, "Rule 2: an alert has ended while its entry is open");
        Require(loss.FindOutcome() is null, "Rule 3: a proof has not closed its entry");
        Require(
            !loss.IsCertain || !incident.Verdict.IsUnconfirmed || loss.HasUnsentNews,
            "Rule 4: a known loss is only a warning"
        );
        var hasUnmergedExport = loss.Merges is [] && loss.IsCounted && loss.Export?.Commits > loss.Count.Bookkeeping;
        Require(
            !hasUnmergedExport || LossDescription.StepOf(loss) is not LossStep.Dismiss,
            "Rule 6: a dismissal is advised although an export exists"
        );
    }
}
