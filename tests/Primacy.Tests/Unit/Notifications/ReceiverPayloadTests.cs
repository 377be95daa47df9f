using System.Text.Encodings.Web;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Email;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Exact payloads for each receiver kind.</summary>
public sealed class ReceiverPayloadTests
{
    static readonly JsonSerializerOptions Indented = new()
    {
        WriteIndented = true,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    public static TheoryData<string> Names() =>
        ["slack", "mattermost", "teams", "discord", "telegram", "pagerduty", "opsgenie", "jira", "alertmanager"];

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Receiver_payloads_of_a_split_match_golden_files(string name)
    {
        await using var target = await HttpTestReceiver.StartHttpAsync(Manner(name));
        var split = Proofs.Split().Incidents.Single(i => i.Code is VerdictCode.MultiplePrimaries);
        var over = split with { Phase = IncidentPhase.Resolved, ResolvedAt = split.Since.AddMinutes(7) };

        await DeliverAsync(
            target,
            TestIncidents.FiredEvent(split),
            new IncidentEvent(IncidentEventKind.Changed, split.Since.AddSeconds(9), split),
            TestIncidents.ResolvedEvent(over)
        );

        Golden.Verify($"receiver-{name}", string.Join("\n\n", target.Posts.Select(Words)));
    }

    [Fact]
    public void Mail_matches_golden_file()
    {
        var split = Proofs.Split().Incidents.Single(i => i.Code is VerdictCode.MultiplePrimaries);
        var options = new EmailOptions
        {
            Host = "mail.example",
            Port = 587,
            From = "Primacy <primacy@example.com>",
            To = ["duty@example.com", "dba@example.com"],
        };

        using var mail = EmailMessage.Of(
            DeliveryGroup.Of(TestDeliveries.Of(TestIncidents.FiredEvent(split))),
            options,
            Context
        );

        Assert.Equal(
            mail.MessageId,
            EmailMessage
                .Of(DeliveryGroup.Of(TestDeliveries.Of(TestIncidents.FiredEvent(split))), options, Context)
                .MessageId
        );
        using var bytes = new MemoryStream();
        mail.WriteTo(bytes, TestContext.Current.CancellationToken);
        Golden.Verify("receiver-email", System.Text.Encoding.UTF8.GetString(bytes.ToArray()));
    }

    static NotifierContext Context { get; } =
        new("on-call", new Uri("https://primacy.example/"), new FakeTimeProvider(TestIncidents.Start));

    [Theory]
    [InlineData("slack")]
    [InlineData("teams")]
    [InlineData("pagerduty")]
    [InlineData("opsgenie")]
    public async Task Template_payloads_match_golden_files(string name)
    {
        await using var target = await HttpTestReceiver.StartHttpAsync(Manner(name));
        var split = Proofs.Split().Incidents.Single(i => i.Code is VerdictCode.MultiplePrimaries);
        using var notifier = target
            .Options(TimeSpan.FromSeconds(20))
            .Open(Context with { Templates = MessageTemplateTests.Example });

        await notifier.DeliverAsync(TestDeliveries.Of(TestIncidents.FiredEvent(split)));

        Golden.Verify($"own-words-{name}", string.Join("\n\n", target.Posts.Select(Words)));
    }

    static HttpReceiverProfile Manner(string name) =>
        name switch
        {
            "slack" => HttpReceiverProfiles.Slack,
            "teams" => HttpReceiverProfiles.Teams,
            "pagerduty" => HttpReceiverProfiles.PagerDuty,
            "opsgenie" => HttpReceiverProfiles.Opsgenie,
            "jira" => HttpReceiverProfiles.JiraServiceManagement,
            "mattermost" => HttpReceiverProfiles.Mattermost,
            "discord" => HttpReceiverProfiles.Discord,
            "telegram" => HttpReceiverProfiles.Telegram,
            _ => HttpReceiverProfiles.Alertmanager,
        };

    static async Task DeliverAsync(HttpTestReceiver target, params IncidentEvent[] events)
    {
        using var notifier = target.Options(TimeSpan.FromSeconds(20)).Open(Context);
        foreach (var happened in events)
            Assert.Equal(DeliveryOutcome.Accepted, await notifier.DeliverAsync(TestDeliveries.Of(happened)));
    }

    static string Words(RecordedRequest post)
    {
        using var json = JsonDocument.Parse(post.Body);
        var login = post.Headers.GetValueOrDefault("Authorization", "none");
        return $"{post.Method} {post.Path}\nContent-Type: {post.Headers["Content-Type"]}\nAuthorization: {login}\n\n"
            + JsonSerializer.Serialize(json.RootElement, Indented);
    }
}
