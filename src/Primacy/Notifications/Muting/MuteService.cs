using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Muting;

namespace Primacy.Notifications.Muting;

/// <summary>
/// Manages silences, acknowledgements and maintenance windows. Each change is journaled with its audit entry before it
/// takes effect. Changes are serialized, so that memory and journal never differ.
/// </summary>
internal sealed partial class MuteService(
    IMuteStore store,
    ActiveMutes active,
    IncidentLookup incidents,
    ClusterLabelLookup clusters,
    TimeProvider time,
    ILogger<MuteService> logger
)
{
    readonly Lock _gate = new();

    public Mutes Mutes => active.Mutes;

    /// <summary>Loads the mutes from the journal at the start of the process.</summary>
    public void Load()
    {
        lock (_gate)
            active.Replace(store.Load() with { Recurring = active.Mutes.Recurring });
    }

    /// <summary>
    /// Applies mutes that were added or ended at another replica. They take effect even if the journal cannot be
    /// written, because they can be received again.
    /// </summary>
    public void Merge(Mutes others)
    {
        lock (_gate)
        {
            var newer = others.NewerThan(active.Mutes);
            if (newer == Mutes.None)
                return;
            var entries = AuditReceived(newer);
            try
            {
                store.Merge(newer, entries);
            }
            catch (JournalException exception)
            {
                LogNotJournaled(exception.Message);
            }
            active.Replace(active.Mutes.MergedWith(newer));
            Array.ForEach(entries, Log);
        }
    }

    /// <summary>Replaces the recurring maintenance windows by those of the configuration.</summary>
    public void SetRecurringMaintenance(EquatableArray<RecurringMaintenance> recurring)
    {
        lock (_gate)
            active.Replace(active.Mutes with { Recurring = recurring });
    }

    public OperationResult<Silence> AddSilence(Silence silence, Actor actor)
    {
        lock (_gate)
        {
            var now = time.GetUtcNow();
            if (Reject<Silence>(silence.Validate(now), silence.EndsAt, now) is { } rejected)
                return rejected;
            if (active.Mutes.Silences.Count(one => one.EndsAt > now) >= MuteLimits.ActiveMax)
                return TooMany<Silence>("silences");
            var entry = new AuditEntry(now, actor, "silence.add", silence.Id, silence.Comment);
            Save(new() { Silences = [silence] }, entry);
            return new OperationResult<Silence>.Succeeded(silence);
        }
    }

    /// <summary>Ends a silence; has no effect on an expired one.</summary>
    public OperationResult<Silence> ExpireSilence(string id, string? reason, Actor actor)
    {
        lock (_gate)
        {
            if (active.Mutes.Silences.FirstOrDefault(one => one.Id == id) is not { } silence)
                return new OperationResult<Silence>.NotFound(
                    $"There is no silence '{id}'. /api/v1/silences lists them."
                );
            var now = time.GetUtcNow();
            if (silence.PhaseAt(now) is MutePhase.Expired)
                return new OperationResult<Silence>.Succeeded(silence);
            var (ended, entry) = (silence.Expired(now), new AuditEntry(now, actor, "silence.expire", id, reason));
            Save(new() { Silences = [ended] }, entry);
            return new OperationResult<Silence>.Succeeded(ended);
        }
    }

    public OperationResult<Acknowledgement> Acknowledge(string key, DateTimeOffset until, string reason, Actor actor)
    {
        lock (_gate)
        {
            if (incidents(key) is not { } incident)
                return NoIncident(key);
            var now = time.GetUtcNow();
            var acknowledgement = new Acknowledgement
            {
                Incident = incident,
                By = actor.Name,
                Reason = reason,
                At = now,
                Until = until,
            };
            if (Reject<Acknowledgement>(acknowledgement.Validate(now), until, now) is { } rejected)
                return rejected;
            var entry = new AuditEntry(now, actor, "incident.acknowledge", key, reason);
            Save(new() { Acknowledgements = [acknowledgement] }, entry);
            return new OperationResult<Acknowledgement>.Succeeded(acknowledgement);
        }
    }

    public OperationResult<Acknowledgement> Unacknowledge(string key, string? reason, Actor actor)
    {
        lock (_gate)
        {
            var (now, incident) = (time.GetUtcNow(), incidents(key));
            Acknowledgement[] all = [.. active.FindAcknowledgements(key, incident, now)];
            if (all.Length == 0)
            {
                return incident is null
                    ? NoIncident(key)
                    : new OperationResult<Acknowledgement>.NotFound($"Incident '{key}' is not acknowledged.");
            }
            foreach (var acknowledgement in all)
            {
                var entry = new AuditEntry(now, actor, "incident.unacknowledge", key, reason);
                Save(new() { Acknowledgements = [acknowledgement with { Until = now }] }, entry);
            }
            return new OperationResult<Acknowledgement>.Succeeded(all[^1] with { Until = now });
        }
    }

    public OperationResult<MaintenanceWindow> ScheduleMaintenance(MaintenanceWindow window, Actor actor)
    {
        lock (_gate)
        {
            if (clusters(window.Cluster) is null)
            {
                return new OperationResult<MaintenanceWindow>.Rejected([
                    $"There is no cluster '{window.Cluster}'. 'primacy status' lists the clusters.",
                ]);
            }
            var now = time.GetUtcNow();
            if (Reject<MaintenanceWindow>(window.Validate(now), window.Until, now) is { } rejected)
                return rejected;
            if (active.Mutes.Windows.Count(one => one.Until > now) >= MuteLimits.ActiveMax)
                return TooMany<MaintenanceWindow>("maintenance windows");
            Save(
                new() { Windows = [window] },
                new AuditEntry(now, actor, "maintenance.plan", window.Id, window.Reason)
            );
            return new OperationResult<MaintenanceWindow>.Succeeded(window);
        }
    }

    /// <summary>Ends a maintenance window; has no effect on an expired one.</summary>
    public OperationResult<MaintenanceWindow> EndMaintenance(string id, string? reason, Actor actor)
    {
        lock (_gate)
        {
            if (active.Mutes.Windows.FirstOrDefault(one => one.Id == id) is not { } window)
            {
                return new OperationResult<MaintenanceWindow>.NotFound(
                    $"There is no maintenance window '{id}'. Recurring windows are changed in the configuration."
                );
            }
            var now = time.GetUtcNow();
            if (window.PhaseAt(now) is MutePhase.Expired)
                return new OperationResult<MaintenanceWindow>.Succeeded(window);
            var ended = window.Ended(now);
            Save(new() { Windows = [ended] }, new AuditEntry(now, actor, "maintenance.end", id, reason));
            return new OperationResult<MaintenanceWindow>.Succeeded(ended);
        }
    }

    /// <summary>Adds an audit entry for an operation of another component.</summary>
    public void RecordAudit(string action, string target, string? reason, Actor actor)
    {
        var entry = new AuditEntry(time.GetUtcNow(), actor, action, target, reason);
        store.Save(entry);
        Log(entry);
    }

    /// <summary>Returns audit entries, the newest first.</summary>
    public IReadOnlyList<AuditEntry> ReadAudit(long? before, int limit) => store.ReadAudit(before, limit);

    /// <summary>
    /// Returns the audit entries for received mutes that are not over. Everyone who may change the object that replicas
    /// share can mute under any name.
    /// </summary>
    AuditEntry[] AuditReceived(Mutes received)
    {
        var now = time.GetUtcNow();
        AuditEntry Entry(string by, string action, string target, string reason) =>
            new(now, new Actor(by, "replica", "another replica"), action, target, reason);
        return
        [
            .. from one in received.Silences
            where one.EndsAt > now
            select Entry(one.CreatedBy, "silence.add", one.Id, one.Comment),
            .. from one in received.Acknowledgements
            where one.Until > now
            select Entry(one.By, "incident.acknowledge", one.Incident.Key, one.Reason),
            .. from one in received.Windows
            where one.Until > now
            select Entry(one.By, "maintenance.plan", one.Id, one.Reason),
        ];
    }

    static OperationResult<T>.Rejected? Reject<T>(
        EquatableArray<string> errors,
        DateTimeOffset until,
        DateTimeOffset now
    )
    {
        EquatableArray<string> all = MuteLimits.FindError(until, now) is { } limitError
            ? [.. errors, limitError]
            : errors;
        return all.Count == 0 ? null : new OperationResult<T>.Rejected(all);
    }

    static OperationResult<T>.Rejected TooMany<T>(string kind) =>
        new([$"The limit of {MuteLimits.ActiveMax} active {kind} is reached: end some of them first."]);

    static OperationResult<Acknowledgement>.NotFound NoIncident(string key) =>
        new($"There is no incident '{key}'. /api/v1/incidents lists the open ones.");

    void Save(Mutes changed, AuditEntry entry)
    {
        store.Merge(changed, [entry]);
        active.Replace(MuteLimits.Retained(active.Mutes, entry.At).MergedWith(changed));
        Log(entry);
    }

    void Log(AuditEntry entry)
    {
        var (user, authenticatedBy, address) = entry.Actor;
        LogAct(entry.Action, entry.Target, user, authenticatedBy, address, entry.Reason ?? "-");
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "Writing mutes of another replica to the journal failed, they apply until the next restart: {Reason}"
    )]
    partial void LogNotJournaled(string reason);

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "Audit: {Action} on {Target} by {User} ({AuthenticatedBy}, from {Address}), reason: {Reason}"
    )]
    partial void LogAct(
        string action,
        string target,
        string user,
        string authenticatedBy,
        string address,
        string reason
    );
}

