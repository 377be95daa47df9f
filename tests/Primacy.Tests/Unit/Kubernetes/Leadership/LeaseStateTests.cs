using Primacy.Kubernetes.Leadership;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests what a replica concludes from the Lease by its own monotonic clock.</summary>
public sealed class LeaseStateTests
{
    static readonly TimeSpan Duration = Seconds(15);
    static readonly LeaseState Start = new("b", Duration);
    static readonly LeaseRecord OtherLease = new() { Holder = "a", RenewedAt = new DateTime(2026, 1, 1) };
    static readonly LeaseRecord OwnLease = OtherLease with { Holder = "b" };

    [Fact]
    public void The_role_is_unknown_before_the_first_response()
    {
        Assert.Equal(new ReplicaStatus(LeadershipRole.Unknown, "", false), Start.GetStatus(Seconds(0)));
        Assert.False(Start.MayAcquire(Seconds(100)));
        Assert.False(Start.IsLeader(Seconds(0)));
    }

    [Fact]
    public void The_own_lease_counts_from_its_request()
    {
        var leading = Start.Written(OwnLease, isRenewal: true, requestedAt: Seconds(10), receivedAt: Seconds(14));

        Assert.True(leading.IsLeader(Seconds(19.9)));
        Assert.False(leading.IsLeader(Seconds(20)));
        Assert.Equal(LeadershipRole.Unknown, leading.GetStatus(Seconds(20)).Role);
        Assert.True(leading.GetStatus(Seconds(20)).NotifiesImmediately);
    }

    [Fact]
    public void Another_replicas_lease_counts_from_its_last_observed_renewal()
    {
        var following = Start.Read(OtherLease, Seconds(0), Seconds(2)).Read(OtherLease, Seconds(5), Seconds(6));

        Assert.False(following.MayAcquire(Seconds(16.9)));
        Assert.True(following.MayAcquire(Seconds(17)));
        var renewed = following.Read(
            OtherLease with
            {
                RenewedAt = new DateTime(2020, 1, 1),
            },
            Seconds(16),
            Seconds(16.5)
        );
        Assert.False(renewed.MayAcquire(Seconds(31.4)));
    }

    [Fact]
    public void Other_changes_to_the_Lease_are_not_renewals()
    {
        var following = Start
            .Read(OtherLease, Seconds(0), Seconds(0))
            .Written(OtherLease with { Version = "7" }, isRenewal: false, Seconds(10), Seconds(10));

        Assert.True(following.MayAcquire(Seconds(15)));
        Assert.False(following.IsLeader(Seconds(10)));
    }

    [Fact]
    public void Leadership_is_lost_when_another_replica_holds_the_Lease()
    {
        var lost = Start
            .Written(OwnLease, isRenewal: true, Seconds(0), Seconds(0))
            .Read(OtherLease, Seconds(1), Seconds(1));

        Assert.False(lost.IsLeader(Seconds(1)));
        Assert.Equal(new ReplicaStatus(LeadershipRole.Follower, "a", false), lost.GetStatus(Seconds(1)));
    }

    [Fact]
    public void The_role_is_unknown_after_a_lease_duration_without_a_response()
    {
        var following = Start.Read(OtherLease, Seconds(0), Seconds(1));

        Assert.Equal(LeadershipRole.Follower, following.GetStatus(Seconds(14.9)).Role);
        Assert.Equal(new ReplicaStatus(LeadershipRole.Unknown, "a", false), following.GetStatus(Seconds(15)));
    }

    [Fact]
    public void A_released_Lease_can_be_acquired_at_once()
    {
        Assert.True(Start.Read(OtherLease with { Holder = "" }, Seconds(0), Seconds(0)).MayAcquire(Seconds(0)));
    }

    [Fact]
    public void The_first_replica_after_an_outage_waits_for_the_others()
    {
        var lease = OtherLease with
        {
            Replicas = ReplicaRegistry.Empty.Heartbeats.Add("a", 9).Add("aa", 9).Add("b", 9),
        };
        var lost = Start.Read(lease, Seconds(0), Seconds(0)).Disconnected(Seconds(20)).Disconnected(Seconds(90));
        var back = lost.Reconnected(Seconds(100)).Read(lease, Seconds(100), Seconds(100)).Reconnected(Seconds(110));

        Assert.Equal(
            new ReplicaStatus(LeadershipRole.Follower, "a", false, Rank: 2) { IsLeaseCurrent = false },
            back.GetStatus(Seconds(114.9))
        );
        Assert.Equal(["a", "aa", "b"], back.WithHeartbeat(lease, Seconds(114.9)).Replicas.Keys);
        Assert.False(back.ShouldRenew(Seconds(114.9)));
        Assert.True(back.ShouldRenew(Seconds(115)));
        Assert.Equal(["b"], back.WithHeartbeat(lease, Seconds(115)).Replicas.Keys);
    }

    [Fact]
    public void A_short_outage_causes_a_short_wait()
    {
        var back = Start.Read(OtherLease, Seconds(0), Seconds(0)).Disconnected(Seconds(3)).Reconnected(Seconds(4));

        Assert.False(back.GetStatus(Seconds(7.9)).IsLeaseCurrent);
        Assert.True(back.GetStatus(Seconds(8)).IsLeaseCurrent);
        Assert.False(back.Disconnected(Seconds(7)).Reconnected(Seconds(7.5)).GetStatus(Seconds(14.9)).IsLeaseCurrent);
        Assert.True(back.Disconnected(Seconds(7)).Reconnected(Seconds(7.5)).GetStatus(Seconds(15)).IsLeaseCurrent);
    }

    [Fact]
    public void The_holder_renews_its_lease_right_after_an_outage()
    {
        var held = Start.Written(OwnLease, isRenewal: true, Seconds(0), Seconds(0)).Disconnected(Seconds(5));

        Assert.True(
            held.Reconnected(Seconds(100)).Read(OwnLease, Seconds(100), Seconds(100)).ShouldRenew(Seconds(100))
        );
    }

    [Fact]
    public void The_first_read_after_an_outage_considers_all_listed_replicas_live()
    {
        var lease = OtherLease with { Replicas = ReplicaRegistry.Empty.Heartbeats.Add("a", 9).Add("aa", 9) };
        var back = Start.Disconnected(Seconds(1)).Reconnected(Seconds(2)).Read(lease, Seconds(2), Seconds(2));

        Assert.Equal(2, back.GetStatus(Seconds(3)).Rank);
    }

    static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);
}
