using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Decides when protection has become worse: a requirement that was met once is no longer met, and that lasts. A
/// cluster that never met it gets no warning.
/// </summary>
/// <param name="MetBefore">The requirements that were ever met, and the expected hooks. Only they are stored.</param>
internal sealed record ProtectionTracker(EquatableArray<string> MetBefore)
{
    /// <summary>Stands for every requirement, including future ones, once the cluster was protected.</summary>
    const string Everything = "all";

    /// <summary>Neither fires nor resolves the warning.</summary>
    public static Detection NotChecked { get; } = new Detection.Undetermined("the protection is being checked");

    /// <summary>The newest state; null before the first step.</summary>
    public ProtectionState? State { get; private init; }

    /// <summary>The finding for <see cref="VerdictCode.ProtectionReduced"/>.</summary>
    public Detection Warning { get; private init; } = NotChecked;

    EquatableArray<Suspicion> Suspicions { get; init; }

    public ProtectionTracker Step(ProtectionFacts facts)
    {
        facts = facts with { MetBefore = MetBefore };
        var state = ProtectionState.Of(facts);
        var worse = state.Gaps.Where(IsWorsening).ToArray();
        var suspected = worse.Where(gap => !MayBeEffectOfIncident(gap, facts)).ToArray();
        var confirmed = suspected.FirstOrDefault(gap => gap.ObservedAt - SinceOf(gap, facts) >= gap.WarnsAfter);
        var isOpen = worse.Length > 0 || state.Gaps.Any(gap => gap.Name is ProtectionGaps.Unverified);
        var met = MetBefore.Where(one => !HookCoverage.IsHook(one)).Union(FindMet(state, facts));
        return new([.. met.Concat(facts.Coverage.Remembered).Order(StringComparer.Ordinal)])
        {
            State = state,
            Suspicions = [.. suspected.Select(gap => new Suspicion(gap.Name, SinceOf(gap, facts))).Distinct()],
            Warning =
                confirmed is not null ? Describe(confirmed)
                : isOpen ? NotChecked
                : Detection.None,
        };
    }

    bool IsWorsening(ProtectionGap gap) =>
        gap.WarnsAfter is not null && (MetBefore.Contains(Everything) || MetBefore.Contains(gap.Name));

    /// <summary>
    /// Routers, managers and rejoins fail because another member is down. Logins, privileges and the disk do not.
    /// </summary>
    static bool MayBeEffectOfIncident(ProtectionGap gap, ProtectionFacts facts) =>
        gap.Name is RepairRequirement.Login or "fence" or "record" or "rows" or "space"
            ? !ProtectionFacts.IsInService(facts.View, facts.Headline)
            : !ProtectionFacts.IsWhole(facts.Headline);

    /// <summary>The time starts again if the clock was set back.</summary>
    DateTimeOffset SinceOf(ProtectionGap gap, ProtectionFacts facts) =>
        Suspicions.FirstOrDefault(one => one.Name == gap.Name && one.Since <= facts.View.At)?.Since ?? facts.View.At;

    /// <summary>Returns the requirements that every checked member meets.</summary>
    static IEnumerable<string> FindMet(ProtectionState state, ProtectionFacts facts)
    {
        // Hosts that do without the hook still get every other warning.
        if (state.Gaps is [] || (state.Gaps is [{ Name: "hook", WarnsAfter: null }] && !facts.View.InPods))
            return [Everything];
        var members = (facts.Readiness?.Members ?? []).Where(one => one.WasChecked).ToArray();
        if (state.Level is ProtectionLevel.Watched || members.Length == 0)
            return [];
        var requirements = members.SelectMany(one => one.Requirements).ToArray();
        // A check lists these only if they are not met.
        List<string> tried =
        [
            RepairRequirement.Login,
            "space",
            "hook",
            "services",
            .. requirements.Select(one => one.Name),
        ];
        if (facts.Context.IsAutomatic && !state.Gaps.Any(gap => gap.Name is ProtectionGaps.Unverified))
            tried.Add("manager");
        if (facts.View.Evidence.ManagerReports.Any(report => report.IsRouter && report.IsFresh(facts.View.At)))
            tried.Add(ProtectionGaps.Attached);
        return tried
            .Except(requirements.Where(one => !one.IsMet).Select(one => one.Name))
            .Except(state.Gaps.Select(gap => gap.Name));
    }

    /// <summary>The verdict names no primary, so that a switchover does not notify it again.</summary>
    static Detection.Present Describe(ProtectionGap gap) =>
        new(new Verdict { Code = VerdictCode.ProtectionReduced, Summary = $"Only partly protected. {gap.Detail}" });

    /// <summary>A gap that has been observed without interruption since a time.</summary>
    sealed record Suspicion(string Name, DateTimeOffset Since);
}
