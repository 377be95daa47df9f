using System.Buffers;
using System.Diagnostics.Metrics;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Primacy.Metrics;
using Primacy.Metrics.Exposition;
using Primacy.Monitoring;
using Primacy.Tests.Deployment;
using Xunit;

namespace Primacy.Tests.Metrics;

public sealed class MetricsLintTests
{
    [Fact]
    public async Task Promtool_reports_no_problems()
    {
        Promtool.Need();
        await using var services = new ServiceCollection().AddMetrics().BuildServiceProvider();
        var meters = services.GetRequiredService<IMeterFactory>();
        using var readings = new MeterReadings(meters);
        var feed = new SnapshotFeed();
        feed.Publish(Snapshots.Healthy("billing"));
        feed.Publish(Snapshots.Split());
        meters.Create("Primacy").CreateCounter<long>("primacy_things_total", description: "Things.").Add(1);
        var output = new ArrayBufferWriter<byte>();
        new MetricsPage(feed, Snapshots.StatusOf, readings, new FakeTimeProvider(Snapshots.Start)).Write(
            new ExpositionWriter(output)
        );
        var page = Encoding.UTF8.GetString(output.WrittenSpan);

        var (exitCode, complaints) = await Promtool.RunAsync(Path.GetTempPath(), ["check", "metrics"], page);

        Assert.Equal("", complaints);
        Assert.Equal(0, exitCode);
    }
}
