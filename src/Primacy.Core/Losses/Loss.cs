using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>
/// An entry of the ledger: the WAL of one history beyond the point where the primary's history leaves it. Its amount
/// is a number, a lower bound or unknown, and gets more exact as evidence arrives.
/// </summary>
/// <param name="Instance">The former primary; a host or a timeline if it was never observed as one.</param>
/// <param name="Kept">The primary that has replaced it.</param>
/// <param name="Timeline">The timeline of the abandoned branch.</param>
/// <param name="Fork">The start of the branch; null if unknown.</param>
internal sealed record Loss(InstanceId Instance, InstanceId Kept, TimelineId? Timeline, Lsn? Fork)
{
    /// <summary>The database system, whose timelines these are; null if unknown.</summary>
    public SystemIdentifier? System { get; init; }

    /// <summary>The history of the branch; null unless <see cref="Fork"/> follows from it.</summary>
    public Lineage? Lineage { get; init; }

    /// <summary>The key of the split that has ended with the loss; null after a failover.</summary>
    public string? Split { get; init; }

    /// <summary>
    /// The place at which a restore has left the branch on purpose, as in the history file; null for an accident.
    /// </summary>
    public string? RecoveryTarget { get; init; }

    /// <summary>The last observed position of the branch; null if it was never observed.</summary>
    public Lsn? Reached { get; init; }

    /// <summary>The time of the former primary's last answer; null if unknown.</summary>
    public DateTimeOffset? SeenAt { get; init; }

    /// <summary>True if it was down right after that answer, and so has not continued behind a partition.</summary>
    public bool WasSeenToStop { get; init; }

    /// <summary>Whether the record before the fork is a shutdown checkpoint; null if it was not read.</summary>
    public bool? IsShutdownAtFork { get; init; }

    /// <summary>True if a commit after the fork cannot have been confirmed by its synchronous standbys.</summary>
    public bool WasSynchronous { get; init; }

    public CommitSetting LowestSetting { get; init; }

    /// <summary>The transactions of clients; null if they were not counted.</summary>
    public long? Commits { get; init; }

    /// <summary>Set while <see cref="Commits"/> may include transactions that have changed no row.</summary>
    public LossEstimate? Estimate { get; init; }

    /// <summary>The position up to which <see cref="Commits"/> lacks none; null if unknown.</summary>
    public Lsn? CountedTo { get; init; }

    /// <summary>True if <see cref="Commits"/> was counted up to the end of the branch.</summary>
    public bool IsCountedToEnd { get; init; }

    /// <summary>The end of the last commit record in its recordings; null if none is known.</summary>
    public Lsn? LastCommit { get; init; }

    /// <summary>The members that had the branch, and were not seen to be rewound or rebuilt since.</summary>
    public EquatableArray<InstanceId> Holders { get; init; }

    /// <summary>True if one of the holders answers, so that its rows can be exported over the network.</summary>
    public bool IsReadable { get; init; }

    /// <summary>True if the former primary has the rewind hook, and its WAL is still to be fetched.</summary>
    public bool AwaitsHook { get; init; }

    /// <summary>The reason why WAL that was found on a member is not saved, in sentences; null if none is.</summary>
    public string? FetchObstacle { get; init; }

    /// <summary>
    /// The start of a reading that may still add to it: a fetch, a decoding, or the first questions to the servers.
    /// Null if none is running. It is not stored.
    /// </summary>
    public DateTimeOffset? ReadingSince { get; init; }

    /// <summary>True if the notification of a change waits for the end of that reading.</summary>
    public bool HasUnsentNews { get; init; }

    /// <summary>The tables with changed rows, for people. It may lack some.</summary>
    public EquatableArray<LostTable> Tables { get; init; }

    /// <summary>The databases in which the counted commits changed something; empty unless all are known.</summary>
    public EquatableArray<string> Databases { get; init; }

    /// <summary>The best export on each host.</summary>
    public EquatableArray<LossExport> Exports { get; init; }

    /// <summary>The saved WAL that reaches furthest; null if none has a commit of the branch.</summary>
    public LossRecording? Recording { get; init; }

    /// <summary>The reason why a rescue has failed, as a sentence; null if none has.</summary>
    public string? Failure { get; init; }

    /// <summary>The transactions that <see cref="Kept"/> received from Primacy before its promotion.</summary>
    public long CaughtUp { get; init; }

    /// <summary>The newest merge in each database.</summary>
    public EquatableArray<LossMerge> Merges { get; init; }

    /// <summary>True if its incident has fired as a warning, and has become critical since.</summary>
    public bool IsEscalated { get; init; }

    /// <summary>True if it was opened beside another loss of the same member and timeline number.</summary>
    public bool IsTwin { get; init; }

    /// <summary>The way in which the members are run, for the next step.</summary>
    public ClusterPlatform Platform { get; init; }

    /// <summary>The number of dismissals that were taken back. A replica's older dismissal does not apply.</summary>
    public int UndoneDismissals { get; init; }

