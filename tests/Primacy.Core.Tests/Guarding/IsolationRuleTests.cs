using Primacy.Topology;
using Xunit;

namespace Primacy.Guarding;

/// <summary>The table of cases of the guard beside a running server. Each case is a few seconds of readings.</summary>
public sealed class IsolationRuleTests
{
    const string Hold = "ANY 1 (primacy_hold, db2)";
    const string OwnFence = "primacy_fence_guard";

    static readonly Case[] Cases =
    [
        new("everything is silent", "Hold Silence"),
        new("a standby replies", "") { Replies = "db2" },
        new("an idle standby responds", "") { Members = [Follower("db2"), Silent] },
        new("the service probes", "") { HasService = true },
        new("a witness names this server", "") { Members = [Silent, Witness(true)] },
        new("a witness names another primary", "Hold Silence") { Members = [Silent, Witness(false)] },
        new("Patroni renews its lock", "Hold Silence, Release Lock") { Cycle = 3, Seconds = 20 },
        new("Patroni only reads its DCS once", "Hold Silence") { Cycle = 12, Seconds = 20 },
        new("all members refuse connections", "") { Members = [Down, Down], Connected = [] },
        new("one member refuses, and one is silent", "Hold Silence") { Members = [Down, Silent], Connected = [] },
        new("a firewall rejects the packets of a connected standby", "Hold Silence")
        {
            Members = [Down],
            First = Follower("db2"),
        },
        new("the server is the only member", "") { Members = [] },
        new("the server is a standby", "") { Role = ServerRole.Standby },
        new("a member responds, but streams from a silent one", "Hold Silence") { Members = [Silent, Follower("db3")] },
        new("a standby that is not a member replies, and the member falls silent", "Hold Silence")
        {
            Members = [Follower("db2")],
            Connected = ["db2", "reports"],
            Replies = "reports",
            SilentFrom = 2,
        },
        new("a member replies under a name that it does not report", "")
        {
            Members = [Follower("db\u00e9")],
            Connected = ["db??"],
            Replies = "db??",
            SilentFrom = 2,
        },
        new("a stranger replies beside a cascade of members that falls silent", "Hold Silence")
        {
            Members = [Follower("db2"), Follower("db3")],
            Connected = ["db2", "reports"],
            Replies = "reports",
            SilentFrom = 2,
        },
        new("the service stops long after a split that it has let go on", "Hold Successor, Fence Successor")
        {
            Members = [Later(MemberRole.Successor)],
            Connected = [],
            HasService = true,
            SeesSuccessor = true,
            SeesSuccessorUntil = 12,
            ServiceGaps = [(20, 26)],
            Seconds = 30,
        },
        new("a standby returns", "Release Standby") { Setting = Hold, Replies = "db2" },
        new("the service returns", "Release Service") { Setting = Hold, HasService = true },
        new("a service starts, and has not tried the other members yet", "")
        {
            Setting = Hold,
            HasService = true,
            IsServiceStarting = true,
        },
        new("the witness returns", "Release Witness") { Setting = Hold, Members = [Silent, Witness(true)] },
        new("a new guard finds a hold", "") { Setting = Hold },
        new("the silent members begin to refuse connections", "") { Setting = Hold, Members = [Down, Down] },
        new("a member is a successor", "Fence Successor")
        {
            Setting = Hold,
            Members = [Later(MemberRole.Successor), Silent],
        },
        new("a member follows a successor", "Fence Successor")
        {
            Setting = Hold,
            Members = [Silent, Later(MemberRole.FollowsSuccessor)],
        },
        new("the service returns together with a successor", "Fence Successor")
        {
            Setting = Hold,
            HasService = true,
            Members = [Later(MemberRole.Successor)],
        },
        new("the successor is fenced", "")
        {
            Setting = Hold,
            Members = [Later(MemberRole.Fenced), Later(MemberRole.FollowsSuccessor)],
        },
        new("one standby was promoted by mistake", "") { Members = [Follower("db2"), Later(MemberRole.Successor)] },
        new("a successor responds, and the service does not", "Hold Successor, Fence Successor")
        {
            Members = [Later(MemberRole.Successor)],
            Connected = [],
        },
        new("the service returns, and a successor responds a second later", "Fence Successor")
        {
            Setting = Hold,
            HasService = true,
            Members = [Later(MemberRole.Successor)],
            First = Silent,
        },
        new("the service returns, and only it sees the successor", "")
        {
            Setting = Hold,
            HasService = true,
            SeesSuccessor = true,
        },
        new(
            "the service restarts twice during a split that it has let go on",
            "Hold Successor, Release Service, Hold Successor, Release Service"
        )
        {
            Members = [Later(MemberRole.Successor)],
            Connected = [],
            HasService = true,
            SeesSuccessor = true,
            ServiceGaps = [(11, 16), (18, 23)],
            Seconds = 30,
        },
        new("the service stops as soon as it sees the split", "Hold Successor, Fence Successor")
        {
            Members = [Later(MemberRole.Successor)],
            Connected = [],
            HasService = true,
            SeesSuccessor = true,
            ServiceGaps = [(3, 8)],
            Seconds = 12,
        },
        new("a partition follows a split that the service has let go on", "Hold Silence")
        {
            Members = [Later(MemberRole.Successor)],
            Connected = [],
            HasService = true,
            SeesSuccessor = true,
            ServiceGaps = [(11, 16)],
            SilentFrom = 10.5,
            Seconds = 22,
        },
        new("a standby has not followed the successor yet", "")
        {
            Setting = Hold,
            Members = [Follower("db2"), Later(MemberRole.Successor)],
        },
        new("that standby replies", "Release Standby")
        {
            Setting = Hold,
            Members = [Follower("db2"), Later(MemberRole.Successor)],
            Replies = "db2",
        },
        new("a new guard gets replies of a standby that the hold does not name", "")
        {
            Setting = Hold,
            Connected = ["reports"],
            Replies = "reports",
        },
        new("clients bypass the hold", "Fence Bypass") { Setting = Hold, IsBypassed = true },
        new("a standby has confirmed those commits", "Release Standby")
        {
            Setting = Hold,
            IsBypassed = true,
            Members = [Follower("db2"), Silent],
        },
        new("a standby returns to the guard's fence", "Lift Standby")
        {
            Setting = OwnFence,
            Members = [Follower("db2"), Silent],
        },
        new("the service returns to it", "Lift Service") { Setting = OwnFence, HasService = true },
        new("a successor appears beside it", "Fence Successor")
        {
            Setting = OwnFence,
            Members = [Later(MemberRole.Successor)],
            IsReleased = true,
        },
        new("a standby has inherited it", "Lift Demotion") { Setting = OwnFence, Role = ServerRole.Standby },
        new("a client overrides a fence", "MaintainFence") { Setting = FenceSettings.Mark, HasWriters = true },
        new("the fence is not the guard's", "") { Setting = FenceSettings.Mark, Members = [Follower("db2"), Down] },
        new("a person ends the hold", "Release Person") { Setting = Hold, IsReleased = true },
        new("a person ends the guard's fence", "Lift Person") { Setting = OwnFence, IsReleased = true },
        new("a voice returns after that", "Arm") { IsReleased = true, HasService = true },
        new("a standby has inherited a hold", "Release Demotion") { Setting = Hold, Role = ServerRole.Standby },
    ];

