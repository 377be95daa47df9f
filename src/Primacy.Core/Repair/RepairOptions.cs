using Primacy.Wal;

namespace Primacy.Repair;

/// <summary>The commands and limits for repairs of a cluster.</summary>
internal sealed record RepairOptions
{
    /// <summary>The value of <see cref="MaxLostTransactions"/> for "unlimited".</summary>
    public const long Unlimited = long.MaxValue;

    /// <summary>From a promotion until DNS has dropped the losing pods, without the veto time.</summary>
    static readonly TimeSpan ReplacementTime = TimeSpan.FromSeconds(40);

    /// <summary>Not zero, so that a receiver still has to accept the announcement.</summary>
    static readonly TimeSpan FittedVetoTimeMin = TimeSpan.FromSeconds(1);

    public static RepairOptions Default { get; } = new();

    /// <summary>Automation only records what it would do.</summary>
    public bool IsShadow { get; init; }

    /// <summary>Time from the delivery of the announcement to the start of an automatic repair.</summary>
    public TimeSpan VetoTime { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>True if <see cref="VetoTime"/> is configured, and not a default.</summary>
    public bool HasVetoTime { get; init; }

    /// <summary>
    /// The longest veto time with which a repair precedes the restart of a primary by its probes; null for any.
    /// </summary>
    public TimeSpan? VetoTimeMax { get; private init; }

    /// <summary>True if probes of the pods look for a split, and restart a primary that is part of one.</summary>
    public bool HasSplitProbes => VetoTimeMax is not null;

    /// <summary>True if the members are pods for which Primacy can print a patch with the hook.</summary>
    public bool OffersPodHook { get; init; }

    /// <summary>The pods of Bitnami's chart that lack the guard, and so may start as a second primary.</summary>
    public EquatableArray<string> UnguardedPods { get; init; }

    /// <summary>True if a pod has the guard's sidecar, which may not run.</summary>
    public bool HasGuardSidecar { get; init; }

    /// <summary>Time that a router gets to send clients to a new primary, before that may be fenced.</summary>
    public TimeSpan RouterTime { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>True if <see cref="RouterTime"/> is configured, and not a default.</summary>
    public bool HasRouterTime { get; init; }

    /// <summary>Tables that software writes by itself on every primary. Their changes decide nothing.</summary>
    public EquatableArray<TablePattern> Bookkeeping { get; init; }

    /// <summary>The most client transactions that an automatic repair may discard.</summary>
    public long MaxLostTransactions { get; init; }

    /// <summary>An HA manager may replace data that clients have written, although it keeps no copy.</summary>
    public bool RejoinsWithoutCopy { get; init; }

    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    /// <summary>A repair moves the sequences of the kept primary beyond those of the loser.</summary>
    public bool MovesSequences { get; init; } = true;

    /// <summary>A standby may fetch the WAL that it lacks before its promotion.</summary>
    public bool AllowsCatchUp { get; init; }

    /// <summary>The numbers that each sequence of a new primary skips; 0 for none.</summary>
    public long SequenceGap { get; init; }

    /// <summary>A sequence that is used little skips fewer numbers than <see cref="SequenceGap"/>.</summary>
    public bool FitsGapToUse { get; init; }

    /// <summary>The program and arguments that stop a server or its host; empty for none.</summary>
    public EquatableArray<string> StopCommand { get; init; }

    /// <summary>The program and arguments that make a fenced server a standby; empty for none.</summary>
    public EquatableArray<string> RejoinCommand { get; init; }

    /// <summary>The program and arguments that test whether the other commands would work; empty for none.</summary>
    public EquatableArray<string> CheckCommand { get; init; }

    public TimeSpan RejoinTimeout { get; init; } = TimeSpan.FromHours(6);

    /// <summary>
    /// Fits the default veto time into the time after which probes restart a primary in a split. That may be the one to
    /// keep, which then copies the loser's data. Half of the spare time is a reserve for a slow node.
    /// </summary>
    public RepairOptions WithSplitTolerance(TimeSpan tolerance)
    {
        var half = (tolerance - ReplacementTime) / 2;
        var longest = half > FittedVetoTimeMin ? half : FittedVetoTimeMin;
        return this with { VetoTimeMax = longest, VetoTime = HasVetoTime || VetoTime < longest ? VetoTime : longest };
    }

    public RepairOptions WithoutCommands() => this with { StopCommand = [], RejoinCommand = [], CheckCommand = [] };
}
