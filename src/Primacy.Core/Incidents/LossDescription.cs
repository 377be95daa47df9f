using Primacy.Analysis;
using Primacy.Export.RowComparison;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>Describes a loss: how much is missing, where the best copy is, and the one next command.</summary>
internal static class LossDescription
{
    const int TablesMax = 8;
    const int PreparedMax = 5;

    /// <summary>Fewer bytes than a record has say nothing about the amount.</summary>
    const ulong RecordBytesMin = 24;

    public static IncidentStatus StatusOf(string cluster, string key, Loss loss)
    {
        if (loss.Outcome is { } outcome)
        {
            var rest = loss.State is LossState.UnknownEnd ? RestOf(cluster, loss) : default;
            return new(outcome.Text, NextAction.None, rest.Next, rest.Command);
        }
        if (loss.IsInUse)
            return new(DescribeUse(loss), NextAction.None, "End the split first", $"primacy status {cluster}");
        var (next, command) = NextOf(cluster, key, loss);
        var detail = FindWayOut(cluster, key, loss) is { } way ? $"{DetailOf(loss)} {way}" : DetailOf(loss);
        return new(AmountOf(loss), NextAction.Recover, next, command) { Detail = detail };
    }

    /// <summary>Returns the kind of the next step for an open loss.</summary>
    public static LossStep StepOf(Loss loss) =>
        (loss.FindSource(), loss) switch
        {
            (LossSource.Service or LossSource.Replica, _) => LossStep.Merge,
            (LossSource.Host, _) => LossStep.Rescue,
            (_, { State: LossState.UnknownEnd, Copies.AwaitsHook: true }) => LossStep.Wait,
            (_, { Copies.FetchObstacle: not null, IsMerged: false } or { Copies.AwaitsHook: true, Merges: [] }) =>
                LossStep.Wait,
            // A standby overwrites its WAL when it connects to a reverted primary, so a rescue would find nothing.
            (LossSource.StoppedMember, { Branch.Revert: null }) or (_, { Copies.Failure: not null }) => LossStep.Rescue,
            (_, { Copies.MayHaveHiddenCopy: true }) => LossStep.Rescue,
            (_, { Copies.SilentReplica: not null, IsMerged: false }) => LossStep.Wait,
            _ => LossStep.Dismiss,
        };

    public static string DescribeRefusedFetch(bool inPods) =>
        "Primacy's role may not read the WAL that a rewind leaves, or see the hooks. "
        + $"To allow that, {PlatformAdvice.Grant(inPods)}.";

    public static Verdict VerdictOf(Loss loss) =>
        new()
        {
            Code = VerdictCode.LostCommits,
            IsUnconfirmed = !loss.IsCertain,
            Summary = loss.Outcome?.Text ?? (loss.IsInUse ? DescribeUse(loss) : $"{AmountOf(loss)} {DetailOf(loss)}"),
            Primaries = [loss.Kept],
            Subjects = [loss.Instance],
            Evidence = [.. EvidenceOf(loss).Select(text => new EvidenceItem(loss.Instance, text))],
        };

    public static string AmountOf(Loss loss) =>
        loss switch
        {
            { State: LossState.PreparedTransactions, Count.Prepared.Count: var count } =>
                $"{HumanReadable.Count(count, "prepared transaction")} of {SourceOf(loss)} "
                    + $"{(count == 1 ? "is" : "are")} missing on {PrimaryOf(loss)}.",
            { Branch.RecoveryTarget: { } target, IsMerged: false } =>
                $"{loss.Kept} was restored to an earlier point ({target}). {RestoredAmountOf(loss)}",
            { IsOfRestore: true, IsMerged: false } =>
                $"{loss.Kept} has returned with an earlier state of its data. {RestoredAmountOf(loss)}",
            _ => LostAmountOf(loss, SourceOf(loss), PrimaryOf(loss)),
        };

    /// <summary>Names the server that lacks the commits, and gets their merge.</summary>
    public static string PrimaryOf(Loss loss) => loss.IsKeptReplaced ? "the primary" : loss.Kept.Name;

