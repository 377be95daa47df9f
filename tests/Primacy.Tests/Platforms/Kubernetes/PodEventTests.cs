using k8s;
using k8s.Models;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Events;
using Primacy.Notifications;
using Primacy.Tests.Storage;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests the Events that are written to the pods of a split-brain.</summary>
public sealed class PodEventTests(ControlPlaneFixture kube)
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Both_primaries_pods_get_an_Event()
    {
        var ns = await StartAsync();

        Assert.Equal(DeliveryOutcome.Accepted, await NotifyAsync(ns, TestIncidents.FiredEvent(Split())));

        foreach (var pod in (string[])["db-1", "db-2"])
        {
            var podEvent = Assert.Single(await EventsAsync(ns, pod));
            Assert.Equal(("Warning", "MultiplePrimaries", 1), (podEvent.Type, podEvent.Reason, podEvent.Count));
            Assert.Equal(("primacy", "primacy"), (podEvent.Source.Component, podEvent.ReportingComponent));
            Assert.StartsWith("second primary: ", podEvent.Message, StringComparison.Ordinal);
            Assert.Contains("db-1 and db-2 both accept writes", podEvent.Message, StringComparison.Ordinal);
            Assert.EndsWith("https://primacy.example/clusters/c", podEvent.Message, StringComparison.Ordinal);
        }
        Assert.Empty(await EventsAsync(ns, "db-3"));
    }

    [Fact]
    public async Task Changes_increment_the_count_and_the_resolution_is_a_normal_Event()
    {
        var ns = await StartAsync();
        var (split, changed) = (Split(), Split("both sides have committed"));
        await NotifyAsync(ns, TestIncidents.FiredEvent(split));
        await NotifyAsync(ns, new IncidentEvent(IncidentEventKind.Changed, split.Since, changed));
        await NotifyAsync(ns, new IncidentEvent(IncidentEventKind.Changed, split.Since, changed));

        await NotifyAsync(ns, TestIncidents.ResolvedEvent(TestIncidents.Resolved(changed)));

        var events = await EventsAsync(ns, "db-1");
        var firing = Assert.Single(events, one => one.Type == "Warning");
        Assert.Equal(3, firing.Count);
        Assert.Contains("both sides have committed", firing.Message, StringComparison.Ordinal);
        Assert.True(firing.LastTimestamp >= firing.FirstTimestamp);
        var end = Assert.Single(events, one => one.Type == "Normal");
        Assert.Equal("MultiplePrimariesResolved", end.Reason);
        Assert.StartsWith("second primary: The split is over.", end.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Event_messages_are_short_and_without_control_characters()
    {
        var ns = await StartAsync();

        await NotifyAsync(ns, TestIncidents.FiredEvent(Split($"\e[2J\u202Eevil\n{new string('ä', 3000)}")));

        var podEvent = Assert.Single(await EventsAsync(ns, "db-1"));
        Assert.DoesNotContain(podEvent.Message, char.IsControl);
        Assert.DoesNotContain("\u202E", podEvent.Message, StringComparison.Ordinal);
        Assert.InRange(podEvent.Message.Length, 1, 1024);
    }

    [Fact]
    public async Task Instances_without_a_pod_are_skipped()
    {
        var ns = await StartAsync();
        await DeleteAsync(ns);
        var elsewhere = Notifier((_, _) => null, () => null);

        Assert.Equal(DeliveryOutcome.Accepted, await NotifyAsync(ns, TestIncidents.FiredEvent(Split())));
        Assert.Equal(
            DeliveryOutcome.Accepted,
            await elsewhere.DeliverAsync(DeliveryOf(TestIncidents.FiredEvent(Split())))
        );

        Assert.Single(await EventsAsync(ns, "db-2"));

        async Task DeleteAsync(string from) =>
            await (await kube.StartedAsync()).DeleteAsync(from, Primacy.Kubernetes.Api.ObjectKind.Pod, "db-1");
    }

    [Fact]
    public async Task Failed_Events_are_retried_for_an_hour()
    {
        var fired = TestIncidents.FiredEvent(Split());
        var notifier = Notifier((_, instance) => new PodName("default", instance.Name), () => null);

        var first = await notifier.DeliverAsync(DeliveryOf(fired));
        var late = await notifier.DeliverAsync(DeliveryOf(fired) with { CreatedAt = Now - TimeSpan.FromHours(2) });

        Assert.Equal(new DeliveryOutcome.Failed("has no connection to the Kubernetes API"), first);
        var delivered = Assert.IsType<DeliveryOutcome.Delivered>(late);
        Assert.Contains("no Event was written within 1 h", delivered.Warning, StringComparison.Ordinal);
    }

    /// <summary>An unhandled exception in a notifier would stop the service.</summary>
    [Fact]
    public async Task An_unreadable_token_file_is_retried()
    {
        using var directory = new TemporaryDirectory();
        using var connection = UnreadableTokenFile.Connect(directory);
        var notifier = Notifier((_, instance) => new PodName("shop", instance.Name), () => connection);

        var outcome = await notifier.DeliverAsync(DeliveryOf(TestIncidents.FiredEvent(Split())));

        Assert.StartsWith(
            "cannot be reached: ",
            Assert.IsType<DeliveryOutcome.Failed>(outcome).Reason,
            StringComparison.Ordinal
        );
    }

    static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    static Incident Split(string? summary = null)
    {
        InstanceId[] primaries = [new("db-1"), new("db-2")];
        var firing = TestIncidents.Firing("c");
        return firing with
        {
            Verdict = new Verdict
            {
                Code = VerdictCode.MultiplePrimaries,
                Summary = summary ?? "db-1 and db-2 both accept writes.",
                Primaries = [.. primaries],
                Subjects = [.. primaries],
                Recommendation = new PrimaryRecommendation.Keep(primaries[1], "a majority streams from it"),
            },
        };
    }

    async Task<string> StartAsync()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        foreach (var number in (int[])[1, 2, 3])
            await plane.CreateAsync(ns, Manifest.Pod($"db-{number}", "app=db", $"10.0.0.{number}"));
        return ns;
    }

    async Task<DeliveryOutcome> NotifyAsync(string ns, IncidentEvent incidentEvent)
    {
        var plane = await kube.StartedAsync();
        return await Notifier((_, instance) => new PodName(ns, instance.Name), () => plane.Admin)
            .DeliverAsync(DeliveryOf(incidentEvent));
    }

    static PodEventNotifier Notifier(Func<string, InstanceId, PodName?> find, Func<KubernetesConnection?> connect) =>
        new(
            new PodEventOptions(find, connect),
            new NotifierContext(PodEventOptions.ReceiverName, new Uri("https://primacy.example/"), TimeProvider.System)
        );

    internal static Delivery DeliveryOf(IncidentEvent incidentEvent) =>
        new()
        {
            Id = 1,
            Receiver = PodEventOptions.ReceiverName,
            Event = incidentEvent,
            CreatedAt = Now,
            Attempts = 0,
            NextAttempt = Now,
        };

    /// <summary>Returns the Events that <c>kubectl describe</c> would select.</summary>
    async Task<IList<Corev1Event>> EventsAsync(string ns, string pod)
    {
        var client = (await kube.StartedAsync()).Client;
        var pods = await client.CoreV1.ListNamespacedPodAsync(
            ns,
            fieldSelector: $"metadata.name={pod}",
            cancellationToken: Cancellation
        );
        var uid = pods.Items.Single().Metadata.Uid;
        var events = await client.CoreV1.ListNamespacedEventAsync(
            ns,
            fieldSelector: $"involvedObject.name={pod},involvedObject.namespace={ns},involvedObject.uid={uid}",
            cancellationToken: Cancellation
        );
        return events.Items;
    }
}
