using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The hooks on the host of a member.</summary>
internal sealed record MemberHooks(InstanceId Instance, HookState Rewind, HookState CatchUp)
{
    /// <summary>Returns a sentence for each hook that some member has; empty if none has one.</summary>
    public static string Describe(EquatableArray<MemberHooks> members) =>
        $"{Describe(members, "rewind", one => one.Rewind)} {Describe(members, "catch-up", one => one.CatchUp)}".Trim();

    /// <summary>Hooks are optional. One that is broken, or that only some members have, is a mistake.</summary>
    public static IEnumerable<string> FindGaps(EquatableArray<MemberHooks> members)
    {
        if (FindLacking(members, one => one.Rewind) is { } rewind)
            yield return $"The rewind hook is missing on {rewind}, so a rewind may discard commits. "
                + "Run there: primacy hooks install";
        if (FindLacking(members, one => one.CatchUp) is { } catchUp)
            yield return $"The catch-up hook is missing on {catchUp}. Install it there as on the other members.";
    }

    static string? Describe(EquatableArray<MemberHooks> members, string hook, Func<MemberHooks, HookState> state) =>
        NamesOf(members.Where(one => state(one) is HookState.Installed)) is { } names
            ? $"The {hook} hook is installed on {names}."
            : null;

    static string? FindLacking(EquatableArray<MemberHooks> members, Func<MemberHooks, HookState> state) =>
        members.Any(one => state(one) is HookState.Installed or HookState.Broken)
            ? NamesOf(members.Where(one => state(one) is HookState.Missing or HookState.Broken))
            : null;

    static string? NamesOf(IEnumerable<MemberHooks> members) =>
        members.Select(one => one.Instance).ToArray() is [_, ..] names ? HumanReadable.List(names) : null;
}

/// <summary>The state of one hook of a member.</summary>
internal enum HookState
{
    /// <summary>The member does not answer, or Primacy's role may not read its files.</summary>
    Unknown,
    Missing,

    /// <summary>It was installed, but the manager's configuration no longer names it.</summary>
    Broken,
    Installed,
}
