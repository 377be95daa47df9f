using Primacy.Analysis.Splits;
using Primacy.Topology;
using static Primacy.Analysis.Choice.ChoiceOutcome;
using static Primacy.Assertions;

namespace Primacy.Analysis.Choice;

/// <summary>The choice of the primary to keep in a split, with the case of the table that has decided it.</summary>
internal sealed record PrimaryChoice(ChoiceCase Case, PrimaryRecommendation Recommendation)
{
    // The first case that applies decides. Each row has a label, an outcome, and the method with its exact condition.
    //
    //   Keep       A primary is recommended.
    //   Wait       Evidence that may decide is still being read, which takes seconds.
    //   Ask        No primary is recommended, and an operator decides.
    //   Unchanged  The recommendation of the previous poll stays, which is Keep or Ask.
    //   weaker     What the groups below the row's own would recommend. Some cases apply only if that differs.
    //
    // Only the first two groups read the history. The others leave out a fenced primary while several primaries accept
    // writes (Contenders). docs/design/recommendation.md has the same rows, and PrimaryChoiceTests an example of each.
    // Stryker disable all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static IReadOnlyList<ChoiceCase[]> Table { get; } =
    [
        // Fences. Only one primary has no fence, and the weaker groups would put the fenced ones up for a choice again.
        [
            // An operator has approved the fence of another primary.
            new("chosen", Keep, (cases, weaker) => cases.Fences.Chosen(weaker.Value)),
            // It was promoted during this split.
            new("remaining", Keep, (cases, weaker) => cases.Fences.Remaining(weaker.Value)),
        ],
        // The earlier recommendation. A missed probe, or WAL that cannot be read for a moment, must not change it.
        [
            // The others were fenced because they had no client work, and got some in their last moment.
            new("fenced-late", Keep, (cases, weaker) => cases.Standing.FencedLate(weaker.Value)),
            // Clients have left a blocked primary, whose commits no longer wait. They are not sent back.
            new("clients-moved", Ask, (cases, weaker) => cases.Standing.ClientsMoved(weaker.Value)),
            // No new evidence replaces it.
            new("held", Unchanged, (cases, weaker) => cases.Standing.Held(weaker.Value)),
        ],
        // HA managers. They rewind the other primaries, whatever clients have committed there.
        [
            // A manager with a quorum names one primary.
            new("quorum", Keep, (cases, _) => cases.Managers.Quorum()),
            // Such a manager has not been asked since the last promotion.
            new("quorum-awaited", Wait, (cases, _) => cases.Managers.AwaitQuorum()),
            // Such a manager names no leader, and lists one of the primaries with a role that is not known.
            new("role-unknown", Ask, (cases, _) => cases.Managers.UnknownRole()),
            // Patroni cannot be asked, and runs on only one primary.
            new("only-managed", Keep, (cases, weaker) => cases.Managers.OnlyManaged(weaker.Value)),
        ],
        // Synchronous commits. The last group counts a commit that still waits for a standby as the work of a client.
        [
            // The other primaries are blocked, and the next seconds show whether all their commits wait.
            new("waits-awaited", Wait, (cases, weaker) => cases.Blocked.AwaitWaits(weaker.Value)),
            // Clients hang on a blocked primary that may have acknowledged earlier commits. They are sent to the other.
            new("clients-hang", Ask, (cases, weaker) => cases.Blocked.ClientsHang(weaker.Value)),
            // A blocked primary may have acknowledged commits, and its clients are not moved.
            new("maybe-acknowledged", Ask, (cases, weaker) => cases.Blocked.MaybeAcknowledged(weaker.Value)),
            // Just after a promotion, all commits of the primary that would be kept may be waiting.
            new("standbys-awaited", Wait, (cases, weaker) => cases.Blocked.AwaitStandbys(weaker.Value)),
            // Only one primary can acknowledge commits, and all commits of the others wait.
            new("acknowledging", Keep, (cases, weaker) => cases.Blocked.Acknowledging(weaker.Value)),
            // The same, but the newest WAL of the others is not counted.
            new("waits-uncounted", Ask, (cases, weaker) => cases.Blocked.WaitsUncounted(weaker.Value)),
        ],
        // Client work and members. The work comes before a majority alone, because it is what would be lost.
        [
            // One primary was promoted while the others were down, and has served clients since.
            new("returned", Keep, (cases, _) => cases.Work.Returned()),
            // The WAL has not been compared yet.
            new("comparison-awaited", Wait, (cases, _) => cases.Work.AwaitComparison()),
            // The majority and the application's addresses have gone from the others to their successor.
            new("left-behind", Keep, (cases, _) => cases.Work.LeftBehind()),
            // Only the new primary has client work, but the old one never failed, and has clients.
            new("possible-drill", Ask, (cases, _) => cases.Work.PossibleDrill()),
            // Another primary has no client work so far, but it has all clients, and commits cannot be counted.
            new("idle-with-clients", Ask, (cases, _) => cases.Work.IdleWithClients()),
            // The others have no client work so far, but their newest WAL is not counted.
            new("count-behind", Ask, (cases, _) => cases.Work.CountBehind()),
            // No client has committed anywhere, and a router that cannot be moved may use another primary.
            new("router-awaited", Wait, (cases, _) => cases.Work.AwaitRouter()),
            // No client has committed on the others since the fork.
            new("nothing-lost", Keep, (cases, _) => cases.Work.NothingLost()),
            // The new primary lacks much of the old one's work, and no other primary has a majority.
            new("outdated", Ask, (cases, _) => cases.Work.Outdated()),
            // One primary has a majority, but clients have done most of their work on another.
            new("majority-outweighed", Ask, (cases, _) => cases.Work.MajorityOutweighed()),
            // One primary has a majority, but another has all clients, and commits cannot be counted.
            new("majority-unused", Ask, (cases, _) => cases.Work.MajorityUnused()),
            // The old primary has a majority, but an address of the application has moved to its successor.
            new("majority-bypassed", Ask, (cases, _) => cases.Work.MajorityBypassed()),
            // One primary has a majority of the declared members.
            new("majority", Keep, (cases, _) => cases.Work.Majority()),
            // Standbys that are still connecting may form a majority.
            new("votes-awaited", Wait, (cases, _) => cases.Work.AwaitVotes()),
            // Always.
            new("undecided", Ask, (cases, _) => cases.Work.Undecided()),
        ],
    ];

