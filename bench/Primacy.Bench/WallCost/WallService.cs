using System.Globalization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Primacy.Hosting;
using Primacy.Monitoring;
using Primacy.Storage;
using Primacy.Web;
using Primacy.Web.Api;

namespace Primacy.Bench.WallCost;

/// <summary>
/// The web server of the service with two simulated updates per second for each cluster, because monitoring two
/// thousand real clusters would exceed the measured costs.
/// </summary>
internal sealed class WallService : IAsyncDisposable
{
    static readonly TimeSpan PublishEvery = TimeSpan.FromMilliseconds(10);

    const int TurnsPerUpdate = 50;

    readonly WebApplication _app;
    readonly SqliteJournal _journal;
    readonly DirectoryInfo _directory;
    readonly CancellationTokenSource _stop = new();
    readonly Task _publishing;
    long _updates;

    WallService(
        WebApplication app,
        SqliteJournal journal,
        DirectoryInfo directory,
        WallSnapshots snapshots,
        string[] names
    )
    {
        (_app, _journal, _directory) = (app, journal, directory);
        _publishing = Task.Run(() => PublishAsync(snapshots, names));
    }

    /// <summary>Number of published updates.</summary>
    public long Updates => Interlocked.Read(ref _updates);

    public Uri Address => new(_app.Urls.Single());

    public static async Task<WallService> StartAsync(WallSnapshots snapshots, int clusters)
    {
        var directory = Directory.CreateTempSubdirectory("primacy-bench-wall-");
        var journal = SqliteJournal.Open(directory.FullName, TimeProvider.System);
        ClusterOptions[] watched =
        [
            .. Enumerable
                .Range(0, clusters)
                .Select(i => new ClusterOptions
                {
                    Name = string.Create(CultureInfo.InvariantCulture, $"service-{i:0000}"),
                    Instances = [],
                    Labels = [new ClusterLabel("env", i % 2 == 0 ? "prod" : "test")],
                }),
        ];
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        JournalServices.Add(builder.Services, journal);
        builder.Services.AddSingleton<WatchedClusters>(_ => () => watched);
        builder.Services.AddSingleton<Reload>(_ => _ => Task.FromResult<IReadOnlyList<string>>([]));
        builder.Services.AddSingleton(TimeProvider.System);
        builder.Services.AddSingleton<SnapshotFeed>();
        builder.Services.AddMetrics();
        WebServices.Add(builder.Services);
        builder.Services.AddSingleton<Primacy.Losses.FindSavingPolicy>(_ => new(false, false, false, false));
        var app = builder.Build();
        WebEndpoints.Guard(app);
        WebEndpoints.Map(app);
        await app.StartAsync();
        return new WallService(app, journal, directory, snapshots, [.. watched.Select(cluster => cluster.Name)]);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _publishing;
        await _app.DisposeAsync();
        _journal.Dispose();
        _directory.Delete(recursive: true);
        _stop.Dispose();
    }

    /// <summary>Publishes every cluster twice a second. Each second, another one has a split.</summary>
    async Task PublishAsync(WallSnapshots snapshots, string[] names)
    {
        var feed = _app.Services.GetRequiredService<SnapshotFeed>();
        using var timer = new PeriodicTimer(PublishEvery);
        try
        {
            for (var turn = 0; await timer.WaitForNextTickAsync(_stop.Token); turn++)
            {
                var broken = turn / (2 * TurnsPerUpdate) % names.Length;
                var now = TimeProvider.System.GetUtcNow();
                for (var i = turn % TurnsPerUpdate; i < names.Length; i += TurnsPerUpdate)
                {
                    feed.Publish(
                        (i == broken ? snapshots.Split : snapshots.Healthy) with
                        {
                            Cluster = names[i],
                            At = now,
                        }
                    );
                    Interlocked.Increment(ref _updates);
                }
            }
        }
        catch (OperationCanceledException) { }
    }
}
