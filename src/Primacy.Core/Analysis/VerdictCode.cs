using Primacy.Analysis.Detectors;

namespace Primacy.Analysis;

/// <summary>Verdict codes, each explained by the detector of its name. The name is also that of its alert.</summary>
internal enum VerdictCode
{
    Healthy,
    SwitchoverInProgress,
    MultiplePrimaries,
    IsolatedPrimarySuspected,
    ForeignPrimary,
    NoPrimary,
    PrimaryUnreachable,
    StandbyOnLosingBranch,
    ReplicationBroken,
    ManagerDisagrees,
    Blind,
    WritesBlocked,
    ConfigurationFault,
    UnexpectedPrimary,
    OutdatedPrimary,
    RouterUnavailable,

    /// <summary>The record of a completed change of the primary. No cluster is ever in this state.</summary>
    Failover,

    /// <summary>Commits that a failover or a split has left behind. The cluster may be healthy meanwhile.</summary>
    LostCommits,

    /// <summary>A requirement of protection is no longer met. The cluster may be healthy meanwhile.</summary>
    ProtectionReduced,
}

/// <summary>Urgency of a verdict.</summary>
internal enum Severity
{
    None,
    Info,
    Warning,
    Critical,
}

/// <summary>Finds the descriptors of verdict codes.</summary>
internal static class VerdictCodes
{
    // Stryker disable all: a static would keep the mutant alive for later tests (eng/check/mutate).
    static readonly VerdictDescriptor Failover = VerdictDescriptor.OfState("failover", Severity.Info, null) with
    {
        Title = (verdict, name) => $"{name(verdict.Primaries[0])} took over from {name(verdict.Subjects[0])}",
    };

    static readonly VerdictDescriptor LostCommits = VerdictDescriptor.OfState("lost-commits", Severity.Critical, null);

    static readonly VerdictDescriptor ProtectionReduced = new("protection-reduced", Severity.Warning, null)
    {
        Title = VerdictTitles.Fixed("protection is reduced"),
        NextStep = _ => "Correct it as described; until then, a failover or a split may lose commits for good.",
    };

    /// <summary>The codes that are notified by default.</summary>
    public static IEnumerable<VerdictCode> Alerting =>
        Enum.GetValues<VerdictCode>().Where(code => code.Severity >= Severity.Warning);

    /// <summary>The states of a cluster.</summary>
    public static IReadOnlyList<VerdictCode> All { get; } =
    [.. Enum.GetValues<VerdictCode>().Where(code => code.Descriptor.Detect is not null)];

    /// <summary>The states of a cluster, most important first. The first one that is present is the headline.</summary>
    public static IReadOnlyList<VerdictCode> ByImportance { get; } = [.. All.OrderBy(code => Define(code).Rank)];

    // Without a default case, a missing code is a compile error.
    static (int Rank, VerdictDescriptor Descriptor) Define(VerdictCode code) =>
        code switch
        {
            VerdictCode.MultiplePrimaries => (10, MultiplePrimaries.Descriptor),
            VerdictCode.ForeignPrimary => (20, ForeignPrimary.Descriptor),
            VerdictCode.UnexpectedPrimary => (30, UnexpectedPrimary.Descriptor),
            VerdictCode.SwitchoverInProgress => (40, SwitchoverInProgress.Descriptor),
            VerdictCode.NoPrimary => (60, NoPrimary.Descriptor),
            VerdictCode.WritesBlocked => (70, WritesBlocked.Descriptor),
            // What blocks clients now comes before what may be happening elsewhere.
            VerdictCode.IsolatedPrimarySuspected => (72, IsolatedPrimarySuspected.Descriptor),
            VerdictCode.OutdatedPrimary => (75, OutdatedPrimary.Descriptor),
            VerdictCode.StandbyOnLosingBranch => (80, StandbyOnLosingBranch.Descriptor),
            VerdictCode.PrimaryUnreachable => (90, PrimaryUnreachable.Descriptor),
            VerdictCode.Blind => (100, Blind.Descriptor),
            VerdictCode.ReplicationBroken => (110, ReplicationBroken.Descriptor),
            VerdictCode.ManagerDisagrees => (120, ManagerDisagrees.Descriptor),
            VerdictCode.RouterUnavailable => (125, RouterUnavailable.Descriptor),
            VerdictCode.ConfigurationFault => (130, ConfigurationFault.Descriptor),
            VerdictCode.Healthy => (140, Healthy.Descriptor),
            VerdictCode.Failover => (150, Failover),
            VerdictCode.LostCommits => (160, LostCommits),
            VerdictCode.ProtectionReduced => (170, ProtectionReduced),
        };

    // Stryker restore all

    extension(VerdictCode code)
    {
        public VerdictDescriptor Descriptor => Define(code).Descriptor;

        public string Slug => code.Descriptor.Slug;

        /// <summary>The name of the Prometheus alert: "MultiplePrimaries".</summary>
        public string AlertName => code.ToString();

        public Severity Severity => code.Descriptor.Severity;
    }

    public static VerdictCode? FromSlug(string slug)
    {
        foreach (var code in Enum.GetValues<VerdictCode>())
        {
            if (code.Slug == slug)
                return code;
        }
        return null;
    }
}
