using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Explaining;

/// <summary>Explains diverged members, WAL comparisons and reports of HA managers.</summary>
internal static class EvidenceExplanation
{
    public static IEnumerable<ExplanationNode> Of(ClusterView view) =>
        [
            // The data of a running primary is part of the split's explanation.
            .. view
                .DivergedMembers.Where(diverged => view[diverged.Instance]?.State is not { Role: ServerRole.Primary })
                .Select(diverged => Of(view, diverged)),
            .. view.Evidence.WalComparisons.Select(comparison => Of(view, comparison)),
            .. view.Evidence.ManagerReports.Select(report => Of(view, report)),
        ];

    static ExplanationNode Of(ClusterView view, DivergedMember diverged)
    {
        var data = diverged.Fork is { } fork
            ? $"at least {HumanReadable.Bytes(diverged.Bytes)} of WAL past {fork} that {diverged.OtherPrimary} lacks"
            : $"WAL that {diverged.OtherPrimary} lacks";
        var following = diverged.BranchPrimary == diverged.Instance ? "" : $", following {diverged.BranchPrimary}";
        return new(
            $"At {ExplanationTimes.Of(diverged.At, view.At)}, {diverged.Instance} had {data}{following}; nothing has proven since that it was "
                + "rewound or rebuilt.",
            ExplanationMark.Doubtful,
            diverged.Instance
        );
    }

    static ExplanationNode Of(ClusterView view, WalComparison pair)
    {
        var (mark, found) = pair.Relation switch
        {
            WalRelation.Same => (ExplanationMark.Plain, "all common records are identical"),
            WalRelation.Forked => (ExplanationMark.Grave, $"they diverged at {Position(pair.Fork)}"),
            WalRelation.Apart => (ExplanationMark.Grave, $"they diverged at or before {Position(pair.Fork)}"),
            _ => (ExplanationMark.Doubtful, "there was no result"),
        };
        List<ExplanationNode> details = [];
        if (pair is { From: { } from, To: { } to })
            details.Add(new($"Compared from {from} to {to}."));
        details.AddRange(ExplainTransactions(view, pair.One, pair.OneWrote));
        details.AddRange(ExplainTransactions(view, pair.Other, pair.OtherWrote));
        if (pair.UnknownReason is { } reason)
            details.Add(new($"{reason}.", ExplanationMark.Doubtful));
        var at = ExplanationTimes.Of(pair.At, view.At);
        return new($"The WAL of {pair.One} and {pair.Other} was compared at {at}: {found}.", mark, null, [.. details]);
    }

    static IEnumerable<ExplanationNode> ExplainTransactions(
        ClusterView view,
        InstanceId instance,
        TransactionCounts? counts
    )
    {
        if (counts is null)
            yield break;
        var time = counts is { FirstCommitAt: { } first, LastCommitAt: { } last }
            ? $", the first at {ExplanationTimes.Of(first, view.At)}, the last at {ExplanationTimes.Of(last, view.At)}"
            : "";
        var clients = counts.ClientCommits switch
        {
            0 => "none by clients",
            var all when all == counts.Commits => "all by clients",
            var some => $"{some} of them by clients",
        };
        yield return new(
            $"{instance} wrote {HumanReadable.Bytes(counts.Bytes)} of WAL from {counts.From} to {counts.To}: "
                + $"{HumanReadable.Count(counts.Commits, "commit")}, {clients}{time}.",
            counts.ClientCommits > 0 ? ExplanationMark.Grave : ExplanationMark.Plain,
            instance
        );
    }

    static ExplanationNode Of(ClusterView view, ManagerReport report)
    {
        var manager = report.DisplayName;
        var time = $"at {ExplanationTimes.Of(report.At, view.At)}";
        if (report.Error is { } error)
            return new($"{manager} {error}, {time}.", ExplanationMark.Doubtful);
        var status = report.HasQuorum ? "with a quorum" : "without a quorum";
        var paused = report.IsPaused ? ", paused: it does not control the servers" : "";
        return new(
            $"{manager} reported {time}, {status}{paused}:",
            report.IsPaused ? ExplanationMark.Doubtful : ExplanationMark.Plain,
            null,
            report.Members.Select(Of).ToEquatableArray()
        );
    }

