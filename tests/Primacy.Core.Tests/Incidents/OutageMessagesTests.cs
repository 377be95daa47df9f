using Primacy.Analysis;
using Primacy.Muting;
using Primacy.Scenarios;
using Xunit;

namespace Primacy.Incidents;

/// <summary>All notifications of outages, including those in which every member has the right role.</summary>
public sealed class OutageMessagesTests
{
    const string Unused = "No client has committed on b since it became the primary";
    const string NewPrimary = "b primary tl=2 lsn=0/5000 recovered=0/5000";
    const string Follower = "c standby of=b tl=2 lsn=0/5000";
    const string Rejoined = "a standby of=b tl=2 lsn=0/5000 started=9m";

    static readonly string[] Crash = ["a refused", "b standby tl=1 lsn=0/5000", "c standby tl=1 lsn=0/5000"];
    static readonly string[] Switchover = [NewPrimary, Follower, $"{Rejoined} clients=3"];

    readonly PollingSequence _polls = new("a,b,c");
    readonly List<IncidentEvent> _sent = [];
    Assessment? _assessment;
    DateTimeOffset? _lastCommit;
    DateTimeOffset? _firstCommit;
    bool _wasSteady;
    bool _isReadable = true;

    public OutageMessagesTests() => Pass(5, "a primary tl=1 lsn=0/5000", "b standby of=a", "c standby of=a");

    string Sent => string.Join(", ", _sent.Select(one => $"{one.Kind} {one.Incident.Code}"));

    [Theory]
    [InlineData("")]
    [InlineData("hidden")]
    public void Primary_WhoseLoginsTimeOut_IsOneAlert(string privileges)
    {
        Pass(16, $"a primary tl=1 logins=timeout {privileges}");
        Assert.Equal("Fired WritesBlocked", Sent);
        Assert.Contains("new logins keep timing out", _sent[0].Incident.Verdict.Summary, StringComparison.Ordinal);

        Pass(400);
        Pass(10, "a primary tl=1");
        Assert.Equal("Fired WritesBlocked, Resolved WritesBlocked", Sent);
    }

    [Fact]
    public void BlockedPrimary_IsStopped_ResolvesOnlyWhenAMemberAcceptsWrites()
    {
        Pass(16, "a primary tl=1 logins=timeout");
        Pass(60, Crash);
        Assert.Equal("Fired WritesBlocked, Fired NoPrimary", Sent);

        Pass(200, NewPrimary, Follower, Rejoined);
        Assert.Equal("Fired WritesBlocked, Fired NoPrimary, Resolved NoPrimary, Resolved WritesBlocked", Sent);
    }

    [Fact]
    public void Switchover_WhoseClientsStay_AlertsWithinAMinute_UntilOneCommits()
    {
        Write(70);
        Pass(52, Switchover);

        Assert.Equal("Fired WritesBlocked", Sent);
        Assert.StartsWith(Unused, _assessment!.Headline.Summary, StringComparison.Ordinal);
        Assert.Contains("connected to a (3).", _sent[0].Incident.Verdict.Summary, StringComparison.Ordinal);
        Assert.IsType<Detection.Absent>(_assessment.Of(VerdictCode.Healthy));

        Pass(600, $"{Rejoined} clients=7");
        Assert.Equal("Fired WritesBlocked", Sent);

        Commit();
        Pass(6);
        Assert.Equal("Fired WritesBlocked, Resolved WritesBlocked", Sent);
        Assert.Equal(VerdictCode.Healthy, _assessment.Headline.Code);
    }

    [Fact]
    public void Failover_WhoseAddressDoesNotMove_TakesFourMessages_AndClaimsNoEnd()
    {
        Write(70);
        Pass(31, Crash);
        Pass(25, NewPrimary, Follower);

        Assert.Equal("Fired NoPrimary, Resolved NoPrimary, Fired WritesBlocked", Sent);
        Assert.StartsWith(
            "Primacy has not yet seen a client commit on b.",
            _sent[1].Incident.OtherFindings,
            StringComparison.Ordinal
        );

        Pass(300, Rejoined);
        Commit();
        Pass(60);
        Assert.Equal("Fired NoPrimary, Resolved NoPrimary, Fired WritesBlocked, Resolved WritesBlocked", Sent);
    }

    [Fact]
    public void PowerCut_WhoseAddressDoesNotMove_TakesOneUpdateBesideItsAlerts()
    {
        Write(70);
        Pass(31, "a timed-out", Crash[1], Crash[2]);
        Pass(360, NewPrimary, Follower);
        Assert.Contains(_sent, one => one.Incident.Verdict.Summary.StartsWith(Unused, StringComparison.Ordinal));

        Commit();
        Pass(60);
        Pass(200, Rejoined);
        Assert.Equal(
            "Fired NoPrimary, Changed NoPrimary, Fired WritesBlocked, Fired IsolatedPrimarySuspected, "
                + "Resolved WritesBlocked, Resolved NoPrimary, Resolved IsolatedPrimarySuspected",
            Sent
        );
        Assert.Empty(_polls.State.Incidents);
    }

