using Primacy.Analysis.Choice;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>
/// There is a new primary, and the former one is unreachable: it may still accept writes. If an address of the
/// application leads to it, that is proven.
/// </summary>
/// <remarks>
/// One that was rewound unseen, and has not responded since, stays suspected until its upstream reports that it has
/// replayed more than it had written.
/// </remarks>
internal static class IsolatedPrimarySuspected
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("isolated-primary-suspected", Severity.Critical, Detect) { Title = Title, NextStep = NextStep };

    /// <summary>Corrects a suspicion whose primaries have partly become standbys; null if none has.</summary>
    public static Verdict? WithoutStandbys(Verdict suspicion, ClusterView view)
    {
        InstanceId[] standbys =
        [
            .. suspicion.Subjects.Union(suspicion.Primaries).Intersect(view.Standbys.Select(one => one.Id)),
        ];
        EquatableArray<InstanceId> suspects =
        [
            .. suspicion.Subjects.Except(standbys).Union(view.PossiblyWritablePrimaries.Select(one => one.Id)),
        ];
        if (standbys is [] || suspects is [])
            return null;
        return new()
        {
            Code = suspicion.Code,
            IsUnconfirmed = suspicion.IsUnconfirmed,
            Summary =
                $"{HumanReadable.List(suspects)} may still accept writes, while {HumanReadable.List(standbys)} "
                + $"{(standbys is [_] ? "is a standby" : "are standbys")} now.",
            Primaries = [.. view.Primaries.Select(one => one.Id)],
            Subjects = suspects,
            LazyEvidence = () => [.. view.Unreachable.Select(MemberEvidence.Unanswered)],
        };
    }

    static string Title(Verdict verdict, Func<InstanceId, string> name)
    {
        if (verdict.Find(CauseCode.AddressLeadsTo) is not { Subjects: var used })
            return VerdictTitles.OfSubjects("may still accept writes", "may still accept writes")(verdict, name);
        InstanceId[] sides = [.. used.Union(verdict.Primaries)];
        return $"{sides.Length} primaries, {Names(sides)}; clients use {Names(used)}";

        string Names(IEnumerable<InstanceId> members) => string.Join(" and ", members.Select(name));
    }

    static string NextStep(Verdict verdict)
    {
        if (verdict.Find(CauseCode.AddressLeadsTo) is not { Subjects: var used })
            return "Find out whether the unreachable primary still accepts writes.";
        var meanwhile = used is [var only]
            ? $"keep clients away from {HumanReadable.List(verdict.Primaries)}, and do not rewind {only}"
            : "lead all clients to one primary, and rewind none";
        return $"Restore the network to {HumanReadable.List(used.Except(verdict.Primaries))}, so that Primacy can "
            + $"compare the primaries. Until then, {meanwhile}.";
    }

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view.Primaries is not [var primary])
            return view.UnreachablePrimaries.Count > 1
                ? new Detection.Undetermined("more than one old primary is unreachable")
                : Detection.None;
        if (view.PossiblyWritablePrimaries.Count == 0)
            return Detection.None;
        var suspects = view.PossiblyWritablePrimaries.Where(m => MayAcceptWrites(view, m, policy)).ToArray();
        if (suspects.Length == 0)
            return Detection.None;
        var names = suspects.Select(m => m.Id).ToArray();
        var suspicion = new Verdict
        {
            Code = VerdictCode.IsolatedPrimarySuspected,
            Summary = $"{primary.Id} is the primary now, while {HumanReadable.List(names)}, {Describe(suspects)}",
            Primaries = [primary.Id],
            Subjects = [.. names],
            LazyEvidence = () =>
                [
                    .. suspects.Select(MemberEvidence.Unanswered),
                    MemberEvidence.Primary(view, primary),
                    .. DivergedMemberDescription.MissingWal(view, primary),
                    .. MemberEvidence.MissingPrivileges(view),
                ],
        };
        return WithProof(suspicion, view, primary) ?? suspicion;
    }

    /// <summary>
    /// Adds where the addresses lead; null unless one works. An address counts only if it was tried
    /// after the other primary had appeared, so both have accepted writes at the same time.
    /// </summary>
    static Verdict? WithProof(Verdict suspicion, ClusterView view, Member primary)
    {
        var working = Array.FindAll(
            AddressStatus.OfAll(view),
            one => one is { State: AddressState.Works, MayHang: false }
        );
        InstanceId[] reached = [.. working.SelectMany(ListTargets)];
        InstanceId[] proven = [.. suspicion.Subjects.Intersect(reached)];
        if (primary.State is { IsFenced: true } or { IsReadOnly: true } || reached is [])
            return null;
        if (proven is [])
            return
                working.All(one => one.Report.HasSettled())
                && AddressStatus.OfAll(view).All(one => one.CutOffPrimary is null)
                ? suspicion with
                {
                    Causes = [new(CauseCode.AddressHasLeft, suspicion.Subjects)],
                }
                : null;
        EquatableArray<InstanceId> used = [.. proven.Union(reached)];
        var ways = string.Join(
            ", and ",
            working.Select(one => $"{one.Name} leads to {HumanReadable.List(ListTargets(one))}")
        );
        return suspicion with
        {
            Summary =
                $"The cluster is split: {HumanReadable.List(proven.Append(primary.Id))} accept writes, and the clients "
                + $"use {HumanReadable.List(used)}. Primacy cannot reach {HumanReadable.List(suspicion.Subjects)}, "
                + $"but {ways}.",
            Causes = [new(CauseCode.AddressLeadsTo, used)],
        };
    }

    /// <summary>An address that alternates counts for both primaries, whichever its last login has reached.</summary>
    static IEnumerable<InstanceId> ListTargets(AddressStatus address) =>
        new[] { address.CutOffPrimary, address.Member }.OfType<Member>().Select(one => one.Id).Distinct();

    static string Describe(Member[] suspects) =>
        (suspects.Length, suspects.All(m => m.IsShuttingDown)) switch
        {
            (1, true) => "a primary when last reachable, is still shutting down: its open sessions may still commit.",
            (1, false) => $"a primary when last reachable, {suspects[0].Symptom}: "
                + "it may still accept writes from its side of the network.",
            (_, true) =>
                "primaries when last reachable, are still shutting down: their open sessions may still commit.",
            (_, false) => "primaries when last reachable, cannot be probed: "
                + "they may still accept writes from their side of the network.",
        };

    /// <summary>
    /// Decides whether a former primary may still commit transactions. Open sessions can commit during a shutdown,
    /// which takes minutes in smart mode, so a server that is still shutting down after the tolerance is suspected too.
    /// </summary>
    static bool MayAcceptWrites(ClusterView view, Member member, AnalysisPolicy policy) =>
        view.IsUnreachable(member)
            ? view.Replication.SenderTo(member) is null
            : (view.At - member.LastKnown!.SeenAt).Duration() >= policy.SwitchoverTolerance;
}
