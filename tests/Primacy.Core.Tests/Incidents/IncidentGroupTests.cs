using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Losses;
using Xunit;

namespace Primacy.Incidents;

public sealed class IncidentGroupTests
{
    [Fact]
    public void Failovers_SecondsApart_KeepTheirOwnOutagesWarningsAndLosses() =>
        AssertEvents(
            [
                Of(VerdictCode.Failover, 0, 12),
                Of(VerdictCode.NoPrimary, 1, 11) with
                {
                    ResolvedAt = At(16),
                },
                Of(VerdictCode.PrimaryUnreachable, 2, 900),
                LossOf(13, "db1", timeline: 1),
                // An undo opens the first loss again, just after the third failover.
                LossOf(35, "db1", timeline: 1),
            ],
            [Of(VerdictCode.Failover, 14, 20, "db2"), LossOf(21, "db2", timeline: 2)],
            [Of(VerdictCode.Failover, 25, 30), LossOf(31, "db1", timeline: 3)],
            [Of(VerdictCode.NoPrimary, 40, 60)],
            [Of(VerdictCode.ConfigurationFault, 0, 900)]
        );

    [Fact]
    public void Split_JoinsAFailover_OnlyIfItsOldPrimaryHasReturned()
    {
        var (failover, split) = (Of(VerdictCode.Failover, 0, 5), Of(VerdictCode.MultiplePrimaries, 20, 30));

        AssertEvents([failover, LossOf(6, "db1", timeline: 1, split), split]);
        AssertEvents([failover, LossOf(6, "db1", timeline: 1)], [split, LossOf(31, "db1", timeline: 3, split)]);
    }

    [Fact]
    public void Revert_JoinsTheOutageInWhichItHappened()
    {
        var loss = LossOf(41, "db1", timeline: 1);
        var branch = loss.Loss!.Branch with { SeenAt = At(19), Revert = new(At(41), null) };

        AssertEvents(
            [Of(VerdictCode.Failover, 0, 5)],
            [Of(VerdictCode.NoPrimary, 20, 40), loss with { Loss = loss.Loss with { Branch = branch } }]
        );
    }

    [Fact]
    public void Outages_AreCountedOnce_AndTheEndOfASplitIsNone()
    {
        var group = new IncidentGroup(
            [
                Of(VerdictCode.Failover, 0, 12),
                Of(VerdictCode.NoPrimary, 1, 11),
                Of(VerdictCode.MultiplePrimaries, 20, 50),
                Of(VerdictCode.Failover, 50, 55),
                Of(VerdictCode.WritesBlocked, 52, 53) with
                {
                    ResolvedAt = null,
                },
            ],
            []
        );

        Assert.Equal(
            [new Period(At(0), At(12)), new Period(At(52), At(70))],
            WriteOutage.Of(group, EventObservations.None, At(70))!.Periods
        );
    }

    [Fact]
    public void BlockedWrites_SoonAfterAFailover_JoinIt() =>
        AssertEvents(
            [Of(VerdictCode.Failover, 0, 5), Of(VerdictCode.WritesBlocked, 40, 400)],
            [Of(VerdictCode.WritesBlocked, 500, 600)]
        );

    static void AssertEvents(params Incident[][] events)
    {
        foreach (var members in events)
            Assert.All(
                members,
                one => Assert.Equal(members, IncidentGroup.Of(one, events.SelectMany(all => all)).Members)
            );
    }

    internal static DateTimeOffset At(int second) => DateTimeOffset.UnixEpoch.AddSeconds(second);

    internal static Incident LossOf(int since, string server, uint timeline, Incident? split = null) =>
        Of(VerdictCode.LostCommits, since, 900, server) with
        {
            Loss = new Loss(new(server), new("db3"), new(timeline), new(timeline * 100))
            {
                Branch = new() { Reached = new(1000), Split = split?.Key },
            },
        };

    internal static Incident Of(VerdictCode code, int since, int until, string subject = "db1") =>
        new()
        {
            Key = Incident.KeyOf("shop", code, At(since)),
            Cluster = "shop",
            Verdict = new()
            {
                Code = code,
                Summary = "",
                Primaries = [],
                Subjects = [new(subject)],
            },
            Phase = IncidentPhase.Resolved,
            Since = At(since),
            FiredAt = At(since),
            LastSeen = At(until),
            ResolvedAt = At(until),
        };
}
