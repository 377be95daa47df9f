using System.Text.Encodings.Web;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Email;
using Primacy.Notifications.Messages;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Messages for groups of incidents.</summary>
public sealed class GroupMessageTests
{
    static readonly JsonSerializerOptions Indented = new()
    {
        WriteIndented = true,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    };

    static NotifierContext Context { get; } =
        new("on-call", new Uri("https://primacy.example/"), new FakeTimeProvider(TestIncidents.Start));

    [Fact]
    public void Group_message_counts_incidents_lists_the_most_severe_and_names_other_clusters()
    {
        var notice = IncidentMessage.Of(DeadRack(26), Context);

        Golden.Verify("group", $"{notice.Title}\n\n{notice.Text}");
        Assert.Equal(VerdictCode.MultiplePrimaries, notice.Incident.Code);
        Assert.False(notice.IsResolved);
    }

    [Fact]
    public void Template_is_rendered_per_incident_and_the_omitted_ones_are_counted()
    {
        var notice = IncidentMessage.Of(DeadRack(26), Context with { Templates = MessageTemplateTests.Example });

        Assert.StartsWith(
            "<!here> FIRING: c0 has multiple-primaries (and 25 more)",
            notice.Title,
            StringComparison.Ordinal
        );
        Assert.Matches("\n\nAnd [1-9][0-9]? more: c[0-9]+, ", notice.Text);
        Assert.InRange(notice.Text.Length, 1, 4000);
    }

    [Fact]
    public void Group_message_of_one_cluster_links_to_its_page()
    {
        var over = TestIncidents.ResolvedEvent(TestIncidents.Resolved(TestIncidents.Firing("orders")));
        var notice = IncidentMessage.Of(
            new DeliveryGroup([], [TestDeliveries.Of(over), TestDeliveries.Of(over)]),
            Context
        );

        Assert.Equal("[RESOLVED] 2 incidents at orders", notice.Title);
        Assert.Equal("https://primacy.example/clusters/orders", notice.Link?.AbsoluteUri);
        Assert.True(notice.IsResolved);
    }

    [Theory]
    [InlineData("slack")]
    [InlineData("teams")]
    [InlineData("webhook")]
    public async Task Group_message_payload_matches_golden_file(string name)
    {
        var profile = name switch
        {
            "slack" => HttpReceiverProfiles.Slack,
            "teams" => HttpReceiverProfiles.Teams,
            _ => HttpReceiverProfiles.Webhook,
        };
        await using var target = await HttpTestReceiver.StartHttpAsync(profile);
        using var notifier = (IGroupNotifier)target.Options(TimeSpan.FromSeconds(20)).Open(Context);

        Assert.Equal(DeliveryOutcome.Accepted, await notifier.DeliverAsync(DeadRack(3)));

        using var json = JsonDocument.Parse(Assert.Single(target.Posts).Body);
        Golden.Verify($"group-{name}", JsonSerializer.Serialize(json.RootElement, Indented));
    }

    [Fact]
    public void Mail_for_a_group_references_the_thread_of_each_incident()
    {
        var options = new EmailOptions
        {
            Host = "mail.example",
            Port = 587,
            From = "primacy@example.com",
            To = ["duty@example.com"],
        };
        var (batch, split) = (DeadRack(3), TestIncidents.Firing("c0"));

        using var mail = EmailMessage.Of(batch, options, Context);
        using var first = EmailMessage.Of(
            DeliveryGroup.Of(TestDeliveries.Of(TestIncidents.FiredEvent(split))),
            options,
            Context
        );
        using var again = EmailMessage.Of(batch, options, Context);

        Assert.Contains(first.MessageId, mail.References);
        Assert.Equal(3, mail.References.Count);
        Assert.NotEqual(first.MessageId, mail.MessageId);
        Assert.Equal(again.MessageId, mail.MessageId);
        Assert.Equal(3, mail.Headers.Count(header => header.Field == "X-Primacy-Incident"));
    }

    /// <summary>A split brain, unreachable primaries and a resolved incident, the most severe last.</summary>
    static DeliveryGroup DeadRack(int count) =>
        new(
            [new("rack", "r7")],
            Enumerable
                .Range(0, count)
                .Reverse()
                .Select(number =>
                    TestDeliveries.Of(
                        number == 0 ? TestIncidents.FiredEvent(TestIncidents.Firing("c0"))
                        : number == count - 1 ? TestIncidents.ResolvedEvent(TestIncidents.Resolved(Unreachable(number)))
                        : TestIncidents.FiredEvent(Unreachable(number))
                    )
                )
        );

    static Incident Unreachable(int number) =>
        TestIncidents.Firing($"c{number}", number) with
        {
            Key = $"c{number}/primary-unreachable/0",
            Verdict = new Verdict
            {
                Code = VerdictCode.PrimaryUnreachable,
                Summary = $"db{number} cannot be reached, while its standbys still stream from it.",
            },
        };
}
