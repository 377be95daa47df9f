using Primacy.Incidents;
using Primacy.Muting;

namespace Primacy.Notifications.Muting;

/// <summary>The current mutes from the journal and the configuration, held in memory for reads without locks.</summary>
/// <param name="current">Null if no clusters are polled.</param>
internal sealed class ActiveMutes(ClusterLabelLookup labels, CurrentIncidentLookup? current = null)
{
    Mutes _mutes = Mutes.None;

    /// <summary>Raised after a mute was added, changed or ended.</summary>
    public event Action? Changed;

    public Mutes Mutes => Volatile.Read(ref _mutes);

    public void Replace(Mutes mutes)
    {
        Volatile.Write(ref _mutes, mutes);
        Changed?.Invoke();
    }

    public Mute? FindMute(Incident incident, DateTimeOffset now) => Mutes.ActiveFor(incident, LabelsOf(incident), now);

    /// <summary>Returns the end of the last mute that has expired; null if there was none.</summary>
    public DateTimeOffset? LastMuteEnd(Incident incident, DateTimeOffset now) =>
        Mutes.LastEndFor(incident, LabelsOf(incident), now);

    /// <inheritdoc cref="DeliveryDecisions.FindEndingDelay"/>
    public Mute? FindEndingDelay(Incident incident, DateTimeOffset now) =>
        current?.Invoke(incident) is { } polled && LastMuteEnd(incident, now) is { } end
            ? DeliveryDecisions.FindEndingDelay(polled, end, now)
            : null;

    public Acknowledgement? FindAcknowledgement(Incident incident, DateTimeOffset now) =>
        FindAcknowledgements(incident.Key, incident, now).FirstOrDefault();

    /// <summary>
    /// Returns the acknowledgements that have not expired, by key or by incident. Each replica gives an incident a key
    /// of its own, so that one acknowledged elsewhere has another key; the clock there may also be ahead.
    /// </summary>
    public IEnumerable<Acknowledgement> FindAcknowledgements(string key, Incident? incident, DateTimeOffset now) =>
        Mutes.Acknowledgements.Where(known =>
            (known.Incident.Key == key || (incident is not null && known.IsOf(incident)))
            && known.PhaseAt(now) is not MutePhase.Expired
        );

    /// <summary>
    /// Returns the silences and maintenance windows that muted an incident during a period, each with its start.
    /// </summary>
    public IReadOnlyList<(DateTimeOffset From, Mute Mute)> Between(
        Incident incident,
        DateTimeOffset from,
        DateTimeOffset until
    )
    {
        var (mutes, labels) = (Mutes, LabelsOf(incident));
        var silences = mutes
            .Silences.Where(one => one.StartsAt <= until && one.EndsAt > from && one.Covers(labels))
            .Select(one => (one.StartsAt, new Mute(MuteKind.Silence, one.Id, one.CreatedBy, one.Comment, one.EndsAt)));
        var windows = mutes
            .Recurring.SelectMany(one => (MaintenanceWindow?[])[one.Newest(from), one.Newest(until)])
            .OfType<MaintenanceWindow>()
            .Concat(mutes.Windows)
            .Where(one => one.From <= until && one.Until > from && one.Covers(incident))
            .DistinctBy(one => one.Id)
            .Select(one => (one.From, new Mute(MuteKind.Maintenance, one.Id, one.By, one.Reason, one.Until)));
        return [.. silences, .. windows];
    }

    EquatableArray<Label> LabelsOf(Incident incident) => IncidentLabels.Of(incident, labels(incident.Cluster) ?? []);
}

/// <summary>Returns the configured labels of a cluster; null if it is not monitored.</summary>
internal delegate EquatableArray<Label>? ClusterLabelLookup(string cluster);

/// <summary>Returns an incident as of the last poll, which the journal has only as of its last event.</summary>
internal delegate Incident? CurrentIncidentLookup(Incident incident);
