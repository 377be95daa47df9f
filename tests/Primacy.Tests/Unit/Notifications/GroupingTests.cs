using System.Globalization;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications;
using Primacy.Notifications.Pipeline;
using Primacy.Notifications.Webhook;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Grouping of incidents into one message.</summary>
public sealed class GroupingTests : IAsyncLifetime
{
    readonly FakeTimeProvider _time = new(TestIncidents.Start.AddHours(1));
    OutboxHarness _harness;
    RecordingReceiver? _receiver;

    public GroupingTests() => _harness = new OutboxHarness(_time);

    RecordingReceiver Hook => _receiver!;

    public async ValueTask InitializeAsync() => _receiver = await RecordingReceiver.Start();

    public async ValueTask DisposeAsync()
    {
        await _harness.DisposeAsync();
        await Hook.DisposeAsync();
    }

    [Fact]
    public async Task Critical_incident_is_sent_at_once_and_warnings_are_grouped()
    {
        Run(new GroupingOptions());
        Append(Warning("c1"));
        Append(Warning("c2"));
        Append(TestIncidents.Firing("c3"));

        await Eventually.Holds(() => Hook.Bodies.Count == 1, "the critical one does not wait");
        await DeliveredAsync(3);
        Assert.Equal(
            [
                ["c3", "c1", "c2"],
            ],
            Hook.Bodies.Select(Clusters)
        );
    }

    [Fact]
    public async Task Warning_is_sent_after_the_group_wait()
    {
        Run(new GroupingOptions());
        Append(Warning("c1"));
        _time.Advance(TimeSpan.FromSeconds(4.9));
        Append(Warning("c2"));
        Assert.Empty(Hook.Bodies);

        _time.Advance(TimeSpan.FromSeconds(0.2));
        await DeliveredAsync(2);
        Assert.Equal(
            [
                ["c1", "c2"],
            ],
            Hook.Bodies.Select(Clusters)
        );
    }