    public static TheoryData<string> Names => [.. Cases.Select(one => one.Name)];

    static MemberResponse Silent => new(At: null);

    static MemberResponse Down => new(TimeSpan.Zero) { IsDown = true };

    [Theory]
    [MemberData(nameof(Names))]
    public void Guard_DecidesEachCaseAsListed(string name)
    {
        var one = Cases.Single(one => one.Name == name);
        var (state, steps) = (new GuardState(), new List<string>());

        for (var at = TimeSpan.Zero; at.TotalSeconds < one.Seconds; at += GuardState.Interval)
        {
            (state, var step) = state.Next(one.ReadAt(at));
            if (step.Action is not GuardAction.None)
                steps.Add($"{step.Action} {step.Cause}".TrimEnd());
            one = step.Action switch
            {
                GuardAction.Hold => one with { Setting = Hold },
                GuardAction.Release or GuardAction.Lift => one with { Setting = "", IsBypassed = false },
                GuardAction.Fence => one with { Setting = FenceSettings.Mark },
                GuardAction.MaintainFence => one with { HasWriters = false },
                GuardAction.Arm => one with { IsReleased = false },
                _ => one,
            };
        }

        Assert.Equal(one.Steps, string.Join(", ", steps));
    }

    [Theory]
    [InlineData(null, "", "ANY 1 (primacy_hold, db2, \"db-3\")")]
    [InlineData("", "", "ANY 1 (primacy_hold_x, db2, \"db-3\")")]
    [InlineData(null, "FIRST 1 (DB2)", "ANY 1 (primacy_hold, db2)")]
    [InlineData("2 (*)", "2 (*)", "ANY 2 (primacy_hold_x3220282a29, db2, \"db-3\")")]
    [InlineData(null, "barman", "ANY 1 (primacy_hold, db2, \"db-3\")")]
    public void Hold_NamesOnlyMembers_AndKeepsTheFormerValue(string? former, string inEffect, string expected)
    {
        var statement = new HoldSettings(former).SetStatement(inEffect, ["db2", "*", "db-3"]);

        Assert.Equal($"ALTER SYSTEM SET synchronous_standby_names = '{expected}'", statement);
        Assert.Equal(new HoldSettings(former), HoldSettings.Parse(expected));
    }

