using Microsoft.Extensions.Time.Testing;
using Primacy.Notifications;
using Primacy.Notifications.Muting;
using Primacy.Storage;
using Primacy.Tests.Notifications;
using Primacy.Topology;

namespace Primacy.Tests.Timelines;

/// <summary>
/// Writes a split brain to a journal: db2 is promoted while db1 still runs, the fork is proven, both accept writes, a
/// user acknowledges the incident, db1 is shut down and returns as a standby.
/// </summary>
sealed class JournaledSplitBrain(SqliteJournal journal, FakeTimeProvider time, string cluster = "orders")
{
    public const string OnCall = "on-call";

    public const string Chat = "chat";

    ClusterState _state = ClusterState.Initial;

    public static DateTimeOffset Start => Snapshots.Start;

    /// <summary>Key of the incident.</summary>
    public string Key => $"{cluster}/multiple-primaries/20260301T030002.000Z";

    /// <summary>Name of the first primary, which may be hostile.</summary>
    public string First { get; init; } = "db1";

    /// <summary>Writes the whole incident, from the promotion to the recovery.</summary>
    public JournaledSplitBrain WriteAll()
    {
        BeginSplit();
        time.SetUtcNow(Start.AddSeconds(45));
        Deliver();
        journal.Mutes.Save(Acknowledged(Key));
        EndSplit();
        Deliver();
        return this;
    }

    public void BeginSplit()
    {
        journal.Routing = TestRouting.All(OnCall, Chat);
        Look(0, SupplementaryEvidence.None, Primary(1, "0/3000148", "db2", "db3"), Standby("db1"), Standby("db1"));
        Look(2, SupplementaryEvidence.None, Written("0/3000248"), Promoted, Standby("db1"));
        var known = Proofs.Known(Start.AddSeconds(3));
        Look(3, known, Written("0/3000548"), Promoted, Standby("db2", timeline: 2));
        Look(40, known, Written("0/3004548"), Promoted, Standby("db2", timeline: 2));
    }

    /// <summary>Promotes db2 while it is unreachable.</summary>
    public void BreakOutOfSight()
    {
        Look(0, SupplementaryEvidence.None, Primary(1, "0/3000148", "db2", "db3"), Standby("db1"), Standby("db1"));
        Look(
            1,
            SupplementaryEvidence.None,
            Written("0/3000148"),
            Snapshots.Failed(ProbeFailure.TimedOut),
            Standby("db1")
        );
        Look(2, SupplementaryEvidence.None, Written("0/3000248"), Promoted, Standby("db1"));
    }

    public void Deliver()
    {
        while (journal.Deliveries.NextPerIncident(OnCall, 1) is [var delivery])
            journal.Deliveries.MarkDelivered(delivery.Id);
        foreach (var waiting in journal.Deliveries.NextPerIncident(Chat, 9))
            journal.Deliveries.ScheduleRetry(waiting.Id, Start.AddMinutes(3), "answered 503");
    }

    public void EndSplit()
    {
        var known = Proofs.Known(Start.AddSeconds(3));
        var stopped = Snapshots.Failed(ProbeFailure.Refused, "");
        foreach (var second in (int[])[95, 96, 130])
            Look(second, known, stopped, Promoted, Standby("db2", timeline: 2));
        Look(150, SupplementaryEvidence.None, Standby("db2", timeline: 2), Promoted, Standby("db2", timeline: 2));
    }

    /// <summary>Lets db1 accept writes again, a minute after the recovery.</summary>
    public void BreakAgain() =>
        Look(
            210,
            SupplementaryEvidence.None,
            Primary(3, "0/5000148"),
            Snapshots.Answered(Snapshots.Primary(2, "0/5000148", "db3")),
            Standby("db2", timeline: 2)
        );

    public static AuditEntry Acknowledged(string key) =>
        new(Start.AddSeconds(50), new Actor("anna", "token", "10.1.2.3"), "incident.acknowledge", key, "I stop db1");

    static ProbeOutcome Promoted =>
        Snapshots.Answered(
            Snapshots.Primary(2, "0/3000180", "db3") with
            {
                Clients = 1,
                RecoveryEnd = Lsn.Parse("0/3000148"),
                WasStreaming = true,
            }
        );

    static ProbeOutcome Primary(uint timeline, string lsn, params string[] followers) =>
        Snapshots.Answered(Snapshots.Primary(timeline, lsn, followers));

    static ProbeOutcome Written(string lsn) => Snapshots.Answered(Snapshots.Primary(1, lsn) with { Clients = 3 });

    ProbeOutcome Standby(string upstream, uint timeline = 1) =>
        Snapshots.Answered(Snapshots.Standby(upstream == "db1" ? First : upstream, timeline));

    /// <summary>Writes a second of the split in which db3 changes between reachable and unreachable.</summary>
    public void Flap(int second) =>
        Look(
            second,
            Proofs.Known(Start.AddSeconds(3)),
            Written($"0/{3_100_000 + second:X}"),
            Promoted,
            second % 2 == 0 ? Standby("db2", timeline: 2) : Snapshots.Failed(ProbeFailure.TimedOut)
        );

    /// <summary>Writes a second of the split in which only the report of an HA manager changes.</summary>
    public void Report(int second, ManagerReport report) =>
        Look(
            second,
            Proofs.Known(Start.AddSeconds(3)) with
            {
                ManagerReports = [report],
            },
            Written("0/3004548"),
            Promoted,
            Standby("db2", timeline: 2)
        );

    public void Look(int second, SupplementaryEvidence testimony, ProbeOutcome db1, ProbeOutcome db2, ProbeOutcome db3)
    {
        var at = Start.AddSeconds(second);
        if (time.GetUtcNow() < at)
            time.SetUtcNow(at);
        var step = Snapshots.After(_state, cluster, at, testimony, (First, db1), ("db2", db2), ("db3", db3)).Step;
        journal.Append(cluster, step.State.LastKnown, step.State.Incidents, step.Events, step.View);
        _state = step.State;
    }
}
