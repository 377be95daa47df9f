using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Text;
using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Hosting.Systemd;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Primacy.Hosting;
using Primacy.Monitoring;
using Primacy.Web;
using Xunit;

namespace Primacy.Tests.Hosting;

[Trait("Category", "Slow")]
public sealed class SystemdStatusTests
{
    [Fact]
    public async Task Service_RunBySystemd_ReportsThatItIsReadyAliveAndStopping()
    {
        using var directory = new TemporaryDirectory();
        using var systemd = new Socket(AddressFamily.Unix, SocketType.Dgram, ProtocolType.Unspecified);
        systemd.Bind(new UnixDomainSocketEndPoint(directory["notify"]));
        using var watcher = TestService.StartProgramIn(
            [("NOTIFY_SOCKET", directory["notify"]), ("WATCHDOG_USEC", "200000")],
            "host=127.0.0.1 port=1 user=primacy",
            "--state",
            directory["state"],
            "--listen",
            "127.0.0.1:0"
        );

        Assert.Equal("READY=1", await ReceiveAsync(systemd));
        Assert.Equal("WATCHDOG=1", await ReceiveAsync(systemd));
        Assert.Equal("WATCHDOG=1", await ReceiveAsync(systemd));
        watcher.Signal(PosixSignal.SIGTERM);
        while (await ReceiveAsync(systemd) is var state && state != "STOPPING=1")
            Assert.Equal("WATCHDOG=1", state);
        Assert.Equal(0, await watcher.ExitAsync());
    }

    /// <summary>The watchdog then restarts the process.</summary>
    [Fact]
    public async Task Cluster_NoLongerChecked_IsNotReportedAsAlive()
    {
        var time = new FakeTimeProvider();
        var log = new LogLines();
        var systemd = new RecordingNotifier();
        var lifetime = new ApplicationLifetime(NullLogger<ApplicationLifetime>.Instance);
        var cluster = new ClusterOptions { Name = "orders", Instances = [] };
        using var status = new SystemdStatus(
            systemd,
            new WatcherLiveness(new SnapshotFeed(), () => [cluster], time),
            lifetime,
            time,
            new Logger<SystemdStatus>(log)
        )
        {
            WatchdogInterval = TimeSpan.FromSeconds(30),
            StartTimeMax = TimeSpan.Zero,
        };
        await status.StartAsync(TestContext.Current.CancellationToken);
        lifetime.NotifyStarted();
        await Eventually.Holds(() => systemd.States.Count == 2, "the service is reported as alive");

        time.Advance(TimeSpan.FromMinutes(1));

        await Eventually.Holds(
            () => log.All.Any(line => line.Contains("orders has not been checked for 60 s", StringComparison.Ordinal)),
            "the log contains the cluster"
        );
        Assert.Equal(["READY=1", "WATCHDOG=1"], systemd.States);
        await status.StopAsync(TestContext.Current.CancellationToken);
    }

    [Fact]
    public async Task Service_MembersAreNotProbedYet_IsReadyOnlyAfterTheTimeForThat()
    {
        var (time, systemd) = (new FakeTimeProvider(), new RecordingNotifier());
        var lifetime = new ApplicationLifetime(NullLogger<ApplicationLifetime>.Instance);
        var liveness = new WatcherLiveness(new SnapshotFeed(), () => [new() { Name = "orders", Instances = [] }], time);
        using var status = new SystemdStatus(systemd, liveness, lifetime, time, NullLogger<SystemdStatus>.Instance);
        await status.StartAsync(TestContext.Current.CancellationToken);
        lifetime.NotifyStarted();

        await Eventually.Holds(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(1));
                return systemd.States is ["READY=1"];
            },
            "the service is ready"
        );

        Assert.True(time.GetUtcNow() - time.Start >= status.StartTimeMax, "it has waited for the probes");
        await status.StopAsync(TestContext.Current.CancellationToken);
    }

    static async Task<string> ReceiveAsync(Socket socket)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        deadline.CancelAfter(TimeSpan.FromSeconds(60));
        var buffer = new byte[1024];
        var length = await socket.ReceiveAsync(buffer, SocketFlags.None, deadline.Token);
        return Encoding.UTF8.GetString(buffer, 0, length);
    }

    sealed class RecordingNotifier : ISystemdNotifier
    {
        readonly List<string> _states = [];

        public bool IsEnabled => true;

        public IReadOnlyList<string> States
        {
            get
            {
                lock (_states)
                    return [.. _states];
            }
        }

        public void Notify(ServiceState state)
        {
            lock (_states)
                _states.Add(state.ToString());
        }
    }
}
