using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Notifications;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>A warning that becomes critical, at services whose open alerts ignore a further creation.</summary>
public sealed class EscalationTests
{
    [Theory]
    [InlineData("jira", "P3", "P1")]
    [InlineData("opsgenie", "P3", "P1")]
    [InlineData("pagerduty", "warning", "critical")]
    public async Task Warning_BecomesCritical_IsReplacedByOneCriticalAlert(string service, string low, string high)
    {
        await using var target = await HttpTestReceiver.StartHttpAsync(
            service switch
            {
                "jira" => HttpReceiverProfiles.JiraServiceManagement,
                "opsgenie" => HttpReceiverProfiles.Opsgenie,
                _ => HttpReceiverProfiles.PagerDuty,
            }
        );
        using var notifier = target
            .Options(TimeSpan.FromSeconds(20))
            .Open(new("on-call", null, new FakeTimeProvider(TestIncidents.Start)));
        var loss = new Loss(new("a"), new("b"), new(1), null);
        var verdict = LossDescription.VerdictOf(loss) with { IsUnconfirmed = true };
        var warning = TestIncidents.Firing("orders") with { Verdict = verdict, Loss = loss };
        var critical = warning with
        {
            Verdict = verdict with { IsUnconfirmed = false },
            Loss = loss with { IsEscalated = true },
        };
        var change = new IncidentEvent(IncidentEventKind.Changed, TestIncidents.Start, critical);

        Assert.Equal([low], await DeliverAsync(TestIncidents.FiredEvent(warning)));
        Assert.Equal([high], await DeliverAsync(change));
        Assert.Equal([high], await DeliverAsync(change));
        Assert.Empty(await DeliverAsync(TestIncidents.ResolvedEvent(TestIncidents.Resolved(critical))));

        async Task<string[]> DeliverAsync(IncidentEvent happened)
        {
            Assert.Equal(DeliveryOutcome.Accepted, await notifier.DeliverAsync(TestDeliveries.Of(happened)));
            return ListOpenAlerts(target.Posts);
        }
    }

    /// <summary>Returns the priority or severity of each alert that these requests leave open.</summary>
    static string[] ListOpenAlerts(IEnumerable<RecordedRequest> posts)
    {
        Dictionary<string, string> open = [];
        foreach (var post in posts)
        {
            var body = JsonElement.Parse(post.Body);
            if (body.TryGetProperty("alias", out var alias))
                open.TryAdd($"{alias}", $"{body.GetProperty("priority")}");
            else if (post.Path.Split('/', '?') is [.., var closed, "close", _])
                open.Remove(closed);
            else if (body.TryGetProperty("event_action", out var action) && action.ValueEquals("trigger"))
                open.TryAdd(
                    $"{body.GetProperty("dedup_key")}",
                    $"{body.GetProperty("payload").GetProperty("severity")}"
                );
            else if (body.TryGetProperty("dedup_key", out var resolved))
                open.Remove($"{resolved}");
        }
        return [.. open.Values];
    }
}