    static ExplanationNode Of(ReportedMember member)
    {
        var role = member.Role switch
        {
            ServerRole.Primary => "the primary",
            ServerRole.Standby => "a standby",
            _ => "neither primary nor standby",
        };
        return new($"{member.Name} is {role} ({member.State}).");
    }

    static string Position(Lsn? lsn) => lsn?.ToString() ?? "an unknown position";
}

/// <summary>Lists evidence that would allow a more precise verdict, and how to provide it.</summary>
internal static class MissingEvidence
{
    public static IEnumerable<ExplanationNode> Of(ClusterView view) =>
        [
            .. view.Unreachable.Select(ExplainUnreachable),
            .. ExplainPrivileges(view),
            .. ExplainUnreadWal(view),
            .. view.Evidence.ManagerReports.SelectMany(ExplainFailure),
        ];

    static ExplanationNode ExplainUnreachable(Member member) =>
        new($"A response from {member.Id}: it {member.NoAnswerReason}.", ExplanationMark.Doubtful, member.Id);

    /// <summary>Lists each missing privilege once, with the affected members.</summary>
    static IEnumerable<ExplanationNode> ExplainPrivileges(ClusterView view)
    {
        (InstanceId Instance, EquatableArray<MissingPrivilege> Missing)[] sources =
        [
            .. view.Members.Select(member => (member.Id, member.State?.MissingPrivileges ?? [])),
            .. view.Evidence.TimelineHistories.Select(history => (history.Instance, history.MissingPrivileges)),
            .. view.Evidence.WalComparisons.Select(pair => (pair.One, pair.MissingPrivileges)),
            .. view.Evidence.WalComparisons.Select(pair => (pair.Other, pair.MissingPrivileges)),
        ];
        return sources
            .SelectMany(source => source.Missing, (source, privilege) => (source.Instance, Privilege: privilege))
            .GroupBy(pair => pair.Privilege, pair => pair.Instance)
            .Select(privilege => new ExplanationNode(
                $"Not visible to the monitoring role on {HumanReadable.List(privilege.Distinct())}: {privilege.Key.Description}.",
                ExplanationMark.Doubtful,
                null,
                [new(MissingPrivilege.GrantPrefix + privilege.Key.Grant)]
            ));
    }

    /// <summary>Lists timeline histories and WAL of conflicting primaries that have not been read.</summary>
    static IEnumerable<ExplanationNode> ExplainUnreadWal(ClusterView view)
    {
        var primaries = view.Primaries.Select(m => m.Id).ToArray();
        if (primaries.Length < 2)
            yield break;
        foreach (var primary in primaries.Where(id => view.Evidence.TimelineHistories.All(l => l.Instance != id)))
            yield return new(
                $"The timeline history of {primary}: it has not been read.",
                ExplanationMark.Doubtful,
                primary
            );
        foreach (var (one, other) in primaries.SelectMany((id, i) => primaries.Skip(i + 1).Select(next => (id, next))))
        {
            if (!view.Evidence.WalComparisons.Any(c => IsPairOf(c, one, other)))
                yield return new($"The WAL of {one} and {other}: it has not been compared.", ExplanationMark.Doubtful);
        }
    }

    static bool IsPairOf(WalComparison pair, InstanceId one, InstanceId other) =>
        (pair.One == one && pair.Other == other) || (pair.One == other && pair.Other == one);

    static IEnumerable<ExplanationNode> ExplainFailure(ManagerReport report) =>
        report.Error is { } error
            ? [new($"The report of {report.Manager}: {report.Source} {error}.", ExplanationMark.Doubtful)]
            : [];
}
