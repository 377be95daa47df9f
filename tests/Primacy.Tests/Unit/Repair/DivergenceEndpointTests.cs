using System.Net;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Export.RowComparison;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Tests.Cli;
using Primacy.Tests.Storage;
using Primacy.Tests.Web;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>
/// The changed rows in the API and on the page while no server can be read: the stored result is shown.
/// </summary>
public sealed class DivergenceEndpointTests : IAsyncLifetime
{
    readonly FakeTimeProvider _time = new(TestIncidents.Start);
    WebServer _server = null!;
    string _incident = "";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _server = await WebServer.StartWith(StubFencing.Add, _time, "orders");
        var snapshot = SplitSnapshots.At(TestIncidents.Start);
        _incident = snapshot.Incidents.First(incident => incident.Code == VerdictCode.MultiplePrimaries).Key;
        _server.Journal.Divergences.Save(_incident, Report());
        _server.Feed.Publish(snapshot);
    }

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    public async Task Divergence_ServersUnreadable_IsLatestResult()
    {
        var report = await GetAsync("/api/v1/clusters/orders/divergence");

        Assert.False(report.GetProperty("complete").GetBoolean());
        Assert.StartsWith(
            "This is the state of 2026-",
            report.GetProperty("notCovered")[0].GetString(),
            StringComparison.Ordinal
        );
        Assert.Equal(3, report.GetProperty("tables")[0].GetProperty("conflicts").GetInt64());
    }

    [Fact]
    public async Task Divergence_AfterASlowReading_IsReadAgainOnlyForUsers()
    {
        const string Path = "/api/v1/clusters/orders/divergence";
        await using var server = await WebServer.StartWith(StubFencing.Add, _time, "orders");
        server.Access = WebServer.Tokens;
        server.Feed.Publish(SplitSnapshots.At(TestIncidents.Start));
        _time.AutoAdvanceAmount = TimeSpan.FromSeconds(1);
        var first = await ReadAnonymouslyAsync();
        _time.AutoAdvanceAmount = TimeSpan.Zero;
        _time.Advance(TimeSpan.FromSeconds(6));

        Assert.Equal(first, await ReadAnonymouslyAsync());
        var (_, again) = await server.AsAnna(HttpMethod.Get, Path);
        Assert.True(again.GetProperty("at").GetDateTimeOffset() > first);

        async Task<DateTimeOffset> ReadAnonymouslyAsync() =>
            JsonElement
                .Parse(await server.Client.GetStringAsync(Path, Cancellation))
                .GetProperty("at")
                .GetDateTimeOffset();
    }

    [Theory]
    [InlineData(0, 1L, true)]
    [InlineData(6, 25L, true)]
    [InlineData(6, 12L, false)]
    [InlineData(0, null, false)]
    public void Report_OfLessThanHalfOfTheCommits_IsFarBehind(long known, long? now, bool isBehind)
    {
        var report = RowComparisonReport.None(SplitSnapshots.At(TestIncidents.Start)) with
        {
            Complete = true,
            Sides = [new("db1", "0/1", "0/2", known)],
        };
        var side = new SplitSide
        {
            Instance = new("db1"),
            Lsn = default,
            ClientCommits = now,
        };

        Assert.Equal(isBehind, report.IsFarBehind([side]));
        Assert.Equal(isBehind, !report.ComparedWith([side]).Complete);
    }

    [Fact]
    public async Task Divergence_OfIncident_IsStoredResult()
    {
        var report = await GetAsync($"/api/v1/clusters/orders/divergence?at={Uri.EscapeDataString(_incident)}");
        Assert.True(report.GetProperty("complete").GetBoolean());
    }

    [Fact]
    public async Task Divergence_AfterIncident_PointsToRecordedReport()
    {
        _server.Feed.Publish(SplitSnapshots.At(TestIncidents.Start.AddSeconds(1), members: 1) with { Incidents = [] });

        var run = await CliRun.Of($"divergence orders --url {_server.Client.BaseAddress}");

        Assert.Equal(2, run.Exit);
        Assert.Contains($"primacy divergence orders --at {_incident}", run.Out, StringComparison.Ordinal);
        var recorded = await CliRun.Of($"divergence orders --url {_server.Client.BaseAddress} --at {_incident}");
        Assert.Contains("Counted at 2026-", recorded.Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, 2)]
    [InlineData(false, 3)]
    public async Task Divergence_WhileTheIncidentOutlastsTheSplit_IsOutdatedUntilTheLoserStreams(bool streams, int exit)
    {
        var upstream = streams ? new UpstreamLink("streaming", "db2", 5432, null, null, 0.1) : null;
        _server.Feed.Publish(SplitSnapshots.AfterRewind(TestIncidents.Start.AddSeconds(1), upstream));

        var run = await CliRun.Of($"divergence orders --url {_server.Client.BaseAddress}");

        Assert.True(run.Exit == exit, run.ToString());
        Assert.Contains(
            streams ? $"--at {_incident}" : "This is the state of 2026-",
            run.Out,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("/api/v1/clusters/orders/divergence?at=unknown")]
    [InlineData("/api/v1/clusters/unknown/divergence")]
    public async Task Divergence_Unknown_IsNotFound(string path)
    {
        using var response = await _server.Client.GetAsync(path, Cancellation);
        Assert.Equal(HttpStatusCode.NotFound, response.StatusCode);
    }

    [Fact]
    public async Task Plan_ContainsChangedRows()
    {
        var plan = await GetAsync("/api/v1/clusters/orders/plan");
        Assert.Equal(_incident, plan.GetProperty("divergence").GetProperty("incident").GetString());
        var page = await _server.Client.GetStringAsync("/clusters/orders", Cancellation);
        Assert.Contains(
            "shop, public.orders: db1 2 inserted, 1 deleted; db2 5 updated; 3 conflicts; 1 clashing key.",
            page,
            StringComparison.Ordinal
        );
        Assert.Contains("db1 has changed 1 definition: created role anna.", page, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Divergence_RecordedWithoutDefinitions_IsShown()
    {
        _server.Journal.Divergences.Save(_incident, Report() with { Definitions = null });

        var run = await CliRun.Of($"divergence orders --url {_server.Client.BaseAddress} --at {_incident}");

        Assert.True(run.Exit == 0, run.ToString());
        Assert.DoesNotContain("Definitions", run.Out, StringComparison.Ordinal);
    }

    async Task<JsonElement> GetAsync(string path) =>
        JsonDocument.Parse(await _server.Client.GetStringAsync(path, Cancellation)).RootElement;

    RowComparisonReport Report() =>
        RowComparisonReport.From(
            "orders",
            _incident,
            new DataDivergence
            {
                At = TestIncidents.Start,
                Sides =
                [
                    new(new InstanceId("db1"), Lsn.Parse("0/5000000"), Lsn.Parse("0/6000000"), 2),
                    new(new InstanceId("db2"), Lsn.Parse("0/5000000"), Lsn.Parse("0/6000000"), 3),
                ],
                Definitions = [new(new InstanceId("db1"), null, DefinitionChangeKind.Created, "role", "anna")],
                Tables =
                [
                    new DivergedTable
                    {
                        Database = "shop",
                        Schema = "public",
                        Name = "orders",
                        Conflicts = 3,
                        ClashingKeys = 1,
                        Sides =
                        [
                            new(new InstanceId("db1"), TableChangeKind.Kept, 2, 0, 1),
                            new(new InstanceId("db2"), TableChangeKind.Kept, 0, 5, 0),
                        ],
                    },
                ],
            }
        );
}
