using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Topology;

namespace Primacy.Timelines;

/// <summary>
/// Finds changes of the supplementary evidence between two observations: WAL comparisons, HA managers and addresses.
/// </summary>
internal static class EvidenceChanges
{
    public static IEnumerable<ObservedChange> Between(ClusterView before, ClusterView now) =>
        ReferenceEquals(before.Evidence, now.Evidence)
            ? []
            :
            [
                .. now
                    .Evidence.WalComparisons.Select(comparison => Of(Previous(before, comparison), comparison))
                    .OfType<ObservedChange>(),
                .. now
                    .Evidence.ManagerReports.Select(report => Of(Previous(before, report), report))
                    .OfType<ObservedChange>(),
                .. OfAddresses(before, now),
            ];

    static IEnumerable<ObservedChange> OfAddresses(ClusterView before, ClusterView now) =>
        from address in AddressStatus.OfAll(now)
        where address.State is not AddressState.Unknown
        where !AddressStatus.OfAll(before).Any(one => one.Summary == address.Summary)
        select address.State is AddressState.Works
            ? new ObservedChange(address.Summary)
            : new(address.Summary, address.IsBroken ? ExplanationMark.Grave : ExplanationMark.Doubtful);

    static WalComparison? Previous(ClusterView before, WalComparison comparison) =>
        before.Evidence.WalComparisons.LastOrDefault(one => (one.One, one.Other) == (comparison.One, comparison.Other));

    static ManagerReport? Previous(ClusterView before, ManagerReport report) =>
        before.Evidence.ManagerReports.FirstOrDefault(one => IdentityOf(one) == IdentityOf(report));

    /// <summary>A manager with a quorum has one report, whose source is the member that has answered.</summary>
    static string IdentityOf(ManagerReport report) => report.CanHaveQuorum ? report.Manager : NameOf(report);

    static ObservedChange? Of(WalComparison? before, WalComparison comparison) =>
        (before?.Relation, before?.Fork) == (comparison.Relation, comparison.Fork)
            ? null
            : comparison.Relation switch
            {
                WalRelation.Forked => new(
                    $"The fork is proven: the WAL of {comparison.One} and {comparison.Other} diverges at "
                        + $"{comparison.Fork}.",
                    ExplanationMark.Grave
                ),
                WalRelation.Apart => new(
                    $"The WAL of {comparison.One} and {comparison.Other} differs from the first record that both have: "
                        + $"it diverged at or before {comparison.Fork}.",
                    ExplanationMark.Grave
                ),
                WalRelation.Same => new(
                    $"The WAL of {comparison.One} and {comparison.Other} is identical as far as it was read."
                ),
                _ => null,
            };

    static ObservedChange? Of(ManagerReport? before, ManagerReport report)
    {
        var name = IdentityOf(report);
        if (report.Error is { } error)
            return before?.Error == error
                ? null
                : new($"{name} {error}.", ExplanationMark.Doubtful)
                {
                    Topic = $"{name} fails {report.DcsError is null}",
                };
        if (before is { Error: null } && Describe(before) == Describe(report))
            return null;
        return new($"{NameOf(report)} {Describe(report)}.") { Topic = $"{name} {Describe(report)}" };
    }

    static string NameOf(ManagerReport report) => $"{report.Manager} at {report.Source}";

    static string Describe(ManagerReport report)
    {
        var primaries = report
            .Members.Where(member => member.Role is ServerRole.Primary)
            .Select(member => new InstanceId(member.Name))
            .ToArray();
        var text = primaries.Length == 0 ? "reports no primary" : $"reports {HumanReadable.List(primaries)} as primary";
        return $"{text}{(report.HasQuorum ? ", with a quorum" : "")}{(report.IsPaused ? "; it is paused" : "")}";
    }
}
