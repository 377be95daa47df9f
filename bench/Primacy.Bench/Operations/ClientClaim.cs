using System.Text.RegularExpressions;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>A sentence of a notification which states that clients fail.</summary>
/// <param name="IsAboutLogins">True if it is only about new sessions; false if it is about all writes.</param>
internal sealed partial record ClientClaim(string Sentence, bool IsAboutLogins)
{
    /// <summary>Returns the statements about the present in an alert, and about the past in a resolution.</summary>
    public static ClientClaim[] ListIn(ReceivedAlert alert)
    {
        var (logins, writes) = alert.IsFiring ? (LoginsFail(), WritesFail()) : (LoginsFailed(), WritesFailed());
        return
        [
            .. from sentence in EndOfSentence().Split($"{alert.Text}\n{alert.Description}").Distinct()
            from isAboutLogins in (bool[])[true, false]
            where (isAboutLogins ? logins : writes).IsMatch(sentence)
            select new ClientClaim(sentence, isAboutLogins),
        ];
    }

    public bool Names(Router router) =>
        Sentence.Contains($"{router.Address.Host}:{router.Address.Port}", StringComparison.Ordinal);

    [GeneratedRegex(@"(?<=\.) |\n")]
    private static partial Regex EndOfSentence();

    [GeneratedRegex(
        "(?i)new sessions (through .* )?(fail|hang)|they also fail|clients cannot connect|new clients cannot write|gives it no connection"
    )]
    private static partial Regex LoginsFail();

    [GeneratedRegex(
        @"(?i)(?<!new )clients cannot write|neither can they through|no client can write|writes fail\b|no commit ends"
    )]
    private static partial Regex WritesFail();

    [GeneratedRegex("New connections failed for")]
    private static partial Regex LoginsFailed();

    [GeneratedRegex("Writes failed for")]
    private static partial Regex WritesFailed();
}
