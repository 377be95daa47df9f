using Primacy.Analysis;
using Primacy.Scenarios;
using Primacy.Topology;
using Xunit;

namespace Primacy.Incidents;

/// <summary>
/// What the person on call gets when an address of the application fails. It is tried every two seconds.
/// </summary>
public sealed partial class WriteAddressTests
{
    const string Refused = "refused";
    const string Hanging = "hanging";
    const string Queued = "queued";
    const string Closed = "closed";
    const string Rejected = "rejected";
    const string Undeclared = "undeclared";
    const string Writing = "a primary tl=1 writes=3";

    static readonly string[] Crash = ["a refused", "b standby tl=1 lsn=0/5000", "c standby tl=1 lsn=0/5000"];

    static readonly string[] Promotion =
    [
        "b primary tl=2 lsn=0/6000",
        "lineage b tl=2 from=1@0/5000",
        "c standby of=b tl=2 lsn=0/6000",
        "a standby of=b tl=2 lsn=0/6000",
    ];

    readonly PollingSequence _polls = new("a,b,c");
    readonly List<IncidentEvent> _sent = [];
    ClusterStep _step;
    AddressReport[] _reports = [new("vip:5432", AddressOrigin.Configured)];

    /// <summary>Returns the member that an address reaches, or the kind of its failure.</summary>
    Func<int, string> _target = _ => "a";

    public WriteAddressTests() => _step = _polls.Look("a primary tl=1 lsn=0/5000", "b standby of=a", "c standby of=a");

    string Sent => string.Join(", ", _sent.Select(one => $"{one.Kind} {one.Incident.Code}"));

    Verdict Page => _sent[0].Incident.Verdict;

    [Theory]
    [InlineData(Refused, "Clients cannot write through vip:5432: it refuses connections. a accepts writes.")]
    [InlineData("b", "Clients cannot write through vip:5432: it leads to b, which is a standby. a accepts writes.")]
    public void Address_Fails_PagesOnceWithinTwelveSeconds_AndResolvesWhenItWorks(string target, string finding)
    {
        Pass(10, "a");
        Pass(12, target);
        Assert.Equal("Fired WritesBlocked", Sent);
        Assert.StartsWith(finding, Page.Summary, StringComparison.Ordinal);
        Assert.Equal(Severity.Critical, Page.Severity);

        Pass(600, target);
        Assert.Equal("Fired WritesBlocked", Sent);
        Pass(8, "a");
        Assert.Equal("Fired WritesBlocked, Resolved WritesBlocked", Sent);
    }

    [Fact]
    public void Proxy_RestartsNowAndThen_SendsNothing()
    {
        for (var round = 0; round < 20; round++)
        {
            Pass(40, "a");
            Pass(5, Refused);
        }

        Assert.Equal("", Sent);
    }

    [Theory]
    [InlineData(2, 1)]
    [InlineData(2, 2)]
    [InlineData(3, 3)]
    public void LoadBalancer_SendsSomeLoginsToAStandby_PagesAndStaysOpen(int servers, int seed)
    {
        var random = new Random(seed);
        Pass(10, "a");
        _target = _ => random.Next(servers) == 0 ? "b" : "a";

        // The first failures may come in a row, and so look like a whole outage that ends.
        Pass(300);
        Assert.Matches("^(Fired WritesBlocked, Resolved WritesBlocked, )?Fired WritesBlocked$", Sent);
        Pass(40, "a");
        Assert.EndsWith("Resolved WritesBlocked", Sent, StringComparison.Ordinal);
    }

    [Fact]
    public void Outage_AfterWhichTheAddressRejectsLogins_StaysOpen()
    {
        Pass(10, "a");
        Pass(15, Refused, Crash);
        Pass(50, Rejected, Promotion);

        Assert.Equal("Fired NoPrimary, Changed NoPrimary", Sent);
    }

    [Fact]
    public void Outage_BesideAnAddressThatHasLongRejectedLogins_IsResolved()
    {
        Pass(10, "a");
        Pass(100, Rejected);
        Pass(15, Rejected, Crash);
        Pass(10, Rejected, Promotion);

        Assert.Contains("Resolved NoPrimary", Sent, StringComparison.Ordinal);
    }

