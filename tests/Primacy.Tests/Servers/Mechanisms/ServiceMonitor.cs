using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Hosting;
using Primacy.Lab;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Notifications.Webhook;
using Primacy.Tests.Notifications;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>Monitors a cluster with the real service, including its journal, and records the notifications.</summary>
internal sealed class ServiceMonitor : IAsyncDisposable
{
    public const string ClusterName = "orders";

    /// <summary>
    /// The longest duration before a notification is 30 s, and long gaps between polls only count partially.
    /// </summary>
    static readonly TimeSpan Deadline = TimeSpan.FromSeconds(120);

    /// <summary>Number of polls during which a complete notification must not change.</summary>
    const int PollsAfterwards = 10;

    readonly string _mechanism;
    readonly int _major;
    readonly RecordingReceiver _receiver;
    readonly TemporaryDirectory _state = new();
    readonly ConcurrentQueue<ReceivedNotification> _notifications = new();
    readonly HashSet<string> _writers = [];
    InstanceId? _firstPrimary;
    WatchHost? _watcher;
    long _faultAt;
    int _previousNotifications;

    ServiceMonitor(string mechanism, int major, RecordingReceiver receiver)
    {
        (_mechanism, _major, _receiver) = (mechanism, major, receiver);
        _receiver.Answer = body =>
        {
            _notifications.Enqueue(ReceivedNotification.Parse(body));
            return Task.FromResult(200);
        };
    }

    public ClusterSnapshot? Newest => _watcher?.Feed.Newest.GetValueOrDefault(ClusterName);

    /// <summary>The notifications since the last fault, in order.</summary>
    IReadOnlyList<ReceivedNotification> Received => [.. _notifications.Skip(_previousNotifications)];

    LossRegistry Losses => _watcher!.Services.GetRequiredService<LossRegistry>();

    /// <summary>The notifications, without those about losses if the test has caused each notified loss.</summary>
    IEnumerable<ReceivedNotification> WithoutCausedLosses
    {
        get
        {
            var received = Received;
            var notified = Losses.Of(ClusterName).Where(one => one.FiredAt is not null).ToArray();
            var areCaused = notified.Length > 0 && notified.All(one => IsCaused(one.Loss!));
            return received.Where(one => !areCaused || one.Alert != VerdictCode.LostCommits.AlertName);
        }
    }

    /// <summary>Notes that the test commits on a member. Only such a member can lose transactions.</summary>
    public void AddWriter(string member) => _writers.Add(member);

    /// <summary>Without a commit of the test, only an uncounted loss of the replaced first primary is right.</summary>
    bool IsCaused(Loss loss) =>
        loss.Instance != loss.Kept
        && (_writers.Contains(loss.Instance.Name) || (loss.Instance == _firstPrimary && !loss.IsCounted));

    /// <summary>Starts the service and waits until the cluster is reported as healthy.</summary>
    public static async Task<ServiceMonitor> StartAsync(string mechanism, int major, ClusterOptions cluster)
    {
        var monitor = new ServiceMonitor(mechanism, major, await RecordingReceiver.Start());
        try
        {
            monitor._watcher = await monitor.WatchAsync(cluster);
            // A cluster is also healthy with a standby that has not responded yet, if the primary lists it.
            await monitor.WaitForAsync(
                () => monitor.Newest is { IsComplete: true } now && now.View.Members.All(m => m.State is not null),
                "every member has answered"
            );
            await monitor.WaitUntilHealthyAsync();
            monitor._firstPrimary = monitor.Newest!.View.Primaries is [var first] ? first.Id : null;
            return monitor;
        }
        catch (Exception)
        {
            await monitor.DisposeAsync();
            throw;
        }
    }

    /// <summary>
    /// Causes a fault, from which the time to the notification is measured. There must be no notification before the
    /// first fault.
    /// </summary>
    public async Task BreakAsync(Func<Task> cause)
    {
        if (_faultAt == 0)
            Assert.Empty(WithoutCausedLosses);
        _previousNotifications = _notifications.Count;
        _faultAt = TimeProvider.System.GetTimestamp();
        await cause();
    }

    /// <summary>Waits for the expected notification, and checks that no other one contradicts it.</summary>
    public async Task ExpectNotificationAsync(ExpectedNotification expected)
    {
        await WaitForAsync(
            () => Received.Any(expected.Matches),
            $"notification of {expected.Slug}, {expected.Recommendation}"
        );
        var since = Newest!.Cycle;
        await WaitForAsync(() => Newest!.Cycle > since + PollsAfterwards, "further polls");
        await WaitForAsync(
            () => !expected.Evidence.Except(Evidence(Newest!)).Any(),
            string.Join('\n', expected.Evidence)
        );
        Assert.DoesNotContain(WithoutCausedLosses, expected.IsContradictedBy);
        // A notification may contain less while the WAL is being compared again; the last one must be complete.
        await WaitForAsync(
            () =>
                expected.Matches(Received.Last(notification => notification.Alert == expected.Alert))
                && KindOf(expected) == expected.Kind,
            "the last notification is complete"
        );
        var first = Received.First(notification => notification.Alert == expected.Alert);
        NotificationTimes.Record(_mechanism, _major, expected, TimeProvider.System.GetElapsedTime(_faultAt, first.At));
    }

