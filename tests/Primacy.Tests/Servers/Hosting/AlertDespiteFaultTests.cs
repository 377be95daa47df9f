using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting.Systemd;
using Microsoft.Extensions.Logging;
using Primacy.Analysis;
using Primacy.Hosting;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications.Pipeline;
using Primacy.Repair.Automation;
using Primacy.Saving;
using Primacy.Saving.Copies;
using Primacy.Storage;
using Primacy.Tests.Notifications;
using Primacy.Timelines;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>The alert of a real split arrives, whatever is broken in the service or on its machine.</summary>
public sealed class AlertDespiteFaultTests(AlertDespiteFaultTests.Split split)
    : IClassFixture<AlertDespiteFaultTests.Split>,
        IAsyncLifetime
{
    readonly TemporaryDirectory _directory = new();
    RecordingReceiver _receiver = null!;

    string ConfigurationFile => _directory["primacy.yaml"];

    string State => _directory["state"];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _receiver = await RecordingReceiver.Start();
        Configure(split.Servers.Lab.Instances.Take(2).Select(one => one.Port));
    }

    public async ValueTask DisposeAsync()
    {
        await _receiver.DisposeAsync();
        _directory.Dispose();
    }

    [Theory]
    [InlineData(typeof(ClusterSupervisor))]
    [InlineData(typeof(ClusterWatcher))]
    [InlineData(typeof(ClusterObserver))]
    [InlineData(typeof(JournalWriter))]
    [InlineData(typeof(ReceiverWorker))]
    [InlineData(typeof(SendStage))]
    [InlineData(typeof(DiscoveryService))]
    [InlineData(typeof(SavingWorker))]
    [InlineData(typeof(StoreUpkeep))]
    [InlineData(typeof(RepairWorkers))]
    [InlineData(typeof(SystemdStatus))]
    public async Task Component_Throws_IsRestartedAndAlertArrives(Type component)
    {
        ServiceLog.Current.ExpectsDefects = true;
        var faults = new InjectedFaults(component);
        // Discovery only does something if it is configured; it logs that the file is missing.
        if (component == typeof(DiscoveryService))
            await File.AppendAllTextAsync(ConfigurationFile, "\nkubernetes: { kubeconfig: missing }", Cancellation);

        await using var host = await TestService.StartAsync(ConfigurationFile, faults.AddTo);

        await Eventually.Holds(() => faults.IsCalledAfterwards, "the component has failed twice and runs again");
        await AlertArrivesAsync();
        Assert.False(host.Stopped.IsCompleted);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(4 * 24)]
    public async Task Clock_JumpsAfterFirstAttempt_AlertArrives(int hours)
    {
        var clock = new AdjustableClock(TimeSpan.Zero);
        _receiver.Answer = _ => Task.FromResult(503);
        await using var host = await TestService.StartAsync(
            ConfigurationFile,
            services => services.AddSingleton<TimeProvider>(clock)
        );
        await AlertArrivesAsync();

        clock.SetAhead(TimeSpan.FromHours(hours));

        var attempts = _receiver.Received.Count;
        await Eventually.Holds(() => _receiver.Received.Count > attempts + 2, "the alert is sent again and again");
    }

    [Theory]
    [InlineData("cut short")]
    [InlineData("newer version")]
    [InlineData("not a directory")]
    [InlineData("hanging")]
    public async Task Journal_UnusableAtStart_AlertArrives(string fault)
    {
        using (var journal = SqliteJournal.Open(State, TimeProvider.System))
        {
            if (fault == "newer version")
                journal.File.Write(connection => connection.Execute("PRAGMA user_version = 99"));
        }
        var script = fault switch
        {
            "cut short" => "truncate -s 10000 $0/primacy.db",
            "not a directory" => "rm -r $0; touch $0",
            // Opening a pipe without a reader never returns.
            "hanging" => "rm $0/primacy.pid; mkfifo $0/primacy.pid",
            _ => "true",
        };
        await Process.Start("sh", ["-c", script, State]).WaitForExitAsync(Cancellation);

        await using var host = await TestService.StartAsync(ConfigurationFile);

        await AlertArrivesAsync();
        await Eventually.Holds(
            () =>
                host.Feed.Newest.GetValueOrDefault("orders") is { } one
                && one.JournalError is null == (fault == "cut short"),
            "the state of the journal is shown"
        );
    }

    [Fact]
    public async Task Journal_ReadableButFull_ListsTheFiringIncident()
    {
        using (var journal = SqliteJournal.Open(State, TimeProvider.System))
        {
            journal.File.Write(connection =>
                connection.Execute(
                    "CREATE TRIGGER no_space BEFORE INSERT ON incident BEGIN SELECT RAISE(FAIL, 'full'); END"
                )
            );
        }
        await using var host = await TestService.StartAsync(ConfigurationFile);
        await AlertArrivesAsync();
        await Eventually.Holds(() => host.Feed.Newest.GetValueOrDefault("orders")?.FindSplit() is not null, "it fires");

        var history = host.Services.GetRequiredService<Primacy.Web.Api.IncidentHistory>();

        Assert.Empty(host.Services.GetRequiredService<SqliteJournal>().Incidents(includeResolved: true, 10));
        var split = Assert.Single(history(new(IncidentState.Firing, "orders"), 10), one => one.IsFiringSplit);
        Assert.DoesNotContain(history(new(IncidentState.All), 10, split.Key), one => one.Key == split.Key);
        Assert.Empty(history(new(IncidentState.Open, "other"), 10));
        Assert.NotNull(host.Services.GetRequiredService<Primacy.Notifications.Muting.IncidentLookup>()(split.Key));
    }

    [Fact]
    public async Task Journal_HangsWhileRunning_AlertArrivesAndIsWrittenOnce()
    {
        using var disk = new ManualResetEventSlim();
        SqliteJournal journal = null!;
        var blocked = Task.CompletedTask;
        // The first write of the watcher finds the journal's thread blocked.
        void Block(IServiceCollection services) =>
            services.AddSingleton<HealthyInterval>(provider =>
            {
                journal = provider.GetRequiredService<SqliteJournal>();
                var entered = new TaskCompletionSource();
                blocked = Task.Run(() => journal.File.WriteDecision(_ => Hang(entered)), Cancellation);
                entered.Task.Wait(Cancellation);
                return cluster => cluster.Interval;
            });
        void Hang(TaskCompletionSource entered)
        {
            entered.SetResult();
            disk.Wait(Cancellation);
        }
        await using var host = await TestService.StartAsync(ConfigurationFile, Block);

        await AlertArrivesAsync();
        await Eventually.Holds(() => JournalError(host)?.Contains("does not respond") is true, "the fault is shown");
        Assert.Throws<JournalException>(() => journal.Repairs.GetInstructions());

        disk.Set();
        await blocked;
        await Eventually.Holds(() => JournalError(host) is null, "the journal is written again");
        var stored = Assert.Single(journal.Incidents(includeResolved: true, 10), IsSplit);
        // A write that was reported as failed may have succeeded; it is then repeated.
        var events = journal.File.Read(connection => EventRows.ForIncident(connection, stored.Key, 1));
        journal.Append("other", LastKnownCluster.Empty, [], [events[0]]);
        Assert.Single(
            journal.File.Read(connection => EventRows.ForIncident(connection, stored.Key, 100)),
            one => one.Kind == events[0].Kind && one.At == events[0].At
        );

        static bool IsSplit(Incident one) => one.Code is VerdictCode.MultiplePrimaries;
        static string? JournalError(WatchHost host) => host.Feed.Newest.GetValueOrDefault("orders")?.JournalError;
    }

    /// <summary>The incident is only in the write-ahead log after a crash, and in the file after a shutdown.</summary>
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Directory_ReadOnly_AlertArrivesAndHistoryIsRead(bool hasCrashed)
    {
        var earlier = Storage.TestIncidents.Firing("earlier");
        using (var journal = SqliteJournal.Open(_directory["live"], TimeProvider.System))
        {
            journal.Append("earlier", LastKnownCluster.Empty, [earlier], []);
            if (!hasCrashed)
                journal.Dispose();
            await Process.Start("cp", ["-a", _directory["live"], State]).WaitForExitAsync(Cancellation);
        }

        using var watcher = TestService.StartProgramMounted(
            $"mount --bind {State} {State}; mount -o remount,bind,ro {State}",
            "--config",
            ConfigurationFile
        );

        await Eventually.Holds(() => watcher.Address is not null || watcher.HasExited, "the service has started");
        StartupFaultTests.SkipWithoutMounts(watcher);
        await AlertArrivesAsync();
        await watcher.LogsAsync("Read-only file system");
        Assert.Contains("earlier", await watcher.AnswerAsync("/api/v1/incidents"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task OpenFiles_MoreClientsThanTheLimit_AlertArrives()
    {
        const int Limit = 512;
        var both = await File.ReadAllTextAsync(ConfigurationFile, Cancellation);
        Configure([split.Servers.Lab.Instances[0].Port]);
        using var watcher = TestService.StartProgramBy(["prlimit", $"--nofile={Limit}"], "--config", ConfigurationFile);
        await watcher.ReadyAsync();
        var clients = new List<TcpClient>();
        try
        {
            for (var i = 0; i < Limit; i++)
            {
                clients.Add(new TcpClient());
                await clients[i].ConnectAsync(IPAddress.Loopback, watcher.Address!.Port, Cancellation);
            }

            await File.WriteAllTextAsync(ConfigurationFile, both, Cancellation);
            watcher.Signal(System.Runtime.InteropServices.PosixSignal.SIGHUP);

            await AlertArrivesAsync();
            Assert.DoesNotContain("open files", watcher.Errors, StringComparison.Ordinal);
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }
    }

    void Configure(IEnumerable<int> ports) =>
        File.WriteAllText(
            ConfigurationFile,
            $$"""
            listen: 127.0.0.1:0
            state: state
            splits: { maxMiB: 0 }
            notify: [{ webhook: {{_receiver.Url}} }]
            clusters:
              - name: orders
                instances: [{{string.Join(", ", ports.Select(port => $"'127.0.0.1:{port}'"))}}]
                user: primacy
                password: '{{split.Servers.Lab.Password}}'
            """
        );

    Task AlertArrivesAsync() =>
        Eventually.Holds(
            () => _receiver.Received.Any(one => one.StartsWith("orders/multiple-primaries/", StringComparison.Ordinal)),
            "the alert arrives"
        );

    /// <summary>Two primaries, shared by all cases.</summary>
    public sealed class Split : IAsyncLifetime
    {
        internal Monitoring.ProbeLab Servers { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Servers = await Monitoring.ProbeLab.StartAsync(instances: 2);
            await Servers.Lab.PromoteAsync(2, CancellationToken.None);
        }

        public async ValueTask DisposeAsync() => await Servers.DisposeAsync();
    }

    /// <summary>Throws from the clock, the log and systemd, at the first two calls that one component makes.</summary>
    sealed class InjectedFaults(Type component) : TimeProvider, ISystemdNotifier, ILoggerProvider, ILogger
    {
        const int Count = 2;

        int _calls;

        public bool IsCalledAfterwards => Volatile.Read(ref _calls) > Count;

        bool ISystemdNotifier.IsEnabled => true;

        public void AddTo(IServiceCollection services) =>
            services
                .AddSingleton<TimeProvider>(this)
                .AddSingleton<ISystemdNotifier>(this)
                .AddSingleton<ILoggerProvider>(this);

        public override DateTimeOffset GetUtcNow() => Call(System.GetUtcNow());

        /// <summary>The finalizer of a PeriodicTimer fails if its constructor has thrown.</summary>
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            (period == Timeout.InfiniteTimeSpan ? Call(System) : System).CreateTimer(callback, state, dueTime, period);

        public override long GetTimestamp() => Call(System.GetTimestamp());

        public void Notify(ServiceState state) => Call(state);

        public ILogger CreateLogger(string categoryName) => this;

        public bool IsEnabled(LogLevel logLevel) => true;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => Call(state);

        public void Dispose() { }

        T Call<T>(T result) =>
            !IsCalledAfterwards && FindCaller() == component && Interlocked.Increment(ref _calls) <= Count
                ? throw new InvalidOperationException("Injected fault.")
                : result;

        /// <summary>Returns the nearest type of the program on the stack, or the one that contains it.</summary>
        static Type? FindCaller()
        {
            var type = new StackTrace()
                .GetFrames()
                .Select(frame => frame.GetMethod()?.DeclaringType)
                .FirstOrDefault(one => one?.Assembly == typeof(WatchHost).Assembly);
            // A reading of the divergence is a task of its own, not the loop.
            while (
                type?.Name.StartsWith("<ReadAsync>", StringComparison.Ordinal) is false
                && type.DeclaringType is { } outer
            )
                type = outer;
            return type;
        }
    }
}
