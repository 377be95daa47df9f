using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>Follows the writes of clients, to find a new primary that they have not reached.</summary>
/// <param name="Primary">The last member that was the only primary.</param>
internal sealed record ClientWrites(InstanceId Primary)
{
    /// <summary>A shorter burst of writes may well end at the time of a failover.</summary>
    static TimeSpan SteadyTime => TimeSpan.FromMinutes(1);

    /// <summary>The rows are counted every five seconds, and a session may report them ten seconds late.</summary>
    static TimeSpan PauseMax => TimeSpan.FromSeconds(15);

    /// <summary>With the delay of the alert and the age of the count, that is less than a minute.</summary>
    static TimeSpan SilenceMax => TimeSpan.FromSeconds(35);

    /// <summary>The least time that clients get after a late promotion.</summary>
    static TimeSpan ReconnectTime => TimeSpan.FromSeconds(5);

    /// <summary>The last <see cref="ServerState.ChangedRows"/>; null if the next one cannot be compared.</summary>
    public long? Rows { get; init; }

    public DateTimeOffset CountedAt { get; init; }

    /// <summary>The start of the last period in which clients wrote without a pause.</summary>
    public DateTimeOffset WritingSince { get; init; }

    /// <summary>The end of that period.</summary>
    public DateTimeOffset WritingUntil { get; init; }

    /// <summary>The change of the primary that ended steady writes; null once a client has written again.</summary>
    public DateTimeOffset? AwaitedSince { get; init; }

    bool IsSteady => WritingUntil - WritingSince >= SteadyTime && (CountedAt - WritingUntil).Duration() <= PauseMax;

    public static ClientWrites? Update(ClientWrites? known, EquatableArray<Incident> incidents, ClusterView view)
    {
        if (view.Primaries is not [var primary])
            return known;
        var isReported =
            FindAlert(incidents)?.Verdict is { } alert
            && WritesBlocked.IsUnused(alert)
            && alert.Subjects[0] == primary.Id;
        // An outage outlasts a restart of Primacy.
        known ??= new(primary.Id) { AwaitedSince = isReported ? DateTimeOffset.UnixEpoch : null };
        if (known.Primary != primary.Id)
            known =
                known.IsSteady || known.AwaitedSince is not null
                    ? known with
                    {
                        Primary = primary.Id,
                        Rows = 0,
                        AwaitedSince = view.At,
                    }
                    : new(primary.Id);
        if (primary.State!.ChangedRows is { } rows)
            return known.After(rows, view.At);
        // A new connection also counts rows from before the promotion, which must not end the alert.
        return isReported ? known with { Rows = null } : known;
    }

    /// <summary>Reports the outage, unless a detector has found a reason for it.</summary>
    public Assessment Apply(Assessment assessment, EquatableArray<Incident> incidents, ClusterView view)
    {
        if (
            !IsAwaited(view)
            || assessment.Of(VerdictCode.WritesBlocked) is Detection.Present
            || assessment.Of(VerdictCode.NoPrimary) is Detection.Present
        )
            return assessment;
        var isOverdue =
            (view.At - WritingUntil).Duration() >= SilenceMax && (view.At - AwaitedSince)?.Duration() >= ReconnectTime;
        if (isOverdue && view.Primaries[0].State!.ChangedRows is not null)
            return assessment.WithFault(WritesBlocked.DescribeUnused(view, view.Primaries[0]));
        return FindAlert(incidents) is null
            ? assessment
            : assessment.With(VerdictCode.WritesBlocked, new Detection.Undetermined("no client has committed yet"));
    }

    /// <summary>Adds to the resolution of no-primary that the outage may not be over for the clients.</summary>
    public IncidentEvent AddToResolution(IncidentEvent change, ClusterView view)
    {
        if (
            change is not { Kind: IncidentEventKind.Resolved, Incident.Code: VerdictCode.NoPrimary }
            || !IsAwaited(view)
        )
            return change;
        var findings = $"Primacy has not yet seen a client commit on {Primary}. {change.Incident.OtherFindings}";
        return change with { Incident = change.Incident with { OtherFindings = findings.TrimEnd() } };
    }

    /// <summary>Moves all times along with a step of Primacy's clock.</summary>
    public ClientWrites Shift(TimeSpan step) =>
        this with
        {
            CountedAt = Shift(CountedAt, step),
            WritingSince = Shift(WritingSince, step),
            WritingUntil = Shift(WritingUntil, step),
            AwaitedSince = AwaitedSince + step,
        };

    static DateTimeOffset Shift(DateTimeOffset time, TimeSpan step) => time == default ? time : time + step;

    static Incident? FindAlert(EquatableArray<Incident> incidents) =>
        incidents.Count == 0
            ? null
            : incidents.FirstOrDefault(one => one is { Code: VerdictCode.WritesBlocked, Phase: IncidentPhase.Firing });

    bool IsAwaited(ClusterView view) => AwaitedSince is not null && view.Primaries is [var only] && only.Id == Primary;

    ClientWrites After(long rows, DateTimeOffset now)
    {
        var next = this with { Rows = rows, CountedAt = now };
        if (Rows is not { } before || rows <= before)
            return next;
        var hasContinued = AwaitedSince is not null || (now - WritingUntil).Duration() <= PauseMax;
        return next with { WritingSince = hasContinued ? WritingSince : now, WritingUntil = now, AwaitedSince = null };
    }
}
