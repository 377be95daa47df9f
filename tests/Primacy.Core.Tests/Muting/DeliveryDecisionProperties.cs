using CsCheck;
using Primacy.Incidents;
using Xunit;
using static Primacy.Muting.MuteFixtures;

namespace Primacy.Muting;

/// <summary>Deliveries of one incident with silences starting and ending at any time.</summary>
public sealed class DeliveryDecisionProperties
{
    const int Iterations = 20_000;

    /// <summary>Number of changes before the end, whether the incident ends, and when it is muted.</summary>
    static readonly Gen<(int Changes, bool Ends, bool[] Muted)> Incidents = Gen.Select(
        Gen.Int[0, 4],
        Gen.Bool,
        Gen.Bool.Array[8]
    );

    [Fact]
    public void Muted_events_are_not_sent_except_the_end_of_a_notified_incident() =>
        Incidents.ForAll(
            history =>
            {
                var receiver = Deliver(history);
                foreach (var (sent, wasMuted, wasKnown) in receiver.Format)
                    Assert.True(!wasMuted || (sent.Kind is IncidentEventKind.Resolved && wasKnown), $"{sent.Kind}");
            },
            iter: Iterations
        );

    [Fact]
    public void Receiver_is_up_to_date_after_the_last_mute() =>
        Incidents.ForAll(
            history =>
            {
                var (receiver, all) = (Deliver(history), Events(history));
                if (receiver.Format.Count > 0 || !history.Ends)
                    Assert.Equal(all[^1], receiver.Format[^1].Event);
                Assert.Empty(receiver.Waiting);
            },
            iter: Iterations
        );

    [Fact]
    public void Events_are_sent_once_and_in_order() =>
        Incidents.ForAll(
            history =>
            {
                var sent = Deliver(history).Format.Select(one => one.Event.At).ToArray();
                Assert.Equal(sent.Distinct().Order(), sent);
            },
            iter: Iterations
        );

    [Fact]
    public void Only_the_newest_held_event_is_sent()
    {
        Incidents.ForAll(history => Assert.Equal(0, Deliver(history).Stale), iter: Iterations);
        var all = Events((1, true, []));
        var (fired, changed, resolved) = (all[0], all[1], all[2]);
        // A silence ends just as a newer event arrives.
        AssertDiscards(1, wasNotified: false, new(fired, IsHeld: true), new(changed, IsHeld: false));
        AssertDiscards(1, wasNotified: true, new(changed, IsHeld: true), new(resolved, IsHeld: false));
        AssertDiscards(2, wasNotified: false, new(changed, IsHeld: true), new(resolved, IsHeld: false));
        Assert.IsType<DeliveryDecision.Send>(
            DeliveryDecisions.Decide([new(changed, IsHeld: true)], wasNotified: false, mute: null)
        );
    }

    [Fact]
    public void Resolved_event_of_a_notified_incident_is_sent_while_muted()
    {
        var mute = new Mutes { Windows = [Window()] }.ActiveFor(Firing(Broken));
        var end = new UndeliveredEvent(Events((0, true, []))[1], IsHeld: false);

        Assert.IsType<DeliveryDecision.Send>(DeliveryDecisions.Decide([end], wasNotified: true, mute));
        Assert.IsType<DeliveryDecision.Discard>(DeliveryDecisions.Decide([end], wasNotified: false, mute));
    }

    [Fact]
    public void All_events_are_sent_without_mutes() =>
        Incidents.ForAll(
            history =>
                Assert.Equal(
                    Events(history),
                    Deliver(history with { Muted = new bool[8] }).Format.Select(one => one.Event)
                ),
            iter: Iterations / 10
        );

    [Fact]
    public void Held_event_waits_for_the_end_of_the_mute_and_names_its_author()
    {
        var undelivered = new UndeliveredEvent(Events((0, false, []))[0], IsHeld: false);
        var incident = undelivered.Event.Incident;
        Mutes[] all =
        [
            new() { Silences = [Silence(new Matcher("cluster", "orders"))] },
            new() { Acknowledgements = [Acknowledged(Broken)] },
            new() { Windows = [Window()] },
        ];

        Assert.Equal(
            [
                new DeliveryDecision.Hold(Noon.AddHours(1), "silenced by anna (s1)"),
                new DeliveryDecision.Hold(Noon.AddHours(2), "acknowledged by bert"),
                new DeliveryDecision.Hold(Noon.AddHours(3), "maintenance, planned by cora (w1)"),
            ],
            all.Select(mutes => DeliveryDecisions.Decide([undelivered], wasNotified: false, mutes.ActiveFor(incident)))
        );
    }