    static MemberResponse Follower(string name) => new(TimeSpan.Zero, MemberRole.Standby, 1) { StreamsAs = name };

    static MemberResponse Later(MemberRole role) => new(TimeSpan.Zero, role, 2);

    static MemberResponse Witness(bool agrees) =>
        new(TimeSpan.Zero, MemberRole.Foreign) { IsWitness = true, NamesThisPrimary = agrees };

    /// <param name="Steps">The actions with their causes.</param>
    sealed record Case(string Name, string Steps)
    {
        public ServerRole Role { get; init; }

        public string Setting { get; init; } = "";

        /// <summary>Those that have a time respond at each reading, until <see cref="SilentFrom"/>.</summary>
        public MemberResponse[] Members { get; init; } = [Silent, Silent];

        /// <summary>The response of each member in the first second, if that differs.</summary>
        public MemberResponse? First { get; init; }

        public bool SeesSuccessor { get; init; }

        public double SeesSuccessorUntil { get; init; } = 1000;

        public bool HasWriters { get; init; }

        public double SilentFrom { get; init; } = 1000;

        /// <summary>The WAL senders. All but that of <see cref="Replies"/> wait for a reply.</summary>
        public string[] Connected { get; init; } = ["db2"];

        public string? Replies { get; init; }

        public bool HasService { get; init; }

        public bool IsServiceStarting { get; init; }

        /// <summary>The periods in which the service has no session.</summary>
        public (int From, int To)[] ServiceGaps { get; init; } = [];

        /// <summary>The seconds between two cycles of Patroni; null without it.</summary>
        public int? Cycle { get; init; }

        public bool IsBypassed { get; init; }

        public bool IsReleased { get; init; }

        public int Seconds { get; init; } = 6;

        public GuardReading ReadAt(TimeSpan at) =>
            new(at, Role, Setting)
            {
                ServiceAge =
                    HasService && !ServiceGaps.Any(gap => gap.From <= at.TotalSeconds && at.TotalSeconds < gap.To)
                        ? TimeSpan.Zero
                        : null,
                Standbys =
                [
                    .. Connected.Select(name => new ConnectedStandby(
                        name,
                        name == Replies ? $"{at}" : name,
                        name != Replies
                    )),
                ],
                Members =
                [
                    .. Members.Select(one =>
                        at.TotalSeconds < 1 && First is not null ? First
                        : one.At is null ? one
                        : one with { At = TimeSpan.FromSeconds(Math.Min(at.TotalSeconds, SilentFrom)) }
                    ),
                ],
                Leader = Cycle is { } cycle ? new(at, (long)at.TotalSeconds / cycle * cycle) : null,
                IsSuccessorSeenByService = SeesSuccessorAt(at),
                IsClearedByService = !IsServiceStarting && !SeesSuccessorAt(at),
                HasWriters = HasWriters,
                IsHoldBypassed = IsBypassed,
                IsReleasedByPerson = IsReleased,
            };

        bool SeesSuccessorAt(TimeSpan at) => SeesSuccessor && at.TotalSeconds < SeesSuccessorUntil;
    }
}
