using Primacy.Analysis;
using Primacy.Analysis.Choice;
using Primacy.Analysis.Detectors;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Sites;

/// <summary>The analysis of a cluster together with the other sites of its database, at one poll.</summary>
/// <param name="View">The members of all sites.</param>
internal sealed record SiteAnalysis(OtherSites Sites, ClusterView View)
{
    /// <summary>The findings that may concern two sites, most important first.</summary>
    static IEnumerable<VerdictCode> Codes =>
        [VerdictCode.UnexpectedPrimary, VerdictCode.IsolatedPrimarySuspected, VerdictCode.OutdatedPrimary];

    /// <summary>The policy of the cluster, with the part that it plays among the sites now.</summary>
    public required AnalysisPolicy Policy { get; init; }

    /// <summary>The verdict about primaries at this site and another one; null if there is none.</summary>
    public Verdict? Conflict { get; private init; }

    /// <summary>True if the only primary lacks the work of another site, which had taken over.</summary>
    public bool IsOutdated { get; private init; }

    /// <summary>The reason why the sites cannot be judged yet; null if they can.</summary>
    public string? Doubt { get; private init; }

    /// <param name="open">The incidents of the cluster before this poll.</param>
    public static SiteAnalysis Of(
        ClusterView own,
        OtherSites sites,
        EquatableArray<Incident> open,
        AnalysisPolicy policy
    )
    {
        if (sites.Related.Count == 0)
            return new(sites, own) { Policy = policy };
        var view = JointView.Of(own, sites);
        var outdated = FindOutdated(view, sites);
        var conflict =
            SiteConflict.Find(view, open.FirstOrDefault(one => UnexpectedPrimary.IsBetweenSites(one.Verdict)))
            ?? (own.Primaries.Count == 0 ? null : outdated ?? FindIsolated(view, policy));
        var awaited = sites.Related.Where(site => site.View is null).Select(site => site.Name).ToList();
        return new(sites, view)
        {
            Policy = Adapt(policy, own, view, isSettled: conflict is null, isOutdated: outdated is not null),
            Conflict = conflict,
            IsOutdated = outdated is not null,
            Doubt = awaited is [] ? null : $"the other site, {string.Join(", ", awaited)}, has not been checked yet",
        };
    }

    /// <summary>Adds the findings about the sites to those about the cluster alone.</summary>
    public Assessment Apply(Assessment assessment, ClusterView own)
    {
        if (Conflict is null && Doubt is null)
            return assessment;
        if (Doubt is { } doubt)
            assessment = Codes
                .Where(code => assessment.Of(code) is Detection.Absent)
                .Aggregate(assessment, (next, code) => next.With(code, new Detection.Undetermined(doubt)));
        if (Conflict is { } conflict)
            assessment = assessment.With(conflict.Code, conflict);
        else if (Doubt is not null && assessment.Headline.Code is VerdictCode.Healthy)
            assessment = assessment.With(
                VerdictCode.Blind,
                Blind.Unproven(own) with
                {
                    Summary = $"The state of the database is unknown: {Doubt}.",
                }
            );
        assessment = assessment.With(VerdictCode.Healthy, Detection.None);
        var first = assessment.Findings.Select(one => one.Detection).OfType<Detection.Present>().First();
        return assessment with { Headline = first.Verdict };
    }

    /// <summary>A branch that the ledger has taken over is no better copy any more, such as that of a drill.</summary>
    static Verdict? FindOutdated(ClusterView view, OtherSites sites) =>
        view.Primaries is [var primary]
        && sites.Writers.Any(one => view[one] is not null && view.SiteOf(one) != view.SiteOf(primary.Id))
            ? Detect(VerdictCode.OutdatedPrimary, view, new())
            : null;

    static Verdict? FindIsolated(ClusterView view, AnalysisPolicy policy) =>
        Detect(VerdictCode.IsolatedPrimarySuspected, view, policy) is { } found && found.Subjects.Any(view.IsRemote)
            ? found
            : null;

    static Verdict? Detect(VerdictCode code, ClusterView view, AnalysisPolicy policy) =>
        (code.Descriptor.Detect!(view, policy, SplitHistory.None) as Detection.Present)?.Verdict;

    /// <summary>
    /// A site without a primary is a standby cluster once another site has taken over, whatever the configuration says.
    /// A primary in a declared standby cluster is expected if no other site has one.
    /// </summary>
    static AnalysisPolicy Adapt(
        AnalysisPolicy policy,
        ClusterView own,
        ClusterView view,
        bool isSettled,
        bool isOutdated
    )
    {
        var leader = view.Primaries is [.., var last] ? last : view.Members.MaxBy(LedUntil);
        var isLedElsewhere = leader is not null && LedUntil(leader) is not null && view.IsRemote(leader.Id);
        var hasTakenOver = isSettled && !HasRunningSource(own, view);
        // The default name would hide every undeclared standby.
        var followers =
            from member in view.Standbys
            where view.IsRemote(member.Id)
            let name = member.State!.Upstream?.ApplicationName
            select name is null or "walreceiver" ? member.State!.Address : name;
        return policy with
        {
            IsStandbyCluster =
                own.Primaries.Count == 0
                    ? policy.IsStandbyCluster || (isLedElsewhere && !isOutdated && !HasFailedBeside(own, leader!))
                    : policy.IsStandbyCluster && isSettled && !hasTakenOver,
            HasTakenOver = own.Primaries.Count > 0 && policy.IsStandbyCluster && hasTakenOver,
            OtherStandbys = [.. policy.OtherStandbys, .. followers.OfType<string>()],
        };
    }

    /// <summary>
    /// Checks for a site whose primary has failed during a drill, and whose standbys wait for a promotion. An operator
    /// who gives a site up stops all of its servers, or lets them follow.
    /// </summary>
    static bool HasFailedBeside(ClusterView own, Member leader) =>
        own.Standbys.Count > 0
        && !own.Standbys.Any(one => StandbyClusters.HasLiveOutsideSource(own, one))
        && own.Members.Any(one => one.State is null && LedUntil(one) > leader.LastKnown?.RoleSince);

    /// <summary>Checks whether the other sites only pass on the WAL of a primary that is not monitored.</summary>
    static bool HasRunningSource(ClusterView own, ClusterView view) =>
        !view.Members.Any(one => view.IsRemote(one.Id) && LedUntil(one) is not null)
        && view.Standbys.Any(one =>
            view.IsRemote(one.Id)
            && StandbyClusters.HasLiveOutsideSource(view, one)
            && own.Primaries.Any(primary => one.State!.Timeline < primary.State!.Timeline)
        );

    static DateTimeOffset? LedUntil(Member member) =>
        member.LastKnown is { Role: ServerRole.Primary } known ? known.SeenAt : member.LastKnown?.OtherRoleSeenAt;
}
