using Primacy.Kubernetes.Leadership;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests the notification log that the replicas share.</summary>
public sealed class NotificationLogTests
{
    static readonly DateTimeOffset Now = new(2026, 11, 23, 3, 0, 0, TimeSpan.Zero);
    static readonly NotificationLogEntry Delivered = Entry("orders") with { IsDelivered = true };

    [Fact]
    public void The_log_survives_serialization()
    {
        var log = NotificationLog.Empty.With([Delivered, Entry("stock") with { MutedUntil = Now }], Now);

        var read = NotificationLogJson.Read(NotificationLogJson.Write(log));

        Assert.Equal(log.Entries.Values.OrderBy(one => one.Cluster), read.Entries.Values.OrderBy(one => one.Cluster));
    }

    [Theory]
    [InlineData(null)]
    [InlineData("")]
    [InlineData("[{")]
    [InlineData("{}")]
    [InlineData("[null]")]
    [InlineData("""[{"receiver":"on-call","isOver":false}]""")]
    public void An_invalid_log_is_read_as_empty(string? text) => Assert.Empty(NotificationLogJson.Read(text).Entries);

    [Fact]
    public void A_log_without_new_entries_is_unchanged()
    {
        var log = NotificationLog.Empty.With([Delivered], Now);

        Assert.Same(log, log.With([], Now));
        Assert.Same(log, log.With([Delivered], Now));
    }

    [Fact]
    public void An_intent_does_not_replace_the_same_delivered_notification()
    {
        var log = NotificationLog.Empty.With([Delivered], Now);

        Assert.True(log.With([Entry("orders")], Now).Find(Delivered.Subject)!.IsDelivered);
        Assert.False(
            log.With([Entry("orders") with { Fingerprint = "other" }], Now).Find(Delivered.Subject)!.IsDelivered
        );
    }

    [Fact]
    public void Entries_of_resolved_incidents_are_removed_after_an_hour()
    {
        var over = Delivered with { IsOver = true };
        var log = NotificationLog.Empty.With([over, Entry("stock")], Now);

        var later = log.With([Entry("shop") with { At = Now.AddHours(2) }], Now.AddHours(2));

        Assert.Equal(["shop", "stock"], later.Entries.Values.Select(one => one.Cluster).Order());
    }

    [Fact]
    public void The_log_stays_within_the_size_limit_of_annotations()
    {
        var many = Enumerable.Range(0, 1000).Select(at => Entry($"{at:D63}") with { At = Now.AddSeconds(at) });

        var log = NotificationLog.Empty.With(many, Now);

        Assert.InRange(NotificationLogJson.Write(log).Length, 1, 200_000);
        Assert.NotNull(log.Find(Entry($"{999:D63}").Subject));
        Assert.Null(log.Find(Entry($"{0:D63}").Subject));
    }

    [Fact]
    public void A_recorded_entry_is_visible_at_once_and_written_later()
    {
        var cache = new NotificationLogCache();
        cache.Record(Delivered);
        Assert.Equal(Delivered, cache.Find(Delivered.Subject));

        var wanted = cache.Merge(Now);
        var meanwhile = Entry("stock");
        cache.Record(meanwhile);
        cache.MarkWritten(wanted);

        Assert.Equal(Delivered, cache.Find(Delivered.Subject));
        Assert.Equal(meanwhile, cache.Merge(Now).Find(meanwhile.Subject));
        cache.MarkWritten(cache.Merge(Now));
        Assert.False(cache.ApplyRemote(cache.Merge(Now), Now, wasCurrent: true));
        Assert.True(cache.ApplyRemote(NotificationLog.Empty, Now, wasCurrent: true));
    }

    [Fact]
    public void A_delayed_entry_does_not_replace_a_newer_notification()
    {
        var cache = new NotificationLogCache();
        cache.ApplyRemote(NotificationLog.Empty.With([Delivered], Now), Now, wasCurrent: true);
        cache.Record(Delivered with { IsOver = true, Fingerprint = "over" });
        var intent = Delivered with { By = "b", Key = "orders/2", IsDelivered = false };
        cache.ApplyRemote(NotificationLog.Empty.With([intent], Now), Now, wasCurrent: true);
        Assert.True(cache.Find(Delivered.Subject)!.IsOver);

        var next = intent with { IsDelivered = true };
        cache.ApplyRemote(NotificationLog.Empty.With([next], Now), Now.AddSeconds(20), wasCurrent: false);

        Assert.Equal(next, cache.Merge(Now).Find(Delivered.Subject));
        cache.Record(next with { By = "a", IsOver = true, Fingerprint = "over" });
        Assert.True(cache.Merge(Now).Find(Delivered.Subject)!.IsOver);
    }

    [Fact]
    public void Entries_of_other_replicas_are_timed_by_the_local_clock()
    {
        var cache = new NotificationLogCache();
        var seen = Now.AddSeconds(90);
        var (fast, slow) = (Entry("fast") with { At = Now.AddHours(1) }, Entry("slow") with { At = Now.AddHours(-1) });

        cache.ApplyRemote(NotificationLog.Empty.With([fast, slow], Now), seen, wasCurrent: false);
        Assert.Equal(seen, cache.Find(fast.Subject)!.At);
        Assert.Equal(slow.At, cache.Find(slow.Subject)!.At);

        var (deliveredFast, deliveredSlow) = (fast with { IsDelivered = true }, slow with { IsDelivered = true });
        var later = NotificationLog.Empty.With([deliveredFast, deliveredSlow], Now);
        cache.ApplyRemote(later, seen.AddSeconds(1), wasCurrent: true);
        cache.ApplyRemote(later, seen.AddSeconds(2), wasCurrent: true);
        Assert.Equal(seen.AddSeconds(1), cache.Find(fast.Subject)!.At);
        Assert.Equal(seen.AddSeconds(1), cache.Find(slow.Subject)!.At);
        Assert.Equal(later, cache.Merge(Now));
    }

    static NotificationLogEntry Entry(string cluster) =>
        new("hook", cluster, "multiple-primaries", $"{cluster}/1", "digest", IsOver: false, By: "a", At: Now);
}
