using Xunit;

namespace Primacy.Topology;

/// <summary>The last known state after the clock was set back to noon.</summary>
public sealed class ClockSetBackTests
{
    static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);
    static readonly DateTimeOffset Before = Noon.AddMinutes(-1);
    static readonly DateTimeOffset After = Noon.AddMinutes(1);

    static readonly LastKnownState Known = new()
    {
        Instance = new("a"),
        Role = ServerRole.Primary,
        System = new(7501),
        LsnAdvancedAt = Before,
        RoleSince = Before,
        SeenAt = Before,
        ReachableSince = Before,
        PreviouslyReachableUntil = Before.AddMinutes(-1),
        StartObservedAt = Before,
        PreviousPostmasterSeenAt = Before.AddMinutes(-1),
        OtherRoleSeenAt = Before.AddMinutes(-1),
    };

    [Fact]
    public void Earlier_times_are_kept() => Assert.Equal(Known, AtNoon(Known));

    [Fact]
    public void Future_times_are_moved_to_now() =>
        Assert.Equal(
            Known with
            {
                SeenAt = Noon,
                LsnAdvancedAt = Noon,
            },
            AtNoon(Known with { SeenAt = After, LsnAdvancedAt = After })
        );

    [Fact]
    public void Future_start_of_reachability_discards_the_previous_end() =>
        Assert.Equal(
            Known with
            {
                SeenAt = Noon,
                ReachableSince = Noon,
                PreviouslyReachableUntil = null,
            },
            AtNoon(Known with { SeenAt = After, ReachableSince = After })
        );

    [Fact]
    public void Future_postmaster_start_discards_the_previous_postmaster() =>
        Assert.Equal(
            Known with
            {
                SeenAt = Noon,
                StartObservedAt = Noon,
                PreviousPostmasterSeenAt = null,
            },
            AtNoon(Known with { SeenAt = After, StartObservedAt = After })
        );

    [Fact]
    public void Future_role_change_discards_the_time_of_the_other_role() =>
        Assert.Equal(
            Known with
            {
                SeenAt = Noon,
                RoleSince = Noon,
                OtherRoleSeenAt = null,
            },
            AtNoon(Known with { SeenAt = After, RoleSince = After })
        );

    [Fact]
    public void Each_future_time_is_detected_independently()
    {
        Assert.Equal(Known with { RoleSince = Noon, OtherRoleSeenAt = null }, AtNoon(Known with { RoleSince = After }));
        Assert.Equal(
            Known with
            {
                StartObservedAt = Noon,
                PreviousPostmasterSeenAt = null,
            },
            AtNoon(Known with { StartObservedAt = After })
        );
        Assert.Equal(
            Known with
            {
                ReachableSince = Noon,
                PreviouslyReachableUntil = null,
            },
            AtNoon(Known with { ReachableSince = After })
        );
    }

    [Fact]
    public void Times_equal_to_now_are_kept()
    {
        var known = Known with
        {
            ReachableSince = Noon,
            PreviouslyReachableUntil = Noon,
            StartObservedAt = Noon,
            PreviousPostmasterSeenAt = Noon,
            RoleSince = Noon,
            OtherRoleSeenAt = Noon,
        };
        Assert.Equal(known with { SeenAt = Noon }, AtNoon(known with { SeenAt = After }));
    }

    /// <summary>Returns the state after a poll without any answer.</summary>
    static LastKnownState AtNoon(LastKnownState known) =>
        Assert.Single(
            ClusterStateMachine
                .Step(
                    "orders",
                    [new Instance(known.Instance, "a", 5432)],
                    new(new(known.System, [known]), default),
                    new ClusterObservations([], SupplementaryEvidence.None),
                    Noon,
                    ClusterPolicy.Default
                )
                .State.LastKnown.Instances
        );
}
