using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>An HA manager contradicts PostgreSQL.</summary>
internal static class ManagerDisagrees
{
    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("manager-disagrees", Severity.Warning, Detect)
        {
            Title = VerdictTitles.Fixed("HA manager and servers disagree"),
            NextStep = _ => "Find out why the HA manager and the servers disagree.",
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view.Evidence.ManagerReports.Count == 0)
            return Detection.None;
        var disagreements = ManagerDisagreements.Find(view);
        if (disagreements.Length > 0)
            return Describe(view, disagreements);
        var stale = view.Evidence.ManagerReports.Where(report => !report.IsFresh(view.At)).ToArray();
        return stale.Length < view.Evidence.ManagerReports.Count && stale.All(report => report.HasNeverAnswered)
            ? Detection.None
            : new Detection.Undetermined(
                $"no recent report from {string.Join(", ", stale.Select(c => c.DisplayName))}"
            );
    }

    static Verdict Describe(ClusterView view, EvidenceItem[] disagreements)
    {
        var primaries = view.Primaries.Select(m => m.Id).ToEquatableArray();
        return new()
        {
            Code = VerdictCode.ManagerDisagrees,
            Summary = $"PostgreSQL shows {Primaries(primaries)}, but an HA manager disagrees: {disagreements[0].Text}",
            Primaries = primaries,
            Subjects = disagreements.Select(e => e.Instance).OfType<InstanceId>().Distinct().ToEquatableArray(),
            LazyEvidence = () =>
                [
                    .. disagreements,
                    .. view.Evidence.ManagerReports.SelectMany(report => CompareRoles(view, report)),
                    .. MemberEvidence.UnavailableManagers(view),
                    .. view.Primaries.Select(m => MemberEvidence.Primary(view, m)),
                ],
        };
    }

    static string Primaries(EquatableArray<InstanceId> primaries) =>
        primaries.Count switch
        {
            0 => "no primary",
            1 => $"{primaries[0]} as the primary",
            _ => $"{HumanReadable.List(primaries)} as primaries",
        };

    /// <summary>Compares the manager's role of each server with the actual one.</summary>
    static IEnumerable<EvidenceItem> CompareRoles(ClusterView view, ManagerReport report) =>
        report.Members.Select(reported =>
        {
            var member = view.FindMember(reported);
            var actual =
                member is null ? "it is not a declared member"
                : member.State is { } state ? $"it is a {(state.Role is ServerRole.Primary ? "primary" : "standby")}"
                : $"it {member.NoAnswerReason}";
            var paused = report.IsPaused ? ", paused," : "";
            return new EvidenceItem(
                member?.Id,
                $"{report.DisplayName}{paused} reports {reported.Name} as \"{reported.State}\"; {actual}."
            );
        });
}

/// <summary>
/// Finds contradictions between HA managers and PostgreSQL. Unreachable members and names that do not match a declared
/// member are never counted as contradictions.
/// </summary>
internal static class ManagerDisagreements
{
    public static EvidenceItem[] Find(ClusterView view)
    {
        List<EvidenceItem> disagreements = [];
        List<NamedPrimaries> managers = new(view.Evidence.ManagerReports.Count);
        foreach (var report in view.Evidence.ManagerReports)
        {
            if (report.IsFresh(view.At) && report.Members.Any(m => m.Role is not null))
                managers.Add(new(view, report));
        }
        foreach (var manager in managers)
            CompareWithView(view, manager, disagreements);
        if (view.Primaries is [var only] && view.IsPatroniSilent(only.Id))
            disagreements.Add(
                new(
                    only.Id,
                    $"Patroni on {only.Id} does not respond, so a load balancer that asks it drops the primary."
                )
            );
        for (var i = 0; i < managers.Count; i++)
        {
            for (var j = i + 1; j < managers.Count; j++)
                CompareManagers(managers[i], managers[j], disagreements);
        }
        return [.. disagreements];
    }

    static void CompareWithView(ClusterView view, NamedPrimaries manager, List<EvidenceItem> disagreements)
    {
        var report = manager.Report;
        if (manager.Primaries.Count > 1)
            disagreements.Add(new(null, $"{report.DisplayName} names several primaries: {Names(manager.Primaries)}."));
        if (manager.Primaries.Count == 0 && !report.IsPartial && view.Primaries.Count > 0)
            disagreements.Add(
                new(
                    null,
                    $"{report.DisplayName} names no primary, while PostgreSQL shows {HumanReadable.List(view.Primaries.Select(m => m.Id))}."
                )
            );
        foreach (var reported in manager.Primaries)
        {
            if (
                view.FindMember(reported) is { } member
                && (member.State is { Role: ServerRole.Standby } || view.IsDown(member))
            )
                disagreements.Add(
                    new(
                        member.Id,
                        $"{report.DisplayName} reports {member.Id} as a primary ({reported.State}), but it "
                            + $"{(member.State is null ? member.NoAnswerReason : "is a standby")}."
                    )
                );
        }
        foreach (var primary in view.Primaries)
        {
            if (DescribeDenial(view, report, primary) is { } denial)
                disagreements.Add(new(primary.Id, $"{report.DisplayName} {denial}."));
        }
    }

    /// <summary>Reports two managers that name different primaries.</summary>
    static void CompareManagers(NamedPrimaries one, NamedPrimaries other, List<EvidenceItem> disagreements)
    {
        if (!one.Report.IsPartial && !other.Report.IsPartial && !one.NamesTheSame(other))
            disagreements.Add(
                new(
                    null,
                    $"{one.Report.DisplayName} names {one.SortedNames}, {other.Report.DisplayName} names {other.SortedNames}."
                )
            );
    }

    /// <summary>
    /// Describes how a manager denies a primary: it reports it as a standby, or it knows all servers except this one.
    /// </summary>
    static string? DescribeDenial(ClusterView view, ManagerReport report, Member primary)
    {
        var isAllKnown = true;
        foreach (var reported in report.Members)
        {
            var member = view.FindMember(reported);
            if (member?.Id == primary.Id)
                return reported.Role is ServerRole.Standby
                    ? $"reports {primary.Id} as a standby ({reported.State}), but it is a primary"
                    : null;
            isAllKnown &= member is not null;
        }
        return isAllKnown && !report.IsPartial ? $"does not know {primary.Id}, which is a primary" : null;
    }

    static string Names(IEnumerable<ReportedMember> members) =>
        HumanReadable.List(members.Select(m => new InstanceId(m.Name)));

    /// <summary>A manager's report with the primaries it names, mapped to declared members where possible.</summary>
    sealed class NamedPrimaries
    {
        readonly HashSet<InstanceId> _named = [];

        public NamedPrimaries(ClusterView view, ManagerReport report)
        {
            Report = report;
            foreach (var member in report.Members)
            {
                if (member.Role is not ServerRole.Primary)
                    continue;
                Primaries.Add(member);
                _named.Add(view.FindMember(member)?.Id ?? new InstanceId(member.Name));
            }
        }

        public ManagerReport Report { get; }

        public List<ReportedMember> Primaries { get; } = [];

        public string SortedNames => field ??= HumanReadable.List(_named.OrderBy(i => i.Name, StringComparer.Ordinal));

        public bool NamesTheSame(NamedPrimaries other) => _named.SetEquals(other._named);
    }
}
