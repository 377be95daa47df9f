using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The hooks on the host of a member.</summary>
internal sealed record MemberHooks(InstanceId Instance, HookState Rewind, HookState CatchUp)
{
    public const string RewindName = "rewind";
    public const string CatchUpName = "catch-up";
    public const string WatchName = "watch";

    public static IEnumerable<string> Names => [RewindName, CatchUpName];

    /// <summary>The names of the hooks that the operator has removed from it.</summary>
    public EquatableArray<string> Removed { get; init; }

    /// <summary>True if it has the rewind hook, and that may not write to its own directory.</summary>
    public bool IsUnwritable { get; init; }

    /// <summary>True if it was given a running guard. Only a probe shows whether that works.</summary>
    public bool HasWatch { get; init; }

    /// <summary>The digest of its token for catch-ups; null if it is unknown.</summary>
    public string? TokenDigest { get; init; }

    public HookState StateOf(string hook) => hook is RewindName ? Rewind : CatchUp;

    /// <summary>Returns a sentence for each hook that some member has; empty if none has one.</summary>
    public static string Describe(EquatableArray<MemberHooks> members) =>
        string.Join(
            ' ',
            from hook in Names
            from member in members
            where member.StateOf(hook) is HookState.Installed
            group member.Instance by hook into same
            select $"The {same.Key} hook is installed on {HumanReadable.List([.. same])}."
        );
}

/// <summary>The state of one hook of a member.</summary>
internal enum HookState
{
    /// <summary>The member does not respond, or Primacy's role may not read its files.</summary>
    Unknown,
    Missing,

    /// <summary>It was installed, but the manager's configuration no longer names it.</summary>
    Broken,
    Installed,
}
