using Primacy.Incidents;
using Primacy.Kubernetes.Leadership;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>
/// Tests two split-brains within a minute where the lost leader notified of the first one but not of its end.
/// </summary>
public sealed class ResolvedIncidentTrackerTests
{
    static readonly ReplicaNotificationPolicy Policy = new("b", TimeSpan.FromSeconds(20));
    static readonly Incident First = TestIncidents.Firing("orders");
    static readonly Incident ResolvedFirst = TestIncidents.Resolved(First);
    static readonly Incident Second = TestIncidents.Firing("orders", 9);
    static readonly NotificationSubject Subject = NotificationSubject.Of("hook", First);

    static readonly NotificationLogEntry FirstNotification = new(
        "hook",
        "orders",
        "multiple-primaries",
        "a's",
        NotificationFingerprint.Of(First),
        Kind: NotificationKind.Firing,
        By: "a",
        At: First.Since.AddSeconds(1)
    )
    {
        State = NotificationState.Delivered,
    };

    readonly ResolvedIncidentTracker _tracker = new();

    [Fact]
    public void A_second_split_is_not_mistaken_for_the_first()
    {
        Assert.Equal(
            "a",
            Policy.FindNotifier(_tracker.Match(Subject, Second, FirstNotification), TestIncidents.FiredEvent(Second))
        );

        _tracker.Record(Subject, ResolvedFirst, FirstNotification);

        Assert.Null(
            Policy.FindNotifier(_tracker.Match(Subject, Second, FirstNotification), TestIncidents.FiredEvent(Second))
        );
        Assert.Same(FirstNotification, _tracker.Match(Subject, First, FirstNotification));
    }

    [Fact]
    public void A_later_notification_belongs_to_the_second_split()
    {
        _tracker.Record(Subject, ResolvedFirst, FirstNotification);
        var secondNotification = FirstNotification with { Key = "c's", At = Second.Since.AddSeconds(1) };

        Assert.Same(secondNotification, _tracker.Match(Subject, Second, secondNotification));
        Assert.Equal("a's", _tracker.KeyOf(Subject, ResolvedFirst, secondNotification));
        Assert.Null(_tracker.KeyOf(Subject, Second, secondNotification));
        Assert.Null(_tracker.KeyOf(Subject, ResolvedFirst, FirstNotification));
        Assert.Null(
            _tracker.KeyOf(Subject, ResolvedFirst, secondNotification with { Kind = NotificationKind.Resolved })
        );
    }

    [Fact]
    public void An_earlier_resolution_does_not_replace_a_later_one()
    {
        var overAgain = TestIncidents.Resolved(Second);
        _tracker.Record(Subject, overAgain, null);
        _tracker.Record(Subject, ResolvedFirst, FirstNotification);

        Assert.Equal(
            Second.Key,
            _tracker.KeyOf(Subject, overAgain, FirstNotification with { At = overAgain.ResolvedAt!.Value })
        );
    }
}
