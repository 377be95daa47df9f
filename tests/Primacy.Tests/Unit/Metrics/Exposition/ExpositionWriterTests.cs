using System.Buffers;
using System.Text;
using Primacy.Metrics.Exposition;
using Xunit;

namespace Primacy.Tests.Metrics.Exposition;

public sealed class ExpositionWriterTests
{
    static readonly MetricFamily Gauge = MetricFamily.Gauge("pg_size_bytes", "How \"large\" \\ it\nis.", "name");
    static readonly MetricFamily Counter = MetricFamily.Counter("pg_commits_total", "Commits.");
    static readonly MetricFamily Nameless = MetricFamily.Counter("pg_xact_commit", "Commits, without the suffix.");
    static readonly MetricFamily Foreign = MetricFamily.Unknown("my-metric.größe", "Foreign.", "the-label");
    static readonly MetricFamily Histogram = MetricFamily.Histogram("pg_wait_seconds", "Waits.", "kind");

    [Fact]
    public void Text_format_matches_the_golden_page() =>
        Golden.Verify("exposition-text", Written(ExpositionFormat.Text));

    [Fact]
    public void Text_format_with_utf8_names_matches_the_golden_page() =>
        Golden.Verify("exposition-text-utf8", Written(new(IsOpenMetrics: false, AllowsUtf8: true)));

    [Fact]
    public void OpenMetrics_matches_the_golden_page() =>
        Golden.Verify("exposition-openmetrics", Written(new(IsOpenMetrics: true, AllowsUtf8: false)));

    [Fact]
    public void OpenMetrics_with_utf8_names_matches_the_golden_page() =>
        Golden.Verify("exposition-openmetrics-utf8", Written(new(IsOpenMetrics: true, AllowsUtf8: true)));

    [Theory]
    [InlineData("http.server_time", "http_server_time", "http_dot_server__time", "U__http_2e_server__time")]
    [InlineData("größe", "gr__e", "gr____e", "U__gr_f6__df_e")]
    [InlineData("pg_up", "pg_up", "pg__up", "pg_up")]
    public void EscapeName_follows_the_requested_scheme(string name, string underscores, string dots, string values)
    {
        Assert.Equal(underscores, MetricNames.EscapeName(name));
        Assert.Equal(dots, MetricNames.EscapeName(name, NameEscaping.Dots));
        Assert.Equal(values, MetricNames.EscapeName(name, NameEscaping.Values));
    }

    [Fact]
    public void Page_with_escaped_dots_escapes_the_names_of_metrics_and_labels() =>
        Golden.Verify("exposition-text-dots", Written(new() { Escaping = NameEscaping.Dots }));

    [Theory]
    [InlineData(0.00001, "1e-05", "1e-05")]
    [InlineData(0.0005, "0.0005", "0.0005")]
    [InlineData(5, "5", "5.0")]
    [InlineData(2500000, "2.5e+06", "2.5e+06")]
    [InlineData(double.PositiveInfinity, "+Inf", "+Inf")]
    public void WriteBound_matches_the_notation_of_Go(double bound, string text, string openMetrics)
    {
        Span<byte> output = stackalloc byte[MetricNumber.BytesMax];

        Assert.Equal(text, Encoding.ASCII.GetString(output[..MetricNumber.WriteBound(output, bound, false)]));
        Assert.Equal(openMetrics, Encoding.ASCII.GetString(output[..MetricNumber.WriteBound(output, bound, true)]));
    }

    [Fact]
    public void Add_rejects_a_second_sample_with_the_same_labels()
    {
        var sink = new SampleBatchBuilder(new CommonLabels(("cluster", "c")));

        Assert.True(sink.Add(Gauge, 1, "a"));
        Assert.True(sink.Add(Gauge, 2, "b"));
        Assert.False(sink.Add(Gauge, 3, "a"));
        Assert.Equal([1, 2], sink.Build().Values(0).ToArray());
    }

