using CsCheck;
using Primacy.Topology;

namespace Primacy.Properties;

/// <summary>
/// Generates arbitrary evidence: timeline histories, WAL comparisons and manager reports, also contradictory ones, of
/// current and previous postmasters.
/// </summary>
static class EvidenceGenerators
{
    static readonly Gen<Lsn> Position = Gen.ULong[0x5000, 0x5003].Select(value => new Lsn(value));

    static readonly Gen<TimelineId?> Number = Gen.Frequency(
        (1, Gen.Const((TimelineId?)null)),
        (5, Gen.UInt[3, 5].Select(number => (TimelineId?)new(number)))
    );

    /// <summary>Start time of the postmaster that the evidence is about; usually the current one.</summary>
    static readonly Gen<DateTimeOffset> Started = Gen.Frequency(
        (6, Gen.Const(Generators.Started)),
        (1, Gen.Const(Generators.Started.AddMinutes(30)))
    );

    static readonly Gen<DateTimeOffset> Time = Gen.Int[-90, 10].Select(minutes => Generators.Noon.AddMinutes(minutes));

    static readonly Gen<EquatableArray<MissingPrivilege>> Missing = Gen.Frequency(
        (5, Gen.Const(default(EquatableArray<MissingPrivilege>))),
        (1, Gen.Const<EquatableArray<MissingPrivilege>>([new("WAL", "ALTER ROLE looker REPLICATION;")]))
    );

    static readonly Gen<TimelineSwitch> Switch =
        from parent in Gen.UInt[2, 4]
        from at in Position
        select new TimelineSwitch(new(parent), at, "no recovery target specified");

    static readonly Gen<WalDirectoryState?> Files = Gen.Frequency(
        (1, Gen.Const((WalDirectoryState?)null)),
        (
            2,
            from read in Time
            from oldest in Time
            from begin in Position
            select (WalDirectoryState?)new WalDirectoryState(read, oldest, begin)
        )
    );

    static readonly Gen<TransactionCounts?> NoCounts = Gen.Const((TransactionCounts?)null);

    static readonly Gen<string> Manager = Gen.Int[0, 2].Select(number => $"manager-{number}");

    /// <summary>Generates the evidence for a number of polls.</summary>
    public static Gen<SupplementaryEvidence[]> Polls(EquatableArray<Instance> declared, int count) =>
        At(declared).Array[count];

    static Gen<SupplementaryEvidence> At(EquatableArray<Instance> declared) =>
        from histories in History(declared).Array[0, declared.Count]
        from comparisons in Comparison(declared).Array[0, 3]
        from reports in Report(declared).Array[0, 2]
        select new SupplementaryEvidence
        {
            TimelineHistories = histories.DistinctBy(history => history.Instance).ToEquatableArray(),
            WalComparisons = comparisons.DistinctBy(pair => (pair.One, pair.Other)).ToEquatableArray(),
            ManagerReports = reports.DistinctBy(report => report.Manager).ToEquatableArray(),
        };

    static Gen<InstanceId> Member(EquatableArray<Instance> declared) =>
        Gen.Int[0, declared.Count - 1].Select(index => declared[index].Id);

    static Gen<TimelineHistory> History(EquatableArray<Instance> declared) =>
        from instance in Member(declared)
        from started in Started
        from timeline in Number
        from switches in Switch.Array[0, 3]
        from isHidden in Gen.Bool
        from written in Time.Nullable()
        from files in Files
        from missing in Missing
        select new TimelineHistory
        {
            Instance = instance,
            At = Generators.Noon,
            StartedAt = started,
            Timeline = timeline,
            Switches = isHidden ? null : switches.ToEquatableArray(),
            HistoryWrittenAt = written,
            WalFiles = files,
            MissingPrivileges = missing,
        };

    static Gen<WalComparison> Comparison(EquatableArray<Instance> declared) =>
        from one in Member(declared)
        from other in Member(declared)
        from starts in Gen.Select(Started, Started)
        from relation in Gen.Enum<WalRelation>()
        from fork in Position
        from to in Position
        from oneWrote in Gen.Frequency((1, NoCounts), (3, Counts(fork)))
        from otherWrote in Gen.Frequency((1, NoCounts), (3, Counts(fork)))
        from missing in Missing
        select new WalComparison
        {
            One = one,
            Other = other,
            At = Generators.Noon,
            OneStartedAt = starts.Item1,
            OtherStartedAt = starts.Item2,
            Relation = relation,
            Fork = relation is WalRelation.Forked or WalRelation.Apart ? fork : null,
            From = fork,
            To = to,
            OneWrote = oneWrote,
            OtherWrote = otherWrote,
            MissingPrivileges = missing,
        };

    static Gen<TransactionCounts?> Counts(Lsn fork) =>
        from isElsewhere in Gen.Frequency((5, Gen.Const(false)), (1, Gen.Const(true)))
        from elsewhere in Position
        from to in Position
        from clients in Gen.Int[0, 2]
        from others in Gen.Int[0, 2]
        select (TransactionCounts?)
            new TransactionCounts(isElsewhere ? elsewhere : fork, to, clients + others, clients, null, null);

    static Gen<ManagerReport> Report(EquatableArray<Instance> declared) =>
        from manager in Manager
        from hasQuorum in Gen.Bool
        from canHaveQuorum in Gen.Bool
        from isPaused in Gen.Frequency((4, Gen.Const(false)), (1, Gen.Const(true)))
        from at in Gen.Frequency((4, Gen.Const(Generators.Noon)), (1, Time))
        from members in MemberReport(declared).Array[0, 3]
        from isSilent in Gen.Frequency((5, Gen.Const(false)), (1, Gen.Const(true)))
        select new ManagerReport
        {
            Manager = manager,
            Source = "test",
            At = at,
            HasQuorum = hasQuorum,
            CanHaveQuorum = hasQuorum || canHaveQuorum,
            IsPaused = isPaused,
            Members = members.DistinctBy(member => member.Name).ToEquatableArray(),
            Error = isSilent ? "does not respond" : null,
        };

    static Gen<ReportedMember> MemberReport(EquatableArray<Instance> declared) =>
        from name in Gen.Frequency((5, Member(declared).Select(id => id.Name)), (1, Gen.Const("elsewhere")))
        from role in Gen.Enum<ServerRole>().Nullable()
        select new ReportedMember(name, null, null, role, role?.ToString() ?? "unknown");
}
