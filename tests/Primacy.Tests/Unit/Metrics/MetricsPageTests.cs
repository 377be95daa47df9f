using System.Buffers;
using System.Diagnostics.Metrics;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using Primacy.Metrics;
using Primacy.Metrics.Exposition;
using Primacy.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Metrics;

public sealed class MetricsPageTests : IDisposable
{
    readonly ServiceProvider _services = new ServiceCollection().AddMetrics().BuildServiceProvider();
    readonly MeterReadings _readings;
    readonly SnapshotFeed _feed = new();

    public MetricsPageTests() => _readings = new MeterReadings(Meters);

    IMeterFactory Meters => _services.GetRequiredService<IMeterFactory>();

    public void Dispose()
    {
        _readings.Dispose();
        _services.Dispose();
    }

    [Fact]
    public void Metrics_of_clusters_and_instances_match_the_golden_page()
    {
        _feed.Publish(Snapshots.Healthy("billing"));
        _feed.Publish(Snapshots.Split() with { JournalError = "The disk is full." });
        _feed.Publish(Proofs.Split("proven"));
        _feed.Publish(
            Snapshots.From(
                "shop",
                null,
                ("a", Snapshots.Failed(ProbeFailure.TimedOut)),
                ("b", Snapshots.Failed(ProbeFailure.Refused)),
                ("""<quoted "\name">""", Snapshots.Answered(Snapshots.Standby("a")))
            )
        );

        Golden.Verify("metrics", OfClusters());
    }

    [Fact]
    public void Unreachable_instance_has_no_role_metric()
    {
        _feed.Publish(Snapshots.From("c", null, ("a", Snapshots.Failed(ProbeFailure.TimedOut))));

        var page = OfClusters();
        Assert.DoesNotContain("pg_replication_is_replica{", page, StringComparison.Ordinal);
        Assert.Contains("primacy_instance_up{cluster=\"c\",server=\"a\"} 0\n", page, StringComparison.Ordinal);
        Assert.Contains("failure=\"timed-out\"} 1\n", page, StringComparison.Ordinal);
    }

    [Fact]
    public void Cluster_that_is_no_longer_checked_has_an_unknown_state()
    {
        var page = Written(writer => new StatusMetrics(writer, [Snapshots.Healthy("billing")], _ => null).Write());

        Assert.Equal(
            ["""primacy_cluster_status{cluster="billing",state="unknown",primary="unknown",protection="unknown"} 3"""],
            page.Split('\n').Where(line => line.StartsWith("primacy", StringComparison.Ordinal))
        );
    }

    [Fact]
    public void Counters_accumulate_and_gauges_are_read_at_each_scrape()
    {
        var gauge = 3.0;
        var meter = Meters.Create("Primacy");
        var counter = meter.CreateCounter<long>("primacy_things_total", description: "Things.");
        meter.CreateObservableGauge("primacy_level", () => gauge, description: "A level.");
        counter.Add(2, new KeyValuePair<string, object?>("kind", "a"));
        counter.Add(5, new KeyValuePair<string, object?>("kind", "b"));
        counter.Add(1, new KeyValuePair<string, object?>("kind", "a"));
        Whole();
        gauge = 4;

        var page = Whole();
        Assert.Contains(
            """
            # HELP primacy_things_total Things.
            # TYPE primacy_things_total counter
            primacy_things_total{kind="a"} 3
            primacy_things_total{kind="b"} 5
            """,
            page,
            StringComparison.Ordinal
        );
        Assert.Contains("primacy_level 4\n", page, StringComparison.Ordinal);
    }

    [Fact]
    public void Failover_metrics_match_the_golden_page()
    {
        var slot = new LogicalSlot("feed", new(900), IsFailover: false, IsSynced: false, IsInvalid: false);
        var primary = new ServerSetup { LogicalSlots = [slot, slot with { Name = "a" }, slot with { Name = "b" }] };
        var standby = new ServerSetup { LogicalSlots = [slot with { Confirmed = new(800) }] };
        var snapshot = Snapshots.Of(
            "orders",
            null,
            ("db1", Snapshots.Primary(1, "0/3000548", "db2") with { Setup = primary }),
            ("db2", Snapshots.Standby("db1") with { Setup = standby, LagSeconds = 2 })
        );

        Golden.Verify("metrics-failover", Written(writer => FailoverMetrics.Write(writer, [snapshot])));
    }

    [Fact]
    public void Process_metrics_have_the_standard_names()
    {
        var page = Whole();
        Assert.All(
            ["process_cpu_seconds_total", "process_resident_memory_bytes", "process_start_time_seconds"],
            name => Assert.Matches($@"(?m)^{name} [0-9.]+(E[+-]?\d+)?$", page)
        );
        Assert.Contains("primacy_build_info{version=\"", page, StringComparison.Ordinal);
    }

    string OfClusters() =>
        Written(writer =>
        {
            InstanceMetrics.Write(writer, _feed.Newest, Snapshots.Start.AddSeconds(1));
            new ClusterMetrics(writer, _feed.Newest).Write();
            new StatusMetrics(writer, _feed.Newest.Values, Snapshots.StatusOf).Write();
            new SplitMetrics(writer, _feed.Newest).Write();
            FailoverMetrics.Write(writer, _feed.Newest.Values);
            new EvidenceMetrics(writer, _feed.Newest).Write(Snapshots.Start.AddSeconds(1));
        });

    string Whole()
    {
        var output = new ArrayBufferWriter<byte>();
        new MetricsPage(_feed, Snapshots.StatusOf, _readings, new FakeTimeProvider(Snapshots.Start)).Write(
            new ExpositionWriter(output)
        );
        return Encoding.UTF8.GetString(output.WrittenSpan);
    }

    static string Written(Action<ExpositionWriter> write)
    {
        var output = new ArrayBufferWriter<byte>();
        write(new ExpositionWriter(output));
        return Encoding.UTF8.GetString(output.WrittenSpan);
    }
}
