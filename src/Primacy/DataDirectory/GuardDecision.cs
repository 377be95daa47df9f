using Primacy.Guarding;
using Primacy.Topology;

namespace Primacy.DataDirectory;

/// <summary>The result of one attempt of the guard: a start, a rejoin or a refusal.</summary>
/// <param name="Message">A warning or the reason for a refusal, without a full stop; null if there is neither.</param>
internal sealed record GuardDecision(string? Message = null, GuardReason? Refusal = null)
{
    /// <summary>The sentence for a start that needs no warning.</summary>
    public string? Note { get; init; }

    /// <summary>The answers of the members, and the client work of both sides.</summary>
    public string[] Evidence { get; init; } = [];

    /// <summary>The primary that the server is to rejoin; null if it keeps its role.</summary>
    public MemberAnswer? Successor { get; init; }

    /// <summary>Returns the refusal that the answers call for; null if they show no other primary.</summary>
    public static GuardDecision? FindRefusal(LocalServer local, MemberAnswer[] answers, Succession? succession)
    {
        if (succession is { Objection: null })
            return new(
                "the server was replaced and must not start as a primary. Make it a standby: primacy rejoin "
                    + $"--no-copy -D {local.DataDirectory} --primary CONNINFO",
                GuardReason.Replaced
            );
        return answers switch
        {
            _ when succession is not null => Refuse($"but {succession.Objection}", succession.Reason),
            _ when Has(MemberRole.Successor) => Refuse(
                "but not all members support the new primary",
                GuardReason.NewPrimaryDisputed
            ),
            _ when Has(MemberRole.FollowsSuccessor) => Refuse(
                "and the new primary does not respond",
                GuardReason.OtherPrimarySilent
            ),
            _ when Has(MemberRole.OtherPrimary) => Refuse(
                "and the other one has not replaced it",
                GuardReason.NeedsChoice
            ),
            _ when Has(MemberRole.Foreign) => Refuse(
                "and it or the other members were initialized again",
                GuardReason.OtherCluster
            ),
            _ => null,
        };

        bool Has(MemberRole role) => answers.Any(one => one.Role == role);

        static GuardDecision Refuse(string text, GuardReason reason) =>
            new($"the server would be a second primary, {text}. Decide which one to keep", reason);
    }
}