    static string DescribeUse(Loss loss) =>
        $"{loss.Instance} still has its commits and the application's clients. "
        + "What is lost depends on how the split ends.";

    static string RestoredAmountOf(Loss loss) =>
        loss switch
        {
            { State: LossState.WalAfterMerge } =>
                "The saved transactions are back. Later WAL is missing, and may have had commits.",
            { Missing: > 0 and var count } =>
                $"That left out {(loss.IsExact ? "" : "at least ")}{HumanReadable.Count(count, "transaction")}."
                    + (loss.HasUncountedCommit ? " Later commits are missing, too, and are not counted." : ""),
            { State: LossState.Possible or LossState.UnreadWal } => "That may have left out later commits.",
            _ => "That left out later commits.",
        };

    /// <summary>The former primary can be the primary again, after it was rewound.</summary>
    static string SourceOf(Loss loss) =>
        loss.Instance == loss.Kept ? HumanReadable.Timeline(loss.Timeline) : loss.Instance.Name;

    static string LostAmountOf(Loss loss, string source, string primary) =>
        loss switch
        {
            { State: LossState.UnknownEnd } =>
                $"All saved transactions of {source} are back, but its last ones may be unsaved."
                    + (loss.Branch.SeenAt is { } end ? $" It was the primary until {HumanReadable.Utc(end)}." : ""),
            { State: LossState.CountedCommits, Missing: > 0 and var count } =>
                $"{(loss.IsExact ? "" : "At least ")}{HumanReadable.Count(count, "transaction")} of {source} "
                    + $"{(count == 1 ? "is" : "are")} missing on {primary}.",
            { State: LossState.UnreadWal } =>
                $"Commits of {source} may be missing on {primary}: some WAL was neither replicated nor read.",
            { IsCountMerged: true, UncountedBytes: > 0 and < RecordBytesMin } =>
                $"The WAL of {source} continues after the merged part, and the rest is missing on {primary}.",
            { IsCertain: true, UncountedBytes: > 0, MayEndWithPadding: true } =>
                $"A part of the WAL of {source} is missing on {primary}.",
            { IsCertain: true, UncountedBytes: > 0 and var bytes } =>
                $"At least {HumanReadable.Bytes(bytes)} of the WAL of {source} is missing on {primary}.",
            _ => $"The last commits of {source} may be missing on {primary}: the loss is unknown.",
        };

    static string DetailOf(Loss loss)
    {
        var caveat = loss switch
        {
            { Origin: LossOrigin.RewindLabel } =>
                $"{loss.Instance} was rewound after a promotion that Primacy did not see.",
            { State: LossState.Possible, WasUnused: true } => loss.Count.To >= loss.Branch.Reached
                ? $"No client had committed on {loss.Instance} until the last probe."
                : $"No client was seen to commit on {loss.Instance} until the last probe.",
            { Branch.LowestSetting: CommitSetting.Off, Branch.Split: null } =>
                "With synchronous_commit = off, the last commits before a crash are in no WAL.",
            { Branch.WasSynchronous: true, IsCertain: true } =>
                "No synchronous standby has confirmed these commits. A client that waited for one may have repeated "
                    + "its work, but one that lowered synchronous_commit or cancelled its wait has seen a success.",
            { Branch.WasSynchronous: true, State: LossState.Possible, UncountedBytes: > 0 } =>
                "Some WAL was neither replicated nor read. Only a client that lowered synchronous_commit or cancelled "
                    + "its wait can have seen a commit there succeed.",
            _ => null,
        };
        var catchUp = CatchUpReceipt.Describe(loss) is { } received ? $"{loss.Kept} took over, and {received}." : null;
        var failure = loss.Export?.Host is null ? loss.Copies.Failure : null;
        return string.Join(
            ' ',
            (loss.State is LossState.PreparedTransactions ? [] : CopiesOf(loss))
                .Concat(WarningsOf(loss))
                .Append(DescribePrepared(loss))
                .Prepend(ShortfallOf(loss))
                .Prepend(catchUp)
                .Append(failure)
                .Append(caveat)
                .OfType<string>()
        );
    }

