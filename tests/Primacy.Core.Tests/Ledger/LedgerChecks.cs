using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The rules of docs/design/losses.md. A failure begins with the number of its rule.</summary>
static class LedgerChecks
{
    public static void CheckSettled(LedgerHistory history)
    {
        var abandoned = history.Written.Except(history.Primaries.Single().Wal).ToList();
        var missing = abandoned.Except(history.Operator.Merges.Values.SelectMany(merge => merge.Commits)).ToList();
        missing.RemoveAll(commit => history.Operator.Accepted.Exists(loss => Contains(history, loss, commit)));
        CheckAlerts(history, missing);
        foreach (var commit in missing.Where(one => one.IsAcknowledged && history.Saved.Contains(one)))
            CheckCopy(history, commit);
        foreach (var entries in history.Replicas.Select(replica => replica.Service.Ledger.Entries.ToList()))
        foreach (var (incident, loss) in entries)
        {
            if (incident is { Phase: IncidentPhase.Firing, Verdict.Severity: Severity.Critical })
                Require(
                    history,
                    abandoned.Exists(one => Contains(history, loss, one)),
                    "4: critical without lost WAL",
                    loss
                );
            var twins = entries.Count(one => (one.Loss.Fork, one.Loss.Timeline) == (loss.Fork, loss.Timeline));
            Require(history, loss.Branch.Lineage is not null || twins == 1, "1: a report has a second entry", loss);
            var commits = abandoned.Count(one => one.Kind is RecordKind.Commit && Contains(history, loss, one));
            if (loss.Outcome?.Kind is not LossEnding.Restored)
                Require(
                    history,
                    loss.IsExact ? loss.Count.Commits == commits : !(loss.Count.Commits > commits),
                    "2: a wrong count",
                    loss
                );
        }
    }

    /// <summary>Every missing commit has an alert, which is critical once the replica has seen the commit.</summary>
    public static void CheckAlerts(LedgerHistory history, IEnumerable<ModelRecord> missing)
    {
        foreach (var commit in missing.Where(one => one.IsAcknowledged))
        foreach (var replica in history.Replicas)
        {
            var entries = replica.Service.Ledger.Entries.Where(one => Contains(history, one.Loss, commit)).ToList();
            var alerts = entries.FindAll(one => one.Incident.Phase is IncidentPhase.Firing);
            var isKnown = replica.Seen.Contains(commit);
            Require(history, entries.Count > 0, $"1: {replica.Name} has no entry", commit);
            Require(history, alerts.Count > 0, $"2: {replica.Name} has no alert", commit);
            Require(
                history,
                !isKnown || alerts.Exists(one => one.Incident.Verdict.Severity is Severity.Critical),
                $"4: {replica.Name} has only a warning",
                commit
            );
        }
    }

    public static void CheckHarmless(LedgerHistory history, List<IncidentEvent> sent, bool isProven)
    {
        var fired = sent.FindAll(one => one.Kind is IncidentEventKind.Fired).ConvertAll(one => one.Incident.Verdict);
        Require(history, fired is [] || !isProven, "3: a proof is ignored", fired.FirstOrDefault()?.Summary);
        Require(history, fired is [] or [{ Severity: Severity.Warning }], "4: more than one warning", fired.Count);
    }

    public static void CheckScript(LedgerHistory history, ModelRecord[] commits)
    {
        var doubled = commits.Intersect(history.Primaries.Single().Wal).FirstOrDefault();
        Require(history, doubled is null, "6: the script doubles a commit", doubled);
    }

    static void CheckCopy(LedgerHistory history, ModelRecord commit)
    {
        var paths = history
            .Replicas.SelectMany(replica => replica.Files)
            .Where(file => file.Value.Contains(commit))
            .Select(file => file.Key.Path)
            .Concat(history.Operator.Rescues.Where(one => one.Value.Commits.Contains(commit)).Select(one => one.Key))
            .ToHashSet<string?>();
        Require(history, paths.Count > 0, "5: the last copy is deleted", commit);
        foreach (var replica in history.Replicas)
        {
            var isAdvised = replica.Service.Ledger.Losses.Any(loss =>
                loss.Outcome is null
                && Contains(history, loss, commit)
                && loss.FindSource() is LossSource.Service or LossSource.Replica or LossSource.Host
                && paths.Overlaps([loss.Export?.Path, loss.Copies.Recording?.Path])
            );
            Require(history, isAdvised, $"6: {replica.Name} does not name the copy", commit);
        }
    }

    /// <summary>The report of a rescue has no history, but the model knows it.</summary>
    static bool Contains(LedgerHistory history, Loss loss, ModelRecord record) =>
        record.End > loss.Fork
        && (loss.Branch.Lineage ?? history.Operator.Reported.GetValueOrDefault((loss.Fork, loss.Timeline)))
            is { } lineage
        && (
            lineage == record.Lineage
            || lineage.Switches.Any(left => record.End <= left.At && lineage.Before(left) == record.Lineage)
        );

    static void Require(LedgerHistory history, bool holds, string rule, object? subject)
    {
        if (holds)
            return;
        var entries =
            from replica in history.Replicas
            from entry in replica.Service.Ledger.Entries
            select $"{replica.Name} {entry.Incident.Phase} [{entry.Loss.Branch.Lineage}] {entry.Loss.Fork} to {entry.Loss.Branch.Reached}: {entry.Incident.Verdict.Summary}";
        Assert.Fail($"Rule {rule}: {subject}\n{string.Join('\n', history.Log.Concat(entries))}");
    }
}
