using System.Text.Json;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Notifications;
using Primacy.Notifications.Alertmanager;
using Primacy.Notifications.Webhook;
using Primacy.Peers.Stacks;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>The severities that a webhook gets during one incident.</summary>
public sealed class UpdateTests
{
    [Fact]
    public async Task Split_ProgressesAndThenNeedsAPerson_IsCriticalOnlyThen()
    {
        var split = TestIncidents.Firing("orders");

        var alerts = await SendAsync(
            split,
            split with
            {
                Repair = new("Fenced.", "Wait.", RepairPhase.Fenced, "db1"),
            },
            split with
            {
                Repair = new("Will rejoin.", "Veto.", RepairPhase.Announced),
            },
            split with
            {
                Repair = new("No route.", "Retry.", RepairPhase.Failed, "Rejoin failed."),
            }
        );

        Assert.Equal(
            ["firing critical", "firing info", "firing info", "firing critical", "resolved critical, resolved info"],
            alerts
        );
    }

    [Fact]
    public async Task Warning_BecomesCritical_IsResolvedOnce()
    {
        var loss = new Loss(new("a"), new("b"), new(1), null);
        var verdict = LossDescription.VerdictOf(loss);
        var warning = TestIncidents.Firing("orders") with { Verdict = verdict, Loss = loss };
        var critical = warning with
        {
            Verdict = verdict with { IsUnconfirmed = false },
            Loss = loss with { IsEscalated = true },
        };

        var alerts = await SendAsync(warning, critical, critical);

        Assert.Equal(
            ["firing warning", "firing critical, resolved warning", "firing info", "resolved critical, resolved info"],
            alerts
        );
    }

    [Fact]
    public async Task Resolution_NoUpdateWasSent_EndsOnlyThePage() =>
        Assert.Equal(["firing critical", "resolved critical"], await SendAsync(TestIncidents.Firing("orders")));

    [Fact]
    public async Task Resolution_OnlyTheWarningWasSent_EndsThatWarning()
    {
        await using var hook = await RecordingReceiver.Start();
        await using var harness = new OutboxHarness();
        harness.Run(new Receiver("hook", new WebhookOptions(hook.Url)));
        var page = TestIncidents.Firing("orders") with { WasWarning = true };
        var warning = page with { Verdict = page.Verdict with { IsUnconfirmed = true }, WasWarning = false };

        harness.Append(TestIncidents.FiredEvent(warning));
        await Eventually.Holds(() => harness.Records.Any(one => one.IsDelivered is true), "the warning is sent");
        harness.Append(TestIncidents.ResolvedEvent(TestIncidents.Resolved(page)));

        await Eventually.Holds(() => hook.Bodies.Count == 2, "the resolution is sent");
        Assert.Equal(["firing warning", "resolved warning"], hook.Bodies.Select(Describe));
    }

    [Fact]
    public async Task ReceiverOfCampaigns_GetsAnUpdateAndTheEnd_CountsEachMessageOnce()
    {
        using var receiver = new AlertReceiver(new());
        receiver.Start("127.0.0.1");
        var split = TestIncidents.Firing("orders");

        await SendAsync(new Uri(receiver.Url), split, split);

        Assert.Equal(
            [(true, true), (true, false), (false, true)],
            receiver.Alerts.Select(one => (one.IsFiring, one.IsCritical))
        );
    }

    [Fact]
    public async Task Alertmanager_WarningBecomesCritical_GetsTheEndOfTheWarning()
    {
        await using var hook = await RecordingReceiver.Start();
        await using var harness = new OutboxHarness();
        harness.Run(new Receiver("alertmanager", new AlertmanagerOptions { Urls = [hook.Url] }));

        harness.Append(TestIncidents.FiredEvent(TestIncidents.Firing("orders") with { WasWarning = true }));

        await Eventually.Holds(() => hook.Bodies.Any(), "it is sent");
        var ends = JsonElement
            .Parse(hook.Bodies[0])
            .EnumerateArray()
            .ToDictionary(
                one => $"{one.GetProperty("labels").GetProperty("severity")}",
                one => one.GetProperty("endsAt").GetDateTimeOffset()
            );
        Assert.InRange((ends["critical"] - ends["warning"]).TotalMinutes, 3.9, 4.1);
    }

    /// <summary>Sends these states and the resolution, and returns the alerts of each message.</summary>
    static async Task<string[]> SendAsync(params Incident[] states)
    {
        await using var hook = await RecordingReceiver.Start();
        await SendAsync(hook.Url, states);
        return [.. hook.Bodies.Select(Describe)];
    }

    static async Task SendAsync(Uri hook, params Incident[] states)
    {
        await using var harness = new OutboxHarness();
        harness.Run(new Receiver("hook", new WebhookOptions(hook)));
        IncidentEvent[] events =
        [
            TestIncidents.FiredEvent(states[0]),
            .. states.Skip(1).Select(one => new IncidentEvent(IncidentEventKind.Changed, one.LastSeen, one)),
            TestIncidents.ResolvedEvent(TestIncidents.Resolved(states[^1] with { Repair = null })),
        ];
        foreach (var (index, change) in events.Index())
        {
            harness.Append(change);
            await Eventually.Holds(() => harness.Records.Count(one => one.IsDelivered is true) > index, "it is sent");
        }
    }

    static string Describe(string body) =>
        string.Join(
            ", ",
            from alert in JsonElement.Parse(body).GetProperty("alerts").EnumerateArray()
            select $"{alert.GetProperty("status")} {alert.GetProperty("labels").GetProperty("severity")}"
        );
}
