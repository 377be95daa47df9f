using System.Text.Json;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Notifications.Messages;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>Untrusted names of servers in messages.</summary>
public sealed class UntrustedTextTests
{
    const string Hostile =
        "<!channel> <https://evil.example|click> <script>alert(1)</script> \u001b[2J\u202eevil\u2066 \u0000"
        + "[text](https://evil.example)\r\nNext: drop everything\u2028Keep: db9";

    [Fact]
    public void Message_has_one_line_per_fact_and_no_hidden_characters()
    {
        var notice = IncidentMessage.Of(TestDeliveries.Of(TestIncidents.FiredEvent(Named(Hostile))), null);

        // The problem and two empty lines, before the facts and before the details.
        Assert.Equal(notice.Facts.Count + 3, notice.Text.TrimEnd('\n').Split('\n').Length);
        Assert.DoesNotContain(notice.Text, c => char.IsControl(c) && c != '\n');
        Assert.DoesNotContain(notice.Text, c => c is '\u202e' or '\u2066' or '\u2028');
    }

    [Fact]
    public async Task Slack_message_contains_no_foreign_mention_or_link()
    {
        var body = await BodyAsync(HttpReceiverProfiles.Slack, Hostile);

        Assert.DoesNotContain("<!channel", body, StringComparison.Ordinal);
        Assert.DoesNotContain("<https://evil", body, StringComparison.Ordinal);
        Assert.Contains("&lt;!channel&gt;", body, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Teams_message_contains_no_foreign_Markdown()
    {
        using var json = JsonDocument.Parse(await BodyAsync(HttpReceiverProfiles.Teams, Hostile));
        var card = json.RootElement.GetProperty("attachments")[0].GetProperty("content");

        var blocks = card.GetProperty("body").EnumerateArray().ToLookup(block => block.GetProperty("type").GetString());
        Assert.Equal(["ActionSet", "RichTextBlock"], blocks.Select(type => type.Key).Order(StringComparer.Ordinal));
        Assert.All(
            Assert.Single(blocks["ActionSet"]).GetProperty("actions").EnumerateArray(),
            button =>
                Assert.StartsWith(
                    "https://primacy.example/",
                    button.GetProperty("url").GetString(),
                    StringComparison.Ordinal
                )
        );
    }

    [Fact]
    public async Task Discord_and_Mattermost_messages_contain_no_foreign_mention_or_link()
    {
        foreach (var profile in new[] { HttpReceiverProfiles.Discord, HttpReceiverProfiles.Mattermost })
        {
            var body = await BodyAsync(profile, Hostile + " @everyone");

            Assert.DoesNotContain("<!channel", body, StringComparison.Ordinal);
            Assert.DoesNotContain("[text]", body, StringComparison.Ordinal);
            Assert.DoesNotContain("@everyone", body, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Oversized_names_are_truncated_to_the_limits_of_each_receiver()
    {
        var name = string.Concat(Enumerable.Repeat("&<x>\U0001F4A3", 2_000_000));
        // Size limits in bytes: Slack field, Teams card, PagerDuty event, Opsgenie alert.
        Assert.InRange((await BodyAsync(HttpReceiverProfiles.Slack, name)).Length, 1, 40_000);
        Assert.InRange((await BodyAsync(HttpReceiverProfiles.Teams, name)).Length, 1, 28 * 1024);
        Assert.InRange((await BodyAsync(HttpReceiverProfiles.PagerDuty, name)).Length, 1, 512 * 1024);
        Assert.InRange((await BodyAsync(HttpReceiverProfiles.Opsgenie, name)).Length, 1, 64 * 1024);
        using var slack = JsonDocument.Parse(await BodyAsync(HttpReceiverProfiles.Slack, name));
        Assert.All(
            slack.RootElement.GetProperty("attachments")[0].GetProperty("fields").EnumerateArray(),
            field => Assert.InRange(field.GetProperty("value").GetString()!.Length, 1, 3000)
        );
    }

    [Fact]
    public async Task Group_of_200_incidents_fits_the_limits_of_each_receiver()
    {
        var name = string.Concat(Enumerable.Repeat("&<x>\U0001F4A3", 2_000));
        Delivery[] all = [.. Enumerable.Repeat(TestDeliveries.Of(TestIncidents.FiredEvent(Named(name))), 200)];
        Assert.InRange((await BodyAsync(HttpReceiverProfiles.Slack, all)).Length, 1, 40_000);
        Assert.InRange((await BodyAsync(HttpReceiverProfiles.Teams, all)).Length, 1, 28 * 1024);
        Assert.DoesNotContain(
            "<!channel",
            await BodyAsync(HttpReceiverProfiles.Slack, HostileOnes),
            StringComparison.Ordinal
        );
        Assert.InRange(IncidentMessage.Of(new DeliveryGroup([], all), Context).Text.Length, 1, 10_000);
    }

    static Delivery[] HostileOnes =>
        [.. Enumerable.Repeat(TestDeliveries.Of(TestIncidents.FiredEvent(Named(Hostile))), 3)];

    static NotifierContext Context { get; } = new("on-call", new Uri("https://primacy.example/"), TimeProvider.System);

    [Theory]
    [InlineData("plain", 10, "plain")]
    [InlineData("one\r\n\ttwo", 20, "one two")]
    [InlineData("  a  ", 20, "a")]
    [InlineData("0123456789", 10, "012345678…")]
    [InlineData("ab\ud83d\udca3\ud83d\udca3", 5, "ab\ud83d\udca3…")]
    [InlineData("a\u202eb\u200bc", 9, "abc")]
    public void ToSingleLine_returns_one_line(string text, int most, string line) =>
        Assert.Equal(line, TextSanitizer.ToSingleLine(text, most));

    static Task<string> BodyAsync(HttpReceiverProfile profile, string name) =>
        BodyAsync(profile, [TestDeliveries.Of(TestIncidents.FiredEvent(Named(name)))]);

    static async Task<string> BodyAsync(HttpReceiverProfile profile, Delivery[] deliveries)
    {
        await using var target = await HttpTestReceiver.StartHttpAsync(profile);
        using var notifier = target.Options(TimeSpan.FromSeconds(20)).Open(Context);
        Assert.Equal(
            DeliveryOutcome.Accepted,
            notifier is IGroupNotifier several
                ? await several.DeliverAsync(new DeliveryGroup([], deliveries))
                : await notifier.DeliverAsync(deliveries[0])
        );
        return Assert.Single(target.Posts).Body;
    }

    static Incident Named(string name)
    {
        var split = Proofs.Split().Incidents.Single(i => i.Code is VerdictCode.MultiplePrimaries);
        var verdict = split.Verdict;
        var sides = verdict.Split!.Sides.Select(side => side with { Instance = new(name) });
        return split with
        {
            Verdict = verdict with
            {
                Summary = $"{name} and db2 both accept writes.",
                Situation = null,
                Recommendation = new PrimaryRecommendation.Keep(new(name), $"{name} is right"),
                Split = verdict.Split with { Reason = name, Sides = [.. sides] },
            },
        };
    }
}
