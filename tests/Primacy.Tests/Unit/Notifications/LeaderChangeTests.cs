using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Notifications;
using Primacy.Notifications.Pipeline;
using Primacy.Notifications.Webhook;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Tests the deliveries of a replica that becomes the leader while an incident fires.</summary>
public sealed class LeaderChangeTests : IAsyncDisposable
{
    static readonly Incident Orders = TestIncidents.Firing("orders");

    readonly FollowingReplica _replica = new();
    readonly OutboxHarness _harness;

    public LeaderChangeTests() => _harness = new OutboxHarness(replicas: _replica);

    public ValueTask DisposeAsync() => _harness.DisposeAsync();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task New_leader_notifies_of_the_end_if_the_lost_one_may_have_notified_of_the_incident(bool isNotified)
    {
        await using var receiver = await RecordingReceiver.Start();
        _replica.IsNotified = isNotified;
        _harness.Run(new Receiver("hook", new WebhookOptions(receiver.Url)));
        _harness.Append(TestIncidents.FiredEvent(Orders));
        await HeldAsync(IncidentEventKind.Fired);
        // Replaces the first event, which then counts neither as sent here nor as sent by another replica.
        _harness.Append(new IncidentEvent(IncidentEventKind.Changed, Orders.Since, Orders));
        await HeldAsync(IncidentEventKind.Changed);

        _harness.Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(Orders)));
        await Eventually.Holds(
            () => _harness.Records[0].State is "held" or "muted",
            "the follower has decided about the end"
        );
        _replica.Lead();
        await Eventually.Holds(
            () => _harness.Records.All(record => record.State is "delivered" or "muted"),
            "nothing is pending"
        );

        Assert.Equal(isNotified ? [$"{Orders.Key} resolved"] : [], receiver.Received);
    }

    Task HeldAsync(IncidentEventKind kind) =>
        Eventually.Holds(
            () => _harness.Records[0] is { State: "held", MutedBy: "left to replica-2" } held && held.Kind == kind,
            $"{kind} is held"
        );

    /// <summary>A replica that follows another one until the test makes it the leader.</summary>
    sealed class FollowingReplica : IReplicaCoordinator
    {
        volatile bool _isLeader;

        public event Action? Changed;

        public bool IsNotified { get; set; }

        public void Lead()
        {
            _isLeader = true;
            Changed?.Invoke();
        }

        public bool MayRepeat(string receiver, Incident incident) => _isLeader;

        public Mute? FindDeferral(string receiver, Incident incident, DateTimeOffset now) =>
            _isLeader
                ? null
                : new Mute(MuteKind.OtherReplica, incident.Key, "replica-2", "it is the leader", now.AddMinutes(10));

        public string? FindNotifier(string receiver, IncidentEvent incidentEvent) => null;

        public bool WasNotified(string receiver, Incident incident) => IsNotified;

        public Task<bool> ClaimAsync(string receiver, IncidentEvent incidentEvent) => Task.FromResult(_isLeader);

        public void MarkDelivered(string receiver, Incident incident) { }

        public void MarkMuted(string receiver, Incident incident, DateTimeOffset until) { }

        public string KeyOf(string receiver, Incident incident) => incident.Key;
    }
}