    // Stryker restore all

    /// <summary>The primary to keep; null if none is recommended.</summary>
    public InstanceId? Kept => (Recommendation as PrimaryRecommendation.Keep)?.Instance;

    /// <summary>Returns the first case of the table that applies, and its recommendation.</summary>
    /// <param name="split">All primaries of the split, also the fenced ones.</param>
    public static PrimaryChoice Of(Contenders split, SplitHistory history)
    {
        var contenders = split.WithoutLosers();
        var cases = new ChoiceConditions(
            new(split, history),
            new(split, history),
            new(contenders),
            new(contenders),
            new(contenders)
        );
        return FromGroup(0);

        PrimaryChoice FromGroup(int group)
        {
            Require(group < Table.Count, "The last case must always apply.");
            var weaker = new Lazy<PrimaryChoice>(() => FromGroup(group + 1));
            var advice = new Lazy<PrimaryRecommendation>(() => weaker.Value.Recommendation);
            foreach (var one in Table[group])
            {
                if (one.Apply(cases, advice) is not { } found)
                    continue;
                AssertPossible(one, found, split);
                return new(one, one.Outcome is Unchanged ? found : contenders.NoteLosers(found));
            }
            return weaker.Value;
        }
    }

    static void AssertPossible(ChoiceCase one, PrimaryRecommendation found, Contenders split)
    {
        var outcome =
            found is PrimaryRecommendation.Keep ? Keep
            : found.IsPending ? Wait
            : Ask;
        Require(
            one.Outcome is Unchanged ? outcome is not Wait : outcome == one.Outcome,
            $"The case {one.Label} cannot have the outcome {outcome}."
        );
        Require(
            found.Favourite is not { } favourite || split.Primaries.Any(primary => primary.Id == favourite),
            $"The case {one.Label} cannot recommend {found.Favourite}, which is not a primary of the split."
        );
    }
}

/// <summary>A row of <see cref="PrimaryChoice.Table"/>.</summary>
/// <param name="Apply">Returns null if the case does not apply. It may assume that no earlier case applies.</param>
internal sealed record ChoiceCase(
    string Label,
    ChoiceOutcome Outcome,
    Func<ChoiceConditions, Lazy<PrimaryRecommendation>, PrimaryRecommendation?> Apply
);

/// <summary>The kinds of results, which the legend of <see cref="PrimaryChoice.Table"/> explains.</summary>
internal enum ChoiceOutcome
{
    Keep,
    Wait,
    Ask,
    Unchanged,
}

/// <summary>The conditions of each group of the table, for one split.</summary>
internal sealed record ChoiceConditions(
    FenceCases Fences,
    StandingCases Standing,
    ManagerCases Managers,
    BlockedCases Blocked,
    WorkCases Work
);
