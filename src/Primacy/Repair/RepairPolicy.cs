using Primacy.Kubernetes.Leadership;

namespace Primacy.Repair;

/// <summary>Provides the configuration and the lease that <see cref="RepairGate"/> decides by.</summary>
/// <param name="elector">Null if this is the only replica.</param>
internal sealed class RepairPolicy(ServerLookup lookup, LeaderElector? elector = null)
{
    /// <summary>Whether <c>repair: off</c> is set at the top of the configuration.</summary>
    public bool IsDisabled
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Checks the lease at this moment, so that a suspended process does not act as the leader.</summary>
    public bool IsLeader => elector is null || elector.IsLeader;

    public RepairMode GetMode(string cluster) => lookup.ModeOf(cluster);

    /// <summary>Returns why no plan for a cluster may be carried out now, as a sentence; null if one may.</summary>
    public string? FindObjection(string cluster) => RepairGate.CheckPermission(cluster, ReadContext(cluster))?.Reason;

    public RepairContext ReadContext(string cluster) =>
        new(GetMode(cluster), lookup.OptionsOf(cluster))
        {
            Managers = lookup.ManagersOf(cluster),
            IsDisabled = IsDisabled,
            IsFollower = !IsLeader,
        };
}

/// <summary>
/// Returns why nothing may be done at this moment, as a sentence; null if actions are allowed. It only reads memory, so
/// that it can be called before every single action: leadership may have been lost since the one before.
/// </summary>
internal delegate string? ObjectionCheck();
