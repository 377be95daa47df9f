using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The result of checking in advance that each member could be repaired if it lost a split.</summary>
internal sealed record RepairReadiness(string Cluster, DateTimeOffset At, EquatableArray<MemberRepairReadiness> Members)
{
    public bool IsReady => Members.All(member => member.IsReady);

    /// <summary>The reaction of automation to each kind of split.</summary>
    public EquatableArray<SplitOutlook> Outlook { get; init; }
}

/// <summary>The requirements of a repair for one member as the losing primary.</summary>
internal sealed record MemberRepairReadiness(InstanceId Instance, EquatableArray<RepairRequirement> Requirements)
{
    public bool IsReady => Requirements.All(one => one.IsMet || one.IsOptional);

    /// <summary>False if the member was in no state to try its requirements.</summary>
    public bool WasChecked { get; init; } = true;

    /// <summary>Its hooks; null if it was not asked for them, or has not responded.</summary>
    public MemberHooks? Hooks { get; init; }

    public bool RejectsLogin => Requirements.Any(one => one is { Name: RepairRequirement.Login, IsMet: false });

    /// <summary>Judges the actions as a plan in this mode would select them.</summary>
    public static IEnumerable<RepairRequirement> Judge(
        AvailableActions actions,
        RepairMode mode,
        string? lockManager = null
    )
    {
        actions = actions.LeftTo(lockManager);
        yield return RepairRequirement.Of("record", actions.BranchRecording);
        var usable = mode is RepairMode.Protect ? AutomationPolicy.OnlyFence(actions) : actions;
        var fences = SelectedActions.From(usable, isLossless: true).Fences;
        var ways = string.Join(" and ", fences.Select(one => DescribeWay(one.Name)));
        yield return fences.Count > 0
            ? new("fence", true, $"Primacy can stop the server's writes {ways}.")
            : Missing("fence", [.. usable.Fences.Select(one => one.Availability)], "stopCommand");
        var rejoin =
            SelectedActions.From(actions, isLossless: true).Rejoin is { } way
                ? new("rejoin", true, DescribeRejoin(way.Name, way.IsLosslessOnly))
            : lockManager is not null ? new("rejoin", true, $"{lockManager} makes the server a standby again.")
            : Missing("rejoin", [.. actions.RejoinRequirements], "rejoinCommand");
        yield return rejoin with
        {
            IsOptional = true,
        };
    }

    static string DescribeRejoin(string way, bool isLosslessOnly) =>
        $"Primacy can make the server a standby again {DescribeWay(way)}."
        + (
            isLosslessOnly
                ? " That deletes its data, so Primacy does it only for a server without commits of its own."
                : ""
        );

    static string DescribeWay(string name) =>
        name switch
        {
            "sql" => "by SQL",
            "command" => "with your command",
            "pod" => "by deleting its pod",
            "patroni" => "through Patroni",
            _ => $"by {name}",
        };

    static RepairRequirement Missing(string name, ActionAvailability[] ways, string setting)
    {
        if (AvailableActions.FindUnknown(ways) is { } slow)
            return RepairRequirement.Of(name, slow);
        var reasons = ways.OfType<ActionAvailability.Impossible>()
            .Select(one => $"{one.Reason} {one.Remedy}")
            .ToArray();
        return new(
            name,
            false,
            reasons.Length > 0
                ? string.Join(" ", reasons)
                : $"Primacy has no way to do it. Set '{setting}' under 'repair'."
        );
    }
}

/// <summary>A requirement of a repair.</summary>
/// <param name="Detail">The finding and, if it is not met, the remedy.</param>
internal sealed record RepairRequirement(string Name, bool IsMet, string Detail)
{
    /// <summary>The name of the requirement that a member admits new sessions of both roles.</summary>
    public const string Login = "login";

    /// <summary>True if a repair works without it, but takes longer or leaves work to the operator.</summary>
    public bool IsOptional { get; init; }

    /// <summary>True if clients can pass a fence while it is not met, although the fence can be set.</summary>
    public bool AdmitsWrites { get; init; }

    /// <summary>True if its check was too slow to show whether it is met.</summary>
    public bool IsUnknown { get; init; }

    /// <summary>The state in the output.</summary>
    public string State =>
        IsMet ? "ok"
        : IsOptional ? "advice"
        : IsUnknown ? "unknown"
        : "missing";

    public static RepairRequirement Of(string name, ActionAvailability availability) =>
        availability switch
        {
            ActionAvailability.Possible possible => new(name, true, possible.Description),
            ActionAvailability.Impossible no => new(name, false, $"{no.Reason} {no.Remedy}")
            {
                IsUnknown = no.IsUnknown,
            },
            _ => new(name, false, "It is not available for this server."),
        };
}
