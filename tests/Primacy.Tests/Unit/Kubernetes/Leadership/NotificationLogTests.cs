using Primacy.Kubernetes.Leadership;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests the notification log that the replicas share.</summary>
public sealed class NotificationLogTests
{
    static readonly DateTimeOffset Now = new(2026, 11, 23, 3, 0, 0, TimeSpan.Zero);
    static readonly NotificationLogEntry Delivered = Entry("orders") with { State = NotificationState.Delivered };

    [Fact]
    public void The_log_survives_serialization()
    {
        var log = NotificationLog.Empty.With([Delivered, Entry("stock").AsMuted(Now)], Now);

        var read = NotificationLogJson.Read(NotificationLogJson.Write(log));

        Assert.Equal(log.Entries.Values.OrderBy(one => one.Cluster), read.Entries.Values.OrderBy(one => one.Cluster));
    }

    [Theory]
    [InlineData("v", "a1", "false", "false", "", "Firing Sending")]
    [InlineData("v", "a1", "false", "false", ",\"mutedUntil\":\"2026-03-01T04:00:00+00:00\"", "Firing Muted")]
    [InlineData("v", "a1", "false", "true", "", "Firing Delivered")]
    [InlineData("v", "over", "true", "true", "", "Resolved Delivered")]
    [InlineData("v/update", "a1", "true", "false", "", "UpdateClaim Sending")]
    [InlineData("v/update", "", "true", "true", "", "UpdateClaim Delivered")]
    public void An_entry_of_a_released_version_is_read_and_written_unchanged(
        string verdict,
        string news,
        string isOver,
        string isTold,
        string muted,
        string expected
    )
    {
        var text =
            $"[{{\"receiver\":\"r\",\"cluster\":\"c\",\"verdict\":\"{verdict}\",\"key\":\"k\",\"news\":\"{news}\","
            + $"\"isOver\":{isOver},\"by\":\"a\",\"at\":\"2026-03-01T03:00:00+00:00\",\"isTold\":{isTold}{muted}}}]";

        var log = NotificationLogJson.Read(text);

        var entry = Assert.Single(log.Entries.Values);
        Assert.Equal(expected, $"{entry.Kind} {entry.State}");
        Assert.Equal(text, NotificationLogJson.Write(log));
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

        Assert.Equal(NotificationState.Delivered, log.With([Entry("orders")], Now).Find(Delivered.Subject)!.State);
        Assert.Equal(
            NotificationState.Sending,
            log.With([Entry("orders") with { Fingerprint = "other" }], Now).Find(Delivered.Subject)!.State
        );
    }

    [Fact]
    public void Entries_of_resolved_incidents_are_removed_after_an_hour()
    {
        var over = Delivered with { Kind = NotificationKind.Resolved };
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
        cache.Record(Delivered with { Kind = NotificationKind.Resolved, Fingerprint = "over" });
        var intent = Delivered with { By = "b", Key = "orders/2", State = NotificationState.Sending };
        cache.ApplyRemote(NotificationLog.Empty.With([intent], Now), Now, wasCurrent: true);
        Assert.Equal(NotificationKind.Resolved, cache.Find(Delivered.Subject)!.Kind);

        var next = intent with { State = NotificationState.Delivered };
        cache.ApplyRemote(NotificationLog.Empty.With([next], Now), Now.AddSeconds(20), wasCurrent: false);

        Assert.Equal(next, cache.Merge(Now).Find(Delivered.Subject));
        cache.Record(next with { By = "a", Kind = NotificationKind.Resolved, Fingerprint = "over" });
        Assert.Equal(NotificationKind.Resolved, cache.Merge(Now).Find(Delivered.Subject)!.Kind);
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

        var (deliveredFast, deliveredSlow) = (
            fast with
            {
                State = NotificationState.Delivered,
            },
            slow with
            {
                State = NotificationState.Delivered,
            }
        );
        var later = NotificationLog.Empty.With([deliveredFast, deliveredSlow], Now);
        cache.ApplyRemote(later, seen.AddSeconds(1), wasCurrent: true);
        cache.ApplyRemote(later, seen.AddSeconds(2), wasCurrent: true);
        Assert.Equal(seen.AddSeconds(1), cache.Find(fast.Subject)!.At);
        Assert.Equal(seen.AddSeconds(1), cache.Find(slow.Subject)!.At);
        Assert.Equal(later, cache.Merge(Now));
    }

    static NotificationLogEntry Entry(string cluster) =>
        new(
            "hook",
            cluster,
            "multiple-primaries",
            $"{cluster}/1",
            "digest",
            Kind: NotificationKind.Firing,
            By: "a",
            At: Now
        );
}
