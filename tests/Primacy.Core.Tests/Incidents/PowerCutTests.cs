using Primacy.Scenarios;
using Xunit;

namespace Primacy.Incidents;

/// <summary>A primary that becomes unreachable while the WAL receivers of its standbys stay connected.</summary>
public sealed class PowerCutTests
{
    readonly PollingSequence _polls = new("a,b,c");
    readonly List<IncidentEvent> _sent = [];
    int _lsn = 0x5000;

    string Sent => string.Join(", ", _sent.Select(one => $"{one.Kind} {one.Incident.Code}"));

    [Fact]
    public void BusyPrimary_FallsSilent_IsCriticalWithin15Seconds_UntilAStandbyReceivesWalAgain()
    {
        Run(20, writes: true);

        Cut(14, "timed-out");
        Assert.Equal("Fired NoPrimary", Sent);
        Assert.Contains("Promote no standby", IncidentStatus.Of(_sent[0].Incident).Next, StringComparison.Ordinal);

        Cut(6, "timed-out", Standby("c", 0));
        Assert.Equal("Fired NoPrimary, Resolved NoPrimary", Sent);
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(10, 0)]
    [InlineData(60, 4)]
    public void IdlePrimary_FallsSilent_IsAWarningThatClaimsNoStream(int busySeconds, int idleSeconds)
    {
        Run(30, writes: false);
        Run(busySeconds, writes: true);
        Run(idleSeconds, writes: false);

        Cut(50, "timed-out");

        Assert.Equal("Fired PrimaryUnreachable", Sent);
        Assert.Contains("b and c have received nothing", _sent[0].Incident.Verdict.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("timed-out", "c standby of=a tl=1 lsn=0/9000 heard=1s")]
    [InlineData("timed-out", "c timed-out")]
    [InlineData("authentication", "c standby tl=1 lsn=0/5000")]
    public void BusyPrimary_ThatMayStillServeAMember_IsNotAnOutage(string failure, string other)
    {
        Run(20, writes: true);

        Cut(50, failure, other);

        Assert.StartsWith("Fired PrimaryUnreachable", Sent, StringComparison.Ordinal);
        Assert.DoesNotContain("NoPrimary", Sent, StringComparison.Ordinal);
    }

    [Fact]
    public void BusyPrimary_BecomesIdleAfterPrimacyWasCutOff_IsNotAnOutage()
    {
        Run(20, writes: true);
        Cut(5, "timed-out", Standby("c", 0));

        Cut(30, "timed-out");

        Assert.Equal("Fired PrimaryUnreachable", Sent);
    }

    void Run(int seconds, bool writes)
    {
        for (var poll = 0; poll < 2 * seconds; poll++)
        {
            _lsn += writes ? 8 : 0;
            Poll($"a primary tl=1 lsn=0/{_lsn:X}", Standby("b", 0), Standby("c", 0));
        }
    }

    void Cut(int seconds, string failure, string? other = null)
    {
        for (var poll = 1; poll <= 2 * seconds; poll++)
            Poll($"a {failure}", Standby("b", poll), other ?? Standby("c", poll));
    }

    string Standby(string name, int silentPolls) =>
        $"{name} standby of=a tl=1 lsn=0/{_lsn:X} heard={silentPolls * 500}ms";

    void Poll(params string[] lines) => _sent.AddRange(_polls.Look(lines).Events.Where(one => one.IsNotified));
}