    [Fact]
    public void Event_waits_for_the_replica_that_sends_it()
    {
        var undelivered = new UndeliveredEvent(Events((0, false, []))[0], IsHeld: false);
        var turn = new Mute(
            MuteKind.OtherReplica,
            "orders",
            "primacy-1",
            "one replica sends each notification",
            Noon.AddMinutes(1)
        );

        Assert.Equal(
            new DeliveryDecision.Hold(Noon.AddMinutes(1), "left to primacy-1"),
            DeliveryDecisions.Decide([undelivered], wasNotified: false, turn)
        );
        Assert.Equal("left to primacy-1", DeliveryDecisions.Describe(turn));
    }

    [Fact]
    public void Events_for_an_unavailable_receiver_are_sent_in_order_while_the_incident_fires()
    {
        var waiting = Events((2, false, [])).Select(one => new UndeliveredEvent(one, IsHeld: false));

        Assert.IsType<DeliveryDecision.Send>(
            DeliveryDecisions.Decide(waiting.ToEquatableArray(), wasNotified: false, mute: null)
        );
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Incident_that_ended_while_the_receiver_was_unavailable_is_sent_as_resolved_only(bool wasNotified)
    {
        var waiting = Events((2, true, [])).Select(one => new UndeliveredEvent(one, IsHeld: false)).ToArray();

        AssertDiscards(3, wasNotified, waiting);
        Assert.IsType<DeliveryDecision.Send>(DeliveryDecisions.Decide([waiting[^1]], wasNotified, mute: null));
    }

    static void AssertDiscards(int count, bool wasNotified, params UndeliveredEvent[] waiting) =>
        Assert.Equal(
            count,
            Assert
                .IsType<DeliveryDecision.Discard>(
                    DeliveryDecisions.Decide(waiting.ToEquatableArray(), wasNotified, mute: null)
                )
                .Count
        );

    /// <summary>One event per step; after each one, decisions are made until nothing is left to do.</summary>
    static ReceiverModel Deliver((int Changes, bool Ends, bool[] Muted) history)
    {
        var receiver = new ReceiverModel();
        foreach (var (incidentEvent, step) in Events(history).Select((one, i) => (one, i)))
        {
            receiver.Offer(incidentEvent);
            receiver.Decide(history.Muted[step]);
        }
        // The silence ends, restarts or continues; finally it ends.
        receiver.Decide(history.Muted[6]);
        receiver.Decide(isMuted: false);
        return receiver;
    }

    static IncidentEvent[] Events((int Changes, bool Ends, bool[] Muted) history)
    {
        var firing = Firing(Broken);
        var changes = Enumerable
            .Range(1, history.Changes)
            .Select(n => new IncidentEvent(IncidentEventKind.Changed, Noon.AddSeconds(n), firing));
        var end = new IncidentEvent(
            IncidentEventKind.Resolved,
            Noon.AddSeconds(9),
            firing with
            {
                Phase = IncidentPhase.Resolved,
            }
        );
        return
        [
            new IncidentEvent(IncidentEventKind.Fired, Noon, firing),
            .. changes,
            .. history.Ends ? [end] : Array.Empty<IncidentEvent>(),
        ];
    }
}

/// <summary>A receiver that accepts all notifications, with its queue.</summary>
sealed class ReceiverModel
{
    static readonly Mute Mute = new(MuteKind.Silence, "s1", "anna", "why", DateTimeOffset.MaxValue);

    public List<UndeliveredEvent> Waiting { get; } = [];

    public List<(IncidentEvent Event, bool WasMuted, bool Knew)> Format { get; } = [];

    /// <summary>Number of held events that were sent although a newer one was waiting.</summary>
    public int Stale { get; private set; }

    bool Knows => Format.Exists(one => one.Event.Kind is not IncidentEventKind.Resolved);

    public void Offer(IncidentEvent incidentEvent) => Waiting.Add(new UndeliveredEvent(incidentEvent, IsHeld: false));

    public void Decide(bool isMuted)
    {
        for (var round = 0; Waiting.Count > 0; round++)
        {
            Assert.True(round < 20, "It never comes to an end.");
            switch (DeliveryDecisions.Decide(Waiting.ToEquatableArray(), Knows, isMuted ? Mute : null))
            {
                case DeliveryDecision.Send:
                    Format.Add((Waiting[0].Event, isMuted, Knows));
                    Stale += Waiting[0].IsHeld && Waiting.Count > 1 ? 1 : 0;
                    Waiting.RemoveAt(0);
                    break;
                case DeliveryDecision.Discard never:
                    Waiting.RemoveRange(0, never.Count);
                    break;
                default:
                    Waiting[0] = Waiting[0] with { IsHeld = true };
                    return;
            }
        }
    }
}