    [Fact]
    public void Consecutive_batches_with_the_same_series_share_their_layout()
    {
        var sink = new SampleBatchBuilder(new CommonLabels(("cluster", "c")));
        SampleBatch Batch(double value, params string[] names)
        {
            foreach (var name in names)
                sink.Add(Gauge, value, name);
            sink.Add(Counter, value);
            return sink.Build();
        }

        var (first, second, third, fourth) = (
            Batch(1, "a", "b"),
            Batch(2, "a", "b"),
            Batch(3, "a", "c"),
            Batch(4, "a")
        );

        Assert.Same(first.Shape, second.Shape);
        Assert.Equal(Page(1, "a", "b"), Written(first, ExpositionFormat.Text));
        Assert.Equal(Page(2, "a", "b"), Written(second, ExpositionFormat.Text));
        Assert.Equal(Page(3, "a", "c"), Written(third, ExpositionFormat.Text));
        Assert.Equal(Page(4, "a"), Written(fourth, ExpositionFormat.Text));
        Assert.False(ReferenceEquals(second.Shape, third.Shape));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Truncate_discards_samples_and_frees_their_labels(bool matchesPreviousBatch)
    {
        var sink = new SampleBatchBuilder(new CommonLabels(("cluster", "c")));
        if (matchesPreviousBatch)
        {
            sink.Add(Gauge, 0, "a");
            sink.Add(Gauge, 0, "b");
            sink.Build();
        }
        sink.Add(Gauge, 1, "a");
        var before = sink.Count;
        sink.Add(Gauge, 2, "b");
        sink.Add(Gauge, 3, "other");
        sink.Truncate(before);

        Assert.True(sink.Add(Gauge, 4, "other"));
        Assert.False(sink.Add(Gauge, 5, "a"));
        Assert.Equal([1, 4], sink.Build().Values(0).ToArray());
    }

    [Fact]
    public void Histogram_is_written_the_same_in_every_batch()
    {
        var sink = new SampleBatchBuilder(new CommonLabels(("cluster", "c")));
        SampleBatch Batch(double value)
        {
            sink.Add(Gauge, value, "a");
            Assert.True(sink.AddHistogram(Histogram, [new(1, value)], 3, 4, "k"));
            Assert.False(sink.AddHistogram(Histogram, [new(1, value)], 3, 4, "k"));
            return sink.Build();
        }

        Batch(1);
        Assert.EndsWith(
            """
            pg_wait_seconds_bucket{cluster="c",kind="k",le="1"} 2
            pg_wait_seconds_bucket{cluster="c",kind="k",le="+Inf"} 4
            pg_wait_seconds_sum{cluster="c",kind="k"} 3
            pg_wait_seconds_count{cluster="c",kind="k"} 4

            """,
            Written(Batch(2), ExpositionFormat.Text),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Batch_with_unchanged_series_only_allocates_its_values()
    {
        var sink = new SampleBatchBuilder(new CommonLabels(("cluster", "c")));
        string[] names = [.. Enumerable.Range(0, 1000).Select(i => $"table {i}")];
        for (var round = 0; round < 2; round++)
        {
            var before = GC.GetAllocatedBytesForCurrentThread();
            foreach (var name in names)
                sink.Add(Gauge, round, name);
            sink.Build();
            if (round > 0)
                Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 8_000, 8_500);
        }
    }

    [Fact]
    public void Label_that_conflicts_with_a_common_label_is_exported_with_a_prefix()
    {
        var sink = new SampleBatchBuilder(new CommonLabels(("cluster", "c")));
        sink.Add(MetricFamily.Gauge("x", "X.", "cluster"), 1, "theirs");

        Assert.EndsWith(
            """x{cluster="c",exported_cluster="theirs"} 1""" + "\n",
            Written(sink.Build(), ExpositionFormat.Text),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Quoted_name_is_escaped_in_comments_and_samples()
    {
        var sink = new SampleBatchBuilder(new CommonLabels(("cluster", "c")));
        sink.Add(MetricFamily.Gauge("q_a\"b\\c\nd", "Odd."), 1);

        Assert.Equal(
            """
            # HELP "q_a\"b\\c\nd" Odd.
            # TYPE "q_a\"b\\c\nd" gauge
            {"q_a\"b\\c\nd",cluster="c"} 1

            """,
            Written(sink.Build(), new(IsOpenMetrics: false, AllowsUtf8: true))
        );
    }

    [Fact]
    public void Writing_samples_does_not_allocate_per_sample()
    {
        var sink = new SampleBatchBuilder(new CommonLabels(("cluster", "c")));
        for (var i = 0; i < 20_000; i++)
            sink.Add(Gauge, i + 0.5, $"table {i}");
        var batch = sink.Build();
        var output = new ArrayBufferWriter<byte>(4_000_000);
        var writer = new ExpositionWriter(output);

        var before = GC.GetAllocatedBytesForCurrentThread();
        writer.Samples(batch, 0);
        var allocated = GC.GetAllocatedBytesForCurrentThread() - before;

        Assert.InRange(allocated, 0, 10_000);
    }

    static string Page(double value, params string[] names) =>
        string.Concat([
            "# HELP pg_commits_total Commits.\n# TYPE pg_commits_total counter\n",
            $"pg_commits_total{{cluster=\"c\"}} {value}\n",
            "# HELP pg_size_bytes How \"large\" \\\\ it\\nis.\n# TYPE pg_size_bytes gauge\n",
            .. names.Select(name => $"pg_size_bytes{{cluster=\"c\",name=\"{name}\"}} {value}\n"),
        ]);

    static string Written(ExpositionFormat format)
    {
        var sink = new SampleBatchBuilder(new CommonLabels(("cluster", "c"), ("server", "db1:5432")));
        sink.Add(Gauge, 1024, "back\\slash, \"quote\"\nand Ä");
        sink.Add(Gauge, 0.25, (string?)null);
        sink.Add(Gauge, double.NaN, "nan");
        sink.Add(Gauge, double.NegativeInfinity, "least");
        sink.Add(Gauge, 1e300, "most");
        sink.Add(Gauge, 9007199254740993, "whole");
        sink.Add(Counter, 7);
        sink.Add(Nameless, 8);
        sink.Add(Foreign, 9, "va\"lue");
        sink.AddHistogram(Histogram, [new(0.5, 1), new(1, 2), new(1e6, 3)], 12.5, 4, "lock");
        sink.AddHistogram(Histogram, [], 0, 0, "none");
        return Written(sink.Build(), format);
    }

    static string Written(SampleBatch batch, ExpositionFormat format)
    {
        var output = new ArrayBufferWriter<byte>();
        var writer = new ExpositionWriter(output, format);
        for (var i = 0; i < batch.Families.Length; i++)
        {
            writer.Family(batch.Families[i].Name, batch.Families[i].Kind, batch.Families[i].Help);
            writer.Samples(batch, i);
        }
        writer.End();
        return Encoding.UTF8.GetString(output.WrittenSpan);
    }
}
