using System.Buffers;
using System.IO.Pipelines;
using Primacy.Metrics.Exposition;
using Primacy.Metrics.Scraping;
using Primacy.Monitoring;

namespace Primacy.Metrics;

/// <summary>
/// Writes the page of <c>/metrics</c> from the latest state of all clusters and the results of a scrape.
/// </summary>
internal sealed class MetricsPage(SnapshotFeed feed, CurrentStatus status, MeterReadings readings, TimeProvider time)
{
    /// <summary>Writes Primacy's own metrics, which need no access to a server.</summary>
    public void Write(ExpositionWriter writer)
    {
        // Read once, so that all metrics refer to the same state.
        var clusters = feed.Newest;
        var now = time.GetUtcNow();
        InstanceMetrics.Write(writer, clusters, now);
        new ClusterMetrics(writer, clusters).Write();
        new StatusMetrics(writer, clusters.Values, status).Write();
        new SplitMetrics(writer, clusters).Write();
        FailoverMetrics.Write(writer, clusters.Values);
        new EvidenceMetrics(writer, clusters).Write(now);
        readings.Write(writer);
        ProcessMetrics.Write(writer);
    }

    /// <summary>Writes the whole page.</summary>
    /// <param name="scraped">The result of the scrape; null if no server was scraped.</param>
    /// <param name="only">The only server to include; null for all.</param>
    /// <param name="cancellation">Cancelled when the client disconnects.</param>
    public async Task WriteAsync(
        PipeWriter output,
        ExpositionFormat format,
        ScrapeResult? scraped,
        ScrapeTarget? only,
        CancellationToken cancellation
    )
    {
        var writer = new ExpositionWriter(output, format);
        if (only is null)
            Write(writer);
        else if (only.IsConfigured)
            InstanceMetrics.Write(writer, feed.Newest, time.GetUtcNow(), (only.Cluster, only.Server));
        if (scraped is { })
            await ScrapedMetrics.WriteAsync(writer, scraped, output, cancellation);
        writer.End();
        await output.FlushAsync(cancellation);
    }
}

/// <summary>Writes the metrics of scraped servers: each metric family once, with the samples of all servers.</summary>
internal static class ScrapedMetrics
{
    /// <summary>
    /// The amount of unsent data after which the output is flushed, as a page may have many megabytes. Small enough for
    /// pooled buffers.
    /// </summary>
    const int UnsentBytesMax = 64 * 1024;

    public static async Task WriteAsync(
        ExpositionWriter writer,
        ScrapeResult scraped,
        PipeWriter output,
        CancellationToken cancellation
    )
    {
        WriteLoadErrors(writer, scraped);
        foreach (var batches in scraped.BatchesBySource())
        {
            var positions = ArrayPool<int>.Shared.Rent(batches.Length);
            Array.Clear(positions, 0, batches.Length);
            while (NextFamily(batches, positions) is { } family)
            {
                writer.Family(family.Name, family.Kind, family.Help);
                for (var i = 0; i < batches.Length; i++)
                {
                    Write(writer, family, batches[i], ref positions[i]);
                    if (output.UnflushedBytes > UnsentBytesMax)
                        await output.FlushAsync(cancellation);
                }
            }
            ArrayPool<int>.Shared.Return(positions);
        }
    }

    /// <summary>Reports for each file of custom queries whether the latest reload failed.</summary>
    static void WriteLoadErrors(ExpositionWriter writer, ScrapeResult scraped)
    {
        var files = scraped.Plan.Options.Files;
        if (files.Count == 0)
            return;
        var family = ScrapeFamilies.QueriesLoadError;
        writer.Family(family.Name, family.Kind, family.Help);
        foreach (var file in files)
            writer.Sample(scraped.FailedFiles.Contains(file.Name), ("filename", file.Name), ("hashsum", file.Hash));
    }

    static void Write(ExpositionWriter writer, MetricFamily family, SampleBatch batch, ref int position)
    {
        if (position < batch.Families.Length && IsSame(batch.Families[position], family))
            writer.Samples(batch, position++);
    }

    /// <summary>Returns the next family to write. All batches are sorted by name, so this is a merge.</summary>
    static MetricFamily? NextFamily(SampleBatch[] batches, int[] positions)
    {
        MetricFamily? next = null;
        for (var i = 0; i < batches.Length; i++)
        {
            var families = batches[i].Families;
            if (positions[i] == families.Length)
                continue;
            var candidate = families[positions[i]];
            if (
                next is null
                || (!ReferenceEquals(next, candidate) && string.CompareOrdinal(candidate.Name, next.Name) < 0)
            )
                next = candidate;
        }
        return next;
    }

    static bool IsSame(MetricFamily one, MetricFamily other) => ReferenceEquals(one, other) || one.Name == other.Name;
}
