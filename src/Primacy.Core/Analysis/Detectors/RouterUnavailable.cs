using Primacy.Analysis.Choice;
using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>A pgpool opens no new sessions, although the cluster has a primary.</summary>
internal static class RouterUnavailable
{
    internal const string Remedy =
        "Read pgpool's log. If it has detached the primary or hangs, restart it with -D, or delete its pod.";

    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    public static VerdictDescriptor Descriptor { get; } =
        new("router-unavailable", Severity.Warning, Detect)
        {
            Title = VerdictTitles.Fixed("pgpool accepts no clients"),
            NextStep = _ => Remedy,
        };

    static Detection Detect(ClusterView view, AnalysisPolicy policy, SplitHistory history)
    {
        if (view.Evidence.ManagerReports.Count == 0)
            return Detection.None;
        var routers = view.Evidence.ManagerReports.Where(report => report.IsRouter).ToArray();
        var unavailable = Array.FindAll(routers, router => router.AcceptsNoClients);
        if (unavailable is not [var first, ..])
            return Detection.None;
        // The missing primary has its own alert, and is the more likely cause.
        if (view.Primaries.Count == 0)
            return new Detection.Undetermined($"{first.DisplayName} may be waiting for a primary");
        if (AddressFaults.FindPrimaryWithoutLogins(view) is { } hung)
            return new Detection.Undetermined($"{first.DisplayName} may be waiting for a login at {hung.Id}");
        var extent = routers.Length == 1 ? "pgpool" : $"{unavailable.Length} of {routers.Length} pgpools";
        return new Verdict
        {
            Code = VerdictCode.RouterUnavailable,
            Summary = $"New sessions through {extent} fail: {first.DisplayName} {first.Error}.",
            Primaries = [.. view.Primaries.Select(primary => primary.Id)],
            Subjects = [],
            LazyEvidence = () =>
                [
                    .. MemberEvidence.UnavailableManagers(view),
                    .. view.Primaries.Select(primary => MemberEvidence.Primary(view, primary)),
                ],
        };
    }
}
