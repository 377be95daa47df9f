using Primacy.Analysis;
using Primacy.Losses;

namespace Primacy.Incidents;

/// <summary>Describes a loss: how much is missing, where the best copy is, and the one next command.</summary>
internal static class LossDescription
{
    const int TablesMax = 8;

    /// <summary>Fewer bytes than a record has say nothing about the amount.</summary>
    const ulong RecordBytesMin = 24;

    public static IncidentStatus StatusOf(string cluster, string key, Loss loss)
    {
        if (loss.Outcome is { } outcome)
        {
            var rest = loss.HasOnlyUnknownRest ? RestOf(cluster, loss) : default;
            return new(outcome.Text, NextAction.None, rest.Next, rest.Command);
        }
        var (next, command) = NextOf(cluster, key, loss);
        return new(AmountOf(loss), NextAction.Recover, next, command) { Detail = DetailOf(loss) };
    }

    public static Verdict VerdictOf(Loss loss) =>
        new()
        {
            Code = VerdictCode.LostCommits,
            IsUnconfirmed = !loss.IsCertain,
            Summary = loss.Outcome?.Text ?? $"{AmountOf(loss)} {DetailOf(loss)}",
            Primaries = [loss.Kept],
            Subjects = [loss.Instance],
            Evidence = [.. EvidenceOf(loss).Select(text => new EvidenceItem(loss.Instance, text))],
        };

    public static string AmountOf(Loss loss) =>
        loss is { Branch.RecoveryTarget: { } target, IsMerged: false }
            ? $"{loss.Kept} was restored to an earlier point ({target}). {RestoredAmountOf(loss)}"
            : LostAmountOf(loss, SourceOf(loss));

    static string RestoredAmountOf(Loss loss) =>
        loss.Missing > 0
            ? $"That left out {(loss.IsExact ? "" : "at least ")}{HumanReadable.Count(loss.Missing, "transaction")}."
            : $"That {(loss.IsCertain ? "left" : "may have left")} out later commits.";

    /// <summary>The former primary can be the primary again, after it was rewound.</summary>
    static string SourceOf(Loss loss) =>
        loss.Instance == loss.Kept ? HumanReadable.Timeline(loss.Timeline) : loss.Instance.Name;

    static string LostAmountOf(Loss loss, string source) =>
        loss switch
        {
            { HasOnlyUnknownRest: true } =>
                $"All saved transactions of {source} are back on {loss.Kept}, but its last ones may be unsaved.",
            { IsCountMerged: false, Missing: > 0 and var count } =>
                $"{(loss.IsExact ? "" : "At least ")}{HumanReadable.Count(count, "transaction")} of {source} "
                    + $"{(count == 1 ? "is" : "are")} missing on {loss.Kept}.",
            { IsCountMerged: true, UncountedBytes: > 0 and < RecordBytesMin } =>
                $"The WAL of {source} goes on after the merged part, and the rest is missing on {loss.Kept}.",
            { IsCertain: true, UncountedBytes: > 0, MayEndWithPadding: true } =>
                $"A part of the WAL of {source} is missing on {loss.Kept}.",
            { IsCertain: true, UncountedBytes: > 0 and var bytes } =>
                $"At least {HumanReadable.Bytes(bytes)} of the WAL of {source} is missing on {loss.Kept}.",
            _ => $"The last commits of {source} may be missing on {loss.Kept}: the loss is unknown.",
        };

    static string DetailOf(Loss loss)
    {
        var caveat = loss switch
        {
            { Branch.LowestSetting: CommitSetting.Off, Branch.Split: null } =>
                "With synchronous_commit = off, the last commits before a crash are in no WAL.",
            { Branch.WasSynchronous: true, IsCertain: true } =>
                "A commit that still waited for its synchronous standby was not acknowledged, "
                    + "and its client may have repeated it.",
            _ => null,
        };
        var catchUp = CatchUpReceipt.Describe(loss) is { } received ? $"{loss.Kept} took over, and {received}." : null;
        var failure = loss.Export?.Host is null ? loss.Copies.Failure : null;
        return string.Join(
            ' ',
            CopiesOf(loss).Prepend(ShortfallOf(loss)).Prepend(catchUp).Append(failure).Append(caveat).OfType<string>()
        );
    }

    static string? ShortfallOf(Loss loss) =>
        !loss.IsCountMerged
        && loss.Merges.Max(merge => (long?)merge.Exported) is { } merged
        && merged < loss.Count.Commits
            ? $"The loss stays open: the merged export had only {merged} of the {loss.Count.Commits} transactions "
                + "that were counted, or reported by a rescue."
            : null;