    [Fact]
    public void Address_IsRenamedDuringItsOutage_StaysOpenUntilTheNewNameWorks()
    {
        Pass(10, "a");
        Pass(15, Refused);

        _reports = [new("other-name:5000", AddressOrigin.Configured)];
        Pass(50, Refused);
        Assert.Equal("Fired WritesBlocked", Sent);

        Pass(50, "a");
        Assert.Contains("Resolved WritesBlocked", Sent, StringComparison.Ordinal);
    }

    [Fact]
    public void Outage_BesideAnAddressThatHasNeverWorked_IsResolved()
    {
        Pass(10, Refused);
        Pass(15, Refused, Crash);
        Pass(10, Refused, Promotion);

        Assert.Contains("Resolved NoPrimary", Sent, StringComparison.Ordinal);
    }

    [Fact]
    public void Pooler_IsFullBecauseTheDiskIs_NamesTheDisk()
    {
        Pass(10, "a");
        Pass(20, Refused, "a primary tl=1 disk=full");

        Assert.Contains("its disk is full", Page.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(Closed, true)]
    [InlineData(Refused, false)]
    public void NoMemberAnswers_PagesOnlyIfTheProxyAnswers(string target, bool pages)
    {
        Pass(10, "a");
        Pass(20, target, "a timed-out", "b timed-out", "c timed-out");

        Assert.Equal(pages, _sent.Exists(one => one.Incident.Code is VerdictCode.NoPrimary));
    }

    [Theory]
    [InlineData(false, Refused)]
    [InlineData(false, "b")]
    [InlineData(true, Rejected)]
    [InlineData(true, Undeclared)]
    public void Address_ShowsNothingAboutTheApplication_IsAFaultOfTheConfiguration(bool hasWorked, string target)
    {
        Pass(hasWorked ? 10 : 0, "a");
        Pass(70, target);

        Assert.Equal("Fired ConfigurationFault", Sent);
        Assert.Contains("vip:5432", Page.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(15, "")]
    [InlineData(22, "Fired WritesBlocked")]
    public void Switchover_GivesTheRouterTimeToFollow(int seconds, string expected)
    {
        Pass(10, "a");
        Pass(2, Refused, Crash);
        Pass(seconds, "a", Promotion);

        Assert.Equal(expected, Sent);
    }

    [Fact]
    public void SlowFailover_WhoseRouterDoesNotFollow_IsPagedWithinThirtySeconds()
    {
        Pass(10, "a");
        Pass(9.5, Refused, Crash);
        Pass(19, Refused, Promotion);

        Assert.Equal("Fired WritesBlocked", Sent);
    }

    [Fact]
    public void Outage_IsResolvedOnlyWhenTheAddressWorksAgain()
    {
        Pass(10, "a");
        Pass(15, Refused, Crash);
        Pass(120, Refused, Promotion);
        Assert.Equal("Fired NoPrimary, Changed NoPrimary", Sent);
        Assert.StartsWith(
            "b is the primary now. Clients cannot write through vip:5432",
            _sent[1].Incident.Verdict.Summary,
            StringComparison.Ordinal
        );

        Pass(8, "b");
        Assert.Equal("Fired NoPrimary, Changed NoPrimary, Resolved NoPrimary", Sent);
    }

    [Fact]
    public void Address_FailsLongAfterAFailoverWhosePageIsStillOpen_PagesByItself()
    {
        Pass(10, "a");
        Pass(15, Refused, ["a timed-out", .. Crash[1..]]);
        Pass(600, "b", ["b primary tl=2 lsn=0/6000 started=5m", .. Promotion[1..3]]);
        Assert.DoesNotContain("Resolved", Sent, StringComparison.Ordinal);

        Pass(12, Refused);

        Assert.EndsWith("Fired WritesBlocked", Sent, StringComparison.Ordinal);
    }

    [Fact]
    public void Outage_EndsInASplitWhoseAddressWorks_IsResolvedWithThatPrimary()
    {
        Pass(10, "a");
        Pass(15, Refused, Crash);

        Pass(10, "b", [.. Promotion[..3], "a primary tl=1 lsn=0/5800 started=5m"]);

        var end = _sent.Single(one =>
            one is { Kind: IncidentEventKind.Resolved, Incident.Code: VerdictCode.NoPrimary }
        );
        Assert.False(Resolution.IsInconclusive(end.Incident));
        Assert.Equal("b accepts writes", Resolution.TitleOf(end.Incident, $"{end.Incident.Kept}"));
    }

    [Fact]
    public void Address_FailsWhileClientsWrite_WarnsOfNewSessions_AndPagesAfterAMinute()
    {
        Pass(10, "a", Writing);
        Pass(58, Hanging);
        Assert.Equal("Fired WritesBlocked", Sent);
        Assert.Equal(Severity.Warning, Page.Severity);
        Assert.StartsWith("New sessions fail at vip:5432", Page.Summary, StringComparison.Ordinal);

        Pass(6, Hanging);
        Assert.True(_sent[^1].Incident is { IsOpenPage: true, IsEscalated: true });
        Pass(8, "a");
        Assert.Equal("Fired WritesBlocked, Changed WritesBlocked, Resolved WritesBlocked", Sent);
        Assert.Contains(
            "New connections failed",
            Resolution.Describe(_sent[^1].Incident, "a"),
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(Hanging)]
    [InlineData(Queued)]
    public void Warning_PagesAsSoonAsTheWritesEnd(string target)
    {
        Pass(10, "a", Writing);
        Pass(20, target);

        Pass(9, target, "a primary tl=1");

        Assert.Equal([Severity.Warning, Severity.Critical], _sent.Select(one => one.Incident.Verdict.Severity));
    }

    [Fact]
    public void Page_AboutNewSessions_IsUpdatedWhenTheWritesEndToo_AlsoIfItIsAcknowledged()
    {
        Pass(10, "a", Writing);
        Pass(70, Refused);
        var page = _sent[^1].Incident;

        Pass(32, Refused, "a primary tl=1");

        Assert.StartsWith(
            "Nothing is written on a any more.",
            _sent[^1].Incident.Verdict.Summary,
            StringComparison.Ordinal
        );
        Assert.True(PagingPolicy.EndsAcknowledgement(Told.Of(page), new(_sent[^1].Incident)));
    }

    [Fact]
    public void Page_IsCorrectedOnce_IfClientsTurnOutToWriteNowAndThen()
    {
        Pass(10, "a");
        Pass(15, Hanging);
        for (var round = 0; round < 5; round++)
        {
            Pass(1, Hanging, Writing);
            Pass(20, Hanging, "a primary tl=1");
        }

        Assert.Equal("Fired WritesBlocked, Changed WritesBlocked", Sent);
        Assert.True(Notice.Classify(_sent.Select(one => one.Incident))[1].IsUpdate);
        Assert.StartsWith("New sessions fail", _sent[1].Incident.Verdict.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void Outage_EndsWithWritesBeforeTheNextLogin_IsResolvedAsAnOutage()
    {
        Pass(10, "a");
        Pass(20.5, Refused);

        Pass(10, "a", Writing);

        Assert.Equal("Fired WritesBlocked, Resolved WritesBlocked", Sent);
        Assert.Contains("Writes failed for", Resolution.Describe(_sent[1].Incident, "a"), StringComparison.Ordinal);
    }

    [Fact]
    public void Address_FailsWhileAnOutageWaitsForAnotherThatRejectsLogins_PagesByItself()
    {
        _reports = [.. _reports, new("other:5432", AddressOrigin.Configured)];
        Pass(10, "a");
        Pass(15, Refused, Crash);
        _target = index => index == 0 ? Rejected : "b";
        Pass(600, null, Promotion);

        _target = index => index == 0 ? Rejected : Refused;
        Pass(12);

        Assert.EndsWith("Fired WritesBlocked", Sent, StringComparison.Ordinal);
    }

    [Fact]
    public void Address_FailsWhileAnotherExplainsTheWrites_PagesWithinTwelveSeconds()
    {
        _reports = [.. _reports, new("other:5432", AddressOrigin.Configured)];
        Pass(10, "a", Writing);
        _target = index => index == 0 ? Refused : "a";

        Pass(12);

        Assert.Equal(Severity.Critical, Page.Severity);
        Assert.StartsWith("New sessions fail at vip:5432", Page.Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void SecondAddress_FailsOnlyForAMoment_IsNotNamed()
    {
        _reports = [new("pooler:6432", AddressOrigin.Configured), .. _reports];
        Pass(10, "a");
        _target = index => index == 0 ? "a" : Refused;
        Pass(8);

        Pass(4, Refused);

        Assert.StartsWith("Clients cannot write through vip:5432", Page.Summary, StringComparison.Ordinal);
        Assert.DoesNotContain("pooler:6432", Page.Summary, StringComparison.Ordinal);
    }

    /// <summary>A postmaster hangs: only the connections that a pooler has already still work.</summary>
    [Fact]
    public void TwoAddresses_FailBesideWrites_PageWithinTwelveSeconds_WithoutAClaimAboutThePoolersClients()
    {
        _reports = [new("pooler:6432", AddressOrigin.Configured), .. _reports];
        Pass(10, "a", Writing);
        _target = index => index == 0 ? Queued : Hanging;

        Pass(12);

        Assert.Equal(Severity.Critical, Page.Severity);
        Assert.Matches("^New sessions fail at vip:5432.* The pooler at pooler:6432 has no server for", Page.Summary);
    }

    [Fact]
    public void BusyPooler_LosesItsLoadBeforeTheNextLogin_DoesNotPage()
    {
        Pass(10, "a", $"{Writing} from=pooler");
        Pass(70, Queued);

        Pass(4, Queued, $"{Writing} from=batch");
        Pass(10, "a");

        Assert.Equal("Fired WritesBlocked, Resolved WritesBlocked", Sent);
    }

    [Theory]
    [InlineData("pooler,batch", false)]
    [InlineData("batch", true)]
    public void Pooler_QueuesPrimacyWhileThePrimaryIsWritten_PagesOnlyIfItPassesNoStatementOn(string from, bool pages)
    {
        Pass(10, "a", $"{Writing} from={from}");
        Pass(600, Queued);
        Pass(10, "a");

        Assert.Equal(pages, _sent.Exists(one => one.Incident.IsOpenPage));
        Assert.Equal(pages, Resolution.Describe(_sent[^1].Incident, "a").Contains("failed", StringComparison.Ordinal));
    }

    [Fact]
    public void Outage_OutlastsARestartOfPrimacy()
    {
        Pass(10, "a");
        Pass(12, Refused);

        (_polls.State, _polls.Addresses) = (
            new(_polls.State.LastKnown, _polls.State.Incidents),
            [new("vip:5432", AddressOrigin.Configured) { HasWorked = true }]
        );
        for (var end = _polls.Now.AddSeconds(10); _polls.Now < end; )
            Look();

        Assert.Equal("Fired WritesBlocked", Sent);
    }

    [Fact]
    public void Page_NamesTheRouterThatIsWrong_InPlaceOfALaterWarning()
    {
        Pass(10, "a");
        Pass(200, "b", "claim pgpool a=standby b=primary c=standby");

        Assert.Equal("Fired WritesBlocked", Sent);
        Assert.Matches("pgpool .* reports b as a primary", Page.Summary);
        Assert.Equal([CauseCode.AddressFails, CauseCode.Misrouted], Page.Causes.Select(one => one.Code));
    }

    [Theory]
    [InlineData("a", "Fired ManagerDisagrees")]
    [InlineData(Refused, "Fired WritesBlocked")]
    public void Patroni_OfThePrimaryIsSilent_IsNamedAtOnce(string target, string expected)
    {
        Pass(10, "a", "claim Patroni quorum a=primary b=standby c=standby");

        Pass(12, target, "claim Patroni silent=a");

        Assert.Equal(expected, Sent);
        Assert.Contains("Patroni on a does not respond", Page.Summary, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("a", "")]
    [InlineData(Refused, "Fired WritesBlocked")]
    public void SeveralPgpools_PageOnlyIfAllFail(string second, string expected)
    {
        _reports = [new("one:9999", AddressOrigin.Pgpool), new("two:9999", AddressOrigin.Pgpool)];
        Pass(10, "a");
        _target = index => index == 0 ? Refused : second;

        Pass(100);

        Assert.Equal(expected, Sent);
    }

    [Fact]
    public void IdlePrimary_LosesItsPower_IsPagedBeforeItsStandbysNoticeIt()
    {
        Pass(10, "a");
        Pass(15, Refused, "a timed-out", "b standby of=a heard=30s", "c standby of=a heard=30s");

        Assert.Equal("Fired NoPrimary", Sent);
        Assert.True(Page.Has(CauseCode.PrimarySilent), Page.Summary);
    }

    [Fact]
    public void Primacy_IsCutOffFromThePrimaryAndItsAddress_DoesNotPageWhileAStandbyHearsFromIt()
    {
        Pass(10, "a");
        Pass(100, Refused, "a timed-out", "b standby of=a heard=0s", "c standby of=a heard=0s");

        Assert.Equal("Fired PrimaryUnreachable", Sent);
    }

    [Theory]
    [InlineData(Hanging, "c timed-out", "New sessions hang at pgpool (one:9999), which may be waiting for c:")]
    [InlineData(Hanging, "c refused", "Clients cannot write through pgpool")]
    [InlineData(Refused, "c timed-out", "Clients cannot write through pgpool")]
    public void Pgpool_Fails_NamesASilentStandbyOnlyIfBothHang(string target, string standby, string finding)
    {
        _reports = [new("one:9999", AddressOrigin.Pgpool)];
        Pass(10, "a");

        Pass(15, target, standby);

        var page = _sent.Single(one => one.Incident.Code is VerdictCode.WritesBlocked).Incident.Verdict;
        Assert.StartsWith(finding, page.Summary, StringComparison.Ordinal);
        Assert.Equal(
            finding.StartsWith("Clients", StringComparison.Ordinal),
            page.Summary.Contains("restart it with -D", StringComparison.Ordinal)
        );
    }

    [Fact]
    public void Pgpool_IsListedAsAnAddressOfTheApplication_NamesASilentStandbyAllTheSame()
    {
        Pass(1, "a", "claim pgpool closed");
        _reports = [new(_step.View.Evidence.ManagerReports[0].Source, AddressOrigin.Configured)];
        Pass(3, "a");

        Pass(15, Hanging, "c timed-out");

        Assert.Contains("may be waiting for c", Page.Summary, StringComparison.Ordinal);
    }

    void Pass(double seconds, string? target = null, params string[] changes)
    {
        if (target is not null)
            _target = _ => target;
        for (var end = _polls.Now.AddSeconds(seconds); _polls.Now < end; changes = [])
        {
            Look(changes);
            if (!(_polls.Now - _reports[0].At < TimeSpan.FromSeconds(2)))
                LogIn();
        }
    }

    void Look(params string[] changes)
    {
        _step = _polls.Look(changes);
        _sent.AddRange(_step.Events.Where(one => one.IsNotified));
    }

    void LogIn()
    {
        _reports = [.. _reports.Select((report, index) => Ask(report, _target(index)))];
        _polls.Addresses = [.. _reports];

        AddressReport Ask(AddressReport last, string target)
        {
            var server =
                target is Undeclared ? new(DateTimeOffset.UnixEpoch, IsInRecovery: false)
                : _step.View[new(target)]?.State is { } state
                    ? new ReachedServer(state.StartedAt, state.Role is ServerRole.Standby) { ClientHost = "pooler" }
                : null;
            return new AddressReport(last.Address, last.Origin)
            {
                At = _polls.Now,
                Server = server,
                Error = server is null ? "refuses connections" : null,
                HasTimedOut = target is Hanging or Queued,
                IsQueued = target is Queued,
                LacksServer = target is Queued,
                IsOwnLoginRejected = target is Rejected,
                IsFailureAnswered = target is Closed or Rejected,
            }.After(last);
        }
    }
}
