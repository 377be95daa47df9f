using Primacy.Analysis.Choice;
using Primacy.Analysis.Splits;
using Primacy.Topology;
using Xunit;

namespace Primacy.Analysis;

/// <summary>Recommendations are only made by rules, never by a guess.</summary>
public sealed class PrimaryRecommendationTests
{
    static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    [Fact]
    public void Overlap_requires_an_observed_fork()
    {
        var (a, b) = (Primary("a", 3, 0x5000), Primary("b", 4, 0x5100, 0x5000, followed: "a"));
        Assert.Equal(DivergenceState.Overlap, Assert.Single(Between(a, b)).State);
        Assert.Equal(new InstanceId("b"), Kept(a, b));
        var unseen = b with { LastKnown = null };
        Assert.Equal(DivergenceState.Unknown, Assert.Single(Between(a, unseen)).State);
        Assert.Null(Kept(a, unseen));
    }

    [Fact]
    public void Divergence_starts_with_one_byte_after_the_fork()
    {
        var (a, b) = (Primary("a", 3, 0x5001), Primary("b", 4, 0x5100, 0x5000, followed: "a"));
        var divergence = Assert.Single(Between(a, b));
        Assert.Equal(
            (DivergenceState.Diverged, 1UL, 0x100UL),
            (divergence.State, divergence.OlderBytes, divergence.NewerBytes)
        );
        Assert.Null(Kept(a, b));
    }

    [Fact]
    public void Equal_timelines_give_no_recommendation() =>
        Assert.Null(Kept(Primary("a", 4, 0x5000), Primary("b", 4, 0x9000, 0x5000, followed: "a")));

    [Fact]
    public void Third_primary_that_cannot_be_compared_prevents_a_recommendation() =>
        Assert.Null(
            Kept(
                Primary("a", 3, 0x5000),
                Primary("b", 4, 0x5100, 0x5000, followed: "a"),
                Primary("c", 4, 0x5100, 0x5000, followed: "a")
            )
        );

    [Fact]
    public void Recommendation_mentions_background_activity_on_one_side()
    {
        var keep = Chosen(Nested("a", 0x100, 0, 3), Nested("b", 0, 0, 3));
        Assert.Equal(
            new PrimaryRecommendation.Keep(
                new("z"),
                "no client has committed anything on the other side since the fork, so nothing would be lost"
            )
            {
                Basis = RecommendationBasis.IdleIncumbent,
            },
            keep
        );
        Assert.Equal(
            new PrimaryRecommendation.Keep(
                new("z"),
                "the other side has written nothing past the fork, so nothing would be lost"
            )
            {
                Basis = RecommendationBasis.IdleIncumbent,
            },
            Chosen(Nested("a", 0, 0, 3), Nested("b", 0, 0, 3))
        );
    }

    [Fact]
    public void Refusal_mentions_client_transactions_on_both_sides_of_one_pair()
    {
        Assert.EndsWith(
            "and clients have committed on both sides",
            Refused(Nested("a", 0x100, 1, 3), Nested("b", 0x100, 1, 0)),
            StringComparison.Ordinal
        );
        Assert.EndsWith(
            "and both sides have WAL that the other lacks",
            Refused(Nested("a", 0x100, 1, 0), Nested("b", 0x100, 1, 0)),
            StringComparison.Ordinal
        );
    }

    static string Refused(params Divergence[] pairs) =>
        Assert.IsType<PrimaryRecommendation.Undecidable>(Chosen(pairs)).Reason;

    /// <summary>Selects from primaries without votes; z is the newest.</summary>
    static PrimaryRecommendation Chosen(params Divergence[] pairs)
    {
        Member[] claimants =
        [
            .. pairs.Select(pair => Primary(pair.Older.Name, 3, 0x5000)),
            Primary("z", 4, 0x6000, 0x5000, followed: "a"),
        ];
        return PrimaryChoice.Of(new(View(claimants), claimants, [.. pairs], []), SplitHistory.None).Recommendation;
    }

    /// <summary>The newer primary z forked from the older one, and the transactions of both were counted.</summary>
    static Divergence Nested(string older, ulong bytes, long commits, long newerCommits)
    {
        var fork = new Lsn(0x5000);
        var state = bytes > 0 ? DivergenceState.Diverged : DivergenceState.Overlap;
        return new(new(older), new("z"), fork, true, bytes, 0x1000, state)
        {
            IsNested = true,
            OlderWrote = new(fork, new(0x5000 + bytes), commits, commits, null, null),
            NewerWrote = new(fork, new(0x6000), newerCommits, newerCommits, null, null),
        };
    }

    static InstanceId? Kept(params Member[] claimants)
    {
        var view = View(claimants);
        var votes = VoteCounting.Of(view, claimants);
        return PrimaryChoice.Of(new(view, claimants, Between(claimants), votes), SplitHistory.None).Kept;
    }

    static EquatableArray<Divergence> Between(params Member[] claimants) =>
        Divergences.Between(View(claimants), claimants);

    static ClusterView View(Member[] claimants) =>
        // After this time, WAL that has not been compared counts as unreadable.
        new("orders", Noon.AddMinutes(1), new(7501), claimants.ToEquatableArray(), SupplementaryEvidence.None);

    static Member Primary(string name, uint timeline, ulong lsn, ulong? recoveryEnd = null, string? followed = null)
    {
        var state = new ServerState
        {
            Role = ServerRole.Primary,
            System = new(7501),
            Timeline = new(timeline),
            Lsn = new(lsn),
            RecoveryEnd = recoveryEnd is { } end ? new(end) : null,
            WasStreaming = recoveryEnd is not null,
            StartedAt = Noon,
            Version = 180004,
        };
        var remembered = new LastKnownState
        {
            Instance = new(name),
            Role = ServerRole.Primary,
            System = new(7501),
            LsnAdvancedAt = Noon,
            RoleSince = Noon,
            SeenAt = Noon,
            FollowedPrimary = followed is null ? null : new InstanceId(followed),
            OtherRoleSeenAt = followed is null ? null : Noon.AddMilliseconds(-500),
        };
        var observation = new Observation(new(name), Noon, TimeSpan.Zero, new ProbeOutcome.Answered(state));
        return new Member(new Instance(new(name), name, 5432), observation, remembered);
    }
}
