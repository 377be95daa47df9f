using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;
using static Primacy.Muting.MuteFixtures;

namespace Primacy.Muting;

/// <summary>Acknowledgements, maintenance windows and their combination.</summary>
public sealed class MutesTests
{
    static readonly Verdict Split = SplitFixture.TwoPrimaries with
    {
        Recommendation = new PrimaryRecommendation.Keep(new("a"), "2 of 3"),
        Divergences = [Apart(DivergenceState.Overlap)],
    };

    [Fact]
    public void Acknowledgement_mutes_only_its_incident()
    {
        var mutes = new Mutes { Acknowledgements = [Acknowledged(Broken)] };

        Assert.Equal(
            new Mute(MuteKind.Acknowledgement, Firing(Broken).Key, "bert", "I am on it", Noon.AddHours(2)),
            mutes.ActiveFor(Firing(Broken))
        );
        var next = Firing(Broken) with { Key = "orders/replication-broken/2", Since = Noon.AddTicks(1) };
        Assert.Null(mutes.ActiveFor(next));
        Assert.Null(mutes.ActiveFor(Firing(Broken), Noon.AddHours(2)));
        Assert.Null(mutes.ActiveFor(Firing(Broken), Noon.AddTicks(-1)));
    }

    [Fact]
    public void Acknowledgement_does_not_cover_a_worse_verdict()
    {
        (string Change, Verdict Worse)[] changes =
        [
            ("a third primary", Split with { Primaries = [new("a"), new("b"), new("c")] }),
            ("another member", Split with { Subjects = [new("a"), new("b"), new("c")] }),
            ("diverged data", Split with { Divergences = [Apart(DivergenceState.Diverged)] }),
            (
                "another primary to keep",
                Split with
                {
                    Recommendation = new PrimaryRecommendation.Keep(new("b"), "2 of 3"),
                }
            ),
            (
                "no primary to keep",
                Split with
                {
                    Recommendation = new PrimaryRecommendation.Undecidable("no majority"),
                }
            ),
            ("another verdict", Split with { Code = VerdictCode.ForeignPrimary }),
        ];
        var mutes = new Mutes { Acknowledgements = [Acknowledged(Split)] };
        var silenced = mutes with { Silences = [Silence(new Matcher("cluster", "orders"))] };
        foreach (var (change, worse) in changes)
        {
            var incident = Firing(Split) with { Verdict = worse };

            Assert.True(IsWorse(Split, worse), change);
            Assert.True(mutes.ActiveFor(incident) is null, change);
            // A silence mutes every matching incident, however severe.
            Assert.True(silenced.ActiveFor(incident) is not null, change);
        }
    }

    [Fact]
    public void Acknowledgement_covers_an_equal_or_better_verdict()
    {
        Verdict[] same =
        [
            Split,
            Split with
            {
                Summary = "still",
            },
            Split with
            {
                Primaries = [new("a")],
            },
            Split with
            {
                Recommendation = new PrimaryRecommendation.Keep(new("a"), "a quorum"),
            },
            Split with
            {
                Divergences = [],
            },
        ];
        foreach (var verdict in same)
            Assert.False(IsWorse(Split, verdict));
        var undecided = Split with { Recommendation = new PrimaryRecommendation.Undecidable("no majority") };
        Assert.False(IsWorse(undecided, Split));
        Assert.True(IsWorse(Split with { IsUnconfirmed = true }, Split));
    }

    [Fact]
    public void Acknowledgement_of_a_split_without_a_loss_covers_background_activity_and_no_client_transactions()
    {
        var harmless = Split with { Divergences = [], Recommendation = Keep(RecommendationBasis.NothingLost) };

        Assert.False(IsWorse(harmless, harmless with { Divergences = [Apart(DivergenceState.Diverged)] }));
        Assert.True(IsWorse(harmless, harmless with { Recommendation = Keep(RecommendationBasis.Majority) }));
    }

    [Fact]
    public void Acknowledgement_ends_with_the_first_result_of_a_comparison_and_with_a_further_promotion()
    {
        var pending = Split with { Divergences = [Apart(DivergenceState.Unknown)] };
        var suspicion = Broken with { Code = VerdictCode.IsolatedPrimarySuspected };

        Assert.True(IsWorse(pending, pending with { Divergences = [Apart(DivergenceState.Diverged)] }));
        Assert.True(IsWorse(suspicion, suspicion with { Primaries = [new("c")] }));
    }

    static bool IsWorse(Verdict known, Verdict now) => !Acknowledged(known).Covers(Firing(now));

    static PrimaryRecommendation.Keep Keep(RecommendationBasis basis) => new(new("a"), "a rule") { Basis = basis };

    [Fact]
    public void Maintenance_window_mutes_everything_but_multiple_primaries()
    {
        var mutes = new Mutes { Windows = [Window()] };

        Assert.Equal(
            new Mute(MuteKind.Maintenance, "w1", "cora", "patches", Noon.AddHours(3)),
            mutes.ActiveFor(Firing(Broken))
        );
        Assert.Null(mutes.ActiveFor(Firing(Broken), Noon.AddHours(3)));
        Assert.Null(mutes.ActiveFor(Firing(Broken, "stock")));
        Assert.Null(mutes.ActiveFor(Firing(Split)));
    }

    [Fact]
    public void Maintenance_window_mutes_a_possible_loss_but_not_missing_commits()
    {
        var mutes = new Mutes { Windows = [Window()] };
        var possible = Firing(Broken with { Code = Analysis.VerdictCode.LostCommits }) with
        {
            Loss = new(new("a"), new("b"), new(1), null),
        };

        Assert.NotNull(mutes.ActiveFor(possible));
        Assert.Null(
            mutes.ActiveFor(possible with { Loss = possible.Loss with { Readings = [TestReadings.Export(1)] } })
        );
    }

