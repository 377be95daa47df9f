using System.Globalization;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Primacy.Configuration.PostgresExporter;
using Primacy.Metrics.Collectors;
using Primacy.Metrics.Scraping;
using Primacy.Tests.Configuration;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>Limits on the number and lifetime of targets that are not configured.</summary>
public sealed class AdHocTargetsTests : IAsyncDisposable
{
    static readonly ExporterOptions Open = new()
    {
        AllowsUnconfiguredTargets = true,
        AuthModules = [new AuthModule("main", "scraper", "secret", [])],
    };

    readonly FakeTimeProvider _time = new();
    readonly ConfiguredTargets _scrapers;
    readonly AdHocTargets _guests;

    public AdHocTargetsTests()
    {
        _scrapers = new ConfiguredTargets(new(TimeProvider.System), _time, NullLogger<ConfiguredTargets>.Instance);
        _guests = new AdHocTargets(
            _scrapers,
            new ScrapeTargetReader(TestEnvironment.Nothing).Read,
            new(_time),
            _time,
            NullLogger<AdHocTargets>.Instance
        );
        _scrapers.Configure(Open, []);
    }

    [Fact]
    public void Admit_rejects_targets_above_the_limit_and_keeps_existing_ones()
    {
        for (var i = 0; i < AdHocTargets.MaxTargets; i++)
            Assert.NotNull(Admit(i).Target);

        var refused = Admit(AdHocTargets.MaxTargets);
        Assert.Null(refused.Target);
        Assert.True(refused.IsLimitReached);
        Assert.StartsWith("cannot be scraped: the limit of 100 targets", refused.Refusal, StringComparison.Ordinal);
        Assert.NotNull(Admit(0).Target);
    }

    [Fact]
    public void Idle_target_is_replaced_by_a_new_one()
    {
        for (var i = 0; i < AdHocTargets.MaxTargets; i++)
            Admit(i);
        _time.Advance(new ScrapeTimeouts().Idle / 2);
        Admit(0);
        _time.Advance((new ScrapeTimeouts().Idle / 2) + TimeSpan.FromSeconds(1));

        for (var i = 1; i < AdHocTargets.MaxTargets; i++)
            Assert.NotNull(Admit(1000 + i).Target);
        Assert.Null(Admit(2000).Target);
    }

    [Fact]
    public void New_configuration_removes_all_targets()
    {
        for (var i = 0; i < AdHocTargets.MaxTargets; i++)
            Admit(i);

        _scrapers.Configure(Open with { Statements = new StatementFilter { Limit = 7 } }, []);
        Assert.NotNull(Admit(AdHocTargets.MaxTargets).Target);

        _scrapers.Configure(Open with { AllowsUnconfiguredTargets = false }, []);
        Assert.Contains("'allowUnconfiguredTargets' is not set", Admit(0).Refusal, StringComparison.Ordinal);

        _scrapers.Configure(null, []);
        Assert.Equal("cannot be scraped: no 'exporter' is configured", Admit(0).Refusal);
    }

    public async ValueTask DisposeAsync()
    {
        await _guests.DisposeAsync();
        await _scrapers.DisposeAsync();
    }

    TargetAdmission Admit(int number) =>
        _guests.Admit(string.Create(CultureInfo.InvariantCulture, $"db{number}:5432"), null, "main");
}
