using Primacy.Analysis;

namespace Primacy.Storage;

/// <summary>
/// Reads the causes of a verdict that a version up to 0.8 has stored. Those stored only a summary, so its words are
/// their format, whatever later versions write.
/// </summary>
internal static class FormerCauses
{
    public static IEnumerable<StoredCause> Of(StoredVerdict stored) =>
        FindCodes(stored.Code, stored.Summary).Select(code => new StoredCause(code, stored.Subjects));

    static IEnumerable<CauseCode> FindCodes(string verdict, string summary)
    {
        if (verdict is "no-primary")
        {
            if (Has("Its host is down, or it is cut off and may still accept writes"))
                yield return CauseCode.PrimarySilent;
            if (Has("; no answer from"))
                yield return CauseCode.MembersUnreachable;
            if (Has("was failing to archive its WAL"))
                yield return CauseCode.ArchivingFailed;
            else if (summary.IndexOf("No reachable member accepts writes", StringComparison.Ordinal) > 0)
                yield return CauseCode.PromotionWithheld;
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
