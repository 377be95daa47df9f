using Primacy.Analysis;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Incidents;

/// <summary>The notifications of whole failovers and splits, without those of losses and repairs.</summary>
public sealed class StoryTests
{
    const string Patroni = "claim Patroni quorum a=primary b=standby c=standby";
    const string PatroniAfterwards = "claim Patroni quorum b=primary c=standby";
    const string Rejoined = "a standby of=b tl=2 lsn=0/5000 started=9m";

    static readonly string[] Promotion =
    [
        "b primary tl=2 lsn=0/5000 recovered=0/5000",
        "c standby of=b tl=2 lsn=0/5000",
    ];
    static readonly string[] Crash = ["a refused", "b standby tl=1 lsn=0/5000", "c standby tl=1 lsn=0/5000"];

    readonly PollingSequence _polls = new("a,b,c");
    readonly List<IncidentEvent> _sent = [];

    public StoryTests() =>
        Pass(5, "a primary tl=1 lsn=0/5000", "b standby of=a tl=1 lsn=0/5000", "c standby of=a tl=1 lsn=0/5000");

    string Sent => string.Join(", ", _sent.Select(one => $"{one.Kind} {one.Incident.Code}"));

    [Fact]
    public void Switchover_WithALateManagerAndAReboot_SendsNothing()
    {
        Pass(8, [Patroni, .. Crash]);
        Pass(15, Promotion);
        Pass(30, PatroniAfterwards, "a timed-out");
        Pass(35, "a starting-up");
        Pass(200, Rejoined);

        Assert.Equal("", Sent);
    }

    [Fact]
    public void Crash_OfAServer_IsOneAlertThatNamesItsConsequences()
    {
        Pass(30, [Patroni, .. Crash]);
        Pass(20, Promotion);
        Pass(50, PatroniAfterwards);
        Pass(200, Rejoined);

        Assert.Equal("Fired NoPrimary, Resolved NoPrimary", Sent);
        Assert.Contains("a does not follow b", _sent[1].Incident.OtherFindings, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "b")]
    [InlineData("fenced", null)]
    public void Outage_Ends_NamesThePrimaryIfItIsWritable(string state, string? primary)
    {
        Pass(30, Crash);
        Pass(6, $"{Promotion[0]} {state}", Promotion[1]);

        Assert.Equal("Fired NoPrimary, Resolved NoPrimary", Sent);
        Assert.Equal(primary, _sent[1].Incident.Kept?.Name);
    }

    [Fact]
    public void Crash_OfAHostUnderAManager_IsOneAlertThatIsNotDelayed()
    {
        Pass(35, Patroni, "a timed-out");
        Pass(6, [PatroniAfterwards, .. Promotion]);
        Assert.Equal("Fired IsolatedPrimarySuspected", Sent);

        Pass(300);
        Pass(50, "a refused");
        Pass(200, Rejoined);
        Assert.Equal("Fired IsolatedPrimarySuspected, Resolved IsolatedPrimarySuspected", Sent);
    }

    [Fact]
    public void Crash_WhoseMembersBecomeSilent_IsOneAlert()
    {
        Pass(15, Crash);
        Pass(30, "a timed-out", "c timed-out");
        Pass(200, [Rejoined, .. Promotion]);

        Assert.Equal("Fired NoPrimary, Resolved NoPrimary", Sent);
    }

    [Fact]
    public void SilentPrimary_ThatNoManagerReplaces_Alerts()
    {
        Pass(71, Patroni, "a timed-out");

        Assert.Equal("Fired PrimaryUnreachable", Sent);
    }

    [Theory]
    [InlineData(null, 89)]
    [InlineData(20, 19)]
    public void Consequence_ThatOutlastsTheFailoverOrItsConfiguredTime_Alerts(int? configured, int quietSeconds)
    {
        if (configured is { } seconds)
            _polls.IncidentPolicy = new()
            {
                ForOverrides = [new(VerdictCode.ReplicationBroken, TimeSpan.FromSeconds(seconds))],
            };
        Pass(2, Crash);
        Pass(quietSeconds, Promotion);
        Assert.Equal("", Sent);

        Pass(2);
        Assert.Equal("Fired ReplicationBroken", Sent);
    }

