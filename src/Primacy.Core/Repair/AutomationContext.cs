namespace Primacy.Repair;

/// <summary>The circumstances of an automatic repair that a view of the cluster does not show.</summary>
internal sealed record AutomationContext(RepairMode Mode, RepairOptions Options)
{
    /// <summary>The last automatic repair since automation was re-armed; null if there was none.</summary>
    public AutomaticRun? LastRun { get; init; }

    /// <summary>The user who vetoed the repair of this incident; null if none did.</summary>
    public string? VetoedBy { get; init; }

    public bool IsInMaintenance { get; init; }

    /// <summary>True if the incident is acknowledged or silenced, so that an announcement would not be sent.</summary>
    public bool IsMuted { get; init; }

    /// <summary>Another cluster that is split or being repaired; null if there is none.</summary>
    public string? OtherCluster { get; init; }

    /// <summary>The reason why this replica may not act; null if it may.</summary>
    public string? Prohibition { get; init; }

    public ManagerStatement Managers { get; init; }

    /// <inheritdoc cref="RouterWait.HasStayed"/>
    public bool HasRouterStayed { get; init; }

    /// <summary>Servers that cannot be fenced by SQL, so that they take a plan.</summary>
    public EquatableArray<RepairTarget> WithoutSqlFence { get; init; }

    /// <summary>The reason why the rows of the fenced server are not all exported; null if they are.</summary>
    public Objection? MissingRows { get; init; }

    /// <summary>The circumstances that forbid an automatic repair.</summary>
    public IEnumerable<Objection> Objections =>
        new Objection?[]
        {
            Mode < RepairMode.Fence ? new(ObjectionCodes.NotConfigured, "Automatic repair is not configured.") : null,
            VetoedBy is null ? null : new(ObjectionCodes.Vetoed, $"{VetoedBy} vetoed it."),
            Prohibition is null ? null : new(ObjectionCodes.NotAllowed, Prohibition),
            IsInMaintenance ? new(ObjectionCodes.Maintenance, "A maintenance window is active.") : null,
            IsMuted ? new(ObjectionCodes.Muted, "The incident is acknowledged or silenced.") : null,
            OtherCluster is null
                ? null
                : new(
                    ObjectionCodes.OtherCluster,
                    $"{OtherCluster} is split or being repaired too, so the network may be at fault."
                ),
        }.OfType<Objection>();
}

/// <summary>A repair that automation has started.</summary>
/// <param name="HasFailed">True if a step failed or its result is unknown.</param>
internal sealed record AutomaticRun(string Incident, DateTimeOffset StartedAt, bool HasFailed);
