using Primacy.Evidence;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Reports of a real pgpool.</summary>
public sealed class PgpoolClientTests : IClassFixture<PgpoolFixture>
{
    readonly PgpoolFixture _fixture;

    public PgpoolClientTests(PgpoolFixture fixture)
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        _fixture = fixture;
    }

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    ConnectionSettings Settings =>
        ProbeExtensions.Settings(_fixture.Pgpool.Port) with
        {
            User = LabCluster.MonitorRole,
            Password = _fixture.Lab.Password,
        };

    [Fact]
    public async Task Report_ListsBackendsWithRoles()
    {
        await using var client = new PgpoolClient(Settings, ManagerLabs.Timeout, TimeProvider.System);

        var report = await UntilAsync(client, c => c.Primaries().Any());

        Assert.Equal("pgpool", report.Manager);
        Assert.Equal($"127.0.0.1:{_fixture.Pgpool.Port}", report.Source);
        Assert.True(report is { HasQuorum: false, IsRouter: true, CanBeMoved: false });
        Assert.Equal(["node 0", "node 1", "node 2"], report.Members.Select(member => member.Name));
        Assert.Equal(
            [ServerRole.Primary, ServerRole.Standby, ServerRole.Standby],
            report.Members.Select(member => member.Role)
        );
        Assert.Equal(
            _fixture.Lab.Instances.Select(instance => (int?)instance.Port),
            report.Members.Select(member => member.Port)
        );
        Assert.Equal("primary, up", Assert.Single(report.Primaries()).State);
    }

    [Fact]
    public async Task Report_PromotionWithoutPgpool_StaysTheSame()
    {
        await using var client = new PgpoolClient(Settings, ManagerLabs.Timeout, TimeProvider.System);
        await UntilAsync(client, c => c.Primaries().Any());
        await _fixture.Lab.PromoteAsync(2, Cancellation);
        try
        {
            var report = await client.GetReportAsync(Cancellation);

            Assert.Equal("node 0", Assert.Single(report.Primaries()).Name);
        }
        finally
        {
            await _fixture.Lab.RejoinAsync(2, primaryNumber: 1, Cancellation);
        }
    }

    [Fact]
    public async Task Report_ServerIsPostgres_ReturnsError()
    {
        var settings = Settings with { Port = _fixture.Lab.Instances[0].RealPort };
        await using var client = new PgpoolClient(settings, ManagerLabs.Timeout, TimeProvider.System);

        var report = await client.GetReportAsync(Cancellation);

        Assert.Contains("PostgreSQL itself", report.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("password")]
    [InlineData("user")]
    [InlineData("database")]
    public async Task Report_WrongLogin_IsAnErrorButNoOutage(string wrong)
    {
        var settings = wrong switch
        {
            "password" => Settings with { Password = "wrong" },
            "user" => Settings with { User = "wrong" },
            _ => Settings with { Database = "wrong" },
        };
        await using var client = new PgpoolClient(settings, ManagerLabs.Timeout, TimeProvider.System);

        var report = await client.GetReportAsync(Cancellation);

        Assert.StartsWith("cannot be queried: ", report.Error, StringComparison.Ordinal);
        Assert.False(report.AcceptsNoClients || report.RefusesSessions, report.Error);
    }

    static async Task<ManagerReport> UntilAsync(PgpoolClient client, Func<ManagerReport, bool> condition)
    {
        ManagerReport? report = null;
        await Eventually.Holds(
            async () => condition(report = await client.GetReportAsync(Cancellation)),
            "the report meets the condition"
        );
        return report!;
    }
}

/// <summary>Three servers behind a pgpool, shared by the tests of a class.</summary>
public sealed class PgpoolFixture : IAsyncLifetime
{
    internal LabCluster Lab { get; private set; } = null!;

    internal PgpoolServer Pgpool { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        if (ManagerLabs.AreMissing(PeerKind.Pgpool))
            return;
        Lab = await LabCluster.StartAsync(new LabOptions { Name = $"pgpool-{Guid.NewGuid().ToString("N")[..12]}" });
        Pgpool = await PgpoolServer.StartAsync(Lab, TestContext.Current.CancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        if (Pgpool is { } pgpool)
            await pgpool.DisposeAsync();
        if (Lab is { } lab)
            await lab.DisposeAsync();
    }
}