    [Fact]
    public void UnreachablePrimary_IsReplaced_ResolvesOnlyWhenItAnswers()
    {
        Pass(11, "a timed-out");
        Pass(200, Promotion);
        Assert.Equal("Fired PrimaryUnreachable, Fired IsolatedPrimarySuspected", Sent);

        Pass(10, Rejoined);
        Assert.Empty(_polls.State.Incidents);
    }

    [Fact]
    public void SuspectedPrimary_AnswersAsAPrimary_IsASplitAtOnceAndNotResolved()
    {
        Pass(10, ["a timed-out", .. Promotion]);
        Pass(0.5, "a primary tl=1 lsn=0/6000");
        Assert.Equal("Fired IsolatedPrimarySuspected, Fired MultiplePrimaries", Sent);

        Pass(100);
        Assert.DoesNotContain("Resolved", Sent, StringComparison.Ordinal);
    }

    [Fact]
    public void Split_WhoseMembersComeAndGo_IsOneIncident()
    {
        Pass(5, [Patroni, .. Promotion]);
        for (var round = 0; round < 3; round++)
        {
            Pass(20, "a timed-out", "c refused");
            Pass(20, "c timed-out");
            Pass(20, "a primary tl=1 lsn=0/5000", Promotion[1]);
        }
        Pass(50, PatroniAfterwards, "a refused");
        Pass(200, Rejoined);

        Assert.Equal(
            VerdictCode.MultiplePrimaries,
            Assert.Single(_sent.DistinctBy(one => one.Incident.Key)).Incident.Code
        );
        Assert.Empty(_polls.State.Incidents);
    }

    [Fact]
    public void EarlierAlert_ChangesDuringAFailover_IsNotifiedOnlyIfTheChangeLasts()
    {
        Pass(31, "c refused");
        Pass(50, "a refused", Promotion[0]);
        Assert.Equal("Fired ReplicationBroken", Sent);

        Pass(20);
        Assert.Equal("Fired ReplicationBroken, Changed ReplicationBroken", Sent);
    }

    [Fact]
    public void Restart_AfterAChangeOfPassword_IsNotNotifiedAsAnEmptyPrimary()
    {
        Pass(4, Crash);
        Pass(5, "a authentication");
        Pass(20, "b standby of=a tl=1 lsn=0/5000", "c standby of=a tl=1 lsn=0/5000");

        Assert.Equal("Fired PrimaryUnreachable", Sent);
    }

    [Fact]
    public void EmptyPrimary_IsClonedByItsStandbys_ResolvesOnlyWhenItIsStopped()
    {
        Pass(6, Crash);
        Pass(8, "a authentication");
        Assert.Contains("Fired OutdatedPrimary", Sent, StringComparison.Ordinal);

        Pass(60, "b refused", "c refused");
        Pass(60, "b authentication", "c authentication");
        Assert.DoesNotContain("Resolved OutdatedPrimary", Sent, StringComparison.Ordinal);

        Pass(60, "a refused", "b refused", "c refused");
        Assert.Contains("Resolved OutdatedPrimary", Sent, StringComparison.Ordinal);
    }

    [Fact]
    public void OutdatedPrimary_BecomesUnreachable_IsNotResolved()
    {
        Pass(10, ["a refused", .. Promotion]);
        Pass(10, "b refused", "c refused");
        Pass(1, "a primary tl=1 lsn=0/5100 started=1s");
        Assert.Contains("Fired OutdatedPrimary", Sent, StringComparison.Ordinal);

        Pass(60, "a timed-out");
        Assert.DoesNotContain("Resolved OutdatedPrimary", Sent, StringComparison.Ordinal);
    }

    /// <summary>Changes the cluster, and polls it for a time.</summary>
    void Pass(double seconds, params string[] changes)
    {
        for (var end = _polls.Now.AddSeconds(seconds); _polls.Now < end; changes = [])
            _sent.AddRange(_polls.Look(changes).Events.Where(one => one.IsNotified));
    }
}
