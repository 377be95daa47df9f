using Primacy.Merge.Decisions;
using Primacy.Merge.Proposals;

namespace Primacy.Merge;

/// <summary>The lines "decline". Each names a column, or a table whose pairs must not be skipped unasked.</summary>
internal static class Refusals
{
    public static IEnumerable<string> ListLines(Proposal proposal, RowEvidence? evidence)
    {
        if (proposal.Rule is not Proposal.Unique)
            return [$"decline {proposal.Subject}"];
        HashSet<long> proposed = [.. proposal.Lines.Select(line => new DecisionLine(line).Ids[0])];
        return (evidence?.Pairs ?? [])
            .Where(pair => proposed.Contains(pair.Work[0].Id))
            .Select(pair => new NameDecision(Verb.Decline, [pair.MainTable.Name]).Format())
            .Distinct();
    }

    /// <summary>Removes what would lead to a declined proposal. Such pairs then wait like all others.</summary>
    public static async Task<RowEvidence> RemoveDeclinedAsync(MergeSession session, RowEvidence evidence)
    {
        HashSet<string> declined = [.. await session.ListTextsAsync("SELECT name FROM merge_refusals")];
        if (declined.Count == 0)
            return evidence;
        var rest = evidence.Pairs.Where(pair =>
            evidence.Unique.Contains(pair.Work[0].Id) && !declined.Contains(pair.MainTable.Name)
        );
        return evidence with
        {
            Columns = [.. evidence.Columns.Where(one => !declined.Contains(one.Subject))],
            // A child is no longer proven if its parent waits.
            Unique = UniqueRule.Find([.. rest], [.. evidence.Pairs.SelectMany(pair => pair.Work)], evidence.At),
        };
    }
}
