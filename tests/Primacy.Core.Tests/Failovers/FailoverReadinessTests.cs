using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Failovers;

public sealed class FailoverReadinessTests
{
    static readonly ServerSetup Usual = new() { IsRewindable = true };
    static readonly LogicalSlot Slot = new("orders", new(900), IsFailover: true, IsSynced: false, IsInvalid: false);

    [Theory]
    [InlineData("b standby of=a lsn=0/4000000; c standby of=a", "Ready c 0")]
    [InlineData("b standby of=a lsn=0/4000000", "Ready b 16777216")]
    [InlineData("b standby of=a lsn=0/3FFFFFF", "AtRisk b 16777217 standby-behind")]
    [InlineData("b standby of=a lsn=0/1000000 received=0/5000000", "Ready b 0")]
    [InlineData("b standby of=a lsn=0/1000 received=0/5000000", "AtRisk b 0 replay-behind")]
    [InlineData("b standby of=a lsn=0/4FFFFFF received=0/5000000 waits=conflict", "AtRisk b 0 replay-behind")]
    [InlineData("b standby of=a read-only", "AtRisk b 0 would-be-read-only")]
    [InlineData("b standby of=a sync-names=b; c standby of=a sync-names=b", "AtRisk b 0 commits-would-wait")]
    [InlineData("b standby of=a sync-names=ANY+2+(a,b,c); c standby of=a", "AtRisk b 0 commits-would-wait")]
    [InlineData("b standby of=a sync-names=ANY+1+(A,B,C); c standby of=a", "Ready b 0")]
    [InlineData("b standby of=a sync-names=c; c standby of=a waits=delay", "AtRisk b 0 commits-would-wait")]
    [InlineData("b standby of=a sync-names=* local", "Ready b 0")]
    [InlineData("b standby of=a sync-names=* patroni", "Ready b 0")]
    [InlineData("b standby of=a target=recovery_target_name", "NotReady no-candidate")]
    [InlineData("b standby of=a; c standby of=a lsn=0/1000 sync=sync", "Ready c 0")]
    [InlineData("b standby of=a lsn=0/1000 sync=quorum; c standby of=a lsn=0/2000 sync=quorum", "Ready c 0")]
    [InlineData(
        "b standby of=a lsn=0/4FFFFFF sync=quorum; c standby of=a lsn=0/5000000 paused sync=quorum",
        "Ready b 1"
    )]
    [InlineData("b standby of=a sync=sync sync-names=*", "AtRisk b 0 commits-would-wait")]
    [InlineData("b standby; c standby of=a paused", "NotReady no-candidate")]
    [InlineData("b timed-out", "Unknown no-candidate")]
    [InlineData("b primary tl=4", "NotReady")]
    public void Readiness_NamesBestStandbyLossAndObstacles(string others, string expected) =>
        Assert.Equal(expected, Describe(Of(others, Usual, Usual)));

    [Fact]
    public void Readiness_DependsOnSettings()
    {
        const string Standby = "b standby of=a lsn=0/4FFFF00 sync=sync lag=2s";
        var local = Of(Standby, new(), Usual, "local");

        Assert.Equal("AtRisk b 256 not-rewindable", Describe(local));
        Assert.Equal(
            "b can take over from a; 256 bytes of WAL would be lost, written within the last 2.0 s.",
            local.Summary
        );
        Assert.Equal("NotReady no-candidate", Describe(Of(Standby, Usual, Usual with { IsDelayed = true })));
        Assert.Equal(
            "AtRisk b 0 collation-differs",
            Describe(Of(Standby, Usual, Usual with { MissortedDatabase = "shop" }))
        );
    }

    [Theory]
    [InlineData(true, true, false, 100UL)]
    [InlineData(false, false, false, 100UL)]
    [InlineData(true, false, false, null)]
    [InlineData(true, true, true, null)]
    public void Slot_SurvivesOnlyWithUsableCopy(bool isFailover, bool isSynced, bool isInvalid, ulong? lag)
    {
        var readiness = Of(
            "b standby of=a",
            Usual with
            {
                LogicalSlots = [Slot with { IsFailover = isFailover }],
                SynchronizedStandbySlots = "b",
            },
            Usual with
            {
                LogicalSlots = [new(Slot.Name, new(800), isFailover, isSynced, isInvalid)],
            }
        );

        Assert.Equal(lag, readiness.Candidates[0].Slots[0].LagBytes);
        Assert.Equal(lag is null ? "AtRisk b 0 slot-lost" : "Ready b 0", Describe(readiness));
    }

    [Theory]
    [InlineData("b standby of=a", false, 1, "Ready b 0")]
    [InlineData("b standby of=a", true, 2, "Ready b 0")]
    [InlineData("b standby of=a", true, 1, "Ready b 0")]
    [InlineData("b standby of=a", false, null, "AtRisk b 0 archive-would-stop")]
    [InlineData("b standby", false, null, "NotReady no-candidate")]
    [InlineData("b primary tl=4", false, 1, "NotReady archive-shared archive-shared")]
    [InlineData("b primary tl=4", false, 2, "NotReady")]
    [InlineData("b primary tl=4", false, null, "NotReady archive-failing")]
    public void Archiving_IsComparedByCommand(string other, bool isAlways, int? hash, string expected) =>
        Assert.Equal(
            expected,
            Describe(
                Of(
                    other,
                    Usual with
                    {
                        Archiver = new(false, 1, null),
                    },
                    Usual with
                    {
                        Archiver = new(isAlways, hash, null),
                    }
                )
            )
        );

