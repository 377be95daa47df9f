using Primacy.Configuration.Setup;
using Primacy.Evidence;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Reports of a real monitor of pg_auto_failover.</summary>
public sealed class PgAutoFailoverClientTests : IClassFixture<PgAutoFailoverFixture>
{
    const string Revoke = $"REVOKE ALL ON pgautofailover.node FROM {PeerEnvironment.MonitorRole}";

    readonly PgAutoFailoverCluster _cluster;

    public PgAutoFailoverClientTests(PgAutoFailoverFixture fixture)
    {
        ManagerLabs.SkipIfMissing(PeerKind.PgAutoFailover);
        _cluster = fixture.Cluster;
    }

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Report_ListsNodesWithRoles()
    {
        var primary = await _cluster.PrimaryAsync(Cancellation);

        var report = await ReadReportAsync();

        Assert.Null(report.Error);
        Assert.Equal("pg_auto_failover", report.Manager);
        Assert.Equal($"127.0.0.1:{_cluster.MonitorPort}", report.Source);
        Assert.Equal((false, false), (report.HasQuorum, report.IsPartial));
        Assert.Equal(["node-1", "node-2", "node-3"], report.Members.Select(member => member.Name));
        Assert.Equal(_cluster.Ports.Select(port => (int?)port), report.Members.Select(member => member.Port));
        Assert.Equal(
            [.. Enumerable.Range(1, 3).Select(n => n == primary ? ServerRole.Primary : ServerRole.Standby)],
            report.Members.Select(member => member.Role!.Value)
        );
        Assert.Equal("primary", Assert.Single(report.Primaries()).State);
    }

    [Fact]
    public async Task Survey_OfThePrimary_RecognisesTheManager()
    {
        var port = _cluster.Ports[await _cluster.PrimaryAsync(Cancellation) - 1];
        var superuser = ProbeExtensions.Settings(port) with { User = "postgres" };

        var server = await SurveyedServer.ReadAsync(superuser, Cancellation);

        Assert.Null(server.Fault);
        Assert.Equal("t", server["has_monitor"]);
    }

    [Fact]
    public async Task Report_MissingPrivileges_ErrorContainsGrants()
    {
        await _cluster.QueryMonitorAsync<object>(Revoke, Cancellation);

        var report = await ReadReportAsync();

        await _cluster.QueryMonitorAsync<object>(PgAutoFailoverCluster.Grant, Cancellation);
        Assert.Contains(PgAutoFailoverCluster.Grant, report.Error, StringComparison.Ordinal);
        Assert.Null((await ReadReportAsync()).Error);
    }

    [Fact]
    public async Task Report_OtherServer_ReturnsError()
    {
        var report = await ReadReportAsync(options =>
            options with
            {
                Monitor = options.Monitor with { Port = _cluster.Ports[0], Database = "postgres" },
            }
        );

        Assert.Equal("is not a monitor: its database postgres has no table pgautofailover.node", report.Error);
    }

    [Fact]
    public async Task Report_UnknownFormation_ReturnsError()
    {
        var report = await ReadReportAsync(options => options with { Formation = "it's new" });

        Assert.Equal("has no nodes in group 0 of the formation 'it's new'", report.Error);
    }

    [Fact]
    [Trait("Category", "Repetition")]
    public Task Switchover_SendsNoNotification() => PlannedSwitchovers.AssertNoNotificationAsync(_cluster);

    async Task<ManagerReport> ReadReportAsync(Func<PgAutoFailoverOptions, PgAutoFailoverOptions>? change = null)
    {
        var monitor = ProbeExtensions.Settings(_cluster.MonitorPort) with
        {
            User = PeerEnvironment.MonitorRole,
            Password = _cluster.Password,
            Database = PgAutoFailoverOptions.DatabaseDefault,
        };
        var options = new PgAutoFailoverOptions(monitor, PgAutoFailoverOptions.FormationDefault, 0);
        await using var client = new PgAutoFailoverClient(
            change?.Invoke(options) ?? options,
            ManagerLabs.Timeout,
            TimeProvider.System
        );
        return await client.GetReportAsync(Cancellation);
    }
}

/// <summary>Three members under pg_auto_failover, shared by the tests of a class.</summary>
public sealed class PgAutoFailoverFixture : IAsyncLifetime
{
    internal PgAutoFailoverCluster Cluster { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        if (ManagerLabs.AreMissing(PeerKind.PgAutoFailover))
            return;
        Cluster = await PgAutoFailoverCluster.StartAsync(TestContext.Current.CancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        if (Cluster is { } cluster)
            await cluster.DisposeAsync();
    }
}

/// <summary>The states of both nodes during a failover, as a real monitor showed them.</summary>
public sealed class PgAutoFailoverStateTests
{
    [Theory]
    [InlineData("primary", "primary", true, "Primary")]
    [InlineData("primary", "primary", false, "")]
    [InlineData("primary", "demote_timeout", false, "")]
    [InlineData("primary", "demoted", true, "")]
    [InlineData("secondary", "secondary", true, "Standby")]
    [InlineData("secondary", "prepare_promotion", true, "")]
    [InlineData("prepare_promotion", "stop_replication", true, "")]
    [InlineData("stop_replication", "stop_replication", true, "")]
    [InlineData("wait_primary", "wait_primary", true, "Primary")]
    [InlineData("wait_primary", "primary", true, "Primary")]
    [InlineData("catchingup", "secondary", true, "Standby")]
    [InlineData("maintenance", "maintenance", true, "")]
    public void FindRole_State_ReturnsRoleOfStableNodes(
        string reported,
        string assigned,
        bool isHealthy,
        string expected
    ) => Assert.Equal(expected, $"{PgAutoFailoverClient.FindRole(reported, assigned, isHealthy)}");
}
