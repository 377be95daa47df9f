using Primacy.Analysis;
using Primacy.Bench.Scale;
using Primacy.Bench.ScrapeCost;
using Primacy.Bench.SplitBrain;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Peers;

namespace Primacy.Bench.Commands;

/// <summary>
/// Times the commands and pages of a service. Its first cluster has real servers and two primaries, as when an operator
/// needs them most. The other clusters are replayed and healthy.
/// </summary>
internal sealed class ServiceTimes(TimeTable times, HttpClient http, string file)
{
    const string Split = "orders";

    readonly Uri _service = new($"http://127.0.0.1:{FreePort.Take()}/");

    public static async Task MeasureAsync(TimeTable times, int[] counts, DirectoryInfo directory)
    {
        await using var real = await ScrapedServers.StartAsync(
            new(ScrapedServers.ServersOfCluster, 0, 0, IsJson: false),
            new Progress<string>()
        );
        await using var lab = await LabCluster.StartAsync(new LabOptions { Name = "bench-commands" });
        using var fleet = new Fleet(real);
        using var http = new HttpClient();
        var year = await SplitAsync(lab);
        var members = lab.Instances.Select(one => $"{{ name: {one.Name}, host: {one.Host}, port: {one.RealPort} }}");
        foreach (var count in counts)
        {
            times.Begin(HumanReadable.Count(count, "cluster"), lab.PasswordFile);
            var own = directory.CreateSubdirectory($"{count}").FullName;
            string[] names = [Split, .. Enumerable.Range(1, count - 1).Select(number => $"service-{number}")];
            var resolved = year.Write(Path.Combine(own, "state"), names);
            await new ServiceTimes(times, http, Path.Combine(own, "primacy.yaml")).MeasureAsync(
                [
                    $"  - {{ name: {Split}, password: '{lab.Password}', instances: [{string.Join(", ", members)}] }}",
                    .. names.Index().Skip(1).Select(one => fleet.ConfigureReplayed(one.Item, one.Index)),
                ],
                resolved
            );
            Directory.Delete(own, recursive: true);
        }
    }

    /// <summary>Splits the cluster, and returns a year that consists of the states on the way.</summary>
    static async Task<JournalYear> SplitAsync(LabCluster lab)
    {
        var cluster = new ClusterOptions
        {
            Name = Split,
            Instances = [.. lab.Instances.Select(instance => LabInstanceOptions.For(lab, instance))],
        };
        var healthy = await CheckAsync();
        await lab.StopAsync(3);
        var degraded = await CheckAsync();
        await lab.StartAsync(3);
        await lab.PromoteAsync(2);
        return new(healthy.View, degraded.Assessment.Headline, (await CheckAsync()).Assessment.Headline);

        Task<ClusterSnapshot> CheckAsync() =>
            new SingleCheck().RunAsync(cluster, TimeProvider.System, CancellationToken.None);
    }

    async Task MeasureAsync(string[] clusters, string resolved)
    {
        await File.WriteAllLinesAsync(
            file,
            [
                $"listen: {_service.Authority}",
                "state: state",
                $"defaults: {{ user: {ScrapedServers.User}, sslmode: disable }}",
                "clusters:",
                .. clusters,
            ]
        );
        using var primacy = new ChildProcess(
            "primacy",
            times.Program,
            ["watch", "--config", file],
            new Dictionary<string, string>()
        );
        await times.TimeAsync("`watch`, until it is ready (once)", () => WaitForAsync(primacy, "readyz", ""), runs: 1);
        await WaitForAsync(primacy, "api/v1/incidents?state=firing", "multiple-primaries");

        await AskAsync("status", 0);
        await AskAsync("incidents", 0);
        await AskAsync("incidents --all", 0);
        await AskAsync($"incidents show {Split}", 0);
        await times.RunAsync("`incidents show`, resolved", ["incidents", "show", resolved, "--url", $"{_service}"], 0);
        await AskAsync($"explain {Split}", 0, 2);
        await AskAsync($"explain {Split} --at -1h", 0);
        // The role may not fence, so the command ends with the reason why there is no plan.
        await AskAsync($"plan {Split}", 2);
        await AskAsync("silence list", 0);
        await AskAsync("maintenance list", 0);
        var token = Path.Combine(Path.GetDirectoryName(file)!, "state", "primacy.token");
        await times.RunAsync(
            "`prune --dry-run`",
            ["prune", "--dry-run", "--url", $"{_service}", "--token-file", token],
            0
        );
        await times.RunAsync("`config check`", ["config", "check", file], 0);
        await times.RunAsync("`check`", ["check", "--config", file], 2);

        string[] pages =
        [
            "",
            $"clusters/{Split}",
            $"clusters/{Split}?hours=24",
            $"clusters/{Split}/then?at=-1h",
            "incidents",
            "silences",
            "metrics",
        ];
        foreach (var page in pages)
            await GetAsync($"`/{page}`", page);
        await GetAsync("`/incidents/KEY`", $"incidents/{resolved}");
    }

    Task AskAsync(string command, params int[] exitCodes) =>
        times.RunAsync($"`{command}`", [.. command.Split(' '), "--url", $"{_service}"], exitCodes);

    Task GetAsync(string row, string path) => times.TimeAsync(row, () => times.GetAsync(http, new Uri(_service, path)));

    async Task WaitForAsync(ChildProcess primacy, string path, string text)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        while (!await ContainsAsync(path, text))
        {
            primacy.ThrowIfGone();
            await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System, deadline.Token);
        }
    }

    async Task<bool> ContainsAsync(string path, string text)
    {
        try
        {
            return (await http.GetStringAsync(new Uri(_service, path))).Contains(text, StringComparison.Ordinal);
        }
        catch (HttpRequestException)
        {
            return false;
        }
    }
}
