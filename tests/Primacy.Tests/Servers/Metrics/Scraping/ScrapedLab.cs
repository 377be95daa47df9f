using System.IO.Pipelines;
using System.Text;
using Microsoft.Extensions.Logging;
using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Metrics;
using Primacy.Metrics.Collectors;
using Primacy.Metrics.Exposition;
using Primacy.Metrics.Scraping;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>Real servers that are scraped with options from YAML.</summary>
internal sealed class ScrapedLab : IAsyncDisposable
{
    readonly ProbeLab _lab;
    readonly bool _isOurs;
    int _count;
    readonly LogLines _log = new();
    readonly ConfiguredTargets _scrapers;

    ScrapedLab(ProbeLab lab, bool isOurs)
    {
        (_lab, _isOurs, _count) = (lab, isOurs, lab.Lab.Instances.Count);
        _scrapers = new ConfiguredTargets(
            new(TimeProvider.System),
            TimeProvider.System,
            new Logger<ConfiguredTargets>(_log)
        );
    }

    public ProbeLab Servers => _lab;

    public IReadOnlyList<string> Log => _log.All;

    public static async Task<ScrapedLab> StartAsync(int? major = null, int instances = 1) =>
        new(await ProbeLab.StartAsync(major, instances), isOurs: true);

    /// <summary>Scrapes servers that several tests share.</summary>
    public static ScrapedLab Of(ProbeLab lab, int instances = 1) => new(lab, isOurs: false) { _count = instances };

    /// <summary>Applies a YAML text as under <c>exporter:</c>, with all built-in collectors disabled.</summary>
    public void Configure(string yaml) => Configure(Read(yaml));

    public void Configure(ExporterOptions options) =>
        _scrapers.Configure(options, [.. Enumerable.Range(1, _count).Select(Target)]);

    public static ExporterOptions Read(string yaml)
    {
        var problems = new Problems();
        var item = YamlReader.Read("primacy.yaml", new StringReader(yaml), problems);
        var options = new ExporterReader(Environment.CurrentDirectory, problems).Read(item);
        Assert.Empty(problems.Errors);
        return options! with
        {
            Collectors = [.. BuiltInCollectors.All.Select(c => new CollectorSwitch(c.Name, IsOn: false))],
        };
    }

    /// <summary>Changes the connection settings before the servers are configured.</summary>
    public Func<ConnectionSettings, ConnectionSettings> Adjust { get; set; } = settings => settings;

    /// <summary>Long enough for a busy machine; tests of timeouts set a shorter one.</summary>
    public TimeSpan ConnectTimeout { get; set; } = ProbeExtensions.GenerousTimeout;

    public ScrapeTarget Target(int number)
    {
        var settings = Adjust(_lab.Settings(number) with { ConnectTimeout = ConnectTimeout });
        return new ScrapeTarget("orders", $"{settings.Host}:{settings.Port}", settings.Host, settings);
    }

    public Task<ScrapeResult?> BeginAsync(TimeSpan? patience = null) => _scrapers.ScrapeAsync(null, patience);

    /// <summary>Scrapes the servers and returns the series of the page.</summary>
    public async Task<IReadOnlyList<Series>> ScrapeAsync(TimeSpan? patience = null) =>
        Series.Parse(await PageAsync(ExpositionFormat.Text, patience));

    public async Task<string> PageAsync(ExpositionFormat format, TimeSpan? patience = null)
    {
        var scraped = await BeginAsync(patience);
        var output = new MemoryStream();
        var pipe = PipeWriter.Create(output);
        var writer = new ExpositionWriter(pipe, format);
        await ScrapedMetrics.WriteAsync(writer, scraped!, pipe, TestContext.Current.CancellationToken);
        writer.End();
        await pipe.FlushAsync(TestContext.Current.CancellationToken);
        return Encoding.UTF8.GetString(output.ToArray());
    }

    public async ValueTask DisposeAsync()
    {
        await _scrapers.DisposeAsync();
        if (_isOurs)
            await _lab.DisposeAsync();
    }
}

/// <summary>A primary and a standby that the tests of a class share. Each test uses its own object names.</summary>
public sealed class SharedServers : IAsyncLifetime
{
    internal ProbeLab Lab { get; private set; } = null!;

    public async ValueTask InitializeAsync() => Lab = await ProbeLab.StartAsync(instances: 2);

    public async ValueTask DisposeAsync() => await Lab.DisposeAsync();
}