    /// <summary>The reason why it is closed; null while it is open.</summary>
    public LossOutcome? Outcome { get; init; }

    /// <summary>The best export; null if none is known.</summary>
    public LossExport? Export => CopyPolicy.FindBest(Exports);

    /// <summary>The best export of this service; null if it has none.</summary>
    public LossExport? LocalExport => Exports.FirstOrDefault(one => one.Host is null);

    /// <summary>The WAL that was observed after the fork, which is a lower bound.</summary>
    public ulong Bytes => Fork is { } fork ? (Reached ?? fork).BytesSince(fork) : 0;

    /// <summary>The known WAL whose commits are not counted.</summary>
    public ulong UncountedBytes =>
        !IsCountedToEnd && (CountedTo ?? Fork) is { } counted
            ? Lsn.Max(Reached ?? counted, LastCommit ?? counted).BytesSince(counted)
            : 0;

    /// <summary>
    /// True if it was last observed at the end of a segment, whose size is a multiple of 1 MiB. A switch skips the rest
    /// of a segment, so <see cref="UncountedBytes"/> is then not an amount.
    /// </summary>
    public bool MayEndWithPadding => Reached?.Value % (1 << 20) == 0 && !(LastCommit > Reached);

    /// <summary>True if a recording has a commit that no count includes.</summary>
    public bool HasUncountedCommit => LastCommit > (CountedTo ?? Fork);

    /// <summary>With synchronous_commit = off, a crash also loses commits that are in no WAL.</summary>
    public bool IsExact => IsCountedToEnd && (LowestSetting is not CommitSetting.Off || Split is not null);

    public bool IsCounted => Commits > 0;

    /// <summary>The counted transactions that no merge has applied, and no person has left out.</summary>
    public long Missing => Math.Max(0, (Commits ?? 0) - Merges.Sum(merge => merge.Carried + merge.Skipped));

    /// <summary>True if something is known to be missing; otherwise that is only not ruled out.</summary>
    public bool IsCertain =>
        !HasOnlyUnknownRest && (IsCounted || HasUncountedCommit || (UncountedBytes > 0 && !ExpectsNoCommit));

    /// <summary>
    /// True for a synchronous primary, and for a side of a split that had no client until its last count.
    /// </summary>
    bool ExpectsNoCommit =>
        Split is null ? WasSynchronous && LowestSetting is CommitSetting.Unknown or CommitSetting.Remote : Commits == 0;

    /// <summary>True if it may have shut down at the fork. A server that answered there was started again.</summary>
    public bool MayBeSwitchover => Fork is not null && !(Reached >= Fork) && !IsCertain;

    /// <summary>True if it has stopped in plain sight, and was never observed beyond the fork.</summary>
    public bool MayBeIdleCrash => WasSeenToStop && Reached <= Fork && !IsCertain;

    /// <summary>True if only a rescue has shown it, so that it may be named after a host.</summary>
    public bool IsOnlyReported => Reached is null && Lineage is null;

    /// <summary>Distinguishes the losses of a cluster, in the same way at all replicas of Primacy.</summary>
    public string Branch => IsTwin ? $"{Instance}/{Timeline}@{Fork}" : $"{Instance}/{Timeline}";

    /// <summary>The facts whose change is notified, such as the host of a rescue. Growing numbers are not.</summary>
    public (bool IsCertain, bool IsSaved, string? Host, bool HasFailed) News =>
        (
            IsCertain,
            Export is not null,
            Export is { IsOnReplica: false } export ? export.Host : null,
            Failure is not null
        );

    /// <summary>
    /// True if the merges have applied all that is counted. A transaction whose changes cancel out is in no script.
    /// </summary>
    public bool IsCountMerged =>
        Merges.Count > 0
        && Merges.All(merge => merge.Held == 0)
        && (Missing == 0 || (Databases.Count > 0 && Databases.All(IsMergedDatabase)));

    /// <summary>
    /// True if the merges cover all known WAL. Scripts before version 0.4 do not state how far they reach.
    /// </summary>
    public bool IsMerged => IsCountMerged && (UncountedBytes == 0 || CountedTo is null);

    /// <summary>
    /// True if all known WAL is merged, but the end of the branch is unknown. A server acknowledges a commit before it
    /// sends it, so the recording of a crash may lack the last ones.
    /// </summary>
    public bool HasOnlyUnknownRest => IsMerged && !IsExact;

    /// <summary>Checks for a higher count, or for a recorded commit where a loss was merely possible.</summary>
    public bool HasMoreCommitsThan(Loss other) =>
        Commits > (other.Commits ?? 0) || (HasUncountedCommit && other is { IsCertain: false, Commits: null });

    /// <summary>Checks whether two accounts are about one branch.</summary>
    public bool IsSameBranch(Loss other) =>
        Timeline == other.Timeline
        && IsOfSystem(other.System)
        && (Fork is null || other.Fork is null ? Outcome is null : Fork == other.Fork)
        && (Lineage is null || other.Lineage is null || Lineage == other.Lineage)
        // Two members on one timeline can have a branch each. Without a position, the name is not that of a member.
        && (Instance == other.Instance || Reached is null || other.Reached is null);

