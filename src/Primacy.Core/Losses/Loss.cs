using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>
/// An entry of the ledger: the WAL of one history beyond the point where the primary's history leaves it. Its amount
/// is a number, a lower bound or unknown, and follows from its readings.
/// </summary>
/// <param name="Instance">The former primary; a host or a timeline if it was never observed as one.</param>
/// <param name="Kept">The primary that has replaced it.</param>
/// <param name="Timeline">The timeline of the abandoned branch.</param>
/// <param name="Fork">The start of the branch; null if unknown.</param>
internal sealed record Loss(InstanceId Instance, InstanceId Kept, TimelineId? Timeline, Lsn? Fork)
{
    public Lsn? Fork
    {
        get;
        init
        {
            field = value;
            Count = LossCount.Of(Readings, value);
        }
    } = Fork;

    public LostBranch Branch { get; init; } = new();

    /// <summary>What each source has found in the branch.</summary>
    public EquatableArray<LossReading> Readings
    {
        get;
        init
        {
            field = LossReading.Union(value);
            Count = LossCount.Of(field, Fork);
        }
    }

    /// <summary>The result of the readings. It is derived whenever they or the fork change.</summary>
    public LossCount Count { get; private init; } = LossCount.None;

    public LossCopies Copies { get; init; } = new();

    /// <summary>The newest merge in each database.</summary>
    public EquatableArray<LossMerge> Merges { get; init; }

    /// <summary>True if the notification of a change waits for the end of a reading.</summary>
    public bool HasUnsentNews { get; init; }

    /// <summary>True if its incident has fired as a warning, and has become critical since.</summary>
    public bool IsEscalated { get; init; }

    /// <summary>True if more commits were found after its first notification, or after its dismissal.</summary>
    public bool HasGrown { get; init; }

    /// <summary>True if it was opened beside another loss of the same member and timeline number.</summary>
    public bool IsTwin { get; init; }

    /// <summary>True if another member than <see cref="Kept"/> is the primary by now. It is not stored.</summary>
    public bool IsKeptReplaced { get; init; }

    /// <summary>
    /// True while the application's address leads to <see cref="Instance"/>, which Primacy cannot reach. Its clients
    /// then lack nothing, and the other primary may be the one to give up. It is not stored.
    /// </summary>
    public bool IsInUse { get; init; }

    /// <summary>The way in which the members are run, for the next step.</summary>
    public ClusterPlatform Platform { get; init; }

    /// <summary>The parameters that verify the cluster's servers, for the next step; null if there are none.</summary>
    public string? Security { get; init; }

    /// <summary>The number of dismissals that were taken back. A replica's older dismissal does not apply.</summary>
    public int UndoneDismissals { get; init; }

    /// <summary>The reason why it is closed; null while it is open.</summary>
    public LossOutcome? Outcome { get; init; }

    public LossState State =>
        StateOfCommits switch
        {
            LossState.Possible or LossState.UnknownEnd or LossState.Merged when Count.Prepared is not [] =>
                LossState.PreparedTransactions,
            var state => state,
        };

    LossState StateOfCommits =>
        this switch
        {
            // Scripts before version 0.4 do not state how far they reach.
            { IsCountMerged: true } when UncountedBytes == 0 || Count.To is null => IsExact
                ? LossState.Merged
                : LossState.UnknownEnd,
            { IsCounted: true, IsCountMerged: false } => LossState.CountedCommits,
            { HasUncountedCommit: true } => LossState.UncountedCommit,
            { IsCounted: true } => LossState.WalAfterMerge,
            { UncountedBytes: > 0, ExpectsNoCommit: false } => LossState.UnreadWal,
            _ => LossState.Possible,
        };

    public LossOrigin Origin =>
        Branch switch
        {
            { Reached: not null } => LossOrigin.Observed,
            { Lineage: not null } => LossOrigin.History,
            { SeenAt: null } => LossOrigin.Rescue,
            _ => Timeline is null ? LossOrigin.RewindLabel : LossOrigin.Observed,
        };