    [Fact]
    public void Standby_UnknownToPatroniOrUnbalanced_IsNeitherCandidateNorReplica()
    {
        var step = ShortScenario.At("a,b,c", "a primary tl=3 lsn=0/5000; b standby of=a; c standby of=a");
        var report = new ManagerReport
        {
            Manager = "Patroni",
            Source = "a",
            At = step.View.At,
            HasQuorum = true,
            Members =
            [
                new("a", null, null, ServerRole.Primary, ""),
                new("c", null, null, ServerRole.Standby, "") { IsUnbalanced = true },
            ],
        };
        var view = new ClusterView(
            "orders",
            report.At,
            step.View.System,
            step.View.Members,
            new() { ManagerReports = [report] }
        );

        Assert.Equal("Ready c 0", Describe(Of("b standby of=a; c standby of=a", Usual, Usual, report: report)));
        Assert.Equal("b", Assert.Single(new ClientRouting(view.Primaries[0], true).Replicas(view, 0)).Id.Name);
    }

    [Fact]
    public void SharedArchive_IsObstacleIfCommandFails() =>
        Assert.Equal(
            "AtRisk b 0 archive-on-standby",
            Describe(
                Of(
                    "b standby of=a",
                    Usual with
                    {
                        Archiver = new(true, 1, null),
                    },
                    Usual with
                    {
                        Archiver = new(true, 1, "file"),
                    }
                )
            )
        );

    [Theory]
    [InlineData("0/3000000", "", "Ready b 0")]
    [InlineData("0/3000001", "", "AtRisk b 33554432 standby-behind")]
    [InlineData("0/3000000", "others=b@10.9.0.2", "AtRisk b 33554432 standby-behind")]
    public void SynchronousStandby_LosesNothingOnlyIfCaughtUpAndIdentified(
        string since,
        string primary,
        string expected
    ) =>
        Assert.Equal(
            expected,
            Describe(
                Of(
                    "b standby of=a lsn=0/3000000 sync=sync",
                    Usual with
                    {
                        SynchronousSince = Lsn.Parse(since),
                    },
                    Usual,
                    primary
                )
            )
        );

    [Theory]
    [InlineData("", 900UL, "Ready b 0")]
    [InlineData("b", 900UL, "AtRisk b 0 decoding-would-wait")]
    [InlineData("", 0UL, "AtRisk b 0 slot-behind")]
    public void SynchronizedSlot_HasToBeUsableAfterPromotion(string awaited, ulong mebibytes, string expected)
    {
        var original = Slot with { Confirmed = new(900UL << 20) };
        var copy = original with { IsSynced = true, Confirmed = new(mebibytes << 20) };

        var readiness = Of(
            "b standby of=a",
            Usual with
            {
                LogicalSlots = [original],
                SynchronizedStandbySlots = "b",
            },
            Usual with
            {
                LogicalSlots = [copy],
                SynchronizedStandbySlots = awaited,
            }
        );

        Assert.Equal(expected, Describe(readiness));
    }

    [Theory]
    [InlineData(1, 2, "", "Ready c 0")]
    [InlineData(0, 1, "", "Ready c 0")]
    [InlineData(0, 0, "", "NotReady no-candidate")]
    [InlineData(1, 1, "paused", "AtRisk b 0 manager-paused")]
    [InlineData(1, 1, "stopped", "AtRisk b 0 manager-stopped")]
    [InlineData(1, 1, "stopped on the primary", "Ready b 0")]
    [InlineData(2, 1, "synchronous", "Ready c 0")]
    [InlineData(1, 1, "strict", "AtRisk c 0 commits-would-wait")]
    [InlineData(1, 1, "lag", "AtRisk b 256 standby-behind")]
    public void Readiness_FollowsRulesOfManager(int ofB, int ofC, string mode, string expected)
    {
        var report = new ManagerReport
        {
            Manager = "Patroni",
            Source = mode is "stopped" ? "c" : "a",
            At = default,
            IsPaused = mode is "paused",
            IsStopped = mode is "stopped" or "stopped on the primary",
            Rules = mode is "synchronous" or "strict"
                ? new(mode is "strict" ? 1 : 0, true)
                : new(null, LagBytesMax: 255),
            Members =
            [
                new("b", null, null, ServerRole.Standby, "") { Priority = ofB },
                new("c", null, null, ServerRole.Standby, "") { Priority = ofC, IsSynchronous = true },
            ],
        };
        var others = mode switch
        {
            "strict" => "b refused; c standby of=a",
            "lag" => "b standby of=a lsn=0/4FFFF00; c standby of=a lsn=0/4FFFF00",
            _ => "b standby of=a; c standby of=a",
        };

        Assert.Equal(expected, Describe(Of(others, Usual, Usual, report: report)));
    }

    static FailoverReadiness Of(
        string others,
        ServerSetup ofPrimary,
        ServerSetup ofOthers,
        string primary = "",
        ManagerReport? report = null
    )
    {
        var view = ShortScenario
            .At(
                others.Contains(';', StringComparison.Ordinal) ? "a,b,c" : "a,b",
                $"a primary tl=3 lsn=0/5000000 {primary}; {others}"
            )
            .View;
        var evidence = report is null ? view.Evidence : new() { ManagerReports = [report with { At = view.At }] };
        return FailoverReadiness.Of(
            new(view.Cluster, view.At, view.System, [.. view.Members.Select(WithSetup)], evidence)
        );

        Member WithSetup(Member member, int index)
        {
            if (member.State is not { } state)
                return member;
            var answer = new ProbeOutcome.Answered(state with { Setup = index == 0 ? ofPrimary : ofOthers });
            return member with { Newest = member.Newest! with { Outcome = answer } };
        }
    }

    static string Describe(FailoverReadiness readiness) =>
        readiness.Status
        + (readiness.Candidates is [var best, ..] ? $" {best.Member.Id} {best.LossBytes}" : "")
        + string.Concat(readiness.Obstacles.Select(obstacle => $" {obstacle.Code}"));
}
