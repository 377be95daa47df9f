using System.Globalization;
using Primacy.Analysis;
using Primacy.Incidents;

namespace Primacy.Notifications;

/// <summary>
/// Sends a test incident, firing and resolved, to receivers and reports their responses. It does not pass the pipeline:
/// routes and mutes do not apply, nothing is retried, and the journal does not contain it.
/// </summary>
internal sealed class ReceiverTester(TimeProvider time)
{
    (IReadOnlyList<Receiver> Receivers, Uri? Page) _current = ([], null);

    /// <summary>True to send only the resolved notification, which pages no one, to receivers that take it.</summary>
    public bool IsQuiet { get; init; }

    /// <summary>The receivers of the current configuration.</summary>
    public IReadOnlyList<string> Names => [.. _current.Receivers.Select(receiver => receiver.Name)];

    /// <summary>Sets the receivers, at the start and after a reload.</summary>
    /// <param name="receivers">All receivers. Those that take only some verdicts are left out.</param>
    /// <param name="page">URL of the web interface for links in notifications.</param>
    public void Use(IEnumerable<Receiver> receivers, Uri? page) =>
        _current = ([.. receivers.Where(receiver => receiver.Verdicts.Count == 0)], page);

    /// <summary>Tests a receiver, or all of them; returns null if there is none with this name.</summary>
    /// <param name="name">Name of the receiver; null for all.</param>
    /// <param name="by">Name of the user, for the message.</param>
    public async Task<IReadOnlyList<ReceiverTestResult>?> RunAsync(string? name, string by)
    {
        var (receivers, page) = _current;
        Receiver[] tested = [.. receivers.Where(receiver => name is null || receiver.Name == name)];
        if (tested.Length == 0 && name is not null)
            return null;
        var results = await Task.WhenAll(tested.Select(receiver => RunAsync(receiver, page, by)));
        return [.. results.SelectMany(one => one)];
    }

    async Task<IReadOnlyList<ReceiverTestResult>> RunAsync(Receiver receiver, Uri? page, string by)
    {
        var answers = new List<string>();
        var context = new NotifierContext(receiver.Name, page, time)
        {
            Templates = receiver.Templates,
            // An Alertmanager's peers answer at the same time.
            Answered = answer =>
            {
                lock (answers)
                    answers.Add(answer);
            },
        };
        using var notifier = receiver.Options.Open(context);
        var firing = TestIncident.Create(by, time.GetUtcNow());
        if (IsQuiet)
            return receiver.SendsResolved ? [await SendAsync(IncidentEventKind.Resolved, Ended())] : [];
        var first = await SendAsync(IncidentEventKind.Fired, firing);
        if (!receiver.SendsResolved || !first.IsAccepted)
            return [first];
        return [first, await SendAsync(IncidentEventKind.Resolved, Ended())];

        Incident Ended() => firing with { Phase = IncidentPhase.Resolved, ResolvedAt = time.GetUtcNow() };

        async Task<ReceiverTestResult> SendAsync(IncidentEventKind kind, Incident incident)
        {
            answers.Clear();
            var now = time.GetUtcNow();
            var delivery = Delivery.Of(0, receiver.Name, new IncidentEvent(kind, now, incident), now);
            var outcome = await notifier.DeliverAsync(delivery);
            var answer = outcome switch
            {
                DeliveryOutcome.Undelivered failure => failure.Reason,
                DeliveryOutcome.Delivered { Warning: { } warning } => warning,
                _ => string.Join("; ", answers),
            };
            return new ReceiverTestResult(receiver.Name, kind, outcome is DeliveryOutcome.Delivered, answer);
        }
    }
}

/// <summary>Response of a receiver to a test.</summary>
/// <param name="Kind">Fired or Resolved.</param>
/// <param name="Answer">The response, or the reason of the failure as a phrase whose subject is the receiver.</param>
internal sealed record ReceiverTestResult(string Receiver, IncidentEventKind Kind, bool IsAccepted, string Answer);

internal static class TestIncident
{
    /// <summary>Real clusters cannot have this name: theirs are in lower case.</summary>
    public const string Cluster = "TEST";

    /// <summary>Creates a critical incident, so that on-call services treat it like a split brain.</summary>
    public static Incident Create(string by, DateTimeOffset now) =>
        new()
        {
            Key = $"{Cluster}/{now.UtcDateTime.ToString(Incident.KeyTimeFormat, CultureInfo.InvariantCulture)}",
            Cluster = Cluster,
            Verdict = new Verdict
            {
                Code = VerdictCode.MultiplePrimaries,
                Summary = $"This is a test of notifications by {by}. No database is affected.",
            },
            Phase = IncidentPhase.Firing,
            Since = now,
            FiredAt = now,
            LastSeen = now,
        };
}
