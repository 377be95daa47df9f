using System.Net;
using Primacy.Analysis;
using Primacy.Kubernetes.Api;
using Primacy.Notifications;
using Primacy.Notifications.Messages;
using Primacy.Topology;

namespace Primacy.Kubernetes.Events;

/// <summary>Writes an Event to each pod that an incident concerns.</summary>
internal sealed class PodEventNotifier(PodEventOptions options, NotifierContext context) : INotifier
{
    /// <summary>Kubernetes deletes Events after one hour by default, so older ones are not worth writing.</summary>
    static readonly TimeSpan EventLifetime = TimeSpan.FromHours(1);

    /// <summary>Limits the number of API requests for an incident of a very large cluster.</summary>
    const int PodsMax = 32;

    public async Task<DeliveryOutcome> DeliverAsync(Delivery delivery)
    {
        var incident = delivery.Event.Incident;
        PodName[] pods =
        [
            .. incident
                .Verdict.Subjects.Concat(incident.Verdict.Primaries)
                .Distinct()
                .Select(instance => options.FindPod(incident.Cluster, instance))
                .OfType<PodName>()
                .Take(PodsMax),
        ];
        // Instances that were configured by address have no pod to annotate.
        if (pods.Length == 0)
            return DeliveryOutcome.Accepted;
        var outcome = await WriteEventsAsync(pods, PodEventText.Of(delivery, context));
        return
            outcome is DeliveryOutcome.Undelivered failure
            && context.Time.GetUtcNow() - delivery.CreatedAt > EventLifetime
            ? new DeliveryOutcome.Delivered(
                $"{failure.Reason}; gave up because no Event was written within {EventLifetime.TotalHours:0} h"
            )
            : outcome;
    }

    /// <summary>The connection belongs to the discovery service.</summary>
    public void Dispose() { }

    async Task<DeliveryOutcome> WriteEventsAsync(IReadOnlyList<PodName> pods, PodEventText text)
    {
        if (options.GetConnection() is not { } connection)
            return new DeliveryOutcome.Failed("has no connection to the Kubernetes API");
        using var timeout = new CancellationTokenSource(options.Timeout, context.Time);
        try
        {
            var events = new PodEventRecorder(connection, context.Time);
            foreach (var pod in pods)
            {
                if (await new PodClient(connection, pod).FindAsync(timeout.Token) is { } found)
                    await events.WriteAsync(found, text, timeout.Token);
            }
            return DeliveryOutcome.Accepted;
        }
        catch (ApiStatusException exception) when (exception.Status is HttpStatusCode.Forbidden)
        {
            return new DeliveryOutcome.Rejected(
                "requires permission to create and patch events: set events.enabled=true in the Helm chart, or turn "
                    + "Events off with 'events: false' under 'kubernetes'"
            );
        }
        catch (ApiStatusException exception)
        {
            return new DeliveryOutcome.Failed($"got HTTP {(int)exception.Status} from the API server");
        }
        catch (Exception exception) when (IsConnectionFailure(exception))
        {
            return new DeliveryOutcome.Failed(
                timeout.IsCancellationRequested
                    ? $"timed out after {options.Timeout.TotalSeconds:0.###} s"
                    : $"cannot be reached: {exception.Message}"
            );
        }
    }

    static bool IsConnectionFailure(Exception exception) =>
        ApiServerFaults.Include(exception)
        || exception is TimeoutException or OperationCanceledException or ObjectDisposedException;
}

/// <summary>
/// Kubernetes Events on pods, implemented as a notification receiver. This gives them ordering, at-least-once delivery
/// across restarts, and a single sender among several replicas.
/// </summary>
/// <param name="FindPod">Returns the pod of an instance; null if the instance was not discovered in Kubernetes.</param>
/// <param name="GetConnection">Returns the connection to the API server; null while there is none.</param>
internal sealed record PodEventOptions(
    Func<string, InstanceId, PodName?> FindPod,
    Func<KubernetesConnection?> GetConnection
) : ReceiverOptions
{
    public const string ReceiverName = "kubernetes-events";

    public override INotifier Open(NotifierContext context) => new PodEventNotifier(this, context);

    /// <summary>Creates the receiver, which runs in addition to the configured ones.</summary>
    public Receiver ToReceiver() => new(ReceiverName, this) { Verdicts = PodEventText.Verdicts };
}

/// <summary>The content of an Event, as <c>kubectl describe pod</c> shows it.</summary>
/// <param name="Reason">A CamelCase word that people and programs can filter by.</param>
/// <param name="Type">Warning or Normal.</param>
/// <param name="Message">A single line of text.</param>
internal sealed record PodEventText(string Reason, string Type, string Message)
{
    /// <summary>The events.k8s.io/v1 API limits a note to 1,024 bytes.</summary>
    const int MessageLengthMax = 900;

    /// <summary>The verdicts for which Events are written: those where a pod's writes may be lost.</summary>
    public static IReadOnlyList<VerdictCode> Verdicts { get; } =
    [VerdictCode.MultiplePrimaries, VerdictCode.IsolatedPrimarySuspected, VerdictCode.StandbyOnLosingBranch];

    public static PodEventText Of(Delivery delivery, NotifierContext context)
    {
        var notice = IncidentMessage.Of(delivery, context);
        var (reason, title) = Describe(notice.Incident.Code);
        var recommendation = notice.IsResolved ? null : notice.Facts.FirstOrDefault(fact => fact.Kind is FactKind.Keep);
        string[] parts =
        [
            $"{title}: {notice.Summary}",
            .. recommendation is null ? [] : new[] { $"Keep {recommendation.Text}." },
            .. notice.Link is { } link ? new[] { link.AbsoluteUri } : [],
        ];
        var message = AdviceText.ToSingleLine(string.Join(' ', parts), MessageLengthMax);
        return notice.IsResolved
            ? new PodEventText($"{reason}Resolved", "Normal", message)
            : new PodEventText(reason, "Warning", message);
    }

    static (string Reason, string Title) Describe(VerdictCode code) =>
        code switch
        {
            VerdictCode.MultiplePrimaries => ("MultiplePrimaries", "second primary"),
            VerdictCode.IsolatedPrimarySuspected => ("IsolatedPrimarySuspected", "isolated primary suspected"),
            VerdictCode.StandbyOnLosingBranch => ("StandbyOnLosingBranch", "standby on the losing branch"),
            _ => ("Incident", code.Slug),
        };
}
