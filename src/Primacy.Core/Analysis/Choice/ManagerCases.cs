using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Choice;

/// <summary>The cases of <see cref="PrimaryChoice"/> in which an HA manager decides.</summary>
internal sealed class ManagerCases(Contenders split)
{
    /// <summary>Checks for a fresh report of a manager that can have a quorum.</summary>
    public static bool CanAskQuorum(ClusterView view) =>
        view.Evidence.ManagerReports.Any(report => report.CanHaveQuorum && report.IsFresh(view.At));

    public PrimaryRecommendation.Keep? Quorum() =>
        ManagerVotes.QuorumChoice(split.Votes) is var (instance, manager)
            ? new(instance, $"{manager} names it as the only primary, with a quorum", RecommendationBasis.Quorum)
            : null;

    /// <summary>The weaker cases wait, because the answer could overrule them a moment later.</summary>
    public PrimaryRecommendation.Undecidable? AwaitQuorum() =>
        ManagerVotes.PendingQuorum(split.View, split.Primaries) is { } manager
            ? PrimaryRecommendation.Pending(
                $"{manager} has not been asked since the last of them became a primary, and its response may decide"
            )
            : null;

    /// <summary>A newer version may have another name for its leader, and would rewind any other choice.</summary>
    public PrimaryRecommendation.Undecidable? UnknownRole() =>
        (
            from report in split.View.Evidence.ManagerReports
            where report is { CanHaveQuorum: true, IsPaused: false } && report.IsFresh(split.View.At)
            where !report.Members.Any(one => one.Role is ServerRole.Primary)
            from listed in report.Members
            where listed.Role is null
            join primary in split.Primaries on split.View.FindMember(listed)?.Id equals primary.Id
            select new PrimaryRecommendation.Undecidable(
                $"{report.DisplayName} lists {primary.Id} as '{listed.State}', and Primacy does not know whether that "
                    + "is its leader"
            )
        ).FirstOrDefault();

    /// <summary>
    /// A running Patroni demotes its server unless it holds the leader key. If a weaker case keeps the same primary,
    /// its reason stays.
    /// </summary>
    public PrimaryRecommendation.Keep? OnlyManaged(PrimaryRecommendation weaker)
    {
        if (
            CanAskQuorum(split.View)
            || split.Primaries.Where(UnmanagedPrimary.HasPatroni).ToArray() is not [var managed]
        )
            return null;
        if (
            weaker is PrimaryRecommendation.Keep { Basis: not RecommendationBasis.IdleIncumbent } keep
            && keep.Instance == managed.Id
        )
            return null;
        var others = HumanReadable.List(split.Primaries.Where(one => one.Id != managed.Id).Select(one => one.Id));
        return new(managed.Id, $"Patroni runs only there, and will rewind {others}", RecommendationBasis.OnlyManaged);
    }
}
