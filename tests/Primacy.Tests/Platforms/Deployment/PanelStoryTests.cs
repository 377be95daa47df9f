using System.Net.Http.Json;
using System.Text.Json;
using System.Text.Json.Nodes;
using Npgsql;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Tests.Cli;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Documentation;
using Primacy.Tests.Hosting;
using Primacy.Tests.Merge;
using Primacy.Tests.Notifications;
using Primacy.Web.Api;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>
/// Takes real Prometheus and Alertmanager through a split and a loss. At each stage, the top panels of both dashboards
/// and the critical alerts must agree with <c>primacy status</c>, and that with what a client finds.
/// </summary>
public sealed class PanelStoryTests : IAsyncLifetime
{
    readonly TemporaryDirectory _directory = new();
    readonly int _port = FreePort.Take();
    LabCluster _lab = null!;
    RecordingReceiver _pager = null!;
    RecordingReceiver _everything = null!;
    AlertmanagerServer _alertmanager = null!;
    PrometheusServer _prometheus = null!;
    GrafanaLibrary _grafana = null!;
    WatchProcess _service = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    string[] Connection => ["--url", $"http://127.0.0.1:{_port}", "--token-file", _directory["token"]];

    public async ValueTask InitializeAsync()
    {
        Promtool.Need();
        AlertmanagerServer.Need();
        _grafana = new();
        (_pager, _everything) = (await RecordingReceiver.Start(), await RecordingReceiver.Start());
        _alertmanager = await AlertmanagerServer.StartAsync(ConfigureAlertmanager());
        _lab = await RejoinedServer.StartLabAsync();
        await _lab.CreateShopAsync(1, Cancellation);
        await _lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
        await _lab.RunAsClientAsync(1, "CREATE TABLE sold (mark text PRIMARY KEY)");
        // Until the WAL shows which transactions were running, every commit counts as that of a client.
        await _lab.ExecuteAsync(1, "CHECKPOINT");
        await new RejoinedServer(_lab).WaitForReplayAsync(2, primary: 1);
        await WriteConfigurationAsync();
        _prometheus = PrometheusServer.Start(
            PrometheusServer.Programs[0],
            _directory["prometheus.yaml"],
            _directory["tsdb"]
        );
        await StartServiceAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var one in new IDisposable?[] { _service, _prometheus, _alertmanager, _grafana })
            one?.Dispose();
        foreach (var one in new IAsyncDisposable?[] { _lab, _pager, _everything }.OfType<IAsyncDisposable>())
            await one.DisposeAsync();
        _directory.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task PanelsAndAlerts_AgreeWithStatus_AtEachStage()
    {
        await ShowsAsync("healthy [green] | node-1", "0", "each cluster | 1 [blue]");
        await SplitAndFenceAsync();
        await LoseCommitsAsync();

        var since = await ReadStartOfLossAsync();
        _service.Kill();
        await IsUnknownAsync();
        await StartServiceAsync();
        await ShowsLossAsync();
        _service.Freeze();
        await IsUnknownAsync();
        // The rule waits for a minute, which is as long as one deadline.
        await Eventually.IsMetAsync(() => Task.FromResult(Alerts(_pager).Any()));
        await Eventually.Holds(() => Alerts(_pager).Any(), "the route of the manual pages");
        _service.Resume();
        await ShowsLossAsync();
        Assert.Equal(since, await ReadStartOfLossAsync());
        Assert.Equal(["PrimacyIsDown"], Alerts(_pager).Select(one => one.Name).Distinct());
        // Only the loss of the split has been resolved.
        Assert.Single(
            Alerts(_everything)
                .Where(one => one is { Name: "LostCommits", IsFiring: false })
                .DistinctBy(one => one.Since)
        );

        await MergeAsync();
        Assert.Equal(
            "a1 a2 b1 c1 c2 c3",
            await _lab.RunAsClientAsync(1, "SELECT string_agg(mark, ' ' ORDER BY mark) FROM sold")
        );
        await ShowsAsync("healthy [green] | node-1", "0", "each cluster | 1 [blue]");
    }