    [Fact]
    public async Task Incidents_are_grouped_by_the_configured_labels()
    {
        Run(
            new GroupingOptions { By = ["rack", "severity"], Wait = TimeSpan.FromSeconds(1) },
            ("a1", "a"),
            ("a2", "a"),
            ("b1", "b"),
            ("b2", "b")
        );
        foreach (var cluster in (string[])["a1", "b1", "a2", "b2"])
            Append(TestIncidents.Firing(cluster));
        Append(Warning("b2"));
        _time.Advance(TimeSpan.FromSeconds(1));

        await DeliveredAsync(5);
        Assert.Equal(
            ["a critical: a1 a2", "b critical: b1 b2", "b2"],
            Hook.Bodies.Select(Summary).Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task Rejected_group_is_sent_again_one_by_one()
    {
        Hook.Answer = body => Task.FromResult(body.Contains("c2", StringComparison.Ordinal) ? 400 : 200);
        Run(new GroupingOptions { Wait = TimeSpan.FromSeconds(1) });
        foreach (var cluster in (string[])["c1", "c2", "c3"])
            Append(TestIncidents.Firing(cluster));
        _time.Advance(TimeSpan.FromSeconds(1));

        await DeliveredAsync(2);
        var refused = Assert.Single(_harness.Records, record => record.IsDelivered is null);
        Assert.Equal("c2", refused.Cluster);
        Assert.Contains("refused it with HTTP 400", refused.LastError, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Pending_retry_joins_the_group_of_a_new_incident()
    {
        Hook.Answer = _ => Task.FromResult(503);
        Run(new GroupingOptions { Wait = TimeSpan.Zero });
        Append(TestIncidents.Firing("c1"));
        await Eventually.Holds(() => _harness.Records is [{ Attempts: 1 }], "the first attempt fails");
        Hook.Answer = _ => Task.FromResult(200);
        Append(TestIncidents.Firing("c2", 1));

        await DeliveredAsync(2);
        Assert.Equal(["c1", "c2"], Clusters(Hook.Bodies[^1]));
    }

    [Fact]
    public async Task Firing_incidents_of_a_group_are_repeated_together()
    {
        Run(new GroupingOptions { Wait = TimeSpan.FromSeconds(1) });
        for (var number = 0; number < 9; number++)
            Append(TestIncidents.Firing($"c{number}"));
        _time.Advance(TimeSpan.FromSeconds(1));
        await DeliveredAsync(9);
        _time.Advance(TimeSpan.FromHours(1));
        await Eventually.Holds(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(1));
                return Hook.Bodies.Count > 1;
            },
            "they are repeated"
        );

        Assert.Equal([9, 9], Hook.Bodies.Select(body => Clusters(body).Length));
    }

    [Fact]
    public async Task Incident_sent_by_another_replica_is_left_out_of_the_group()
    {
        await _harness.DisposeAsync();
        _harness = new OutboxHarness(_time, new CompetingReplica("c2"));
        Run(new GroupingOptions { Wait = TimeSpan.FromSeconds(1) });
        foreach (var cluster in (string[])["c1", "c2", "c3"])
            Append(TestIncidents.Firing(cluster));
        _time.Advance(TimeSpan.FromSeconds(1));

        await DeliveredAsync(3);
        Assert.Equal(
            [
                ["c1", "c3"],
            ],
            Hook.Bodies.Select(Clusters)
        );
        Assert.Equal("sent by replica-2", Assert.Single(_harness.Records, record => record.Cluster == "c2").LastError);
    }

    [Fact]
    public async Task Delivery_added_while_the_queue_is_read_joins_the_group()
    {
        Run(new GroupingOptions { Wait = TimeSpan.FromSeconds(5) });
        _harness.Store.AfterRead = () =>
        {
            Append(TestIncidents.Firing("c2"));
            _time.Advance(TimeSpan.FromSeconds(5));
        };
        Append(TestIncidents.Firing("c1"));

        await DeliveredAsync(2);
        Assert.Equal(["c1", "c2"], Clusters(Assert.Single(Hook.Bodies)));
    }

    [Fact]
    public async Task Incidents_beyond_the_group_limit_go_into_the_next_message()
    {
        Run(new GroupingOptions { Wait = TimeSpan.FromSeconds(1) });
        for (var number = 0; number < 260; number++)
            Append(TestIncidents.Firing(string.Create(CultureInfo.InvariantCulture, $"c{number}"), number));
        _time.Advance(TimeSpan.FromSeconds(1));

        await DeliveredAsync(260);
        Assert.Equal([250, 10], Hook.Bodies.Select(body => Clusters(body).Length));
    }

    void Run(GroupingOptions grouping, params (string Cluster, string Rack)[] racks)
    {
        var clusters = Enumerable
            .Range(0, 10)
            .ToDictionary(number => $"c{number}", _ => default(EquatableArray<ClusterLabel>));
        foreach (var (cluster, rack) in racks)
            clusters[cluster] = [new ClusterLabel("rack", rack)];
        var receiver = new Receiver(
            "on-call",
            new WebhookOptions(Hook.Url) { Timeout = OutboxHarness.UnreachedTimeout }
        )
        {
            Grouping = grouping,
        };
        var route = new AlertRoute { Receivers = ["on-call"], RepeatInterval = TimeSpan.FromHours(1) };
        _harness.Run(new NotificationOptions { Receivers = [receiver], Routes = [route] }, clusters);
    }

    void Append(Incident firing) => _harness.Append(TestIncidents.FiredEvent(firing));

    Task DeliveredAsync(int count) =>
        Eventually.Holds(
            () =>
            {
                _time.Advance(TimeSpan.FromSeconds(0.1));
                return _harness.Records.Count(record => record.IsDelivered == true) == count;
            },
            $"{count} are delivered"
        );

    static Incident Warning(string cluster) =>
        TestIncidents.Firing(cluster) with
        {
            Key = $"{cluster}/primary-unreachable/0",
            Verdict = new Verdict { Code = VerdictCode.PrimaryUnreachable, Summary = "It cannot be reached." },
        };

    static string[] Clusters(string body)
    {
        using var json = JsonDocument.Parse(body);
        return
        [
            .. json
                .RootElement.GetProperty("alerts")
                .EnumerateArray()
                .Select(alert => alert.GetProperty("labels").GetProperty("cluster").GetString()!),
        ];
    }

    /// <summary>"rack severity: clusters"; the cluster alone where the message is for one incident.</summary>
    static string Summary(string body)
    {
        using var json = JsonDocument.Parse(body);
        var labels = json.RootElement.GetProperty("groupLabels");
        var clusters = string.Join(' ', Clusters(body));
        return labels.TryGetProperty("rack", out var rack)
            ? $"{rack} {labels.GetProperty("severity")}: {clusters}"
            : clusters;
    }
}

/// <summary>Another replica sends the incidents of one cluster first.</summary>
sealed class CompetingReplica(string cluster) : IReplicaCoordinator
{
    volatile bool _isTold;

    public event Action? Changed;

    public bool MayRepeat(string receiver, Incident incident) => true;

    public Mute? FindDeferral(string receiver, Incident incident, DateTimeOffset now) => null;

    public string? FindNotifier(string receiver, IncidentEvent news) =>
        WasNotified(receiver, news.Incident) ? "replica-2" : null;

    public bool WasNotified(string receiver, Incident incident) => _isTold && incident.Cluster == cluster;

    public Task<bool> ClaimAsync(string receiver, IncidentEvent news)
    {
        if (news.Incident.Cluster != cluster)
            return Task.FromResult(true);
        _isTold = true;
        Changed?.Invoke();
        return Task.FromResult(false);
    }

    public void MarkDelivered(string receiver, Incident incident) { }

    public void MarkMuted(string receiver, Incident incident, DateTimeOffset until) { }

    public string KeyOf(string receiver, Incident incident) => incident.Key;
}