    static string? DescribePrepared(Loss loss) =>
        loss.Count.Prepared is [_, ..] names
            ? $"No merge brings back what was only prepared: {Quote(names.Take(PreparedMax))}"
                + (names.Count > PreparedMax ? $", and {names.Count - PreparedMax} more." : ".")
            : null;

    static string Quote(IEnumerable<string> names) => string.Join(", ", names.Select(name => $"'{name}'"));

    static string? ShortfallOf(Loss loss) =>
        !loss.IsCountMerged && loss.MergedExportCommits is { } merged && merged < loss.Count.Commits
            ? $"The loss stays open: the merged export had only {merged} of the {loss.Count.Commits} transactions "
                + "that Primacy or the hook has found."
            : null;

    static IEnumerable<string?> CopiesOf(Loss loss)
    {
        var holders = HumanReadable.List(loss.Copies.Holders);
        var more = loss is { UnmergedHolders.Count: > 0, Branch.Revert: null } ? $"More may be on {holders}." : null;
        foreach (var export in new[] { loss.Export, loss.LocalExport }.OfType<LossExport>().Distinct())
            yield return $"The export in {export.Path} on {HostOf(export.Host, export.IsOnReplica)} has "
                + HumanReadable.Count(
                    export.Commits - (export.Commits == loss.Count.Commits ? loss.Count.Bookkeeping : 0),
                    "transaction"
                )
                + (
                    loss.IsCountMerged ? ", which are merged."
                    : export.Gaps.Count > 0 ? ", and may be incomplete."
                    : "."
                );
        if (loss.FindUnexportedWal() is { } wal)
        {
            var saved = loss.Copies.FetchObstacle is null && !wal.IsPartial ? "Its WAL" : "A part of its WAL";
            yield return $"{saved} is saved in {wal.Path} on {HostOf(wal.Replica, isReplica: true)}.";
            yield return wal.Obstacle;
            yield return loss.Copies.FetchObstacle;
            if (wal.IsPartial)
                yield return more;
        }
        else if (loss.Copies.FetchObstacle is { } obstacle)
            yield return obstacle;
        else if (loss is { Export: null, Copies.AwaitsHook: true })
            yield return $"The hook on {loss.Instance} saves its WAL before a rewind, and Primacy fetches it after "
                + $"the rejoin. {PlatformAdvice.KeepData(loss.Platform, loss.Instance)}";
        else if (loss is { Export: null, Copies.SilentReplica: { } replica })
        {
            yield return $"The replica {replica} of Primacy was the leader then, and may have saved its commits.";
            yield return loss.Copies.Holders.Count > 0
                ? $"If it has not, the last copy is on {holders}, and a rewind or a new clone destroys it."
                : more;
        }
        else if (loss.Export is null)
            yield return loss.Copies.Holders.Count > 0
                ? $"The last copy is on {holders}, and a rewind or a new clone destroys it."
                : "No member is known to have a copy, and no export was reported.";
        else if (!IsSaved(loss))
            yield return more;
    }

    static IEnumerable<string> WarningsOf(Loss loss)
    {
        var (copies, isReverted) = (loss.Copies, loss.Branch.Revert is not null);
        if (isReverted && loss.UnmergedHolders.Count > 0 && !loss.IsMerged)
            yield return $"Do not clone or rewind {HumanReadable.List(copies.Holders)} until the rows are back: "
                + "the missing commits are still there.";
        if (copies.MayHaveHiddenCopy)
            yield return $"The hook on {loss.Instance} may not write to its directory, and then saves the WAL in "
                + $"{PlatformAdvice.FallbackCopies} on that host.";
        if (loss is { IsCountMerged: false, Export.Oversized: { } oversized })
            yield return DescribeOversized(oversized);
        if (copies.IsFetchRefused)
            yield return DescribeRefusedFetch(loss.Platform.IsPods());
        if (loss is { State: LossState.UnknownEnd, IsCutOff: true })
            yield return "Its WAL went on after the saved part.";
        if (loss.State is LossState.UnknownEnd && !isReverted && (copies.AwaitsHook || loss.UnmergedHolders.Count > 0))
            yield return $"If the disk of {loss.Instance} is lost, dismiss this warning.";
    }