    /// <summary>The best export; null if none is known.</summary>
    public LossExport? Export => CopyPolicy.FindBest(Copies.Exports);

    /// <summary>The best export of this service; null if it has none.</summary>
    public LossExport? LocalExport => Copies.Exports.FirstOrDefault(one => one.Host is null);

    /// <summary>The WAL that was observed after the fork, which is a lower bound.</summary>
    public ulong Bytes => Fork is { } fork ? (Branch.Reached ?? fork).BytesSince(fork) : 0;

    /// <summary>The known WAL whose commits are not counted.</summary>
    public ulong UncountedBytes =>
        !Count.ReachesEnd && (Count.To ?? Fork) is { } counted
            ? Lsn.Max(Branch.Reached ?? counted, Count.LastCommit ?? counted).BytesSince(counted)
            : 0;

    /// <summary>
    /// True if it was last observed at the end of a segment, whose size is a multiple of 1 MiB. A switch skips the rest
    /// of a segment, so <see cref="UncountedBytes"/> is then not an amount.
    /// </summary>
    public bool MayEndWithPadding =>
        Branch.Reached?.Value % (1 << 20) == 0 && Count.LastCommit.MayBeAtMost(Branch.Reached);

    /// <summary>True if a commit record was seen that no count includes.</summary>
    public bool HasUncountedCommit => Count.HasCommitAfterCount(Fork);

    /// <summary>With synchronous_commit = off, a crash also loses commits that are in no WAL.</summary>
    public bool IsExact =>
        Count.ReachesEnd && (Branch.LowestSetting is not CommitSetting.Off || Branch.Split is not null);

    public bool IsCounted => Count.Commits > 0;

    /// <summary>The counted transactions as people see them; null if they were not counted.</summary>
    public long? Transactions => Count.Commits - Count.Bookkeeping;

    /// <summary>True if a restore has left it out, which a maintenance window expects.</summary>
    public bool IsOfRestore => Branch.IsDisplacedByRestore || Branch.RecoveryTarget is not null;

    /// <summary>True if the server is known to have written WAL after all that was counted.</summary>
    public bool IsCutOff => !Count.ReachesEnd && Branch.CutOffAt >= (Count.To ?? Fork);

    /// <summary>True if the end of an alert has named this unknown rest, and nothing shows that there is one.</summary>
    public bool IsReminder => (State is LossState.UnknownEnd || IsUnknownRestOfAnother) && !IsCutOff;

    /// <summary>True if another entry has all of its known commits, so that it has nothing to merge.</summary>
    public bool IsUnknownRestOfAnother => Branch.IsRest && !IsCertain;

    /// <summary>The counted transactions that no merge has applied or listed, and no person has left out.</summary>
    public long Missing =>
        Math.Max(0, (Transactions ?? 0) - Merges.Sum(merge => merge.Carried + merge.Skipped) - Listed);

    /// <summary>The commits of the longest export that was merged; null before the first merge.</summary>
    public long? MergedExportCommits => Merges.Max(merge => (long?)merge.Exported);

    /// <summary>The missing transactions that no merged export had; 0 before the first merge.</summary>
    public long MissingBeyondMerges =>
        Count.Commits - MergedExportCommits is > 0 and var further
            ? Math.Clamp(Missing - Merges.Sum(merge => merge.Held), 0, further)
            : 0;

    /// <summary>The files of all databases list the same transactions.</summary>
    long Listed => Merges.Max(merge => (long?)merge.Listed) ?? 0;

    /// <summary>True if commits or WAL are known to be lost; otherwise its alert is a warning.</summary>
    public bool IsCertain => State is not (LossState.Possible or LossState.UnknownEnd);

    /// <summary>True for a second primary on which neither a probe nor a count has found a client.</summary>
    public bool WasUnused =>
        Count.Commits is { } commits && Branch.Split is not null ? commits == 0 : Branch.HadNoClient;

    /// <summary>True for a synchronous primary, and for a second primary without clients.</summary>
    bool ExpectsNoCommit =>
        WasUnused
        || (
            Branch
                is { Split: null, WasSynchronous: true, LowestSetting: CommitSetting.Unknown or CommitSetting.Remote }
            && !IsOfRestore
        );

