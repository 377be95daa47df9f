using Primacy.Evidence;
using Primacy.Peers;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Reports of a real Patroni with a real etcd.</summary>
public sealed class PatroniClientTests : IClassFixture<PatroniFixture>, IAsyncDisposable
{
    readonly PatroniCluster _cluster;
    readonly PatroniClient _client;

    public PatroniClientTests(PatroniFixture fixture)
    {
        ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        _cluster = fixture.Cluster;
        _client = CreateClient([.. _cluster.Urls]);
    }

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Report_HealthyCluster_ComesFromLeaderWithQuorum()
    {
        var primary = await _cluster.PrimaryAsync(Cancellation);

        var report = await _client.GetReportAsync(Cancellation);

        Assert.Null(report.Error);
        Assert.True(report.HasQuorum);
        Assert.False(report.IsPaused);
        Assert.Equal("Patroni", report.Manager);
        Assert.Equal(_cluster.Urls[primary - 1].ToString(), report.Source);
        Assert.Equal(["node-1", "node-2", "node-3"], report.Members.Select(member => member.Name));
        Assert.Equal(_cluster.Ports.Select(port => (int?)port), report.Members.Select(member => member.Port));
        Assert.All(report.Members, member => Assert.Equal("127.0.0.1", member.Host));
        Assert.Equal(PatroniCluster.NameOf(primary), Assert.Single(report.Primaries()).Name);
        Assert.Equal("leader, running", Assert.Single(report.Primaries()).State);
    }

    [Fact]
    public async Task Report_FromStandby_HasNoQuorum()
    {
        var primary = await _cluster.PrimaryAsync(Cancellation);
        await using var standby = CreateClient(_cluster.Urls[primary % 3]);

        var report = await standby.GetReportAsync(Cancellation);

        Assert.Null(report.Error);
        Assert.False(report.HasQuorum);
        Assert.Equal(PatroniCluster.NameOf(primary), Assert.Single(report.Primaries()).Name);
    }

    [Fact]
    public async Task Report_OneAddressUnreachable_UsesTheOthers()
    {
        await using var client = CreateClient([new Uri("http://127.0.0.1:1/"), .. _cluster.Urls]);

        Assert.True((await client.GetReportAsync(Cancellation)).HasQuorum);
    }

    [Fact]
    public async Task Report_AfterSwitchover_NamesNewLeader()
    {
        var to = (await _cluster.PrimaryAsync(Cancellation) % 3) + 1;

        await _cluster.SwitchOverAsync(to, Cancellation);

        var report = await UntilAsync(c => c.HasQuorum, _client);
        Assert.Equal(PatroniCluster.NameOf(to), Assert.Single(report.Primaries()).Name);
    }

    [Fact]
    public async Task Report_ScheduledSwitchover_IsReportedUntilCancelled()
    {
        var primary = await _cluster.PrimaryAsync(Cancellation);
        var (from, to) = (PatroniCluster.NameOf(primary), PatroniCluster.NameOf((primary % 3) + 1));
        var at = new DateTimeOffset(2100, 1, 1, 3, 0, 0, TimeSpan.FromHours(2));
        await _cluster.ControlAsync(
            ["switchover", "--leader", from, "--candidate", to, "--scheduled", $"{at:O}", "--force"],
            Cancellation
        );
        try
        {
            var report = await UntilAsync(c => c.Promotion is { }, _client);

            Assert.Equal(new ReportedPromotion(PromotionCause.ScheduledSwitchover, to, at), report.Promotion);
        }
        finally
        {
            await _cluster.ControlAsync(["flush", "switchover", "--force"], Cancellation);
        }
        await UntilAsync(c => c.Promotion is null, _client);
    }

    [Fact]
    public Task Switchover_SendsNoNotification() => PlannedSwitchovers.AssertNoNotificationAsync(_cluster);

    [Fact]
    public async Task Report_HasRulesOfDynamicConfiguration()
    {
        await _cluster.ControlAsync(["edit-config", "--force", "-s", "maximum_lag_on_failover=1048577"], Cancellation);

        await Eventually.Holds(
            async () =>
            {
                await using var client = CreateClient([.. _cluster.Urls]);
                return (await client.GetReportAsync(Cancellation)).Rules
                    is { RequiredStandbys: null, PromotesOnlySynchronous: false, LagBytesMax: 1048577 };
            },
            "the limit is reported"
        );
    }

    [Fact]
    public async Task Report_ClusterPaused_IsPaused()
    {
        await _cluster.ControlAsync(["pause", "--wait"], Cancellation);
        try
        {
            Assert.True((await _client.GetReportAsync(Cancellation)).IsPaused);
        }
        finally
        {
            await _cluster.ControlAsync(["resume", "--wait"], Cancellation);
        }
        Assert.False((await _client.GetReportAsync(Cancellation)).IsPaused);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Report_PromotionWithoutManager_StaysTheSame()
    {
        var primary = await _cluster.PrimaryAsync(Cancellation);
        var promoted = (primary % 3) + 1;
        await _cluster.ControlAsync(["pause", "--wait"], Cancellation);
        try
        {
            await _cluster.PromoteWithoutManagerAsync(promoted, Cancellation);

            var report = await UntilAsync(c => c.HasQuorum, _client);

            Assert.Equal(PatroniCluster.NameOf(primary), Assert.Single(report.Primaries()).Name);
        }
        finally
        {
            await _cluster.ControlAsync(["resume", "--wait"], Cancellation);
            await _cluster.RecoverAsync(Cancellation);
        }
    }

    [Fact]
    public async Task Report_EtcdDown_HasErrorAndNoQuorum()
    {
        await _cluster.KillEtcdAsync(Cancellation);
        try
        {
            var report = await UntilAsync(
                c => c.Error?.Contains("cannot read its DCS", StringComparison.Ordinal) is true,
                _client
            );

            Assert.False(report.HasQuorum);
            Assert.Empty(report.Members);
        }
        finally
        {
            await _cluster.StartEtcdAsync(Cancellation);
            await _cluster.RecoverAsync(Cancellation);
        }
        Assert.True((await UntilAsync(c => c.HasQuorum, _client)).HasQuorum);
    }

    public async ValueTask DisposeAsync() => await _client.DisposeAsync();

    static PatroniClient CreateClient(params IEnumerable<Uri> urls) =>
        new(new PatroniOptions { Urls = [.. urls] }, ManagerLabs.Timeout, TimeProvider.System);

    static async Task<ManagerReport> UntilAsync(Func<ManagerReport, bool> condition, PatroniClient client)
    {
        ManagerReport? report = null;
        await Eventually.Holds(
            async () => condition(report = await client.GetReportAsync(Cancellation)),
            "the report meets the condition"
        );
        return report!;
    }
}

/// <summary>
/// Three members managed by Patroni, shared by the tests of a class. Each test restores the initial state.
/// </summary>
public sealed class PatroniFixture : IAsyncLifetime
{
    internal PatroniCluster Cluster { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        if (ManagerLabs.AreMissing(PeerKind.Patroni))
            return;
        Cluster = await PatroniCluster.StartAsync(TestContext.Current.CancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        if (Cluster is { } cluster)
            await cluster.DisposeAsync();
    }
}