    static IEnumerable<string?> CopiesOf(Loss loss)
    {
        var holders = HumanReadable.List(loss.Copies.Holders);
        foreach (var export in new[] { loss.Export, loss.LocalExport }.OfType<LossExport>().Distinct())
            yield return $"The export in {export.Path} on {HostOf(export.Host, export.IsOnReplica)} has "
                + HumanReadable.Count(export.Commits, "transaction")
                + (
                    loss.IsCountMerged ? ", which are merged."
                    : export.Gaps.Count > 0 ? ", and may be incomplete."
                    : "."
                );
        if (loss.FindUnexportedWal() is { } wal)
        {
            var saved = loss.Copies.FetchObstacle is null ? "Its WAL" : "A part of its WAL";
            yield return $"{saved} is saved in {wal.Path} on {HostOf(wal.Replica, isReplica: true)}.";
            yield return wal.Obstacle;
            yield return loss.Copies.FetchObstacle;
        }
        else if (loss.Copies.FetchObstacle is { } obstacle)
            yield return obstacle;
        else if (loss is { Export: null, Copies.AwaitsHook: true })
            yield return $"The hook on {loss.Instance} saves its WAL before a rewind, and Primacy fetches it after "
                + $"the rejoin. {PlatformAdvice.KeepData(loss.Platform, loss.Instance)}";
        else if (loss.Export is null)
            yield return loss.Copies.Holders.Count > 0
                ? $"The last copy is on {holders}, and a rewind or a new clone destroys it."
                : "No member is known to have a copy, and no export was reported.";
        else if (loss.Copies.Holders.Count > 0 && !IsSaved(loss))
            yield return $"More may be on {holders}.";
        if (loss.HasOnlyUnknownRest && (loss.Copies.AwaitsHook || loss.Copies.Holders.Count > 0))
            yield return $"If the disk of {loss.Instance} is lost, dismiss this warning.";
    }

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
            { Copies.Holders: [var holder, ..] } => PlatformAdvice.SaveRows(loss.Platform, cluster, holder),
            _ => ($"{FindWal(loss)}, and compare with the records of the application", null),
        };

    static string FindWal(Loss loss) => PlatformAdvice.FindWal(loss.Platform, WriterOf(loss));

    /// <summary>A branch that only a history shows is named after its timeline.</summary>
    static string WriterOf(Loss loss) =>
        loss is { Branch.Reached: null, Branch.Lineage: not null } ? "the members" : loss.Instance.Name;

    static bool IsSaved(Loss loss) =>
        loss is { IsExact: true, Export.Gaps: [] } && loss.Export.Commits >= loss.Count.Commits;

    /// <summary>No command contains a text that was reported.</summary>
    static (string Next, string? Command) NextOf(string cluster, string key, Loss loss)
    {
        var recover = $"primacy recover {cluster}";
        // With the cluster's name, a command from an old alert could dismiss a later loss.
        var count = loss.FindCountToConfirm() is { } missing ? $" --transactions {missing}" : "";
        var dismiss = $"primacy dismiss {key} --comment TEXT{count}";
        var action =
            loss.Merges.Sum(merge => merge.Held) is > 0 and var held
                ? $"Get back {HumanReadable.Count(held, "held or undone transaction")}"
            : loss.Branch.RecoveryTarget is not null ? "Choose the transactions that stay out, and get the others back"
            : "Get the rows back";
        return loss.FindSource() switch
        {
            LossSource.Service => (action, recover),
            LossSource.Replica => ($"{action} at that replica", recover),
            LossSource.Host => ($"{action} on that host", $"{recover} --from DIR"),
            _ when loss is { HasOnlyUnknownRest: true, Copies.AwaitsHook: true } => (
                $"Let {loss.Instance} rejoin, so that Primacy can read the end of its WAL",
                null
            ),
            LossSource.None when loss is { HasOnlyUnknownRest: true, Copies.Failure: null } => (
                "Compare the last moments with the records of the application, and then close this warning",
                dismiss
            ),
            _ when loss is { Copies.FetchObstacle: not null, IsMerged: false } => (
                "Let Primacy fetch the WAL, and then get the rows back",
                recover
            ),
            _ when loss is { Copies.AwaitsHook: true, Merges: [] } => (
                $"Let {loss.Instance} rejoin, and get the rows back when its WAL is fetched",
                recover
            ),
            LossSource.StoppedMember => PlatformAdvice.SaveRows(loss.Platform, cluster, loss.Copies.Holders[0]),
            _ when loss.Copies.Failure is not null => (
                "Look for the WAL that the rescue has kept",
                $"{recover} --from DIR"
            ),
            _ => ($"{FindWal(loss)}. If there is none, accept the loss", dismiss),
        };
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
