using System.Globalization;
using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>
/// The declared members are not the servers of the cluster, so that a split could go undetected, or a declared address
/// cannot be checked.
/// </summary>
internal static class ConfigurationFault
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("configuration-fault", Severity.Warning, Detect)
        {
            Title = VerdictTitles.Fixed("configuration-fault"),
            NextStep = _ =>
                "Correct the configuration as described; until then, a split or an outage may go undetected.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        var faults = ConfigurationFaults.Find(view, policy);
        if (view.Evidence.Addresses.Count > 0 && view.Primaries.Count > 0)
            faults = [.. faults, .. AddressFaults.FindMisconfigured(view)];
        if (faults.Count == 0)
            return DetectGap(view, policy);
        return new Verdict
        {
            Code = VerdictCode.ConfigurationFault,
            Summary = faults[0].Text,
            Primaries = view.Primaries.Select(m => m.Id).ToEquatableArray(),
            Subjects = faults.Select(f => f.Instance).OfType<InstanceId>().Distinct().ToEquatableArray(),
            LazyEvidence = () =>
                [
                    .. faults.Skip(1),
                    .. view.Primaries.Select(m => MemberEvidence.Primary(view, m)),
                    .. view.Unreachable.Select(MemberEvidence.Unanswered),
                ],
        };
    }

    /// <summary>
    /// Is undetermined if a fault could go unnoticed. Only a primary lists all standbys. In a standby cluster,
    /// every member may have some.
    /// </summary>
    static Detection DetectGap(ClusterView view, AnalysisPolicy policy)
    {
        if (view.Primaries.Count > 0)
            return Detection.None;
        if (!StandbyClusters.IsDeclared(view, policy))
            return new Detection.Undetermined("no primary responds");
        return Detection.NoneUnlessSilent([.. view.Members.Where(m => m.State is null)]);
    }
}

/// <summary>Compares the declared members with what the servers report.</summary>
internal static class ConfigurationFaults
{
    public static IReadOnlyList<EvidenceItem> Find(ClusterView view, AnalysisPolicy policy)
    {
        List<EvidenceItem> faults = [];
        foreach (var alias in view.Aliases)
            faults.Add(
                new(
                    alias.Name,
                    $"{alias.Server} and {alias.Name} are the same server: remove {alias.Name} from the configuration."
                )
            );
        foreach (var member in view.Members)
        {
            if (member.State is not { } state)
                continue;
            if (state.NameAddresses.Count > 1)
                faults.Add(
                    new(
                        member.Id,
                        $"{member.Instance.Host} resolves to {state.NameAddresses.Count} addresses, of which only one is "
                            + "monitored: a split among them would go undetected. Declare every server: "
                            + $"{HostLine([.. state.NameAddresses.Select(address => (address, (int?)member.Instance.Port))])}."
                    )
                );
            if (state.Standbys.Count > 0 && DescribeUnknownStandbys(view, member, policy) is { } text)
                faults.Add(new(member.Id, text));
        }
        if (!StandbyClusters.IsDeclared(view, policy) && DescribeOutsidePrimary(view) is { } outside)
            faults.Add(outside);
        if (policy.HasTakenOver)
            faults.Add(
                new(
                    null,
                    "This site has the only primary, but is configured as a standby cluster, so a loss of its primary "
                        + "would raise no critical alert. Remove 'standbyCluster' from it."
                )
            );
        return faults;
    }

    /// <summary>
    /// Describes standbys that a member sends WAL to and that are not declared. Names and addresses are ambiguous, so
    /// every declared member that could be one of them is assumed to be.
    /// </summary>
    static string? DescribeUnknownStandbys(ClusterView view, Member upstream, AnalysisPolicy policy)
    {
        StandbyLink[] unknown =
        [
            .. view
                .Replication.UnknownStandbysOf(upstream)
                .Where(link => !policy.IsOtherStandby(link))
                .OrderBy(link => link.ApplicationName, StringComparer.Ordinal)
                .ThenBy(link => link.ClientAddress, StringComparer.Ordinal),
        ];
        var possible = unknown.Length == 0 ? 0 : view.Members.Count(m => MayBeListedBy(view, m, upstream));
        if (unknown.Length <= possible)
            return null;
        var count = unknown.Length - possible;
        var names = string.Join(", ", unknown.Select(s => $"{s.ApplicationName} ({s.ClientAddress ?? "a socket"})"));
        var line = HostLine([
            .. Declared(view),
            .. unknown.Select(s => s.ClientAddress).OfType<string>().Select(address => (address, (int?)null)),
        ]);
        return $"{(count == 1 ? "A standby that is" : $"{count} standbys that are")} not declared "
            + $"{(count == 1 ? "follows" : "follow")} {upstream.Id}: {names}. A split with "
            + $"{(count == 1 ? "it" : "them")} would go undetected. Declare every server: "
            + $"{line}, or list standbys of other clusters under 'otherStandbys'.";
    }

    static bool MayBeListedBy(ClusterView view, Member member, Member upstream)
    {
        if (member.Id == upstream.Id || view.Replication.IsListed(member))
            return false;
        if (member.State is null)
            return true;
        var source = view.Replication.UpstreamOf(member);
        return member.State.Upstream is { IsStreaming: true } && (source is null || source.Id == upstream.Id);
    }

    /// <summary>
    /// Returns the standbys that stream from a server that is not declared, if no member is known to have been anything
    /// but a standby; otherwise none. The cluster then has a primary that is not monitored.
    /// </summary>
    internal static Member[] FindOutsideFollowers(ClusterView view) =>
        view.GetOrCompute(static view =>
            view.Members.All(m => m.LastKnown is { Role: ServerRole.Standby, RoleChanged: false })
                ? view.Standbys.Where(m => StandbyClusters.HasLiveOutsideSource(view, m)).ToArray()
                : []
        );

    static EvidenceItem? DescribeOutsidePrimary(ClusterView view)
    {
        if (FindOutsideFollowers(view) is not [var first, ..] followers)
            return null;
        var source = first.State!.Upstream!;
        return new(
            first.Id,
            $"{HumanReadable.List(followers.Select(m => m.Id))} {(followers.Length == 1 ? "follows" : "follow")} "
                + $"{source.Host}:{source.Port}, which is not declared, so that the primary is not monitored. Declare every "
                + $"server: {HostLine([(source.Host!, source.Port), .. Declared(view)])}."
        );
    }

    static IEnumerable<(string Host, int? Port)> Declared(ClusterView view) =>
        view.Members.Select(m => (m.Instance.Host, (int?)m.Instance.Port));

    /// <summary>
    /// Returns the line for the configuration. PostgreSQL does not show the port of a standby, which usually is that of
    /// the other servers, unless several run on one host.
    /// </summary>
    static string HostLine(params (string Host, int? Port)[] servers)
    {
        int? usual = servers.Select(s => s.Port).OfType<int>().Distinct().ToArray() is [var only] ? only : null;
        var ports = servers
            .Select(s => s.Port ?? (servers.Count(other => other.Host == s.Host) == 1 ? usual : null))
            .Select(port => port?.ToString(CultureInfo.InvariantCulture) ?? "PORT")
            .ToArray();
        var hosts = $"host={string.Join(',', servers.Select(s => s.Host))}";
        return ports.Distinct().ToArray() switch
        {
            [PortDefault] => hosts,
            [var same] => $"{hosts} port={same}",
            _ => $"{hosts} port={string.Join(',', ports)}",
        };
    }

    const string PortDefault = "5432";
}
