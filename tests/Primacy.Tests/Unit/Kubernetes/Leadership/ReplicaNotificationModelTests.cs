using Primacy.Incidents;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>
/// Simulates the loss of each of three replicas, and an outage of the API server, at every possible moment. At least
/// one replica must notify, and at most two.
/// </summary>
[Trait("Category", "Slow")]
public sealed class ReplicaNotificationModelTests
{
    const int Fires = 60;
    const int LongestRun = 2000;

    public enum Loss
    {
        None,
        Kill,
        Freeze,
        Cut,
    }

    static readonly string[] Names = ["primacy-0", "primacy-1", "primacy-2"];

    /// <summary>The model elects the first replica.</summary>
    static readonly int[] Replicas = [0, 1, 2];

    [Theory]
    [InlineData(Loss.Kill, 2000)]
    [InlineData(Loss.Freeze, 5)]
    [InlineData(Loss.Freeze, 18)]
    [InlineData(Loss.Freeze, 40)]
    [InlineData(Loss.Cut, 10)]
    [InlineData(Loss.Cut, 30)]
    [InlineData(Loss.Cut, 2000)]
    public void One_or_two_replicas_notify_when_any_replica_is_lost(Loss loss, int seconds)
    {
        foreach (var replica in Replicas)
        {
            for (var at = Fires - 30; at < Fires + 45; at++)
                Check(Play(new Fault(loss, replica, at, seconds), default), 2, $"{loss} {replica} at {at}");
        }
    }

    [Fact]
    public void One_or_two_replicas_notify_during_an_outage_of_any_length()
    {
        for (var length = 1; length < 500; length += length < 60 ? 3 : 80)
        {
            // Starts at 1, because replicas that have never read the Lease do not know of each other and would all
            // notify.
            for (var from = 1; from < Fires + 30; from++)
                Check(Play([], new Outage(from, length)), 2, $"away from {from} for {length} s");
        }
    }

    [Fact]
    public void One_or_two_replicas_notify_when_a_replica_dies_during_an_outage()
    {
        foreach (var replica in Replicas)
        {
            for (var at = Fires - 20; at < Fires + 30; at += 2)
            {
                for (var from = Fires - 25; from < Fires + 25; from += 3)
                    Check(
                        Play(new Fault(Loss.Kill, replica, at, LongestRun), new Outage(from, 300)),
                        2,
                        $"{replica} dies at {at}, away from {from}"
                    );
            }
        }
    }

    [Fact]
    public void One_or_two_replicas_notify_when_replicas_reconnect_one_after_another()
    {
        foreach (var failed in Replicas)
        {
            for (var order = 0; order < 6; order++)
            {
                int[] late = [order / 2, (order / 2 + 1 + order % 2) % 3, (order / 2 + 2 - order % 2) % 3];
                for (var lag = 1; lag < ModelReplica.Duration.TotalSeconds / 2; lag++)
                {
                    Fault[] faults =
                    [
                        new(Loss.Kill, failed, Fires - 8, LongestRun),
                        new(Loss.Cut, late[1], Fires - 10, 60 + lag),
                        new(Loss.Cut, late[2], Fires - 10, 60 + 2 * lag),
                    ];
                    var outage = new Outage(Fires - 10, 60);
                    Check(Play(faults, outage), 2, $"{failed} is dead, back {lag} s apart: {string.Join(", ", late)}");
                    Check(Play(faults[1..], outage), 2, $"back {lag} s apart: {string.Join(", ", late)}");
                }
            }
        }
    }

    [Fact]
    public void One_or_two_replicas_notify_while_the_Lease_is_read_only()
    {
        foreach (var failed in Replicas)
        {
            for (var from = 1; from < Fires + 30; from += 2)
            {
                for (var length = 20; length < 500; length += 60)
                    Check(
                        Play([new(Loss.Kill, failed, Fires - 5, LongestRun)], new Outage(from, length, true)),
                        2,
                        $"{failed} is dead, read-only from {from} for {length} s"
                    );
            }
            Check(
                Play([new(Loss.Kill, failed, Fires - 5, LongestRun)], new Outage(Fires - 10, LongestRun, true)),
                2,
                $"{failed} is dead, and nothing can be written for good"
            );
        }
    }

    [Fact]
    public void The_last_live_replica_notifies_during_a_permanent_outage()
    {
        Fault Lost(int replica) => new(Loss.Kill, replica, Fires - 5, LongestRun);

        Assert.Equal(1, Play([Lost(0), Lost(1)], new Outage(Fires - 10, LongestRun)));
    }

    [Fact]
    public void Split_that_only_one_replica_sees_is_notified_by_it_within_seconds()
    {
        foreach (var observer in Replicas)
        {
            var lease = new ModelLease();
            var incident = TestIncidents.Firing("orders");
            var start = TestIncidents.Start.AddSeconds(-Fires);
            ModelReplica[] all = [.. Names.Select(name => new ModelReplica(name, lease, incident, start))];
            var sent = new List<(int Replica, int Second)>();
            for (var second = 0; second < Fires + 90; second++)
            {
                foreach (var replica in Replicas)
                    if (all[replica].Step(TimeSpan.FromSeconds(second), second >= Fires && replica == observer))
                        sent.Add((replica, second));
            }

            // The model makes one step per second: the head start of the leader, the claim and the notification.
            var (by, at) = Assert.Single(sent);
            Assert.Equal(observer, by);
            Assert.InRange(at - Fires, 0, 5);
        }
    }

    static void Check(int notifications, int maximum, string description) =>
        Assert.True(notifications >= 1 && notifications <= maximum, $"{notifications} notifications: {description}");

    static int Play(Fault fault, Outage outage) => Play([fault], outage);

    static int Play(Fault[] faults, Outage outage)
    {
        var start = TestIncidents.Start.AddSeconds(-Fires);
        var lease = new ModelLease();
        var incident = TestIncidents.Firing("orders");
        ModelReplica[] all = [.. Names.Select(name => new ModelReplica(name, lease, incident, start))];
        var notified = 0;
        for (var second = 0; second < LongestRun; second++)
        {
            var isOut = second >= outage.From && second < outage.From + outage.Length;
            (lease.IsAway, lease.IsReadOnly) = (isOut && !outage.CanBeRead, isOut);
            foreach (var fault in faults)
                fault.Apply(all[fault.Replica], second);
            notified += all.Count(one => one.Step(TimeSpan.FromSeconds(second), second >= Fires));
            if (second > Fires + 80 && all.All(one => one.IsDone || one.IsGone))
                break;
        }
        return notified;
    }

    readonly record struct Outage(int From, int Length, bool CanBeRead = false);

    readonly record struct Fault(Loss Loss, int Replica, int At, int Length)
    {
        public void Apply(ModelReplica replica, int second)
        {
            var isOn = second >= At && second < At + Length;
            if (Loss is Loss.Kill && isOn)
                replica.IsGone = true;
            else if (Loss is Loss.Freeze)
                replica.IsFrozen = isOn;
            else if (Loss is Loss.Cut)
                replica.IsCut = isOn;
        }
    }
}
