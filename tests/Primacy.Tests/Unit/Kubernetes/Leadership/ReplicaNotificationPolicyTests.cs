using Primacy.Incidents;
using Primacy.Kubernetes.Leadership;
using Primacy.Muting;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests which replica notifies, depending on the Lease and the notification log.</summary>
public sealed class ReplicaNotificationPolicyTests
{
    static readonly TimeSpan Delay = TimeSpan.FromSeconds(20);
    static readonly ReplicaNotificationPolicy Policy = new("b", Delay);
    static readonly TimeSpan DelayPerRank = TimeSpan.FromMinutes(10);
    static readonly Incident SplitIncident = TestIncidents.Firing("orders");
    static readonly IncidentEvent Changed = new(IncidentEventKind.Changed, SplitIncident.Since, SplitIncident);
    static readonly DateTimeOffset Fired = SplitIncident.FiredAt!.Value;
    static readonly ReplicaStatus Leader = new(LeadershipRole.Leader, "b", true);
    static readonly ReplicaStatus Follower = new(LeadershipRole.Follower, "a", false);
    static readonly ReplicaStatus LastLeader = new(LeadershipRole.Unknown, "b", true);
    static readonly ReplicaStatus Unknown = new(LeadershipRole.Unknown, "a", false);

    [Fact]
    public void The_leader_and_the_last_known_leader_notify_at_once()
    {
        Assert.Null(Policy.FindDeferral(null, Leader, SplitIncident, Fired));
        Assert.Null(Policy.FindDeferral(null, LastLeader, SplitIncident, Fired));
    }

    [Fact]
    public void Another_replica_notifies_of_a_critical_incident_that_the_leader_has_not_claimed_within_two_seconds()
    {
        var turn = Fired.AddSeconds(2);
        foreach (var status in new[] { Follower, Unknown })
        {
            Assert.Equal(turn, Policy.FindDeferral(null, status, SplitIncident, Fired)?.Until);
            Assert.Null(Policy.FindDeferral(null, status, SplitIncident, turn));
            var noted = Entry("over") with
            {
                Kind = NotificationKind.Resolved,
                State = NotificationState.Delivered,
                At = Fired.AddSeconds(5),
            };
            Assert.Equal(Fired.AddSeconds(5) + Delay, Policy.FindDeferral(noted, status, SplitIncident, Fired)?.Until);
        }
    }

    [Fact]
    public void During_an_outage_replicas_notify_ten_minutes_apart()
    {
        foreach (var role in new[] { LeadershipRole.Follower, LeadershipRole.Unknown })
        {
            var heir = new ReplicaStatus(role, "a", false, Rank: 1) { IsLeaseCurrent = false };
            var next = heir with { Rank = 2 };
            Assert.Null(Policy.FindDeferral(null, heir, SplitIncident, Fired + Delay));
            Assert.Equal(
                Fired + Delay + DelayPerRank,
                Policy.FindDeferral(null, next, SplitIncident, Fired + Delay)?.Until
            );
            Assert.Equal(
                Fired + Delay + (2 * DelayPerRank),
                Policy.FindDeferral(null, next with { Rank = 3 }, SplitIncident, Fired)?.Until
            );
            Assert.Null(Policy.FindDeferral(null, next, SplitIncident, Fired + Delay + DelayPerRank));
            Assert.Null(Policy.FindDeferral(null, next with { IsLeaseCurrent = true }, SplitIncident, Fired + Delay));
        }
    }

    [Fact]
    public void All_replicas_wait_for_the_duration_of_a_recorded_attempt()
    {
        var intent = Entry(NotificationFingerprint.Of(SplitIncident)) with { At = Fired.AddSeconds(5) };

        foreach (var first in new[] { Leader, LastLeader })
        {
            var wait = Policy.FindDeferral(intent, first, SplitIncident, Fired.AddSeconds(16));
            Assert.Equal((Fired.AddSeconds(17), "a"), (wait?.Until, wait?.By));
            Assert.Null(Policy.FindDeferral(intent, first, SplitIncident, Fired.AddSeconds(17)));
            Assert.Null(Policy.FindDeferral(intent with { By = "b" }, first, SplitIncident, Fired.AddSeconds(16)));
            Assert.Null(
                Policy.FindDeferral(
                    intent with
                    {
                        State = NotificationState.Delivered,
                    },
                    first,
                    SplitIncident,
                    Fired.AddSeconds(16)
                )
            );
            Assert.Null(Policy.FindDeferral(intent.AsMuted(Fired), first, SplitIncident, Fired.AddSeconds(16)));
            Assert.Null(
                Policy.FindDeferral(
                    intent with
                    {
                        At = SplitIncident.Since.AddMinutes(-2),
                    },
                    first,
                    SplitIncident,
                    Fired
                )
            );
        }
    }