    /// <summary>Ends with node-2 as the primary, and with the rows of node-1 merged.</summary>
    async Task SplitAndFenceAsync()
    {
        await _lab.PromoteAsync(2, Cancellation);
        await SellAsync(1, "a1", "a2");
        await SellAsync(2, "b1");
        await ShowsAsync(
            "multiple-primaries [red] | node-1, node-2",
            "unknown [grey]",
            "orders | 2 [red]",
            "orders has more than one primary."
        );

        await FenceAsync();
        await Assert.ThrowsAsync<PostgresException>(() => SellAsync(1, "refused"));
        await ShowsAsync(
            "contained-split [red] | node-1 (fenced), node-2",
            "2 [red]",
            "orders contained by a fence | 2 [red]",
            "The split of orders is contained."
        );
        await PanelShowsAsync(
            "primacy.json",
            "Role of every server",
            "orders node-1 | fenced [purple]; orders node-2 | primary [blue]"
        );

        await new RejoinedServer(_lab).RunAsync(1, primary: 2, expected: 0);
        await ShowsAsync("lost-commits [red] | node-2", "2 [red]", "each cluster | 1 [blue]", LossOf(2));
        await MergeAsync();
        await ShowsAsync("healthy [green] | node-2", "0", "each cluster | 1 [blue]");
    }

    /// <summary>node-2 crashes with three commits that node-1 lacks, and returns as a standby.</summary>
    async Task LoseCommitsAsync()
    {
        var hosts = new RejoinedServer(_lab);
        await hosts.WaitForReplayAsync(1, primary: 2);
        await _lab.StopAsync(1, Cancellation);
        await SellAsync(2, "c1", "c2", "c3");
        await _lab.KillAsync(2, Cancellation);
        await _lab.StartAsync(1, Cancellation);
        await _lab.PromoteAsync(1, Cancellation);
        await hosts.RunAsync(2, primary: 1, expected: 0);
        Assert.Equal(3L, await _lab.RunAsClientAsync(1, "SELECT count(*) FROM sold"));
        await ShowsLossAsync();
    }

    static string LossOf(int count) => $"orders has lost commits: at least {count} transactions are missing.";

    Task ShowsLossAsync() => ShowsAsync("lost-commits [red] | node-1", "3 [red]", "each cluster | 1 [blue]", LossOf(3));

    async Task IsUnknownAsync()
    {
        await PanelShowsAsync(
            "primacy.json",
            "Clusters",
            "orders" + string.Concat(Enumerable.Repeat(" | unknown [grey]", 4))
        );
        await PanelShowsAsync("postgres-primaries.json", "Primaries now", "orders | unknown [grey]");
        await _prometheus.FindsAsync("ALERTS{alertname='PrimacyIsDown'}");
    }

    /// <summary>Waits for a stage, and compares the dashboard's row with the line of <c>status</c>.</summary>
    async Task ShowsAsync(string stateAndPrimary, string missing, string primaries, params string[] alerts)
    {
        var (expected, shown) = ("", "");
        await Eventually.IsMetAsync(async () =>
        {
            var status = await ReadStatusAsync();
            var row = (await _grafana.DrawAsync(_prometheus, "primacy.json", "Clusters"))[0];
            var counted = await _grafana.DescribeAsync(_prometheus, "postgres-primaries.json", "Primaries now");
            var firing = (await ReadCriticalAlertsAsync()).Select(one =>
                $"{one.GetProperty("annotations").GetProperty("summary")}"
            );
            expected = $"{stateAndPrimary} | {missing}; {primaries}; {string.Join(' ', alerts)}; {Describe(status)}";
            shown = row is [_, var state, var primary, var protection, var commits]
                ? $"{state} | {primary} | {commits}; {counted}; {string.Join(' ', firing)}; "
                    + $"{state.Text.Replace("contained-split", "multiple-primaries", StringComparison.Ordinal)} {state.Color} {primary.Text} {protection.Text}"
                : "no row";
            return shown == expected;
        });
        Assert.True(
            shown == expected,
            $"Expected: {expected}\nShown: {shown}\n{(await CliRun.Of(["status", .. Connection])).Out}"
        );
    }

    static string Describe(ClusterReport status)
    {
        var severity = Enum.Parse<Analysis.Severity>(status.State!.Severity ?? status.Severity, ignoreCase: true);
        var primaries = status.Primaries.Select(name =>
            status.Instances.Any(one => one.Name == name && one.Fenced is true) ? $"{name} (fenced)" : name
        );
        return $"{status.State.Verdict ?? status.Verdict} {ClusterTableTests.ColorOf(severity)} "
            + $"{string.Join(", ", primaries)} {status.Protection?.Level}";
    }

    async Task PanelShowsAsync(string dashboard, string title, string expected)
    {
        var shown = "";
        await Eventually.IsMetAsync(async () =>
            (shown = await _grafana.DescribeAsync(_prometheus, dashboard, title)) == expected
        );
        Assert.Equal(expected, shown);
    }

    async Task<ClusterReport> ReadStatusAsync()
    {
        var run = await CliRun.Of(["status", "--output", "json", .. Connection]);
        return JsonSerializer.Deserialize(run.Out, ApiJson.Compact.IReadOnlyListClusterReport)![0];
    }

