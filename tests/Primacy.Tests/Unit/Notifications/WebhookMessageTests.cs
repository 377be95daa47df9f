using System.Text.Json;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Notifications;
using Primacy.Notifications.Webhook;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Notifications;

public sealed class WebhookMessageTests
{
    static readonly Uri Page = new("http://127.0.0.1:9432/");

    static readonly JsonSerializerOptions Indented = new() { WriteIndented = true };

    [Fact]
    public void Webhook_message_of_a_firing_incident_matches_golden_file() =>
        Golden.Verify("webhook-firing", Readable(TestIncidents.FiredEvent(TestIncidents.Firing("orders"))));

    [Fact]
    public void Webhook_message_of_a_resolved_incident_matches_golden_file() =>
        Golden.Verify(
            "webhook-resolved",
            Readable(TestIncidents.ResolvedEvent(TestIncidents.Resolved(TestIncidents.Firing("orders"))))
        );

    [Fact]
    public void Resolution_repeats_neither_the_fault_nor_its_advice()
    {
        var resolved = TestIncidents.Resolved(TestIncidents.Firing("orders")) with
        {
            Verdict = new() { Code = VerdictCode.NoPrimary, Summary = "No member accepts writes. Start db1." },
        };

        var message = Readable(TestIncidents.ResolvedEvent(resolved));

        Assert.Contains(
            "The alert no-primary has ended, but Primacy cannot confirm that clients can write.",
            message,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain("No action is needed", message, StringComparison.Ordinal);
        Assert.DoesNotContain("Start db1", message, StringComparison.Ordinal);
    }

    [Fact]
    public void Resolution_of_an_outage_names_the_primary_and_the_duration()
    {
        var resolved = TestIncidents.Resolved(TestIncidents.Firing("orders")) with
        {
            Verdict = new() { Code = VerdictCode.NoPrimary, Summary = "No member accepts writes." },
            Since = TestIncidents.Start,
            LastSeen = TestIncidents.Start.AddSeconds(31),
            Kept = new("db2"),
            IsLossless = true,
        };

        Assert.Contains(
            "db2 is the primary. Writes failed for at least 31 s, as last seen at 2026-03-01 03:00:31 UTC. "
                + "No commit was lost.",
            Readable(TestIncidents.ResolvedEvent(resolved)),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Split_brain_message_contains_kind_writes_and_votes()
    {
        var incident = Proofs.Split().Incidents.Single(i => i.Code is VerdictCode.MultiplePrimaries);

        Golden.Verify("webhook-split", Readable(TestIncidents.FiredEvent(incident)));
    }

    [Fact]
    public void Warning_that_becomes_critical_leaves_no_alert_firing()
    {
        var ledger = new LossLedger("orders", [], TestIncidents.Start).Add(new(new("a"), new("b"), new(1), null));
        var key = ledger.Incidents[0].Key;
        ledger = (ledger with { Now = ledger.Now.AddMinutes(1) })
            .Fire(BranchTracker.None)
            .Update(key, loss => loss with { Readings = [TestReadings.Export(3)] })
            .Dismiss(key, "Dismissed.");

        var sent =
            from change in ledger.Changes.Skip(1)
            from alert in JsonElement.Parse(Readable(change.Event!)).GetProperty("alerts").EnumerateArray()
            select $"{alert.GetProperty("labels").GetProperty("severity")} {alert.GetProperty("status")}";

        Assert.Equal(
            ["warning firing", "critical firing", "warning resolved", "critical resolved", "warning resolved"],
            sent
        );
    }

    [Fact]
    public void Labels_do_not_change_while_an_alert_fires()
    {
        var known = Proofs.Split().Incidents.Single(i => i.Code is VerdictCode.MultiplePrimaries);
        var before = known with
        {
            Verdict = known.Verdict with { SubKind = null, Split = null, Recommendation = null },
        };

        Assert.Equal(WebhookLabels.Of(before), WebhookLabels.Of(known));
        Assert.Equal(AlertFingerprint.Of(WebhookLabels.Of(before)), AlertFingerprint.Of(WebhookLabels.Of(known)));
        var annotations = WebhookAnnotations.Of(before, Page);
        Assert.Equal((null, null, null), (annotations.SubKind, annotations.Harm, annotations.Votes));
    }

    [Fact]
    public void Undecided_split_names_the_command_to_choose()
    {
        var split = TestIncidents.Firing("orders");

        var annotations = WebhookAnnotations.Of(
            split with
            {
                Verdict = split.Verdict with { Recommendation = null },
            },
            Page
        );

        Assert.EndsWith($"primacy plan {split.Cluster} --keep NAME", annotations.Description, StringComparison.Ordinal);
    }

    /// <summary>Fields listed in https://prometheus.io/docs/alerting/latest/configuration/.</summary>
    [Fact]
    public void Webhook_message_has_the_fields_of_version_4()
    {
        using var json = JsonDocument.Parse(
            WebhookMessage.Of(GroupOf(TestIncidents.FiredEvent(TestIncidents.Firing("orders"))), "r", Page).ToJson()
        );
        var root = json.RootElement;
        Assert.Equal(
            [
                "version",
                "groupKey",
                "truncatedAlerts",
                "status",
                "receiver",
                "groupLabels",
                "commonLabels",
                "commonAnnotations",
                "externalURL",
                "notification_reason",
                "alerts",
            ],
            root.EnumerateObject().Select(field => field.Name)
        );
        Assert.Equal(JsonValueKind.Number, root.GetProperty("truncatedAlerts").ValueKind);
        var alert = Assert.Single(root.GetProperty("alerts").EnumerateArray());
        Assert.Equal(
            ["status", "labels", "annotations", "startsAt", "endsAt", "generatorURL", "fingerprint"],
            alert.EnumerateObject().Select(field => field.Name)
        );
        Assert.All(
            [alert.GetProperty("labels"), alert.GetProperty("annotations"), root.GetProperty("groupLabels")],
            map => Assert.All(map.EnumerateObject(), entry => Assert.Equal(JsonValueKind.String, entry.Value.ValueKind))
        );
    }

    [Fact]
    public void Fingerprint_depends_on_the_cluster_and_not_on_the_incident()
    {
        var first = FingerprintOf(TestIncidents.FiredEvent(TestIncidents.Firing("orders", 1)));

        Assert.Matches("^[0-9a-f]{16}$", first);
        Assert.Equal(first, FingerprintOf(TestIncidents.FiredEvent(TestIncidents.Firing("orders", 2))));
        Assert.NotEqual(first, FingerprintOf(TestIncidents.FiredEvent(TestIncidents.Firing("payments", 1))));
    }

    /// <summary>The expected value was computed with Prometheus' algorithm in another language.</summary>
    [Fact]
    public void Fingerprint_equals_that_of_Prometheus() =>
        Assert.Equal(
            "145fa1c5cf032c65",
            AlertFingerprint.Of(new WebhookLabels("MultiplePrimaries", "orders", "critical"))
        );

    [Fact]
    public void Group_key_escapes_quotes() =>
        Assert.Equal(
            """{}:{alertname="MultiplePrimaries", cluster="a\"b\\c"}""",
            WebhookMessage.Of(GroupOf(TestIncidents.FiredEvent(TestIncidents.Firing("a\"b\\c"))), "r", null).GroupKey
        );

    static DeliveryGroup GroupOf(IncidentEvent happened) => DeliveryGroup.Of(TestDeliveries.Of(happened));

    static string FingerprintOf(IncidentEvent happened) =>
        WebhookMessage.Of(GroupOf(happened), "r", null).Alerts[0].Fingerprint;

    static string Readable(IncidentEvent happened)
    {
        using var json = JsonDocument.Parse(
            WebhookMessage.Of(GroupOf(happened), "https://hooks.example", Page).ToJson()
        );
        return JsonSerializer.Serialize(json.RootElement, Indented);
    }
}