    /// <summary>True if it may have shut down at the fork. A server that answered there was started again.</summary>
    public bool MayBeSwitchover => Fork is not null && Branch.Reached.MayBeBelow(Fork) && !IsCertain;

    /// <summary>True if it has stopped in plain sight, and was never observed beyond the fork.</summary>
    public bool MayBeIdleCrash => Branch.WasSeenToStop && Branch.Reached <= Fork && !IsCertain;

    /// <summary>Distinguishes the losses of a cluster, in the same way at all replicas of Primacy.</summary>
    public string Label =>
        !IsTwin ? $"{Instance}/{Timeline}"
        : Branch.Revert is { FormerStart: { } start } ? $"{Instance}/{Timeline}@{start.ToUnixTimeSeconds()}"
        : $"{Instance}/{Timeline}@{Fork}";

    /// <summary>True if a merge has brought work back, and all that is still missing waits for a decision.</summary>
    public bool AwaitsDecisions() =>
        Missing > 0
        && !HasUncountedCommit
        && Merges.Any(merge => merge.Carried > 0)
        && Merges.Sum(merge => merge.Held) >= Missing;

    /// <summary>The facts whose change is notified, such as the host of a rescue. Growing numbers are not.</summary>
    public (bool IsCertain, bool IsSaved, string? Host, bool HasFailed) News =>
        (
            IsCertain,
            Export is not null,
            Export is { IsOnReplica: false } export ? export.Host : null,
            Copies.Failure is not null
        );

    /// <summary>
    /// True if the merges have applied all that is counted. A transaction whose changes cancel out is in no export.
    /// </summary>
    public bool IsCountMerged =>
        Merges.Count > 0
        && Merges.All(merge => merge.Held == 0)
        && !Count.Databases.Except(Merges.Select(merge => merge.Database)).Any()
        && (Missing == 0 || (Count.Databases.Count > 0 && Count.Databases.All(IsMergedDatabase)));

    /// <summary>True if the merges cover all known WAL.</summary>
    public bool IsMerged => State is LossState.UnknownEnd or LossState.Merged;

    /// <summary>The holders, unless the merges cover all that they have.</summary>
    public EquatableArray<InstanceId> UnmergedHolders =>
        IsCountMerged && !HasUncountedCommit && Copies.HeldTo <= Count.To ? [] : Copies.Holders;

    /// <summary>
    /// Checks for a higher count, a further prepared transaction, or a recorded commit of a merely possible loss.
    /// </summary>
    public bool HasMoreCommitsThan(Loss other) =>
        Count.Commits > (other.Count.Commits ?? 0)
        || Count.Prepared.Except(other.Count.Prepared).Any()
        || (HasUncountedCommit && other is { IsCertain: false, Count.Commits: null });

    /// <summary>Checks whether two accounts are about one branch.</summary>
    public bool IsSameBranch(Loss other) =>
        Timeline == other.Timeline
        && IsOfSystem(other.Branch.System)
        && HasSameFork(other)
        && (Branch.Lineage is null || other.Branch.Lineage is null || Branch.Lineage == other.Branch.Lineage)
        // Two members on one timeline can have a branch each. Without a position, the name is not that of a member.
        && (Instance == other.Instance || Branch.Reached is null || other.Branch.Reached is null)
        && (Instance == other.Instance || Origin is not LossOrigin.RewindLabel);

    /// <summary>
    /// Returns the position up to which its export has an earlier branch; null if it has none of it. A member that is
    /// promoted on an abandoned branch, as by the Patroni of a site that returns, continues it on a new timeline.
    /// </summary>
    public Lsn? FindSavedPartOf(Loss earlier)
    {
        if (FindPromotionOn(earlier) is not { } promotion)
            return null;
        return Count.To >= promotion && Copies.Exports.Any(Covers) ? promotion : null;

        bool Covers(LossExport export)
        {
            var isAtService = export is { Host: null } or { IsOnReplica: true };
            var isComplete = export.HasAllRows && export.Commits >= Count.Commits;
            // The counts are comparable only if the earlier branch ends at the promotion.
            var lacksCommits = !earlier.GoesBeyond(promotion) && earlier.Count.Commits > export.Commits;
            return isAtService && isComplete && !lacksCommits;
        }
    }

