using Primacy.Wal;

namespace Primacy.Repair;

/// <summary>The commands and limits for repairs of a cluster.</summary>
internal sealed record RepairOptions
{
    public static RepairOptions Default { get; } = new();

    /// <summary>Automation only records what it would do.</summary>
    public bool IsShadow { get; init; }

    /// <summary>Time from the delivery of the announcement to the start of an automatic repair.</summary>
    public TimeSpan VetoTime { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>Time that a router gets to send clients to a new primary, before that may be fenced.</summary>
    public TimeSpan RouterTime { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>True if <see cref="RouterTime"/> is configured, and not a default.</summary>
    public bool HasRouterTime { get; init; }

    /// <summary>Tables that software writes by itself on every primary. Their changes decide nothing.</summary>
    public EquatableArray<TablePattern> Bookkeeping { get; init; }

    /// <summary>The most client transactions that an automatic repair may discard.</summary>
    public long MaxLostTransactions { get; init; }

    /// <summary>A primary with more transactions is fenced automatically, but not rejoined.</summary>
    public bool FencesOverLimit { get; init; }

    /// <summary>An HA manager may replace data that clients have written, although it keeps no copy.</summary>
    public bool RejoinsWithoutCopy { get; init; }

    /// <summary>A repair moves the sequences of the kept primary beyond those of the loser.</summary>
    public bool MovesSequences { get; init; } = true;

    /// <summary>The numbers that each sequence of a new primary skips; 0 for none.</summary>
    public long SequenceGap { get; init; }

    /// <summary>The program and arguments that stop a server or its host; empty for none.</summary>
    public EquatableArray<string> StopCommand { get; init; }

    /// <summary>The program and arguments that make a fenced server a standby; empty for none.</summary>
    public EquatableArray<string> RejoinCommand { get; init; }

    /// <summary>The program and arguments that test whether the other commands would work; empty for none.</summary>
    public EquatableArray<string> CheckCommand { get; init; }

    public TimeSpan RejoinTimeout { get; init; } = TimeSpan.FromHours(6);

    public RepairOptions WithoutCommands() => this with { StopCommand = [], RejoinCommand = [], CheckCommand = [] };
}