    [Fact]
    public void Repeated_attempts_do_not_extend_the_wait()
    {
        var intent = Entry(NotificationFingerprint.Of(SplitIncident));
        var patient = new ReplicaNotificationPolicy("b", TimeSpan.FromSeconds(65));

        for (var again = Fired; again < Fired.AddMinutes(3); again = again.AddSeconds(30))
        {
            var turn = patient.FindDeferral(intent with { At = again }, Follower, SplitIncident, again)?.Until;
            Assert.Equal(again.AddSeconds(12), turn);
        }
    }

    [Fact]
    public void A_replica_does_not_wait_for_its_own_attempt()
    {
        // The entry was recorded locally, but the Lease could only be read.
        var own = Entry(NotificationFingerprint.Of(SplitIncident)) with
        {
            By = "b",
            At = Fired + Delay,
        };

        Assert.Null(Policy.FindDeferral(own, Follower, SplitIncident, Fired + Delay));
        Assert.Null(
            Policy.FindDeferral(own, Follower with { IsLeaseCurrent = false, Rank = 1 }, SplitIncident, Fired + Delay)
        );
    }

    [Fact]
    public void Other_replicas_wait_until_the_mute_at_the_leader_ends()
    {
        var muted = Entry(NotificationFingerprint.Of(SplitIncident)).AsMuted(Fired.AddHours(1));

        Assert.Equal(
            Fired.AddHours(1) + Delay,
            Policy.FindDeferral(muted, Follower, SplitIncident, Fired.AddMinutes(5))?.Until
        );
    }

    [Fact]
    public void The_mute_of_an_earlier_incident_does_not_apply()
    {
        var earlier = Entry("").AsMuted(Fired.AddHours(6)) with { At = SplitIncident.Since.AddHours(-2) };

        Assert.Null(Policy.FindDeferral(earlier, Follower, SplitIncident, Fired + Delay));
    }

    [Fact]
    public void Changes_and_resolutions_wait_for_the_next_leader()
    {
        var over = TestIncidents.Resolved(SplitIncident);
        var notified = Entry(NotificationFingerprint.Of(SplitIncident)) with { State = NotificationState.Delivered };

        Assert.NotNull(Policy.FindDeferral(notified, Follower, over, Fired.AddHours(1)));
        Assert.NotNull(
            Policy.FindDeferral(notified with { Fingerprint = "other" }, Follower, SplitIncident, Fired.AddHours(1))
        );
    }

    [Fact]
    public void Replica_that_notified_first_also_sends_the_changes_and_the_end_until_the_leader_takes_over()
    {
        var over = TestIncidents.Resolved(SplitIncident);
        var own = Entry("other") with { By = "b", State = NotificationState.Delivered };

        Assert.Null(Policy.FindDeferral(own, Follower, SplitIncident, Fired));
        Assert.Null(Policy.FindDeferral(own, Follower, over, Fired.AddMinutes(5)));
        Assert.NotNull(Policy.FindDeferral(own with { By = "a" }, Follower, over, Fired.AddMinutes(5)));
    }

    [Fact]
    public void Only_delivered_notifications_of_other_replicas_count()
    {
        var intent = Entry(NotificationFingerprint.Of(SplitIncident));
        var notified = intent with { State = NotificationState.Delivered };

        Assert.Null(Policy.FindNotifier(intent, Changed));
        Assert.Equal("a", Policy.FindNotifier(notified, Changed));
        Assert.Null(Policy.FindNotifier(notified with { Fingerprint = "other" }, Changed));
        Assert.Null(Policy.FindNotifier(notified with { By = "b" }, Changed));
        Assert.Null(Policy.FindNotifier(null, Changed));
    }

    [Fact]
    public void The_leader_and_the_replica_that_notified_last_repeat_notifications()
    {
        var own = Entry(NotificationFingerprint.Of(SplitIncident)) with
        {
            By = "b",
            State = NotificationState.Delivered,
        };

        Assert.True(Policy.MayRepeat(null, Leader, SplitIncident));
        Assert.True(Policy.MayRepeat(own with { By = "a" }, LastLeader, SplitIncident));
        Assert.True(Policy.MayRepeat(own, Follower, SplitIncident));
        Assert.True(Policy.MayRepeat(own, Unknown, SplitIncident));
        Assert.False(Policy.MayRepeat(own with { By = "a" }, Follower, SplitIncident));
        Assert.False(Policy.MayRepeat(own with { Kind = NotificationKind.Resolved }, Follower, SplitIncident));
        Assert.False(Policy.MayRepeat(own with { State = NotificationState.Sending }, Follower, SplitIncident));
        Assert.False(Policy.MayRepeat(null, Follower, SplitIncident));
        Assert.True(
            Policy.MayRepeat(
                own with
                {
                    Kind = NotificationKind.Resolved,
                },
                Follower,
                TestIncidents.Resolved(SplitIncident)
            )
        );
    }