    static string DescribeOversized(OversizedRows rows) =>
        $"The export lacks {HumanReadable.Count(rows.Count, "row")} with more than "
        + $"{HumanReadable.Bytes((ulong)rows.Limit)}, "
        + (
            rows.MayFitElsewhere
                ? $"the limit of a row. With more memory, that rises to {HumanReadable.Bytes(OversizedRows.LimitMax)}."
                : "the limit of a row on any machine. Copy such rows by hand."
        );

    static string HostOf(string? host, bool isReplica) =>
        host is null ? "the host of Primacy"
        : isReplica ? $"the replica {host} of Primacy"
        : host;

    /// <summary>The end of the alert has a next step, because a rewind may come before the warning does.</summary>
    static (string? Next, string? Command) RestOf(string cluster, Loss loss) =>
        loss switch
        {
            { Copies.AwaitsHook: true } => (
                $"Let {loss.Instance} rejoin. If its hook saves more commits, this alert fires again",
                null
            ),
            { UnmergedHolders: [var holder, ..], Branch.Revert: null } => PlatformAdvice.SaveRows(
                loss.Platform,
                cluster,
                holder,
                loss.Security
            ),
            _ => ($"{FindWal(loss)}, and compare with the records of the application", null),
        };

    /// <summary>A host that was removed or restored has nothing left to search.</summary>
    static string FindWal(Loss loss) =>
        loss.Copies.IsWriterGone || loss.IsOfRestore
            ? "Look for archived WAL"
            : PlatformAdvice.FindWal(loss.Platform, WriterOf(loss));

    static string WriterOf(Loss loss) => loss.Origin is LossOrigin.History ? "the members" : loss.Instance.Name;

    static bool IsSaved(Loss loss) =>
        loss is { IsExact: true, Export.Gaps: [] } && loss.Export.Commits >= loss.Count.Commits;

    /// <summary>No command contains a text that was reported.</summary>
    static (string Next, string? Command) NextOf(string cluster, string key, Loss loss)
    {
        var recover = $"primacy recover {cluster}";
        var further = loss.MissingBeyondMerges is > 0 and var count
            ? $"{HumanReadable.Count(count, "further transaction")}, and "
            : "";
        var action =
            loss.Merges.Sum(merge => merge.Held) is > 0 and var held
                ? $"Get back {further}{HumanReadable.Count(held, "held or undone transaction")}"
            : loss.Branch.RecoveryTarget is not null ? "Choose the transactions to skip, and get the others back"
            : "Get the rows back";
        return (StepOf(loss), loss.FindSource()) switch
        {
            (LossStep.Merge, LossSource.Replica) => ($"{action} at that replica", recover),
            (LossStep.Merge, _) when IsRestOnlyReadable(loss) => (
                "After all other merges, read the remaining rows, and add the missing ones by hand",
                $"primacy divergence {cluster} --export DIR"
            ),
            (LossStep.Merge, _) => (action, recover),
            (LossStep.Rescue, LossSource.Host) => ($"{action} on that host", $"{recover} --from DIR"),
            (LossStep.Rescue, LossSource.StoppedMember) => PlatformAdvice.SaveRows(
                loss.Platform,
                cluster,
                loss.Copies.Holders[0],
                loss.Security
            ),
            (LossStep.Rescue, _) => ("Look for the WAL that the rescue has kept", $"{recover} --from DIR"),
            (LossStep.Wait, _) when loss.State is LossState.UnknownEnd => (
                $"Let {loss.Instance} rejoin, so that Primacy can read the end of its WAL",
                null
            ),
            (LossStep.Wait, _) when loss.Copies.FetchObstacle is not null => (
                "Let Primacy fetch the WAL, and then get the rows back",
                recover
            ),
            (LossStep.Wait, _) when loss.Copies is { AwaitsHook: false, SilentReplica: { } replica } => (
                $"Start the replica {replica} of Primacy with its volume, and get the rows back at that replica",
                recover
            ),
            (LossStep.Wait, _) => (
                $"Let {loss.Instance} rejoin, and get the rows back when its WAL is fetched",
                recover
            ),
            _ => (LastCheckOf(loss), DismissalOf(key, loss)),
        };
    }

