using Primacy.Analysis;
using Primacy.Losses;

namespace Primacy.Incidents;

/// <summary>Describes a loss: how much is missing, where the last copy is, and the one next command.</summary>
internal static class LossDescription
{
    const int TablesMax = 8;

    public static IncidentStatus StatusOf(string cluster, Loss loss)
    {
        if (loss.Outcome is { } outcome)
            return new(outcome, NextAction.None, loss is { IsMerged: true, IsExact: false } ? RestOf(loss) : null);
        var (next, command) = NextOf(cluster, loss);
        return new(AmountOf(loss), NextAction.Recover, next, command) { Detail = CopyOf(loss) };
    }

    public static Verdict VerdictOf(Loss loss) =>
        new()
        {
            Code = VerdictCode.LostCommits,
            Summary = loss.Outcome ?? $"{AmountOf(loss)} {CopyOf(loss)}",
            Primaries = [loss.Kept],
            Subjects = [loss.Instance],
            Evidence = [.. EvidenceOf(loss).Select(text => new EvidenceItem(loss.Instance, text))],
        };

    public static string AmountOf(Loss loss) =>
        loss switch
        {
            _ when loss.Missing is > 0 and var count =>
                $"{(loss.IsExact ? "" : "At least ")}{HumanReadable.Count(count, "transaction")} of {loss.Instance} "
                    + $"{(count == 1 ? "is" : "are")} missing on {loss.Kept}.",
            { Bytes: > 0 } =>
                $"At least {HumanReadable.Bytes(loss.Bytes)} of the WAL of {loss.Instance} is missing on {loss.Kept}.",
            _ => $"The last commits of {loss.Instance} may be missing on {loss.Kept}: the loss is unknown.",
        };

    static string CopyOf(Loss loss)
    {
        var holders = HumanReadable.List(loss.Holders);
        var copy = loss switch
        {
            { Export: { } export } => $"The export in {export.Path} on {export.Host ?? "the host of Primacy"} has "
                + $"{HumanReadable.Count(export.Commits, "transaction")}{(export.Gaps.Count > 0 ? ", with gaps" : "")}."
                + (loss.Holders.Count > 0 && !IsSaved(loss) ? $" More may be on {holders}." : ""),
            { Holders.Count: > 0 } => $"The last copy is on {holders}, and a rewind or a new clone destroys it.",
            _ => "No member is known to have a copy, and no export was reported.",
        };
        return loss.Failure is { } failure && loss.Export?.Host is null ? $"{copy} {failure}" : copy;
    }

    /// <summary>The merge of a lower bound closes a loss, although the server may have acknowledged more.</summary>
    static string RestOf(Loss loss) =>
        loss.Holders is [var holder, ..]
            ? $"Run 'primacy rescue' on the host of {holder}, unless the stand-in for pg_rewind is installed there"
            : $"Look for DIR.rescue on {loss.Instance}, and compare with the records of the application";

    /// <summary>Returns the only changed database if its name needs no quotes, and otherwise a placeholder.</summary>
    static string DatabaseOf(Loss loss) =>
        loss.Databases is [{ Length: > 0 } only] && only.All(one => char.IsAsciiLetterOrDigit(one) || one is '_')
            ? only
            : "DATABASE";

    static bool IsSaved(Loss loss) => loss is { IsExact: true, Export.Gaps: [] } && loss.Export.Commits >= loss.Commits;

    static (string Next, string Command) NextOf(string cluster, Loss loss)
    {
        if (loss.Merges.Sum(merge => merge.Held) is > 0 and var held)
            return (
                $"Decide on {HumanReadable.Count(held, "held transaction")}, and merge again",
                "psql CONNINFO -v decisions=FILE -f SCRIPT"
            );
        return loss switch
        {
            { Export.Host: not null } => (
                $"In that directory, rehearse each database's script against {loss.Kept}",
                $"PGDATABASE={DatabaseOf(loss)} psql -h HOST -U postgres -v dry_run=1 "
                    + $"-f {DatabaseOf(loss)}/merge.loser.sql"
            ),
            { Export: not null } or { IsReadable: true } => (
                "Get the rows back",
                $"primacy divergence {cluster} --export DIR"
            ),
            { Holders: [var holder, ..] } => (
                $"Save the rows on the host of {holder}, while that server is stopped",
                "primacy rescue -D DIR --primary CONNINFO --export OUT"
            ),
            _ => (
                $"Look for DIR.rescue on {loss.Instance} and for archived WAL, or accept the loss",
                $"primacy dismiss {cluster} --comment TEXT"
            ),
        };
    }

    static IEnumerable<string> EvidenceOf(Loss loss)
    {
        if (loss.Fork is { } fork)
            yield return $"The branch of {loss.Instance} on {HumanReadable.Timeline(loss.Timeline)} begins at {fork}.";
        if (loss.Reached is { } reached)
            yield return $"It was last observed at {reached}.";
        foreach (var table in loss.Tables.Take(TablesMax))
            yield return $"{table.Name} in {table.Database}: "
                + $"{table.Inserted} inserted, {table.Updated} updated, {table.Deleted} deleted.";
        foreach (var gap in loss.Export?.Gaps ?? [])
            yield return gap;
        foreach (var merge in loss.Merges)
            yield return $"The merge in {merge.Database} has carried {merge.Carried} and held back {merge.Held}.";
        if (
            loss.Merges.Count > 0
            && loss.Databases.Except(loss.Merges.Select(one => one.Database)).ToArray() is [_, ..] rest
        )
            yield return $"No merge has run in {string.Join(", ", rest.Take(TablesMax))}. "
                + "A database in which only definitions changed has no script: repeat them, and dismiss the loss.";
    }
}
