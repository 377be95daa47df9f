using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Tests.Repair;

/// <summary>
/// Observations of a split whose WAL has been compared: db1 came back, db2 was promoted and db3 follows it.
/// </summary>
static class SplitSnapshots
{
    /// <param name="at">Time of the observation.</param>
    /// <param name="lsn">WAL position of db1; the fork is at 0/5000060.</param>
    /// <param name="members">Number of declared members, up to three.</param>
    internal static ClusterSnapshot At(DateTimeOffset at, string lsn = "0/5000110", int members = 3) =>
        Of(at, Observe(at, State(at, ServerRole.Primary, 1, lsn))[..members], [Compared(at, lsn)]);

    /// <summary>db1 is a standby on the timeline of db2, and the incident of the split is still open.</summary>
    internal static ClusterSnapshot AfterRewind(DateTimeOffset at, UpstreamLink? upstream) =>
        Of(at, Observe(at, State(at, ServerRole.Standby, 2, "0/5000300") with { Upstream = upstream }), []) with
        {
            Incidents = At(at).Incidents,
        };

    static Observation[] Observe(DateTimeOffset at, ServerState first) =>
        [
            Answer(at, "db1", first),
            Answer(at, "db2", State(at, ServerRole.Primary, 2, "0/5000300")),
            Answer(
                at,
                "db3",
                State(at, ServerRole.Standby, 2, "0/5000300") with
                {
                    Upstream = new UpstreamLink("streaming", "db2", 5432, null, null, 0.1),
                }
            ),
        ];

    static ClusterSnapshot Of(DateTimeOffset at, Observation[] observations, EquatableArray<WalComparison> compared)
    {
        var step = ClusterStateMachine.Confirm(
            "orders",
            observations.Select(o => new Instance(o.Instance, o.Instance.Name, 5432)).ToEquatableArray(),
            ClusterState.Initial,
            new ClusterObservations(
                observations.ToEquatableArray(),
                new SupplementaryEvidence { WalComparisons = compared }
            ),
            at,
            ClusterPolicy.Default
        );
        return new ClusterSnapshot
        {
            Cluster = "orders",
            At = at,
            Cycle = 1,
            Duration = TimeSpan.FromMilliseconds(12),
            View = step.View,
            Assessment = step.Assessment,
            Incidents = step.State.Incidents.Select(Known).ToEquatableArray(),
            IsComplete = true,
        };
    }

    /// <summary>Gives the incident the same key in every observation.</summary>
    static Incident Known(Incident incident) => incident with { Key = $"orders/{incident.Code.Slug}/0" };

    static WalComparison Compared(DateTimeOffset at, string lsn) =>
        new()
        {
            One = new("db1"),
            Other = new("db2"),
            At = at,
            OneStartedAt = Started,
            OtherStartedAt = Started,
            Relation = WalRelation.Forked,
            Fork = Lsn.Parse("0/5000060"),
            OneWrote = new(Lsn.Parse("0/5000060"), Lsn.Parse(lsn), 3, 2, null, null),
            OtherWrote = new(Lsn.Parse("0/5000060"), Lsn.Parse("0/5000300"), 9, 9, null, null),
        };

    static DateTimeOffset Started { get; } = new(2026, 3, 1, 2, 0, 0, TimeSpan.Zero);

    static Observation Answer(DateTimeOffset at, string name, ServerState state) =>
        new(new InstanceId(name), at, TimeSpan.FromMilliseconds(3), new ProbeOutcome.Answered(state));

    static ServerState State(DateTimeOffset at, ServerRole role, uint timeline, string lsn) =>
        new()
        {
            Role = role,
            System = new SystemIdentifier(7_600_000_000_000_000_001),
            Timeline = new TimelineId(timeline),
            Lsn = Lsn.Parse(lsn),
            StartedAt = Started < at ? Started : at,
            Version = 180004,
            Clients = 4,
        };
}
