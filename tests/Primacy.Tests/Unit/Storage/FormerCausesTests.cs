using Primacy.Analysis;
using Primacy.Storage;
using Primacy.Timelines;
using Xunit;

namespace Primacy.Tests.Storage;

/// <summary>Verdicts in the words of version 0.8, which stored no causes.</summary>
public sealed class FormerCausesTests
{
    const string Outage = "No reachable member accepts writes";
    const string Archiving = "a was failing to archive its WAL before it stopped answering: check its free space.";
    const string Failover =
        "b took over from a at 12:00:01 UTC, after at most 2 s without a primary; the loss is not known.";

    [Theory]
    [InlineData("no-primary", $"{Outage}. b has WAL up to 0/4000.", "")]
    [InlineData("no-primary", $"{Outage}; no answer from a, and no standby streams from there.", "MembersUnreachable")]
    [InlineData(
        "no-primary",
        $"{Outage}; no answer from a, which was writing steadily, and no standby has received anything from it since. "
            + "Its host is down, or it is cut off and may still accept writes.",
        "PrimarySilent MembersUnreachable"
    )]
    [InlineData("no-primary", $"{Archiving} {Outage}.", "ArchivingFailed")]
    [InlineData("no-primary", $"Patroni is paused, and promotes no standby. {Outage}.", "PromotionWithheld")]
    [InlineData(
        "no-primary",
        $"Patroni is paused, and promotes no standby. {Outage}. {Archiving}",
        "ArchivingFailed PromotionWithheld"
    )]
    [InlineData(
        "no-primary",
        $"Patroni on the last leader cannot read its DCS (etcd, Consul …). {Outage}.",
        "PromotionWithheld DcsUnavailable"
    )]
    [InlineData("writes-blocked", "No client has committed on b since it became the primary.", "NoCommitSeen")]
    [InlineData("writes-blocked", "Clients cannot connect to a: all its connections are in use.", "LoginsFail")]
    [InlineData("writes-blocked", "Writes fail on a: its disk is full.", "")]
    [InlineData("failover", Failover, "")]
    [InlineData("failover", $"{Failover} It received 3 commits from a.", "")]
    [InlineData("blind", "Clients cannot connect; no answer from a.", "")]
    public void Verdict_WithoutCauses_GetsThoseOfItsSummary(string code, string summary, string expected) =>
        Assert.Equal(expected, string.Join(' ', Create(code, summary).ToVerdict().Causes.Select(one => one.Code)));

    [Theory]
    [InlineData("It was an automatic failover by repmgr.")]
    [InlineData("A switchover was scheduled in Patroni for 12:00:00 UTC.")]
    public void Failover_WithoutCauses_KeepsTheirSentences(string reported)
    {
        const string Failure = "First failed probe: a does not answer in time.";
        var stored = Create("failover", $"{Failover} {reported}") with
        {
            Evidence = [new("a", "Other."), new("a", Failure)],
        };

        Assert.Equal(
            [
                new(CauseCode.ProbeFailed, [new("a")], Failure),
                new Cause(CauseCode.PromotionReported, [new("b")], reported),
            ],
            stored.ToVerdict().Causes
        );
    }

    [Fact]
    public void Split_WhoseReasonNamesASilentPatroni_HasThatMemberAsSubject()
    {
        const string Reason =
            "Patroni has made b the leader. Patroni on a does not answer, and has not demoted its server.";
        var stored = Create("multiple-primaries", "") with
        {
            Subjects = ["a", "b"],
            Split = new(true, Reason, "", [], []),
        };

        var cause = Assert.Single(FormerCauses.Of(stored));

        Assert.Equal((CauseCode.ReplacedByPatroni, "a"), (cause.Code, Assert.Single(cause.Subjects)));
    }

    [Fact]
    public void Verdict_WithCauses_IsNotJudgedByItsSummary()
    {
        var stored = Create("writes-blocked", "Clients cannot connect to a.") with
        {
            Causes = [new(CauseCode.Fenced, [])],
        };

        Assert.Equal([new Cause(CauseCode.Fenced)], stored.ToVerdict().Causes);
    }

    [Fact]
    public void Finding_OfAFailureToArchive_HasNoAdvice() =>
        Assert.Equal(
            "a was failing to archive its WAL before it stopped answering.",
            EventCause.FindingOf(Create("no-primary", $"{Archiving} {Outage}.").ToVerdict())
        );

    static StoredVerdict Create(string code, string summary) => new(code, summary, ["b"], ["a"], null, [], []);
}