    [Theory]
    [InlineData("2026-01-04T01:59:59Z", false)]
    [InlineData("2026-01-04T02:00:00Z", true)]
    [InlineData("2026-01-05T03:59:59Z", true)]
    [InlineData("2026-01-05T04:00:00Z", false)]
    [InlineData("2026-01-06T02:30:00Z", false)]
    public void Maintenance_window_can_repeat_weekly_and_last_past_midnight(string at, bool mutes)
    {
        var sundays = new RecurringMaintenance(
            "orders",
            [new Weekday(DayOfWeek.Sunday)],
            new TimeOnly(2, 0),
            TimeSpan.FromHours(26),
            "patches"
        );

        var invalid = new Mutes { Recurring = [sundays] }.ActiveFor(Firing(Broken), DateTimeOffset.Parse(at, null));
        Assert.Equal(mutes ? "orders/20260104T0200Z" : null, invalid?.Id);
    }

    [Fact]
    public void Maintenance_window_without_days_repeats_daily()
    {
        var nights = new RecurringMaintenance("orders", [], new TimeOnly(2, 0), TimeSpan.FromHours(1), "backup");

        Assert.Equal(Noon.AddHours(-10), nights.Newest(Noon)?.From);
        Assert.Equal(Noon.AddHours(-34), nights.Newest(Noon.AddHours(-11))?.From);
        Assert.Equal("configuration", nights.Newest(Noon)?.By);
    }

    [Fact]
    public void Newest_occurrence_before_this_weeks_window_is_last_weeks()
    {
        // The fixture's noon is on a Thursday.
        var thursdays = new RecurringMaintenance(
            "orders",
            [new Weekday(DayOfWeek.Thursday)],
            new TimeOnly(12, 0),
            TimeSpan.FromHours(1),
            "patches"
        );
        Assert.Equal(Noon, thursdays.Newest(Noon)?.From);
        Assert.Equal(Noon.AddDays(-7), thursdays.Newest(Noon.AddTicks(-1))?.From);
    }

    [Fact]
    public void Mute_that_ends_last_counts()
    {
        var mutes = new Mutes
        {
            Silences = [Silence(new Matcher("cluster", "orders"))],
            Acknowledgements = [Acknowledged(Broken)],
            Windows = [Window()],
        };
        var labels = IncidentLabels.Of(Firing(Broken));

        Assert.Equal(MuteKind.Maintenance, mutes.ActiveFor(Firing(Broken))?.Kind);
        Assert.Null(mutes.LastEndFor(Firing(Broken), labels, Noon));
        Assert.Null(mutes.LastEndFor(Firing(Broken), labels, Noon.AddHours(1).AddTicks(-1)));
        Assert.Equal(Noon.AddHours(1), mutes.LastEndFor(Firing(Broken), labels, Noon.AddHours(1)));
        Assert.Equal(Noon.AddHours(1), mutes.LastEndFor(Firing(Broken), labels, Noon.AddMinutes(90)));
        Assert.Equal(Noon.AddHours(3), mutes.LastEndFor(Firing(Broken), labels, Noon.AddHours(4)));
    }

    [Fact]
    public void Validation_requires_an_end_and_a_reason()
    {
        Assert.Empty(Acknowledged(Broken).Validate(Noon));
        var invalid = Acknowledged(Broken) with
        {
            Incident = Firing(Broken) with { Phase = IncidentPhase.Resolved },
            Reason = "",
            Until = Noon,
        };
        Assert.Equal(
            [
                "'why' is empty: give a reason for the on-call engineer.",
                "The end must be after the start.",
                "The incident orders/replication-broken/1 is already resolved and cannot be acknowledged.",
            ],
            invalid.Validate(Noon)
        );
        Assert.Empty(Window().Validate(Noon));
        Assert.Empty((Window() with { Reason = new string('x', 1000) }).Validate(Noon));
        var wrong = Window() with { Reason = new string('x', 1001), Until = Noon.AddHours(-1) };
        Assert.Equal(
            ["'reason' must have at most 1000 characters, got 1001.", "The end must be after the start."],
            wrong.Validate(Noon)
        );
        var empty = Window() with { From = Noon.AddHours(1), Until = Noon.AddHours(1) };
        Assert.Equal(["The end must be after the start."], empty.Validate(Noon));
    }

    [Fact]
    public void Maintenance_window_includes_its_start_and_excludes_its_end()
    {
        Assert.Equal(MutePhase.Pending, Window().PhaseAt(Noon.AddTicks(-1)));
        Assert.Equal(MutePhase.Active, Window().PhaseAt(Noon));
        Assert.Equal(MutePhase.Active, Window().PhaseAt(Noon.AddHours(3).AddTicks(-1)));
        Assert.Equal(MutePhase.Expired, Window().PhaseAt(Noon.AddHours(3)));
    }

    [Fact]
    public void Maintenance_window_ends_immediately_or_never_starts()
    {
        var (before, within, after) = (Noon.AddHours(-1), Noon.AddHours(1), Noon.AddHours(4));
        Assert.Equal(Window() with { Until = within }, Window().Ended(within));
        Assert.Equal(Window() with { From = before, Until = before }, Window().Ended(before));
        Assert.Equal(Window(), Window().Ended(after));
    }

    static Divergence Apart(DivergenceState state) => new(new("a"), new("b"), null, false, 0, 0, state);
}
