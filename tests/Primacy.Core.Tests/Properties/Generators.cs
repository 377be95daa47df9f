using CsCheck;
using Primacy.Topology;

namespace Primacy.Properties;

/// <summary>
/// Generates arbitrary observations of a cluster: any roles, timelines, positions, links and failures, also
/// contradictory ones.
/// </summary>
static class Generators
{
    public static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    /// <summary>Start time of all postmasters.</summary>
    public static readonly DateTimeOffset Started = Noon.AddHours(-1);

    static readonly string[] Names = ["a", "b", "c", "d", "e", "f", "g"];

    /// <summary>
    /// The number of members is chosen first, so that links usually match members and majorities matter.
    /// </summary>
    public static readonly Gen<EquatableArray<Instance>> Declared = Gen.Int[1, 7]
        .Select(count => Names.Take(count).Select(name => new Instance(new(name), name, 5432)).ToEquatableArray());

    static readonly string[] Hosts = [.. Names[..4], "walreceiver", "elsewhere"];

    static readonly Gen<string> Name = Gen.Int[0, Hosts.Length - 1].Select(index => Hosts[index]);

    static readonly Gen<Lsn> Position = Gen.ULong[0x5000, 0x5003].Select(value => new Lsn(value));

    static readonly Gen<UpstreamLink?> Upstream = Gen.Frequency(
        (1, Gen.Const((UpstreamLink?)null)),
        (4, Name.Select(host => (UpstreamLink?)new UpstreamLink("streaming", host, 5432, null, null, 0.1))),
        (1, Name.Select(host => (UpstreamLink?)new UpstreamLink("waiting", host, 5432, null, null, null)))
    );

    static readonly Gen<EquatableArray<StandbyLink>> Standbys = Name.Select(name => new StandbyLink(
            name,
            null,
            "streaming",
            "async",
            null
        ))
        .Array[0, 3]
        .Select(links => links.ToEquatableArray());

    static readonly Gen<ServerState> Primary =
        from timeline in Gen.UInt[3, 5]
        from lsn in Position
        from recoveryEnd in Gen.Frequency((1, Gen.Const((Lsn?)null)), (2, Position.Select(l => (Lsn?)l)))
        from wasStreaming in Gen.Bool
        from isReadOnly in Gen.Frequency((5, Gen.Const(false)), (1, Gen.Const(true)))
        from standbys in Standbys
        from system in System
        select new ServerState
        {
            Role = ServerRole.Primary,
            IsReadOnly = isReadOnly,
            System = system,
            Timeline = new(timeline),
            Lsn = lsn,
            RecoveryEnd = recoveryEnd,
            WasStreaming = wasStreaming,
            Standbys = standbys,
            StartedAt = Started,
            Version = 180004,
        };

    static readonly Gen<ServerState> Standby =
        from timeline in Gen.Frequency(
            (1, Gen.Const((TimelineId?)null)),
            (3, Gen.UInt[3, 5].Select(t => (TimelineId?)new(t)))
        )
        from lsn in Position
        from upstream in Upstream
        from hasArchive in Gen.Frequency((4, Gen.Const(false)), (1, Gen.Const(true)))
        from standbys in Standbys
        from system in System
        select new ServerState
        {
            Role = ServerRole.Standby,
            System = system,
            Timeline = timeline,
            Lsn = lsn,
            Upstream = upstream,
            HasArchive = hasArchive,
            Standbys = standbys,
            StartedAt = Started,
            Version = 180004,
        };

    static Gen<SystemIdentifier> System =>
        Gen.Frequency((12, Gen.Const(new SystemIdentifier(7501))), (1, Gen.Const(new SystemIdentifier(9902))));

    static readonly Gen<ProbeOutcome?> Outcome = Gen.Frequency(
        (5, Primary.Select(state => (ProbeOutcome?)new ProbeOutcome.Answered(state))),
        (8, Standby.Select(state => (ProbeOutcome?)new ProbeOutcome.Answered(state))),
        (5, Gen.Enum<ProbeFailure>().Select(failure => (ProbeOutcome?)new ProbeOutcome.Failed(failure, ""))),
        (1, Gen.Const((ProbeOutcome?)null))
    );

