using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>
/// The commits of a branch that a failover or a split has abandoned. Their amount is a number, a lower bound or
/// unknown, and gets more exact as evidence arrives.
/// </summary>
/// <param name="Instance">The former primary; the name of a host if only a rescue has reported the branch.</param>
/// <param name="Kept">The primary that lacks the commits.</param>
/// <param name="Timeline">The timeline of the abandoned branch.</param>
/// <param name="Fork">The exact start of the branch; null if unknown.</param>
internal sealed record Loss(InstanceId Instance, InstanceId Kept, TimelineId? Timeline, Lsn? Fork)
{
    /// <summary>The key of the split that has ended with the loss; null after a failover.</summary>
    public string? Split { get; init; }

    /// <summary>True if the resolution of that split has announced it, so that it sends no notifications.</summary>
    public bool IsQuiet { get; init; }

    /// <summary>The last observed position of the branch; null if only a rescue has reported it.</summary>
    public Lsn? Reached { get; init; }

    /// <summary>True if the record before the fork is known not to be a shutdown checkpoint.</summary>
    public bool EndsAbruptly { get; init; }

    /// <summary>The WAL that was observed after the fork, which is a lower bound.</summary>
    public ulong Bytes => (Reached, Fork) is ({ } reached, { } fork) ? reached.BytesSince(fork) : 0;

    /// <summary>The transactions of clients; null if they were not counted.</summary>
    public long? Commits { get; init; }

    /// <summary>True if <see cref="Commits"/> was counted up to the end of the branch.</summary>
    public bool IsExact { get; init; }

    /// <summary>The members that had the branch, and were not seen to be rewound or rebuilt since.</summary>
    public EquatableArray<InstanceId> Holders { get; init; }

    /// <summary>True if one of the holders answers, so that its rows can be exported over the network.</summary>
    public bool IsReadable { get; init; }

    /// <summary>The tables with changed rows, for people. It may lack some.</summary>
    public EquatableArray<LostTable> Tables { get; init; }

    /// <summary>The databases in which the counted commits changed something; empty unless all are known.</summary>
    public EquatableArray<string> Databases { get; init; }

    /// <summary>The most complete export; null if none is known.</summary>
    public LossExport? Export { get; init; }

    /// <summary>The reason why a rescue has failed, as a sentence; null if none has.</summary>
    public string? Failure { get; init; }

    /// <summary>The newest merge in each database.</summary>
    public EquatableArray<LossMerge> Merges { get; init; }

    /// <summary>The reason why it is closed, in sentences; null while it is open.</summary>
    public string? Outcome { get; init; }

    /// <summary>The counted transactions that no merge has carried.</summary>
    public long Missing => Math.Max(0, (Commits ?? 0) - Merges.Sum(merge => merge.Carried));

    /// <summary>True if something is known to be missing; otherwise that is only not ruled out.</summary>
    public bool IsCertain => Commits > 0 || Bytes > 0;

    /// <summary>True if it may have shut down at the fork. A server that answered there was started again.</summary>
    public bool MayBeSwitchover => Reached < Fork && !IsCertain && !EndsAbruptly;

    /// <summary>Distinguishes the losses of a cluster, in the same way at all replicas of Primacy.</summary>
    public string Branch => $"{Instance}/{Timeline}";

    /// <summary>The facts whose change is notified, such as the host of the export. Growing numbers are not.</summary>
    public (bool IsCertain, bool IsSaved, string? Host, bool HasFailed) News =>
        (IsCertain, Export is not null, Export?.Host, Failure is not null);

    /// <summary>
    /// True if the merges have carried all that is known. A transaction whose changes cancel out is in no script.
    /// </summary>
    public bool IsMerged =>
        Merges.Count > 0
        && Merges.All(merge => merge.Held == 0)
        && (
            Merges.Sum(merge => merge.Carried) >= Commits
            || (Databases.Count > 0 && Export is not { Gaps.Count: > 0 } && Databases.All(IsMergedDatabase))
        );

    /// <summary>Checks whether the rows of a member after a fork belong to this branch.</summary>
    public bool IsBranchOf(InstanceId member, string fork) =>
        fork == Fork?.ToString()
        && (member == Instance || Holders.Contains(member) || (Split is null && member != Kept));

    bool IsMergedDatabase(string database) =>
        Merges.Any(merge => merge.Database == database && merge.Exported >= Commits);
}

/// <summary>The rows that an abandoned branch has changed in a table.</summary>
/// <param name="Name">The schema and name of the table.</param>
internal sealed record LostTable(string Database, string Name, long Inserted, long Updated, long Deleted);

/// <summary>A directory with the merge scripts of a loss.</summary>
/// <param name="Host">The host on which a rescue wrote it; null if the service has it.</param>
/// <param name="Gaps">The parts that it lacks, one sentence each.</param>
internal sealed record LossExport(string? Host, string Path, long Commits, EquatableArray<string> Gaps);

/// <summary>The result of a merge script in one database.</summary>
/// <param name="Carried">The transactions that this run and earlier ones have carried.</param>
/// <param name="Held">The transactions that are still held back.</param>
/// <param name="Exported">The commits of the branch that the script's export had, in all databases.</param>
internal sealed record LossMerge(string Database, DateTimeOffset At, long Carried, long Held, long Exported);