    /// <summary>Checks whether a merge would find nothing more, because a part of the WAL is gone.</summary>
    static bool IsRestOnlyReadable(Loss loss) =>
        !loss.Copies.IsReadable
        && loss.FindUnexportedWal() is { HasNoScript: true } wal
        && (loss.IsCountMerged ? wal.IsPartial : wal.LacksFork && loss.Export is null);

    static string LastCheckOf(Loss loss) =>
        loss switch
        {
            { State: LossState.PreparedTransactions } =>
                "Repeat the work of those that their coordinator has decided to commit, and then close this alert",
            { State: LossState.UnknownEnd, IsCutOff: true } =>
                "Merge its later WAL from the archive, or compare with the records of the application, "
                    + "and then close this warning",
            { State: LossState.UnknownEnd } =>
                "Compare the last moments with the records of the application, and then close this warning",
            { UnmergedHolders: [var holder, ..] } =>
                $"Copy the missing rows from {holder} by hand, and then close this alert",
            _ => $"{FindWal(loss)}. If there is none, accept the loss",
        };

    /// <summary>Returns how the alert ends if its next step may be impossible or unwanted; otherwise null.</summary>
    static string? FindWayOut(string cluster, string key, Loss loss)
    {
        var condition = StepOf(loss) switch
        {
            LossStep.Dismiss => null,
            LossStep.Wait when loss.Copies.FetchObstacle is not null => null,
            LossStep.Merge when loss.FindUnexportedWal() is { HasNoScript: true } =>
                $"Its rows can only be read, after 'primacy divergence {cluster} --export DIR'. Once they are back,",
            LossStep.Merge when loss.IsOfRestore => "If the restore was meant to discard them,",
            LossStep.Merge when loss.Merges.Count > 0 => "If the rest cannot be merged,",
            LossStep.Merge when loss.FindSource() is LossSource.Service => null,
            _ => "If that copy is gone for good,",
        };
        return condition is null ? null : $"{condition} end the alert with '{DismissalOf(key, loss)}'.";
    }

    /// <summary>With the cluster's name, a command from an old alert could dismiss a later loss.</summary>
    static string DismissalOf(string key, Loss loss)
    {
        // For commits that are not counted, a zero would read as if none were missing.
        var missing = loss.FindCountToConfirm();
        var isStated = missing > 0 || (missing is not null && loss.ExceedsFirstNotification());
        var count = isStated ? $" --transactions {missing}" : "";
        return $"primacy dismiss {key} --comment TEXT{count}";
    }

    static IEnumerable<string> EvidenceOf(Loss loss)
    {
        if (loss.Fork is { } fork)
            yield return $"The branch of {loss.Instance} on {HumanReadable.Timeline(loss.Timeline)} begins at {fork}.";
        if (loss.Branch.Reached is { } reached)
            yield return $"It was last observed at {reached}.";
        foreach (var table in loss.Count.Tables.Take(TablesMax))
            yield return $"{table.Name} in {table.Database}: "
                + $"{table.Inserted} inserted, {table.Updated} updated, {table.Deleted} deleted.";
        if (loss.Count.Prepared.Count > PreparedMax)
            yield return $"The prepared transactions are {Quote(loss.Count.Prepared)}.";
        foreach (var gap in loss.Export?.Gaps ?? [])
            yield return gap;
        foreach (var merge in loss.Merges)
            yield return $"The merge in {merge.Database} has applied {merge.Carried} and held back {merge.Held}.";
        if (
            loss.Merges.Count > 0
            && loss.Count.Databases.Except(loss.Merges.Select(one => one.Database)).ToArray() is [_, ..] rest
        )
            yield return $"No merge has run in {string.Join(", ", rest.Take(TablesMax))}.";
    }
}

/// <summary>The kinds of next steps for an open loss.</summary>
internal enum LossStep
{
    /// <summary>Merge a copy that Primacy has.</summary>
    Merge,

    /// <summary>Use a copy on the host of a member.</summary>
    Rescue,

    /// <summary>Let Primacy fetch a copy.</summary>
    Wait,
    Dismiss,
}
