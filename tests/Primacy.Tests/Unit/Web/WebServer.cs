using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Hosting;
using Primacy.Incidents;
using Primacy.Metrics;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Notifications.Muting;
using Primacy.Repair;
using Primacy.Repair.Automation;
using Primacy.Saving.Exporting;
using Primacy.Storage;
using Primacy.Timelines;
using Primacy.Web;
using Primacy.Web.Access;
using Primacy.Web.Api;
using Primacy.Web.Live;

namespace Primacy.Tests.Web;

/// <summary>Serves the real endpoints with snapshots that a test publishes.</summary>
sealed class WebServer : IAsyncDisposable
{
    public const string Token = "0123456789-anna-writes";

    public const string ReaderToken = "0123456789-bert-reads";

    readonly WebApplication _app;
    readonly PeriodicTimer _planTimer = new(TimeSpan.FromMilliseconds(20));
    Task _plans = Task.CompletedTask;
    readonly TemporaryDirectory _directory;
    readonly SqliteJournal _journal;

    WebServer(WebApplication app, TemporaryDirectory directory, SqliteJournal journal)
    {
        (_app, _directory, _journal) = (app, directory, journal);
        Client = new HttpClient { BaseAddress = new Uri(_app.Urls.Single()) };
    }

    public SnapshotFeed Feed => _app.Services.GetRequiredService<SnapshotFeed>();

    public DateTimeOffset Now => _app.Services.GetRequiredService<TimeProvider>().GetUtcNow();

    public HttpClient Client { get; }

    public string Url => $"{_app.Urls.Single()}/";

    public List<ClusterOptions> Watched { get; } = [];

    /// <summary>Replaces the data in the journal.</summary>
    public IReadOnlyList<Incident> History { get; set; } = [];

    /// <summary>Replaces the data in the journal.</summary>
    public ClusterHistory? Looks { get; set; }

    public IReadOnlyList<ClusterRoles> Roles { get; set; } = [];

    public IReadOnlyList<DeliveryRecord> Deliveries { get; set; } = [];

    public IReadOnlyList<string> ReloadErrors { get; set; } = [];

    public int Reloads { get; private set; }

    /// <summary>Tokens of anna, who may act, and bert, who may only read.</summary>
    public static AccessOptions Tokens { get; } =
        new()
        {
            Tokens =
            [
                new("anna", AccessToken.DigestOf(Token), Permission.Approve),
                new("bert", AccessToken.DigestOf(ReaderToken), Permission.Read),
            ],
        };

    public AccessOptions Access
    {
        set => _app.Services.GetRequiredService<Authenticator>().Use(value);
    }

    /// <summary>Receivers that can be tested.</summary>
    public IReadOnlyList<Receiver> Receivers
    {
        set => _app.Services.GetRequiredService<ReceiverTester>().Use(value, Client.BaseAddress);
    }

    public SqliteJournal Journal => _journal;

    public RepairCoordinator Repairs => _app.Services.GetRequiredService<RepairCoordinator>();

    public MuteService Acts => _app.Services.GetRequiredService<MuteService>();

    public static Task<WebServer> Start(TimeProvider? time = null, params IReadOnlyList<string> watched) =>
        StartWith(_ => { }, time, watched);

    /// <summary>Starts a server with additional services.</summary>
    public static Task<WebServer> StartWith(
        Action<IServiceCollection> more,
        TimeProvider? time = null,
        params IReadOnlyList<string> watched
    ) => StartIn(new TemporaryDirectory(), more, time, watched);

    /// <summary>Starts a server with a copy of a journal.</summary>
    public static Task<WebServer> StartFrom(string journal, TimeProvider time)
    {
        var directory = new TemporaryDirectory();
        File.Copy(journal, directory["primacy.db"]);
        return StartIn(directory, _ => { }, time, []);
    }