    /// <summary>Checks that the cluster is healthy again and that there was no notification.</summary>
    public async Task ExpectNoNotificationAsync()
    {
        await WaitUntilHealthyAsync();
        // A loss that is still open would be notified after this test has ended.
        await WaitForAsync(() => Losses.Of(ClusterName).All(one => one.ResolvedAt is not null), "no loss is open");
        Assert.DoesNotContain(Losses.Of(ClusterName), one => one.FiredAt is not null);
        Assert.Empty(Received);
        NotificationTimes.RecordQuiet(_mechanism, _major);
    }

    /// <summary>Waits for polls after this call that find a healthy cluster without pending incidents.</summary>
    public async Task WaitUntilHealthyAsync()
    {
        var since = Newest?.Cycle ?? 0;
        await WaitForAsync(
            () =>
                Newest is { IsComplete: true, Incidents: [], Assessment.Headline.Code: VerdictCode.Healthy } now
                && now.Cycle > since + 1,
            "the cluster is healthy"
        );
    }

    /// <summary>Waits until a member was observed at a position or beyond.</summary>
    public Task WaitForPositionAsync(string member, Lsn position) =>
        WaitForAsync(
            () => Newest!.View[new InstanceId(member)]?.State?.Lsn >= position,
            $"{member} has reached {position}"
        );

    /// <summary>Waits until a member was observed as a primary.</summary>
    public Task WaitForPrimaryAsync(string member) =>
        WaitForAsync(
            () => Newest!.View[new InstanceId(member)]?.State is { Role: ServerRole.Primary },
            $"{member} is a primary"
        );

    /// <summary>
    /// Waits until a standby streams the new timeline of its promoted source. It has no vote while it switches, and a
    /// vote that changes no recommendation is not notified.
    /// </summary>
    public Task WaitForFollowerAsync(string standby, string promoted) =>
        WaitForAsync(
            () =>
                Newest!.View is var view
                && view[new InstanceId(promoted)] is { State: { Role: ServerRole.Primary } state } primary
                && view.FollowersOf(primary)
                    .Any(one => one.Id.Name == standby && one.State?.Timeline == state.Timeline),
            $"{standby} follows {promoted} on its new timeline"
        );

    /// <summary>Waits until a member was observed with another postmaster than its first one.</summary>
    public Task WaitForRestartAsync(string member) =>
        WaitForAsync(() => LastKnown(member).PreviousPostmasterSeenAt is not null, $"{member} was restarted");

    public LastKnownState LastKnown(string member) => Newest!.View[new InstanceId(member)]!.LastKnown!;

    /// <summary>
    /// Waits until a member has been unreachable for longer than lost probes could explain, so that its return is
    /// proven.
    /// </summary>
    public Task WaitUntilUnreachableAsync(string member) =>
        WaitForAsync(
            () =>
                Newest is { } now
                && now.View[new InstanceId(member)] is { State: null, LastKnown.SeenAt: var seen }
                && now.At - seen > TimeSpan.FromSeconds(4),
            $"{member} is unreachable"
        );

    /// <summary>Waits for a matching report of an HA manager.</summary>
    public Task WaitForReportAsync(Func<ManagerReport, bool> condition, string what) =>
        WaitForAsync(() => Newest!.View.Evidence.ManagerReports.Any(condition), what);

    public async Task WaitForAsync(Func<bool> condition, string what) =>
        Assert.True(
            await Polling.UntilAsync(condition, Deadline, TimeProvider.System, MonitoredCluster.Cancellation),
            $"Timed out after {Deadline.TotalSeconds} s: {what}. {DescribeState()}"
        );

    public async ValueTask DisposeAsync()
    {
        if (_watcher is not null)
        {
            await _watcher.StopAsync();
            await _watcher.DisposeAsync();
        }
        await _receiver.DisposeAsync();
        _state.Dispose();
    }

    /// <summary>Returns the cause of the current incident.</summary>
    SubKind? KindOf(ExpectedNotification expected) =>
        Newest!.Incidents.FirstOrDefault(incident => incident.Code.Slug == expected.Slug)?.Verdict.SubKind;

    string DescribeState()
    {
        var seen = Newest is { } now
            ? $"{now.Assessment.Headline.Summary}\n{string.Join('\n', Evidence(now))}"
            : "nothing";
        return $"Notifications:\n{string.Join('\n', Received)}\nCurrent state: {seen}";
    }

    static IEnumerable<string> Evidence(ClusterSnapshot now) =>
        now.Assessment.Headline.Evidence.Select(evidence => evidence.Text);

    Task<WatchHost> WatchAsync(ClusterOptions cluster) =>
        TestService.StartAsync(
            new WatchOptions
            {
                Clusters = [cluster],
                Webhooks = [new WebhookOptions(_receiver.Url)],
                Listen = null,
                StateDirectory = _state.Path,
            }
        );
}
