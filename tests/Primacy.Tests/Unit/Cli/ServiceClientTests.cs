using System.Text.Json;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Web.Api;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary>Commands that query a running service, over real HTTP.</summary>
public sealed class ServiceClientTests : IAsyncLifetime
{
    readonly WebApplication _service;
    string _url = "";

    public ServiceClientTests()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        _service = builder.Build();
    }

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync() => await _service.DisposeAsync();

    [Fact]
    public async Task Status_PrintsAllClusters()
    {
        ClusterReport[] clusters =
        [
            ClusterReport.From(CheckedClusters.Healthy()),
            ClusterReport.From(CheckedClusters.Split("stock")),
        ];
        await Serve("/api/v1/clusters", JsonSerializer.Serialize(clusters, ApiJson.Compact.IReadOnlyListClusterReport));

        var text = await CliRun.Of(["status", "--url", _url]);
        var json = await CliRun.Of(["status", "--url", _url, "-o", "json"]);

        Assert.Equal((0, ""), (text.Exit, text.Error));
        Golden.Verify("status", text.Out);
        Assert.Equal(JsonSerializer.Serialize(clusters, ApiJson.Readable.IReadOnlyListClusterReport) + "\n", json.Out);
    }

    [Fact]
    public async Task Status_LossDuringAMoreUrgentVerdict_PrintsItsCopyAndItsCommand()
    {
        var snapshot = CheckedClusters.Healthy();
        var verdict = new Verdict
        {
            Code = VerdictCode.IsolatedPrimarySuspected,
            Summary = "db2 does not respond.",
            Primaries = [new("db1")],
        };
        var loss = new Loss(new("db2"), new("db1"), new(1), new(0x5000))
        {
            Readings = [TestReadings.Export(116)],
            Copies = new() { Exports = [new(null, "/saved/rows", 116, [])] },
        };
        var status = IncidentStatus.Of(
            "orders",
            verdict,
            new LossLedger("orders", [], snapshot.At).Add(loss).Incidents
        );
        ClusterReport[] clusters =
        [
            ClusterReport.From(snapshot, status) with
            {
                Verdict = verdict.Code.Slug,
                Severity = "critical",
                Protection = new("partly", "The rewind hook is missing on db1."),
            },
        ];
        await Serve("/api/v1/clusters", JsonSerializer.Serialize(clusters, ApiJson.Compact.IReadOnlyListClusterReport));

        var text = await CliRun.Of(["status", "--url", _url]);

        Golden.Verify("status-deferred-loss", text.Out);
    }

    [Fact]
    public async Task Status_ClustersWithTheSameTrouble_ShareItsParagraphs()
    {
        string[] names = ["orders", "stock", "users"];
        ClusterReport[] clusters =
        [
            .. from name in names
            select ClusterReport.From(CheckedClusters.Healthy()) with
            {
                Cluster = name,
                Protection = new("partly", $"The fence is not ready. Run 'primacy plan {name} --readiness'."),
                State = new(
                    "3 transactions of db2 are missing on db1.",
                    $"The export in /saved/{name} has 3 transactions. A client may have repeated a commit.",
                    "Get the rows back",
                    $"primacy recover {name}"
                ),
            },
        ];
        await Serve("/api/v1/clusters", JsonSerializer.Serialize(clusters, ApiJson.Compact.IReadOnlyListClusterReport));

        Golden.Verify("status-same-trouble", (await CliRun.Of(["status", "--url", _url])).Out);
    }

    [Fact]
    public async Task Incidents_PrintsAllIncidents()
    {
        IncidentReport[] incidents = [.. CheckedClusters.Split().Incidents.Select(IncidentReport.From)];
        await Serve(
            "/api/v1/incidents",
            JsonSerializer.Serialize(incidents, ApiJson.Compact.IReadOnlyListIncidentReport)
        );

        var text = await CliRun.Of(["incidents", "--url", _url]);
        var json = await CliRun.Of(["incidents", "--all", "--url", _url, "-o", "json"]);

        Assert.Equal((0, ""), (text.Exit, text.Error));
        Golden.Verify("incidents", text.Out);
        Golden.Verify("incidents-json", json.Out);
    }

    [Fact]
    public async Task Status_ServerIsNotPrimacy_Fails()
    {
        await Serve("/api/v1/clusters", "<html>");

        var other = await CliRun.Of(["status", "--url", _url]);
        var missing = await CliRun.Of(["incidents", "--url", _url]);

        Assert.Equal((1, ""), (other.Exit, other.Out));
        Assert.Contains("is not from Primacy's API", other.Error, StringComparison.Ordinal);
        Assert.Contains("returned status 404", missing.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Status_ServiceNotRunning_PrintsHowToStartIt()
    {
        await Serve("/", "");
        await _service.StopAsync(TestContext.Current.CancellationToken);

        var run = await CliRun.Of(["status", "--url", _url]);

        Assert.Equal(1, run.Exit);
        Assert.Matches(
            @"^primacy: cannot connect to \S+: Connection refused\. Start .*'systemctl.*'primacy watch'.*\n$",
            run.Error
        );
    }

    async Task Serve(string path, string body)
    {
        _service.Run(async context =>
        {
            context.Response.StatusCode = context.Request.Path == path ? 200 : 404;
            await context.Response.WriteAsync(body);
        });
        await _service.StartAsync(TestContext.Current.CancellationToken);
        _url = _service.Urls.Single();
    }
}