    /// <summary>Generates a poll of these members, some of which may not have been probed yet.</summary>
    public static Gen<Observation[]> Poll(EquatableArray<Instance> declared) =>
        Outcome
            .Array[declared.Count]
            .Select(outcomes =>
                declared
                    .Zip(outcomes)
                    .Where(pair => pair.Second is not null)
                    .Select(pair => new Observation(pair.First.Id, Noon, TimeSpan.Zero, pair.Second!))
                    .ToArray()
            );

    /// <summary>Generates successive polls of one cluster.</summary>
    public static readonly Gen<ObservationHistory> Histories =
        from declared in Declared
        from polls in Poll(declared).Array[1, 8]
        from gaps in Gen.Int[1, 20].Array[polls.Length]
        select new ObservationHistory(declared, polls, gaps);

    /// <summary>Generates polls in which the first two or three members stay primaries.</summary>
    static readonly Gen<ObservationHistory> LastingSplits =
        from history in Histories.Where(history => history.Declared.Count is >= 2 and <= 4)
        from primaries in Gen.Int[2, 3]
        from states in Primary.Array[primaries]
        let lasting = history
            .Declared.Zip(states)
            .Select(pair => new Observation(pair.First.Id, Noon, TimeSpan.Zero, new ProbeOutcome.Answered(pair.Second)))
        select history with
        {
            Polls = [.. history.Polls.Select(poll => lasting.UnionBy(poll, seen => seen.Instance).ToArray())],
        };

    /// <summary>Generates successive polls with evidence for each.</summary>
    public static readonly Gen<ObservationHistory> HistoriesWithEvidence =
        from history in Gen.OneOf(Histories, LastingSplits)
        from evidence in EvidenceGenerators.Polls(history.Declared, history.Polls.Length)
        select history with
        {
            Evidence = evidence,
        };
}

/// <summary>Successive polls of one cluster and the seconds before each.</summary>
sealed record ObservationHistory(EquatableArray<Instance> Declared, Observation[][] Polls, int[] GapsSeconds)
{
    /// <summary>The evidence at each poll; may be empty.</summary>
    public SupplementaryEvidence[] Evidence { get; init; } = [];

    /// <summary>Returns the step of each poll. A second read returns the same as the first.</summary>
    public IReadOnlyList<ClusterStep> Run()
    {
        var steps = new List<ClusterStep>();
        var (state, now) = (ClusterState.Initial, Generators.Noon);
        foreach (var (number, poll) in Polls.Index())
        {
            now = now.AddSeconds(GapsSeconds[number]);
            var step = Step(state, poll, now, Evidence.ElementAtOrDefault(number));
            state = step.State;
            steps.Add(step);
        }
        return steps;
    }

    public ClusterStep Step(
        ClusterState state,
        Observation[] poll,
        DateTimeOffset now,
        SupplementaryEvidence? evidence = null
    )
    {
        var seen = new ClusterObservations(
            [.. poll.Select(o => o with { At = now })],
            At(evidence ?? SupplementaryEvidence.None, now)
        );
        var first = ClusterStateMachine.Step("orders", Declared, state, seen, now, ClusterPolicy.Default);
        return first.InstancesToConfirm.Count == 0
            ? first
            : ClusterStateMachine.Confirm("orders", Declared, first.State, seen, now, ClusterPolicy.Default);
    }

    /// <summary>Moves the times of manager reports from noon to the time of the poll.</summary>
    static SupplementaryEvidence At(SupplementaryEvidence evidence, DateTimeOffset now) =>
        evidence with
        {
            ManagerReports = evidence
                .ManagerReports.Select(report => report with { At = report.At + (now - Generators.Noon) })
                .ToEquatableArray(),
        };

    /// <summary>Returns a poll in which one member fails instead of answering.</summary>
    public Observation[] WithFailure(int poll, InstanceId lost, ProbeFailure failure) =>
        [
            .. Polls[poll]
                .Select(o => o.Instance == lost ? o with { Outcome = new ProbeOutcome.Failed(failure, "") } : o),
        ];

    public override string ToString() =>
        string.Join(
            '\n',
            Polls.Select(poll => string.Join('\n', poll.Select(o => $"  {o.Instance} {o.Outcome}")) + "\n")
        ) + string.Join('\n', Evidence.Select(Format));

    static string Format(SupplementaryEvidence evidence) =>
        string.Join(
            '\n',
            [.. evidence.TimelineHistories, .. evidence.WalComparisons, .. evidence.ManagerReports.Cast<object>()]
        );
}
