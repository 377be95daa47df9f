using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>A member responds as the primary of another database system.</summary>
internal static class ForeignPrimary
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("foreign-primary", Severity.Critical, Detect)
        {
            Title = VerdictTitles.OfSubjects("belongs to another cluster", "belong to other clusters"),
            NextStep = _ => "Keep clients away from the server that belongs to another cluster.",
            IsConflict = true,
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        var foreignPrimaries = FindForeignPrimaries(view);
        if (foreignPrimaries.Length > 0)
            return Describe(view, foreignPrimaries);
        var unreachable = view
            .Unreachable.Where(m => view.System is { } own && m.LastKnown is { } r && r.System != own)
            .ToArray();
        return Detection.NoneUnlessSilent(unreachable);
    }

    /// <summary>
    /// Selects the foreign primaries. As long as the cluster's own system identifier is unknown, all of them are
    /// foreign to each other.
    /// </summary>
    static Member[] FindForeignPrimaries(ClusterView view)
    {
        if (view.System is not null)
            return [.. view.ForeignMembers.Where(m => m.State is { Role: ServerRole.Primary })];
        var systems = view.Members.Select(m => m.State?.System).OfType<SystemIdentifier>().Distinct().Count();
        return systems > 1 ? [.. view.Primaries] : [];
    }

    static Verdict Describe(ClusterView view, Member[] foreignPrimaries)
    {
        var names = foreignPrimaries.Select(m => m.Id).ToEquatableArray();
        var primaries = view.Members.Where(m => m.State is { Role: ServerRole.Primary }).Select(m => m.Id);
        var best = FindBetterCopy(view, foreignPrimaries);
        return new Verdict
        {
            Code = VerdictCode.ForeignPrimary,
            SubKind = foreignPrimaries.Any(m => m.State!.IsNewlyInitialised) ? SubKind.Empty : null,
            Summary = view.System is { } own
                ? $"{HumanReadable.List(names)} {(names.Count == 1 ? "responds as the primary" : "respond as primaries")} of another "
                    + $"database system than this cluster's ({own}): clients that connect there write to the wrong database."
                    + (best is null ? "" : $" {BetterCopy.Advise(best)}")
                : $"{HumanReadable.List(names)} belong to different database systems, and it is unknown which one is the cluster's.",
            Primaries = primaries.ToEquatableArray(),
            Subjects = names,
            LazyEvidence = () =>
                [
                    .. foreignPrimaries.Select(Identity),
                    .. view.Primaries.Except(foreignPrimaries).Select(m => MemberEvidence.Primary(view, m)),
                    .. view.Unreachable.Select(MemberEvidence.Unanswered),
                ],
        };
    }

    /// <summary>A primary that is ahead of all members may have their data, as after pg_upgrade.</summary>
    static Member? FindBetterCopy(ClusterView view, Member[] foreignPrimaries) =>
        view.Primaries.Count == 0
        && BetterCopy.Find(view, foreignPrimaries) is { LastKnown: { } known } best
        && foreignPrimaries.All(m => m.State!.IsNewlyInitialised || m.State.Lsn < known.Lsn)
            ? best
            : null;

    static EvidenceItem Identity(Member member)
    {
        var state = member.State!;
        var initialised = state.IsNewlyInitialised
            ? "; it appears to be newly initialised, for example after losing its volume"
            : "";
        return new(
            member.Id,
            $"{member.Id} has system identifier {state.System}, {HumanReadable.Timeline(state.Timeline)} at {state.Lsn}, "
                + $"started {state.StartedAt:yyyy-MM-dd HH:mm:ss} UTC; {HumanReadable.Clients(state.Clients)}{initialised}."
        );
    }
}
