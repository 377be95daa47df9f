using Primacy.Configuration;
using Primacy.Muting;
using Xunit;

namespace Primacy.Tests.Configuration;

/// <summary>Recurring maintenance windows of discovered clusters.</summary>
public sealed class DiscoveredMaintenanceTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("orders", "orders")]
    [InlineData("shop/stock", "shop.stock")]
    [InlineData("shop.stock", "shop.stock")]
    public void Cluster_IsConfiguredNameOrNamespaceAndName(string written, string meant) =>
        Assert.Equal(meant, Assert.Single(Windows(written)).Cluster);

    [Fact]
    public void Cluster_LongName_IsShortenedLikeDiscoveredName()
    {
        var (space, name) = (new string('a', 40), new string('b', 40));

        var window = Assert.Single(Windows($"{space}/{name}"));

        Assert.Equal(63, window.Cluster.Length);
        Assert.StartsWith($"{space}.bbb", window.Cluster, StringComparison.Ordinal);
    }

    [Fact]
    public void Cluster_InvalidName_IsRejected()
    {
        foreach (var wrong in new[] { "stock", "shop/", "/stock", "shop/stock/1", "shop/Stock" })
        {
            var invalid = Assert.IsType<LoadedConfiguration.Invalid>(Load(wrong));
            var error = Assert.Single(invalid.Errors).ToString();
            Assert.Contains($"unknown cluster '{wrong}'", error, StringComparison.Ordinal);
            Assert.EndsWith("name, such as shop/orders.", error, StringComparison.Ordinal);
        }
    }

    EquatableArray<RecurringMaintenance> Windows(string cluster)
    {
        var loaded = Load(cluster);
        if (loaded is LoadedConfiguration.Invalid invalid)
            Assert.Fail(string.Join('\n', invalid.Errors));
        return Assert.IsType<LoadedConfiguration.Valid>(loaded).Options.Maintenance;
    }

    LoadedConfiguration Load(string cluster)
    {
        File.WriteAllText(
            _directory["primacy.yaml"],
            $$"""
            kubernetes: true
            clusters: [{ name: orders, host: db1 }]
            maintenance: [{ cluster: {{cluster}}, at: "02:00", for: 2h, reason: patches }]
            """
        );
        var settings = new CommandLineSettings { ConfigFile = _directory["primacy.yaml"] };
        return new ConfigurationSource(settings, TestEnvironment.Nothing).Load();
    }
}
