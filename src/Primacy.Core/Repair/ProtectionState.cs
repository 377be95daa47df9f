using Primacy.Analysis;
using Primacy.Sites;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// The extent to which Primacy would fence a losing primary and save its commits without a person. The status, the
/// readiness and the checklist of <c>primacy init</c> all show this result.
/// </summary>
/// <param name="Gaps">The reasons why the cluster is not protected. The first one is the thing to do.</param>
internal sealed record ProtectionState(ProtectionLevel Level, EquatableArray<ProtectionGap> Gaps)
{
    /// <summary>The first gap with its remedy; null if there is none.</summary>
    public string? Advice => Gaps.Count > 0 ? Gaps[0].Detail : null;

    /// <inheritdoc cref="ProtectionFacts.Hooks"/>
    public EquatableArray<MemberHooks> Hooks { get; init; }

    public EquatableArray<HookFault> HookFaults { get; init; }

    /// <inheritdoc cref="RepairOptions.UnguardedPods"/>
    public EquatableArray<string> UnguardedPods { get; init; }

    /// <summary>The gaps that the last check does not list for a member, because they concern the cluster.</summary>
    public EquatableArray<ProtectionGap> ClusterGaps { get; init; }

    public string Title =>
        Level switch
        {
            ProtectionLevel.Protected => "Protected",
            ProtectionLevel.Partly => "Partly protected",
            _ => "Only watched",
        };

    /// <summary>The guard works in every mode, so pods that lack it are always named.</summary>
    public static ProtectionState Of(ProtectionFacts facts) =>
        OfMode(facts) with
        {
            UnguardedPods = facts.Context.Options.UnguardedPods,
        };

    static ProtectionState OfMode(ProtectionFacts facts)
    {
        if (facts.Context.IsDisabled)
            return Watched("Repairs are disabled. Remove 'repair: off' from the top of the configuration.");
        if (facts.Context.Mode is RepairMode.Observe)
            return Watched(
                $"Primacy alerts, but fences no server{(facts.SavesRows ? "" : " and saves no lost rows")}. "
                    + "For that, set 'repair: protect'."
            );
        EquatableArray<ProtectionGap> gaps = [.. new ProtectionGaps(facts).Find()];
        var unmet = (facts.Readiness?.Members ?? []).SelectMany(one => one.Requirements).Where(one => !one.IsMet);
        return new(gaps.Count == 0 ? ProtectionLevel.Protected : ProtectionLevel.Partly, gaps)
        {
            ClusterGaps = [.. gaps.Where(gap => !unmet.Any(one => one.Name == gap.Name))],
            Hooks = facts.Hooks,
            HookFaults = [.. facts.Coverage.FindFaults()],
        };
    }

    static ProtectionState Watched(string advice) => new(ProtectionLevel.Watched, [new("mode", advice)]);
}

/// <summary>The levels of protection, lowest first.</summary>
internal enum ProtectionLevel
{
    Watched,
    Partly,
    Protected,
}

/// <summary>A reason why a cluster is not protected.</summary>
/// <param name="Name">The requirement that is not met: "fence".</param>
/// <param name="Detail">The finding and the remedy.</param>
/// <param name="WarnsAfter">
/// The time for which it has to be observed before a warning. Null if the operator has chosen it, or if another alert
/// reports it.
/// </param>
/// <param name="ObservedAt">The time of the check or poll that found it.</param>
internal sealed record ProtectionGap(
    string Name,
    string Detail,
    TimeSpan? WarnsAfter = null,
    DateTimeOffset ObservedAt = default
)
{
    /// <summary>True if a cluster with it is not ready. Other gaps are advice, or have an alert of their own.</summary>
    public bool IsRequired { get; init; }

    /// <summary>The hook that it is about; null if the cause is another one.</summary>
    public HookFault? Hook { get; init; }

    public RepairRequirement ToRequirement() => new(Name, false, Detail) { IsOptional = !IsRequired };
}

/// <summary>The facts that decide the protection of a cluster.</summary>
/// <param name="Readiness">The last check with new logins; null if there was none.</param>
/// <param name="SavesRows">True if the configuration lets the service export rows.</param>
internal sealed record ProtectionFacts(
    ClusterView View,
    Verdict Headline,
    RepairContext Context,
    RepairReadiness? Readiness,
    bool SavesRows
)
{
    public AnalysisPolicy Policy { get; init; } = new();

    /// <summary>The analysis together with the other sites of the database; null if it never had any.</summary>
    public SiteAnalysis? Sites { get; init; }

    /// <summary>The reason why the journal, WAL or rows cannot be written; null if none is known.</summary>
    public string? StorageFault { get; init; }

    /// <summary>The hosts of the other services that repair the cluster, without a common Lease.</summary>
    public EquatableArray<string> OtherServices { get; init; }

    /// <inheritdoc cref="ProtectionTracker.MetBefore"/>
    public EquatableArray<string> MetBefore { get; init; }

    /// <summary>Null if it is unknown.</summary>
    public CatchUpAccess? CatchUp { get; init; }

    public HookCoverage Coverage =>
        new(
            [.. (Readiness?.Members ?? []).Select(one => one.Hooks).OfType<MemberHooks>()],
            MetBefore,
            CatchUp,
            View.Platform,
            View.Cluster
        );

    /// <summary>The hooks of each member at the last check.</summary>
    public EquatableArray<MemberHooks> Hooks =>
        [
            .. (Readiness?.Members ?? []).Select(one =>
                one.Hooks is { } hooks ? Coverage.Judge(hooks) : new(one.Instance, HookState.Unknown, HookState.Unknown)
            ),
        ];

    /// <summary>Checks that all declared members respond and replicate.</summary>
    public static bool IsWhole(Verdict headline) =>
        headline.Code is VerdictCode.Healthy or VerdictCode.ConfigurationFault;

    /// <summary>Checks that one primary is in service, although other members may be down.</summary>
    public static bool IsInService(ClusterView view, Verdict headline) =>
        IsWhole(headline) || (view.Primaries.Count == 1 && headline.Severity is Severity.Warning);
}
