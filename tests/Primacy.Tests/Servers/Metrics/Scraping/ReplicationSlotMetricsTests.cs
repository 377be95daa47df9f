using Primacy.Metrics.Scraping;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

public sealed class ReplicationSlotMetricsTests
{
    [Fact]
    public async Task Slot_HasTheNamesOfBothVersionsOfPostgresExporter()
    {
        await using var lab = await ScrapedLab.StartAsync();
        await lab.Servers.RunAsync(1, "SELECT pg_create_physical_replication_slot('unused', true)");
        lab.Configure(new ExporterOptions());

        var page = await lab.ScrapeAsync();

        foreach (var name in (string[])["slot_current_wal_lsn", "slot_is_active", "wal_status"])
        {
            var old = Assert.Single(page, one => one.Name == $"pg_replication_slot_{name}");
            Assert.Contains(old with { Name = $"pg_replication_slots_{name}" }, page);
        }
    }
}