    /// <summary>Leaves out the rule of five minutes, which a slow machine may reach.</summary>
    async Task<JsonElement[]> ReadCriticalAlertsAsync() =>
        [
            .. from alert in (await _prometheus.GetAsync("/api/v1/alerts")).GetProperty("alerts").EnumerateArray()
            let labels = alert.GetProperty("labels")
            where $"{alert.GetProperty("state")} {labels.GetProperty("severity")}" is "firing critical"
            where $"{labels.GetProperty("alertname")}" is not "TwoOrMorePrimaries"
            select alert,
        ];

    async Task<string> ReadStartOfLossAsync() =>
        $"{Assert.Single(await ReadCriticalAlertsAsync()).GetProperty("activeAt")}";

    static IEnumerable<(string Name, bool IsFiring, string Since)> Alerts(RecordingReceiver receiver) =>
        from body in receiver.Bodies
        from alert in JsonElement.Parse(body).GetProperty("alerts").EnumerateArray()
        select (
            $"{alert.GetProperty("labels").GetProperty("alertname")}",
            $"{alert.GetProperty("status")}" is "firing",
            $"{alert.GetProperty("startsAt")}"
        );

    async Task FenceAsync()
    {
        const string Plan = "/api/v1/clusters/orders/plan";
        await Eventually.Holds(
            async () =>
            {
                var hash = JsonNode.Parse(await _service.AnswerAsync($"{Plan}?keep=node-2"))!["hash"];
                using var approval = JsonContent.Create(
                    new
                    {
                        hash = $"{hash}",
                        keep = "node-2",
                        reason = "test",
                    }
                );
                return await _service.PostAsync(Plan, approval) is 200 or 202;
            },
            "the plan is approved"
        );
        await _service.LogsAsync("count-rows, is done");
    }

    async Task MergeAsync()
    {
        var terminal = new Terminal(new() { ["PGPASSWORD"] = _lab.Password });
        Terminal.Expect(await terminal.RecoverAsync(["orders", .. Connection], "y"), 0, "back on node-");
    }

    async Task StartServiceAsync()
    {
        _service?.Dispose();
        _service = TestService.StartProgram(_lab.Password, "--config", _directory["primacy.yaml"]);
        await _service.ReadyAsync();
    }

    /// <summary>One receiver gets all alerts. The other is the person on call, behind the manual's route.</summary>
    string ConfigureAlertmanager()
    {
        var manual = Assert
            .Single(ManualText.Examples("prometheus", "alertmanager"))
            .Replace("https://alerts.example/hook", $"{_pager.Url}", StringComparison.Ordinal)
            .Replace(
                "  routes:\n",
                "  group_wait: 0s\n  group_interval: 1s\n  routes:\n    - { receiver: everything, continue: true }\n",
                StringComparison.Ordinal
            )
            .Replace("receivers:\n", "    - { receiver: on-call }\nreceivers:\n", StringComparison.Ordinal);
        return $"{manual.TrimEnd()}\n  - {{ name: everything, webhook_configs: [url: \"{_everything.Url}\"] }}\n";
    }

    async Task WriteConfigurationAsync()
    {
        var instances = _lab.Instances.Select(one => $"{{ name: {one.Name}, host: {one.Host}, port: {one.Port} }}");
        await File.WriteAllTextAsync(_directory["token"], WatchProcess.Token, Cancellation);
        await File.WriteAllTextAsync(
            _directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:{{_port}}
            state: state
            web: { tokens: [{ name: anna, file: token, may: approve }] }
            clusters:
              - name: orders
                instances: [{{string.Join(", ", instances)}}]
                user: {{LabCluster.MonitorRole}}
                timeout: 20s
                managers: none
                repair: protect
            """,
            Cancellation
        );
        await File.WriteAllTextAsync(
            _directory["prometheus.yaml"],
            $$"""
            global: { scrape_interval: 1s, evaluation_interval: 1s }
            rule_files: ["{{Path.Combine(AlertRulesFile.Directory, AlertRulesFile.Name)}}"]
            alerting: { alertmanagers: [static_configs: [targets: ["{{_alertmanager.Url.Authority}}"]]] }
            scrape_configs: [{ job_name: primacy, honor_labels: true, static_configs: [targets: ["127.0.0.1:{{_port}}"]] }]
            """,
            Cancellation
        );
    }

    async Task SellAsync(int number, params string[] marks)
    {
        foreach (var mark in marks)
            await _lab.RunAsClientAsync(number, $"INSERT INTO sold VALUES ('{mark}')");
    }
}