    /// <summary>Checks for known WAL after a position.</summary>
    public bool GoesBeyond(Lsn position) =>
        Branch.Reached > position || Count.LastCommit > position || Count.To > position;

    /// <summary>Returns the part after a later fork, which has no count and no saved copy yet.</summary>
    public Loss RestAfter(Lsn? fork) =>
        new(Instance, Kept, Timeline, fork)
        {
            Branch = new()
            {
                System = Branch.System,
                Lineage = Branch.Lineage,
                Reached = Branch.Reached,
                SeenAt = Branch.SeenAt,
                Until = Branch.Revert?.At ?? Branch.Until,
            },
            Readings = Count.LastCommit is { } last && last > fork ? [LossReading.OfCommit(last)] : [],
            Copies = new() { Holders = Copies.Holders, SilentReplica = Copies.SilentReplica },
        };

    /// <summary>A cluster that is created again under its name has the same timelines and positions.</summary>
    public bool IsOfSystem(SystemIdentifier? system) =>
        Branch.System is null || system is null || Branch.System == system;

    /// <summary>
    /// The fork of a revert is at first an estimate, and a snapshot can be started many times. So two reverts are the
    /// same if the server was away at the same time.
    /// </summary>
    bool HasSameFork(Loss other) =>
        (Branch.Revert, other.Branch.Revert) switch
        {
            ({ } own, { } others) => own == others || (Branch.SeenAt < others.At && other.Branch.SeenAt < own.At),
            (null, null) => Fork is null || other.Fork is null ? Outcome is null : Fork == other.Fork,
            _ => Fork == other.Fork && (Origin is LossOrigin.Rescue || other.Origin is LossOrigin.Rescue),
        };

    /// <summary>Returns the position on an earlier branch at which its own timeline began; otherwise null.</summary>
    Lsn? FindPromotionOn(Loss earlier) =>
        IsOfSystem(earlier.Branch.System)
        && Fork <= earlier.Fork
        && Branch.Lineage is { Switches: [.., var last] } own
        && own.Before(last) == earlier.Branch.Lineage
        && last.At > earlier.Fork
            ? last.At
            : null;

    bool IsMergedDatabase(string database) =>
        Merges.Any(merge => merge.Database == database && merge.Exported >= Count.Commits);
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

    /// <summary>The primary or a later entry has its commits, so its export is outdated.</summary>
    Restored,
}

/// <summary>The result of a merge in one database.</summary>
/// <param name="Carried">The transactions that this run and earlier ones have applied.</param>
/// <param name="Held">The transactions that are still held back, or were undone.</param>
/// <param name="Exported">The commits of the branch that its export had, in all databases.</param>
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
    /// <summary>The exported transactions that only changed options or sent messages. Not part of the API.</summary>
    internal long Listed { get; init; }

    /// <summary>The history of the primary that had it; null if unknown. Not part of the API.</summary>
    internal Lineage? Lineage { get; init; }

    /// <summary>A position in that history before which it was committed; null if unknown.</summary>
    internal Lsn? CommittedBefore { get; init; }

    /// <summary>The time of that position, by Primacy's clock; null up to version 0.5.</summary>
    internal DateTimeOffset? SeenAt { get; init; }

    /// <summary>Checks whether the WAL of a primary may have forked before this merge.</summary>
    /// <param name="reverts">The losses whose forks no history shows.</param>
    public bool MayBeLostOn(Lineage? primary, IEnumerable<Loss> reverts) =>
        Lineage?.FindFork(primary) < CommittedBefore
        || reverts.Any(one => one.Branch.Revert?.At > (SeenAt ?? At) && one.Fork < CommittedBefore);
}
