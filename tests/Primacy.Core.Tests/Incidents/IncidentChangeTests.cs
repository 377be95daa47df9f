using Primacy.Analysis;
using Primacy.Topology;
using Xunit;

namespace Primacy.Incidents;

/// <summary>Changes of a firing incident that cause a notification.</summary>
public sealed class IncidentChangeTests
{
    static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    static readonly Verdict Split = new()
    {
        Code = VerdictCode.MultiplePrimaries,
        Summary = "a and b both accept writes",
        Primaries = [new("a"), new("b")],
        Subjects = [new("a"), new("b")],
        Recommendation = new PrimaryRecommendation.Undecidable("no majority"),
        Divergences = [Apart(DivergenceState.Overlap, 0)],
    };

    [Fact]
    public void Another_subject_is_a_change() => AssertChange(Split with { Subjects = [new("a"), new("b"), new("c")] });

    [Fact]
    public void Another_primary_is_a_change() =>
        AssertChange(Split with { Primaries = [new("a"), new("b"), new("c")] });

    [Fact]
    public void Another_recommendation_is_a_change() =>
        AssertChange(
            Split with
            {
                Recommendation = new PrimaryRecommendation.Keep(new("b"), "2 of 3 stand behind it"),
            }
        );

    [Fact]
    public void First_byte_after_the_fork_is_a_change() =>
        AssertChange(Split with { Divergences = [Apart(DivergenceState.Diverged, 1)] });

    [Fact]
    public void Background_activity_after_the_fork_is_not_a_change_and_the_first_client_transaction_is_one()
    {
        var harmless = Split with { Recommendation = Keep(RecommendationBasis.NothingLost) };
        var diverged = harmless with { Divergences = [Apart(DivergenceState.Diverged, 1)] };

        Assert.Null(EventOf(harmless, diverged));
        Assert.Equal(
            IncidentEventKind.Changed,
            EventOf(diverged, diverged with { Recommendation = Keep(RecommendationBasis.Majority) })
        );
    }

    [Fact]
    public void Growing_numbers_and_new_wording_are_not_a_change()
    {
        Assert.Null(EventOf(Split, Split with { Divergences = [Apart(DivergenceState.Overlap, 9)] }));
        Assert.Null(
            EventOf(
                Split,
                Split with
                {
                    Summary = "still",
                    Recommendation = new PrimaryRecommendation.Undecidable("no quorum"),
                }
            )
        );
    }

    [Fact]
    public void Different_unreachable_members_are_not_a_change()
    {
        var blind = Split with { Code = VerdictCode.Blind };
        Assert.Null(EventOf(blind, blind with { Subjects = [new("a")] }));
    }

    [Fact]
    public void Split_without_a_repair_sends_one_update_and_then_only_new_advice_or_primaries()
    {
        var known = Split with { Recommendation = Keep(RecommendationBasis.NothingLost) };
        var sent = IncidentStateMachine.Step(null, "orders", new Detection.Present(known), default, Noon, new()).Next!;
        var finding = known with { Primaries = [new("b"), new("a")] };

        Assert.NotNull(PagingPolicy.Decide(Told.Of(sent), sent with { Verdict = finding }));
        Assert.False(IsSentThird(finding));
        Assert.True(IsSentThird(known with { Primaries = [new("b")] }));
        Assert.True(IsSentThird(Split));
        Assert.True(IsSentThird(known with { Recommendation = Keep(RecommendationBasis.Majority) }));
        Assert.True(IsSentThird(known with { Recommendation = new PrimaryRecommendation.Keep(new("a"), "of a rule") }));
        Assert.True(IsSentThird(known with { Subjects = [new("a"), new("b"), new("c")] }));

        bool IsSentThird(Verdict verdict) =>
            PagingPolicy.Decide(Told.Of([sent, sent]), sent with { Verdict = verdict }) is not null;
    }

    static PrimaryRecommendation.Keep Keep(RecommendationBasis basis) => new(new("b"), "of a rule") { Basis = basis };

    static void AssertChange(Verdict after) => Assert.Equal(IncidentEventKind.Changed, EventOf(Split, after));

    static IncidentEventKind? EventOf(Verdict before, Verdict after)
    {
        var policy = new IncidentPolicy { ForOverrides = [new(before.Code, TimeSpan.Zero)] };
        var (fired, _) = IncidentStateMachine.Step(
            null,
            "orders",
            new Detection.Present(before),
            default,
            Noon,
            policy
        );
        return IncidentStateMachine.Step(fired, "orders", new Detection.Present(after), default, Noon, policy).Event;
    }

    static Divergence Apart(DivergenceState state, ulong newerBytes) =>
        new(new("a"), new("b"), new Lsn(0x5000), true, state is DivergenceState.Diverged ? 1UL : 0, newerBytes, state);
}