/// <summary>
/// Stores mutes and the audit log. Each change is durable together with its audit entry when the call returns, and
/// makes deliveries that were held back due. Throws <see cref="Primacy.Monitoring.JournalException"/> if the journal
/// cannot be written.
/// </summary>
internal interface IMuteStore
{
    /// <summary>Returns all stored silences, acknowledgements and maintenance windows.</summary>
    Mutes Load();

    /// <summary>Adds mutes, or replaces those with the same ID or incident.</summary>
    void Merge(Mutes newer, IReadOnlyList<AuditEntry> entries);

    /// <summary>Adds an audit entry for an operation that changes no mute, such as a reload.</summary>
    void Save(AuditEntry entry);

    /// <summary>Returns audit entries, the newest first.</summary>
    /// <param name="before">Sequence number that the entries must precede; null to start with the newest.</param>
    IReadOnlyList<AuditEntry> ReadAudit(long? before, int limit);
}

/// <summary>Returns the incident with the key; null if there is none.</summary>
internal delegate Incident? IncidentLookup(string key);

internal static class MuteLimits
{
    /// <summary>Maximum number of active mutes of each kind, which bounds the memory.</summary>
    public const int ActiveMax = 2000;

    /// <summary>Maximum duration, so that a forgotten mute ends some day.</summary>
    public static readonly TimeSpan DurationMax = TimeSpan.FromDays(366);

    static readonly TimeSpan Retention = TimeSpan.FromDays(90);

    public static Mutes Retained(Mutes all, DateTimeOffset now) =>
        all with
        {
            Silences = [.. all.Silences.Where(one => now - one.EndsAt < Retention)],
            Acknowledgements = [.. all.Acknowledgements.Where(one => now - one.Until < Retention)],
            Windows = [.. all.Windows.Where(one => now - one.Until < Retention)],
        };

    /// <summary>Returns an error if a mute would end too late.</summary>
    public static string? FindError(DateTimeOffset until, DateTimeOffset now) =>
        until - now > DurationMax
            ? $"The end must not be more than {DurationMax.TotalDays:F0} days ahead, got {until:yyyy-MM-dd}."
            : null;
}
