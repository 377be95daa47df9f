using System.Diagnostics;
using System.Text.Json;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>Computes the text and colours of panels with Grafana's own library, by eng/testing/panels.cjs.</summary>
internal sealed class GrafanaLibrary : IDisposable
{
    readonly Process _node;

    public GrafanaLibrary()
    {
        var packages = Environment.GetEnvironmentVariable("PRIMACY_GRAFANA");
        Assert.SkipWhen(packages is null, "PRIMACY_GRAFANA does not name the result of eng/install/grafana");
        _node = Process.Start(
            new ProcessStartInfo("node", [Path.Combine(Repository.Root, "eng", "testing", "panels.cjs")])
            {
                Environment = { ["NODE_PATH"] = Path.Combine(packages, "node_modules") },
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
    }

    /// <summary>Returns the rows that a panel shows now.</summary>
    public async Task<PanelCell[][]> DrawAsync(PrometheusServer prometheus, string dashboard, string title)
    {
        var cancellation = TestContext.Current.CancellationToken;
        var request = new
        {
            prometheus = prometheus.Address,
            dashboard = Path.Combine(Dashboard.Directory, dashboard),
            title,
        };
        await _node.StandardInput.WriteLineAsync(JsonSerializer.Serialize(request));
        var rows =
            await _node.StandardOutput.ReadLineAsync(cancellation)
            ?? throw new InvalidOperationException(await _node.StandardError.ReadToEndAsync(cancellation));
        return JsonSerializer.Deserialize<PanelCell[][]>(rows, JsonSerializerOptions.Web)!;
    }

    /// <summary>Returns a panel as one line.</summary>
    public async Task<string> DescribeAsync(PrometheusServer prometheus, string dashboard, string title) =>
        string.Join(
            "; ",
            (await DrawAsync(prometheus, dashboard, title)).Select(row => string.Join<PanelCell>(" | ", row))
        );

    public void Dispose()
    {
        _node.Kill();
        _node.Dispose();
    }
}

/// <param name="Color">The name of its colour, which is "text" for an ordinary cell.</param>
internal sealed record PanelCell(string Text, string Color, string[] Links)
{
    public override string ToString() => Color is "text" ? Text : $"{Text} [{Color}]";
}
