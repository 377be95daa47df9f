using Primacy.Analysis;

namespace Primacy.Storage;

/// <summary>
/// Reads the causes of a verdict that a version up to 0.8 has stored. Those stored only a summary, so its words are
/// their format, whatever later versions write.
/// </summary>
internal static class FormerCauses
{
    const string Archiving = "was failing to archive its WAL";

    public static IEnumerable<StoredCause> Of(StoredVerdict stored) =>
        stored.Code switch
        {
            "failover" => OfFailover(stored),
            "multiple-primaries" => OfSplit(stored),
            _ => FindCodes(stored.Code, stored.Summary).Select(code => new StoredCause(code, stored.Subjects)),
        };

    static IEnumerable<StoredCause> OfFailover(StoredVerdict stored)
    {
        foreach (var item in stored.Evidence)
        {
            if (item.Text.StartsWith("First failed probe", StringComparison.Ordinal))
                yield return new(CauseCode.ProbeFailed, stored.Subjects, item.Text);
        }
        var last = stored.Summary.Split(". ")[^1];
        if (
            last.StartsWith("It was ", StringComparison.Ordinal)
            || last.StartsWith("A switchover", StringComparison.Ordinal)
        )
            yield return new(CauseCode.PromotionReported, stored.Primaries, last);
    }

    static IEnumerable<StoredCause> OfSplit(StoredVerdict stored) =>
        from member in stored.Subjects
        where stored.Split?.Reason.Contains($"Patroni on {member} does not answer", StringComparison.Ordinal) is true
        select new StoredCause(CauseCode.ReplacedByPatroni, [member]);

    static IEnumerable<CauseCode> FindCodes(string verdict, string summary)
    {
        if (verdict is "no-primary")
        {
            if (Has("Its host is down, or it is cut off and may still accept writes"))
                yield return CauseCode.PrimarySilent;
            if (Has("; no answer from"))
                yield return CauseCode.MembersUnreachable;
            if (Has(Archiving))
                yield return CauseCode.ArchivingFailed;
            // A sentence about archiving comes first only if the manager has given no reason.
            var outage = summary.IndexOf("No reachable member accepts writes", StringComparison.Ordinal);
            if (outage > 0 && !summary[..outage].Contains(Archiving, StringComparison.Ordinal))
                yield return CauseCode.PromotionWithheld;
            if (Has("cannot read its DCS"))
                yield return CauseCode.DcsUnavailable;
        }
        else if (verdict is "writes-blocked")
        {
            if (summary.StartsWith("No client has committed on", StringComparison.Ordinal))
                yield return CauseCode.NoCommitSeen;
            if (summary.StartsWith("Clients cannot connect", StringComparison.Ordinal))
                yield return CauseCode.LoginsFail;
        }

        bool Has(string words) => summary.Contains(words, StringComparison.Ordinal);
    }
}
