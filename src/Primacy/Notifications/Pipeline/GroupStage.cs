using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;

namespace Primacy.Notifications.Pipeline;

/// <summary>
/// Groups pending deliveries that are sent in one message, and decides when a group is due. Without grouping options
/// every incident is a group of its own that never waits.
/// </summary>
internal sealed class GroupStage(GroupingOptions? options, Func<string, EquatableArray<ClusterLabel>> labelsOf)
{
    const int GroupedMax = 250;
    const int SingleMax = 64;

    /// <summary>Deliveries of a rejected group, which are sent on their own.</summary>
    readonly ConcurrentDictionary<(IDeliveryStore Store, long Id), bool> _split = new();

    /// <summary>Maximum number of incidents to read from the queue at a time, and to send in one message.</summary>
    public int SizeMax => options is null ? SingleMax : GroupedMax;

    /// <summary>Groups deliveries and keeps their order.</summary>
    public IEnumerable<IGrouping<GroupKey, QueuedDelivery>> Group(IEnumerable<QueuedDelivery> pending) =>
        pending.GroupBy(KeyOf);

    /// <summary>Returns the time at which a group is due: as soon as one delivery has waited long enough.</summary>
    public DateTimeOffset ReadyAt(IEnumerable<QueuedDelivery> group) => group.Min(ReadyAt);

    /// <summary>
    /// Returns the deliveries of a due group to send now. Those that wait for a retry are included, so that the group
    /// stays together, and those held by a mute are not.
    /// </summary>
    public IEnumerable<QueuedDelivery> Due(IEnumerable<QueuedDelivery> group, DateTimeOffset now) =>
        group.Where(one => one.DueAt <= now || one.Delivery is { Attempts: > 0, HeldBy: null }).Take(SizeMax);

    /// <summary>Lets the deliveries of a rejected group be sent one by one.</summary>
    public void Split(IReadOnlyList<QueuedDelivery> group)
    {
        foreach (var queued in group)
            _split[(queued.Store, queued.Delivery.Id)] = true;
    }

    /// <summary>Removes a delivery that has been completed or abandoned.</summary>
    public void Forget(QueuedDelivery queued) => _split.TryRemove((queued.Store, queued.Delivery.Id), out _);

    GroupKey KeyOf(QueuedDelivery queued) =>
        options is null || IsSplit(queued)
            ? new GroupKey(queued.Incident, [])
            : new GroupKey(null, LabelsOf(queued.Delivery.Event.Incident, options));

    DateTimeOffset ReadyAt(QueuedDelivery queued)
    {
        var (_, delivery, dueAt) = queued;
        if (options is null || delivery.Attempts > 0 || IsSplit(queued))
            return dueAt;
        var incident = delivery.Event.Incident;
        return dueAt
            + options.WaitOf(
                isUrgent: !delivery.IsRepeat
                    && incident.Phase is not IncidentPhase.Resolved
                    && incident.Verdict.Severity is Severity.Critical
            );
    }

    bool IsSplit(QueuedDelivery queued) => _split.ContainsKey((queued.Store, queued.Delivery.Id));

    EquatableArray<ClusterLabel> LabelsOf(Incident incident, GroupingOptions by) =>
        [.. by.By.Select(name => new ClusterLabel(name, ValueOf(name, incident)))];

    string ValueOf(string name, Incident incident) =>
        name switch
        {
            "cluster" => incident.Cluster,
            "verdict" => incident.Code.Slug,
            "severity" => incident.Verdict.SeverityLabel,
            _ => labelsOf(incident.Cluster).FirstOrDefault(label => label.Name == name)?.Value ?? "",
        };
}

/// <summary>Settings for sending several incidents in one message.</summary>
internal sealed record GroupingOptions
{
    public static TimeSpan WaitMost { get; } = TimeSpan.FromMinutes(5);

    static readonly TimeSpan WaitDefault = TimeSpan.FromSeconds(5);

    /// <summary>Labels that the incidents of a message share; empty to group all incidents.</summary>
    public EquatableArray<string> By { get; init; }

    /// <summary>
    /// Time that a delivery waits for others of its group; null for the default, which sends new critical incidents at
    /// once.
    /// </summary>
    public TimeSpan? Wait { get; init; }

    /// <summary>Returns the time that a delivery waits for others.</summary>
    /// <param name="isUrgent">True for the first notification of a critical incident.</param>
    public TimeSpan WaitOf(bool isUrgent) => Wait ?? (isUrgent ? TimeSpan.Zero : WaitDefault);
}

/// <summary>
/// Identifies a group of deliveries that share a message. A group has one delivery attempt at a time.
/// </summary>
/// <param name="Incident">Key of the incident for a delivery on its own; null for a group by labels.</param>
internal readonly record struct GroupKey(string? Incident, EquatableArray<ClusterLabel> Labels);