    [Fact]
    public void The_first_notification_is_sent_once_even_if_details_differ()
    {
        var notified = Entry("other") with { State = NotificationState.Delivered };

        Assert.Equal("a", Policy.FindNotifier(notified, TestIncidents.FiredEvent(SplitIncident)));
        Assert.Null(
            Policy.FindNotifier(
                notified with
                {
                    State = NotificationState.Sending,
                },
                TestIncidents.FiredEvent(SplitIncident)
            )
        );
        Assert.Null(
            Policy.FindNotifier(
                notified with
                {
                    At = SplitIncident.Since.AddMinutes(-2),
                },
                TestIncidents.FiredEvent(SplitIncident)
            )
        );
    }

    [Fact]
    public void The_resolution_of_an_earlier_incident_does_not_count()
    {
        var over = TestIncidents.Resolved(SplitIncident);
        var notified = Entry("over") with
        {
            State = NotificationState.Delivered,
            Kind = NotificationKind.Resolved,
            At = SplitIncident.Since.AddSeconds(-1),
        };

        Assert.Null(Policy.FindNotifier(notified, TestIncidents.ResolvedEvent(over)));
        Assert.Equal(
            "a",
            Policy.FindNotifier(
                notified with
                {
                    At = SplitIncident.Since.AddSeconds(1),
                },
                TestIncidents.ResolvedEvent(over)
            )
        );
    }

    [Fact]
    public void A_split_is_not_mistaken_for_an_earlier_unresolved_one()
    {
        var earlier = Entry(NotificationFingerprint.Of(SplitIncident)) with
        {
            State = NotificationState.Delivered,
            At = SplitIncident.Since.AddMinutes(-2),
        };

        Assert.Null(Policy.FindNotifier(earlier, Changed));
        Assert.Null(Policy.FindDeferral(earlier, Follower, SplitIncident, Fired + Delay));
        Assert.Equal(SplitIncident.Key, ReplicaNotificationPolicy.KeyOf(earlier, SplitIncident));
        Assert.False(ReplicaNotificationPolicy.IsFiringKnown(earlier, SplitIncident));
    }

    [Fact]
    public void Receiver_may_know_an_incident_as_soon_as_a_replica_has_announced_the_notification()
    {
        var announced = Entry("other");

        Assert.True(ReplicaNotificationPolicy.MayBeKnown(announced, TestIncidents.Resolved(SplitIncident)));
        Assert.True(
            ReplicaNotificationPolicy.MayBeKnown(announced with { State = NotificationState.Delivered }, SplitIncident)
        );
        Assert.False(ReplicaNotificationPolicy.MayBeKnown(null, SplitIncident));
        var ended = announced with { Kind = NotificationKind.Resolved, State = NotificationState.Delivered };
        Assert.False(ReplicaNotificationPolicy.MayBeKnown(ended, SplitIncident));
        Assert.False(ReplicaNotificationPolicy.MayBeKnown(announced.AsMuted(Fired), SplitIncident));
        Assert.False(
            ReplicaNotificationPolicy.MayBeKnown(
                announced with
                {
                    At = SplitIncident.Since.AddMinutes(-2),
                },
                SplitIncident
            )
        );
    }

    [Fact]
    public void A_receiver_gets_an_incident_under_the_key_of_the_first_notification()
    {
        var notified = Entry(NotificationFingerprint.Of(SplitIncident)) with { State = NotificationState.Delivered };
        var over = TestIncidents.Resolved(SplitIncident);

        Assert.Equal(SplitIncident.Key, ReplicaNotificationPolicy.KeyOf(null, SplitIncident));
        Assert.Equal("a's", ReplicaNotificationPolicy.KeyOf(notified, SplitIncident));
        Assert.Equal("a's", ReplicaNotificationPolicy.KeyOf(notified, over));
        Assert.Equal(
            SplitIncident.Key,
            ReplicaNotificationPolicy.KeyOf(
                notified with
                {
                    Fingerprint = "over",
                    Kind = NotificationKind.Resolved,
                },
                SplitIncident
            )
        );
        Assert.Equal(
            SplitIncident.Key,
            ReplicaNotificationPolicy.KeyOf(notified.AsMuted(Fired) with { Fingerprint = "" }, SplitIncident)
        );
    }

    static NotificationLogEntry Entry(string news) =>
        new("hook", "orders", "multiple-primaries", "a's", news, Kind: NotificationKind.Firing, By: "a", At: Fired);
}
