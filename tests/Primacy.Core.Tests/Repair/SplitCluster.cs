using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Two primaries that diverged at 0/5000: b with its standby c, and a, which came back.</summary>
sealed record SplitCluster
{
    public static readonly DateTimeOffset Noon = new(2026, 1, 1, 12, 0, 0, TimeSpan.Zero);

    public const string Incident = "orders/multiple-primaries/0";

    public EquatableArray<Member> Members { get; init; } =
    [Primary("a", 3, 0x5000), Primary("b", 4, 0x5100), Standby("c", "b")];

    public EquatableArray<ManagerReport> Claims { get; init; }

    public EquatableArray<AddressReport> Addresses { get; init; }

    public EquatableArray<WalComparison> Comparisons { get; init; } = [Forked("a", "b", 0x5000, 0)];

    public EquatableArray<TimelineHistory> Histories { get; init; }

    public IncidentPhase Phase { get; init; } = IncidentPhase.Firing;

    public bool InPods { get; init; }

    /// <summary>True if the view, too, has the members as pods.</summary>
    public bool AreDiscovered { get; init; }

    public string Key { get; init; } = Incident;

    DateTimeOffset At { get; init; } = Noon;

    public ClusterView View =>
        new(
            "orders",
            At,
            new(7501),
            Members,
            new SupplementaryEvidence
            {
                ManagerReports = Claims,
                Addresses = Addresses,
                WalComparisons = Comparisons,
                TimelineHistories = Histories,
            }
        )
        {
            InPods = AreDiscovered,
        };

    public Assessment Assessment => Analyzer.Analyze(View, new AnalysisPolicy());

    /// <summary>Returns the assessment with the history of these incidents.</summary>
    public Assessment AssessmentAfter(EquatableArray<Incident> open) =>
        Analyzer.Analyze(View, new AnalysisPolicy(), OpenSplit.HistoryOf(open, View));

    public EquatableArray<Incident> Incidents =>
        [
            new()
            {
                Key = "orders/blind/0",
                Cluster = "orders",
                Verdict = new() { Code = VerdictCode.Blind, Summary = "Nothing is seen." },
                Phase = IncidentPhase.Firing,
                Since = Noon,
                LastSeen = Noon,
            },
            new()
            {
                Key = Key,
                Cluster = "orders",
                Verdict = new() { Code = VerdictCode.MultiplePrimaries, Summary = "Two." },
                Phase = Phase,
                Since = Noon,
                LastSeen = Noon,
            },
        ];

    public RepairCaseResult Find(string? keep = null) =>
        RepairCaseFinder.Find(View, Assessment, Incidents, keep, InPods);

    public RepairCase Case(string? keep = null) => ((RepairCaseResult.Open)Find(keep)).Case;

    /// <summary>Returns all refusals as "code: reason | remedy".</summary>
    public string[] Refusals(string? keep = null) => Words(((RepairCaseResult.Refused)Find(keep)).Refusals);

    public static string[] Words(EquatableArray<Refusal> refusals) =>
        [.. refusals.Select(refusal => $"{refusal.Slug}: {refusal.Reason} | {refusal.Remedy}")];

    /// <summary>Replaces or adds members.</summary>
    public SplitCluster With(params Member[] members) =>
        this with
        {
            Members =
            [
                .. Members.Select(known => members.FirstOrDefault(m => m.Id == known.Id) ?? known),
                .. members.Where(m => !Members.Any(known => known.Id == m.Id)),
            ],
        };

    /// <summary>Returns the same answers, from a poll at another time.</summary>
    public SplitCluster PolledAt(DateTimeOffset at) =>
        this with
        {
            At = at,
            Members = [.. Members.Select(one => one with { Newest = one.Newest! with { At = at } })],
            Claims = [.. Claims.Select(one => one with { At = at })],
            Addresses = [.. Addresses.Select(one => one with { At = at })],
            Comparisons = [.. Comparisons.Select(one => one with { At = at })],
        };

    public static Member Primary(string name, uint timeline, ulong lsn) =>
        Member(
            name,
            new ServerState
            {
                Role = ServerRole.Primary,
                System = new(7501),
                Timeline = new(timeline),
                Lsn = new(lsn),
                StartedAt = Noon.AddHours(-1),
                Version = 180004,
                Clients = 2,
                RecoveryEnd = timeline == 4 ? new(0x5000) : null,
                WasStreaming = timeline == 4,
            }
        );

    public static Member Standby(string name, string follows, uint timeline = 4) =>
        Member(
            name,
            new ServerState
            {
                Role = ServerRole.Standby,
                System = new(7501),
                Timeline = new(timeline),
                Lsn = new(timeline == 4 ? 0x5100UL : 0x5000UL),
                StartedAt = Noon.AddHours(-1),
                Version = 180004,
                Upstream = new("streaming", follows, 5432, name, null, 0),
            }
        );

    /// <summary>A member that does not respond.</summary>
    public static Member Silent(string name, ProbeFailure failure = ProbeFailure.TimedOut) =>
        new(
            new Instance(new(name), name, 5432),
            new Observation(new(name), Noon, TimeSpan.Zero, new ProbeOutcome.Failed(failure, "")),
            null
        );

    /// <summary>A complete comparison, with a number of client transactions on the older primary.</summary>
    public static WalComparison Forked(string older, string newer, ulong fork, long commits, ulong bytes = 0) =>
        new()
        {
            One = new(older),
            Other = new(newer),
            At = Noon,
            OneStartedAt = Noon.AddHours(-1),
            OtherStartedAt = Noon.AddHours(-1),
            Relation = WalRelation.Forked,
            Fork = new(fork),
            OneWrote = new(new(fork), new(fork + bytes), commits, commits, null, null),
            OtherWrote = new(new(fork), new(0x5100), 1, 1, null, null),
        };

    public static ManagerReport Report(
        string manager,
        string source,
        params (string Name, ServerRole? Role, string State)[] members
    ) =>
        new()
        {
            Manager = manager,
            Source = source,
            At = Noon,
            Members = [.. members.Select(m => new ReportedMember(m.Name, null, null, m.Role, m.State))],
        };

    static Member Member(string name, ServerState state) =>
        new(
            new Instance(new(name), name, 5432),
            new Observation(new(name), Noon, TimeSpan.Zero, new ProbeOutcome.Answered(state)),
            new LastKnownState
            {
                Instance = new(name),
                Role = state.Role,
                System = state.System,
                Timeline = state.Timeline,
                StartedAt = state.StartedAt,
                LsnAdvancedAt = Noon,
                RoleSince = Noon,
                SeenAt = Noon,
            }
        );
}
