using System.Text.Json;
using Microsoft.AspNetCore.WebUtilities;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Configuration.Yaml;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Tests.Configuration;
using Primacy.Tests.Documentation;
using Primacy.Tests.Notifications.Contract;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

/// <summary>
/// The examples of the manual for services without a kind of their own, sent to a mock and compared with what each
/// service requires.
/// </summary>
public sealed class OtherServicesTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Google_Chat_gets_a_text_in_a_thread_of_the_incident()
    {
        var (firing, resolved) = await SendAsync("google-chat", """{"name":"spaces/SPACE/messages/1.1"}""");

        Assert.StartsWith("/chat.googleapis.com/v1/spaces/SPACE/messages?key=", firing.Path, StringComparison.Ordinal);
        Assert.StartsWith(
            "[FIRING] orders: Two primaries. Keep db2.\n\n",
            Text(firing, "text"),
            StringComparison.Ordinal
        );
        Assert.StartsWith("[RESOLVED] orders: ", Text(resolved, "text"), StringComparison.Ordinal);
        Assert.Equal(Thread(firing), Thread(resolved));

        static string? Thread(RecordedRequest post) =>
            Json(post).GetProperty("thread").GetProperty("threadKey").GetString();
    }

    [Fact]
    public async Task Splunk_OnCall_gets_a_critical_message_and_the_recovery_of_the_same_entity()
    {
        var (firing, resolved) = await SendAsync("splunk-on-call", """{"result":"success","entity_id":"x"}""");

        Assert.Equal(("CRITICAL", "RECOVERY"), (Text(firing, "message_type"), Text(resolved, "message_type")));
        Assert.Equal(Text(firing, "entity_id"), Text(resolved, "entity_id"));
        Assert.NotEqual("", Text(firing, "state_message"));
    }

    [Fact]
    public async Task Ntfy_gets_a_topic_and_a_numeric_priority()
    {
        var (firing, resolved) = await SendAsync(
            "ntfy",
            """{"id":"hwQ2YpKdmg","event":"message","topic":"dba-alerts"}"""
        );

        Assert.Equal("Bearer a-secret-of-ntfy.token", firing.Headers["Authorization"]);
        Assert.Equal("dba-alerts", Text(firing, "topic"));
        Assert.Equal((5, 3), (Priority(firing), Priority(resolved)));

        static int Priority(RecordedRequest post) => Json(post).GetProperty("priority").GetInt32();
    }

    [Fact]
    public async Task Pushover_gets_a_form_within_its_limits()
    {
        var (firing, resolved) = await SendAsync("pushover", """{"status":1,"request":"647d2300"}""");
        var form = QueryHelpers.ParseQuery(firing.Body);

        Assert.Equal("application/x-www-form-urlencoded", firing.Headers["Content-Type"]);
        Assert.Equal("a-secret-of-pushover.token", form["token"]);
        Assert.Equal("2 60 3600", $"{form["priority"]} {form["retry"]} {form["expire"]}");
        Assert.InRange(form["message"].ToString().Length, 1, 1024);
        Assert.InRange(form["title"].ToString().Length, 1, 250);
        Assert.Equal("https://primacy.example/clusters/orders", form["url"]);
        Assert.False(QueryHelpers.ParseQuery(resolved.Body).ContainsKey("priority"));
    }

    [Theory]
    [InlineData(
        "incident-io",
        "/api.incident.io/v2/alert_events/alertmanager/SOURCE",
        "Bearer a-secret-of-incident-io.token"
    )]
    [InlineData("grafana-irm", "/oncall.example/integrations/v1/alertmanager/KEY/", "")]
    [InlineData(
        "rootly",
        "/webhooks.rootly.com/webhooks/incoming/alertmanager_webhooks",
        "Bearer a-secret-of-rootly.token"
    )]
    public async Task Services_with_an_Alertmanager_integration_get_its_webhook(string name, string path, string login)
    {
        var (firing, resolved) = await SendAsync(name, "");

        Assert.Equal((path, login), (firing.Path, firing.Headers.GetValueOrDefault("Authorization", "")));
        Assert.Equal(
            ("4", "firing", "resolved"),
            (Text(firing, "version"), Text(firing, "status"), Text(resolved, "status"))
        );
        Assert.Equal(Text(firing, "groupKey"), Text(resolved, "groupKey"));
    }

    async Task<(RecordedRequest Firing, RecordedRequest Resolved)> SendAsync(string name, string response)
    {
        await using var target = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.Custom);
        target.Response = new ServiceResponse(200, "application/json", response);
        var receiver = Read(name, target.Url);
        using var notifier = receiver.Options.Open(
            new NotifierContext(name, new Uri("https://primacy.example/"), TimeProvider.System)
        );
        var split = Proofs.Split().Incidents.Single(incident => incident.Code is VerdictCode.MultiplePrimaries);
        var over = split with { Phase = IncidentPhase.Resolved, ResolvedAt = split.Since.AddMinutes(7) };
        foreach (var happened in new[] { TestIncidents.FiredEvent(split), TestIncidents.ResolvedEvent(over) })
            Assert.Equal(DeliveryOutcome.Accepted, await notifier.DeliverAsync(TestDeliveries.Of(happened)));
        return (target.Posts[0], target.Posts[1]);
    }

    /// <summary>Reads a receiver from its example in the manual; its URL leads to the mock.</summary>
    Receiver Read(string name, Uri mock)
    {
        var example = ManualText
            .Examples("reference/receivers")
            .Single(text => text.Contains($"- name: {name}\n", StringComparison.Ordinal));
        foreach (var file in new[] { "ntfy.token", "pushover.token", "incident-io.token", "rootly.token" })
            File.WriteAllText(_directory[file], $"a-secret-of-{file}\n");
        var problems = new Problems();
        var loaded = new ConfigurationFileReader(_directory["primacy.yaml"], TestEnvironment.Nothing, problems).Read(
            new StringReader(example.Replace("https://", mock.AbsoluteUri, StringComparison.Ordinal))
        );
        Assert.Empty(problems.Errors);
        return loaded!.Options.Notifications.Receivers.Single(receiver => receiver.Name == name);
    }

    static JsonElement Json(RecordedRequest post)
    {
        using var json = JsonDocument.Parse(post.Body);
        return json.RootElement.Clone();
    }

    static string? Text(RecordedRequest post, string name) => Json(post).GetProperty(name).GetString();
}