    /// <summary>
    /// Checks whether its export has all of an earlier branch. A crashed primary that is promoted again, as by Patroni,
    /// continues its own WAL on a new timeline.
    /// </summary>
    public bool HasSavedAllOf(Loss earlier) =>
        Instance == earlier.Instance
        && IsOfSystem(earlier.System)
        && Fork <= earlier.Fork
        && Lineage is { Switches: [.., var last] } own
        && own.Before(last) == earlier.Lineage
        && last.At > earlier.Fork
        && !(earlier.Reached > last.At || earlier.LastCommit > last.At || earlier.CountedTo > last.At)
        && CountedTo >= last.At
        && Exports.Any(export =>
            export is { HasAllRows: true } and ({ Host: null } or { IsOnReplica: true })
            && export.Commits >= Commits
            && !(earlier.Commits > export.Commits)
        );

    /// <summary>A cluster that is created again under its name has the same timelines and positions.</summary>
    public bool IsOfSystem(SystemIdentifier? system) => System is null || system is null || System == system;

    bool IsMergedDatabase(string database) =>
        Merges.Any(merge => merge.Database == database && merge.Exported >= Commits);
}

/// <summary>
/// The count of a split errs upwards: it has each transaction that may be a client's, such as one that only drew from
/// a sequence. A complete export that covers its WAL replaces it.
/// </summary>
/// <param name="LastCommit">The end of the last commit in that count.</param>
/// <param name="Confirmed">The highest count from another source, which no export lowers.</param>
internal sealed record LossEstimate(Lsn LastCommit, long Confirmed);

/// <summary>The lowest value of synchronous_commit that the server, a database or a role has.</summary>
internal enum CommitSetting
{
    Unknown,
    Off,
    Local,

    /// <summary>Commits wait for the synchronous standbys, if there are any.</summary>
    Remote,
}

/// <summary>The reason why a loss is closed.</summary>
/// <param name="Text">The same for people, in sentences.</param>
internal sealed record LossOutcome(LossEnding Kind, string Text);

/// <summary>The ways in which a loss is closed.</summary>
internal enum LossEnding
{
    /// <summary>A person has accepted it, or an earlier version has closed it.</summary>
    Accepted,
    NothingLost,

    /// <summary>All known WAL is merged. An unknown rest has an incident of its own, or was accepted.</summary>
    Merged,

    /// <summary>The primary or a later entry has its commits, so its scripts are outdated.</summary>
    Restored,
}

/// <summary>The rows that an abandoned branch has changed in a table.</summary>
/// <param name="Name">The schema and name of the table.</param>
internal sealed record LostTable(string Database, string Name, long Inserted, long Updated, long Deleted);

/// <summary>A directory with the merge scripts of a loss.</summary>
/// <param name="Host">The host of a rescue, or another replica of Primacy; null if this service has it.</param>
/// <param name="Gaps">The parts that it lacks, one sentence each.</param>
internal sealed record LossExport(string? Host, string Path, long Commits, EquatableArray<string> Gaps)
{
    /// <summary>The name in the scripts of the lost side, merge.NAME.sql; null if unknown.</summary>
    public string? Side { get; init; }

    /// <summary>True if its only gap, if any, is what was committed after the end of its recording.</summary>
    public bool HasAllRows { get; init; }

    public bool IsOnReplica { get; init; }
}

/// <summary>A directory with WAL of a loss.</summary>
/// <param name="Replica">The replica of Primacy that has it; null for this one.</param>
/// <param name="Obstacle">The reason why it has yielded no script, as a sentence; null if none is known.</param>
internal sealed record LossRecording(string? Replica, string Path, string? Obstacle);

/// <summary>The result of a merge script in one database.</summary>
/// <param name="Carried">The transactions that this run and earlier ones have applied.</param>
/// <param name="Held">The transactions that are still held back, or were undone.</param>
/// <param name="Exported">The commits of the branch that the script's export had, in all databases.</param>
/// <param name="End">The position up to which that export has read the branch; null if unknown.</param>
/// <param name="Skipped">The transactions that a person has left out for good.</param>
internal sealed record LossMerge(
    string Database,
    DateTimeOffset At,
    long Carried,
    long Held,
    long Exported,
    string? End = null,
    long Skipped = 0
)
{
    /// <summary>The history of the primary that had it; null if unknown. Not part of the API.</summary>
    internal Lineage? Lineage { get; init; }

    /// <summary>A position in that history before which it was committed; null if unknown.</summary>
    internal Lsn? CommittedBefore { get; init; }

    /// <summary>Checks whether the history of a primary may have forked before this merge.</summary>
    public bool MayBeLostOn(Lineage? primary) => Lineage?.FindFork(primary) < CommittedBefore;
}