    static async Task<WebServer> StartIn(
        TemporaryDirectory directory,
        Action<IServiceCollection> more,
        TimeProvider? time,
        IReadOnlyList<string> watched
    )
    {
        var builder = WebApplication.CreateSlimBuilder();
        more(builder.Services);
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        WebServer? server = null;
        var journal = SqliteJournal.Open(directory.Path, time ?? TimeProvider.System);
        builder.Services.AddSingleton<IMuteStore>(journal.Mutes);
        builder.Services.AddSingleton<IIncidentHistory>(journal.History);
        builder.Services.AddSingleton(journal);
        builder.Services.AddSingleton<IRepairStore>(journal.Repairs);
        builder.Services.AddSingleton<IDivergenceStore>(journal.Divergences);
        builder.Services.AddSingleton<DivergenceHistory>();
        builder.Services.AddSingleton<IncidentLookup>(key =>
            server!.History.FirstOrDefault(one => one.Key == key) ?? journal.Incident(key)
        );
        builder.Services.AddMetrics();
        builder.Services.AddSingleton(time ?? TimeProvider.System);
        builder.Services.AddSingleton<SnapshotFeed>();
        builder.Services.AddSingleton<WatchedClusters>(() => server!.Watched);
        builder.Services.AddSingleton<RoleHistory>(
            (_, from) => new RecordedRoles([.. server!.Roles.Where(look => look.At >= from)], IsTruncated: false)
        );
        builder.Services.AddSingleton<DeliveryHistory>(
            (key, limit, _) => [.. server!.Deliveries.Where(one => key is null || one.Incident == key).Take(limit)]
        );
        builder.Services.AddSingleton<IncidentHistory>(
            (filter, limit, after) => server!.HistoryOf(filter, limit, after)
        );
        builder.Services.AddSingleton<ClusterHistory>((cluster, at) => (server!.Looks ?? journal.ViewAt)(cluster, at));
        builder.Services.AddSingleton<Reload>(_ => server!.Reload());
        builder.Services.AddSingleton(
            new LossRegistry(journal, _ => { }, time ?? TimeProvider.System, NullLogger<LossRegistry>.Instance)
        );
        WebServices.Add(builder.Services);
        builder.Services.AddSingleton<DeliveryCheck>((_, _) => true);
        builder.Services.AddSingleton<Primacy.Losses.FindSavingPolicy>(_ => new(false, false, false, false));
        var app = builder.Build();
        WebEndpoints.Guard(app);
        WebEndpoints.Map(app);
        MetricsEndpoint.Map(app);
        await app.StartAsync();
        server = new WebServer(app, directory, journal);
        server.Watched.AddRange(watched.Select(name => new ClusterOptions { Name = name, Instances = [] }));
        server._plans = server.RunPlansAsync();
        return server;
    }

    /// <summary>Carries out approved plans. The service's own loop would wait for a fake clock.</summary>
    async Task RunPlansAsync()
    {
        var (log, workers) = (
            _app.Services.GetRequiredService<RepairLog>(),
            _app.Services.GetRequiredService<RepairWorkers>()
        );
        while (await _planTimer.WaitForNextTickAsync())
        {
            if (log.Running.Any())
                workers.Step(CancellationToken.None);
        }
    }

    /// <summary>Stops like a process that exits: open connections break.</summary>
    public Task Stop() => _app.StopAsync();

    public async ValueTask DisposeAsync()
    {
        _planTimer.Dispose();
        await _plans;
        Client.Dispose();
        await _app.DisposeAsync();
        _journal.Dispose();
        _directory.Dispose();
    }

    IReadOnlyList<Incident> HistoryOf(IncidentFilter filter, int limit, string? after) =>
        History.Count == 0
            ? _journal.Incidents(filter, limit, after)
            :
            [
                .. History
                    .Where(i => filter.State is IncidentState.All || i.Phase is not IncidentPhase.Resolved)
                    .SkipWhile(i => after is not null && i.Key != after)
                    .Skip(after is null ? 0 : 1)
                    .Take(limit),
            ];

    Task<IReadOnlyList<string>> Reload()
    {
        Reloads++;
        return Task.FromResult(ReloadErrors);
    }
}