    [Theory]
    [InlineData(0, 600)]
    [InlineData(5, 0)]
    [InlineData(600, 20)]
    public void Switchover_OfAnIdleClusterOrAfterABatch_SendsNothing(int busySeconds, int idleSeconds)
    {
        Pass(60);
        Write(busySeconds);
        Pass(idleSeconds);
        Pass(300, Switchover);

        Assert.Equal("", Sent);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Switchover_WithOneLateCommitOrUnreadableWal_SendsNothing(bool isReadable)
    {
        Write(70);
        Pass(30, Switchover);
        Assert.Equal(VerdictCode.Healthy, _assessment!.Headline.Code);

        (_firstCommit, _isReadable) = (isReadable ? _polls.Now : null, isReadable);
        Pass(300);
        Assert.Equal("", Sent);
    }

    [Theory]
    [InlineData("0/5000", "")]
    [InlineData("0/9000", "Fired WritesBlocked")]
    public void Failover_SomeTimeAfterTheLastReplicatedCommit_AlertsIfTheStandbyWasBehind(string end, string sent)
    {
        Write(70);
        Pass(30, $"a primary tl=1 lsn={end}");
        Pass(60, "a refused", NewPrimary, Follower);

        Assert.Equal(
            sent,
            string.Concat(Sent.Split(", ").Where(one => one.EndsWith("Blocked", StringComparison.Ordinal)))
        );
    }

    [Fact]
    public void Clients_StopWithoutAChangeOfThePrimary_SendsNothing()
    {
        Write(600);
        Pass(600);

        Assert.Equal("", Sent);
    }

    [Theory]
    [InlineData(15)]
    [InlineData(60)]
    public void UnusedPrimary_OutlastsARestartOfPrimacy(int seconds)
    {
        Write(70);
        Pass(seconds, Switchover);
        Restart();
        Pass(60);
        Assert.Equal("Fired WritesBlocked", Sent);

        Commit();
        Pass(6);
        Assert.Equal("Fired WritesBlocked, Resolved WritesBlocked", Sent);
    }

    [Fact]
    public void UnusedPrimary_ThatGetsClientsWhilePrimacyIsDown_EndsAsAWarning()
    {
        Write(70);
        Pass(60, Switchover);
        Commit();
        Restart();
        Pass(6);

        Assert.Equal("Fired WritesBlocked, Resolved WritesBlocked", Sent);
        Assert.All(_sent, one => Assert.Equal(Severity.Warning, one.Incident.Verdict.Severity));
    }

    [Fact]
    public void UnusedPrimary_WhoseWalIsGoneAfterARestart_EndsWithoutAClaimAboutWrites()
    {
        Write(70);
        Pass(60, Switchover);
        Restart();
        _isReadable = false;
        Pass(6);

        Assert.Equal(
            "b is the primary, and the alert writes-blocked has ended. The alert was about b.",
            Resolution.Describe(_sent[^1].Incident, "b")
        );
    }

    [Fact]
    public void Outage_WhoseCauseKeepsChanging_IsUpdatedWithItsFirstCause_AndShowsTheNewest()
    {
        Pass(15, Crash);
        foreach (var report in (string[])["paused", "silent", "no-dcs", "silent", "sync-mode", "silent", "paused"])
            Pass(15, $"claim Patroni {report}");

        var outage = _polls.State.Incidents.Single(one => one.Code is VerdictCode.NoPrimary);
        Assert.StartsWith("Patroni is paused", outage.Verdict.Summary, StringComparison.Ordinal);

        Pass(200, NewPrimary, Follower, Rejoined, "claim Patroni quorum a=standby b=primary c=standby");
        Assert.Equal("Fired NoPrimary, Changed NoPrimary, Resolved NoPrimary", Sent);
        Assert.StartsWith("Patroni is paused", _sent[1].Incident.Verdict.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void Outage_WhoseAlertHadACause_IsNotUpdatedForAnother()
    {
        Pass(15, [.. Crash, "claim Patroni paused"]);
        foreach (var report in (string[])["silent", "no-dcs", "silent", "paused"])
            Pass(15, $"claim Patroni {report}");

        Assert.Equal("Fired NoPrimary", Sent);
    }

    [Fact]
    public void UnusedPrimary_ThatBeginsToRejectClients_IsFollowedByAnAlertOfItsOwn()
    {
        Write(70);
        Pass(60, Switchover);
        Pass(22, $"{NewPrimary} logins=timeout");

        Assert.Equal("Fired WritesBlocked, Resolved WritesBlocked, Fired WritesBlocked", Sent);
        Assert.NotEqual(_sent[0].Incident.Key, _sent[2].Incident.Key);
        Assert.Equal(Severity.Critical, _sent[2].Incident.Verdict.Severity);
    }

    /// <summary>Lets clients write on a.</summary>
    void Write(int seconds)
    {
        Pass(seconds);
        (_lastCommit, _wasSteady) = (seconds > 0 ? _polls.Now : null, seconds >= 10);
    }

    /// <summary>Lets a client commit on b.</summary>
    void Commit() => _firstCommit = _polls.Now;

    /// <summary>The service needs some seconds to read the WAL again.</summary>
    void Restart()
    {
        (_polls.State, _polls.CommitPause) = (new(_polls.State.LastKnown, _polls.State.Incidents), null);
        for (var end = _polls.Now.AddSeconds(4); _polls.Now < end; )
            Look([]);
    }

    void Pass(double seconds, params string[] changes)
    {
        if (changes.Contains(NewPrimary))
            changes = [.. changes, "lineage b tl=2 from=1@0/5000"];
        for (var end = _polls.Now.AddSeconds(seconds); _polls.Now < end; changes = [])
        {
            if (Look(changes).View.Primaries is [{ Id.Name: "b" } primary])
                _polls.CommitPause = new(primary.Id, new(0x5000), primary.State!.Lsn, _polls.Now)
                {
                    LastBefore = _lastCommit,
                    WasSteady = _wasSteady,
                    FirstAfter = _firstCommit,
                    IsUnreadable = !_isReadable,
                };
        }
    }

    ClusterStep Look(string[] changes)
    {
        var step = _polls.Look(changes);
        _assessment = step.Assessment;
        _sent.AddRange(step.Events.Where(one => one.IsNotified));
        return step;
    }
}
