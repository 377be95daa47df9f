using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>What a receiver, the journal or a person who has acknowledged an incident knows of it.</summary>
/// <param name="Last">The newest notification.</param>
internal sealed record Told(Digest Last)
{
    public int Count { get; private init; }

    /// <summary>The critical notifications among them, and one for the page that the incident has followed.</summary>
    public int Pages { get; private init; }

    /// <summary>The servers in any notification. One that leaves and returns is not a further one.</summary>
    public EquatableArray<InstanceId> Endangered { get; private init; }

    /// <summary>The most subjects in one notification.</summary>
    public int MostSubjects { get; private init; }

    /// <summary>True if a notification has named a cause, and no later one has refuted it.</summary>
    public bool HasCause { get; private init; }

    /// <summary>The newest notification with a finished comparison; null if there is none.</summary>
    public Digest? LastCompared { get; private init; }

    /// <summary>The newest report of a repair; null if there is none.</summary>
    public RepairProgress? LastRepair { get; private init; }

    /// <summary>True if a repair has begun, and its fence holds.</summary>
    public bool IsFenced => LastRepair is { Phase: not RepairPhase.Lifted } && Last.IsContained;

    /// <summary>Returns what the journal knows. An incident keeps a summary of its earlier events.</summary>
    public static Told Of(Incident incident) =>
        new Told(new Digest(incident))
        {
            Pages = incident.FollowsPage ? 1 : 0,
            HasCause = incident.HadCause,
            MostSubjects = incident.MostSubjects,
        }.And(new(incident, NoticeReason.Alert, incident.IsOpenPage));

    /// <param name="sent">The incident in each notification, oldest first.</param>
    /// <returns>Null if there was none.</returns>
    public static Told? Of(IEnumerable<Incident> sent) => Notice.Classify(sent).Aggregate((Told?)null, After);

    public static Told After(Told? told, Notice notice) => told?.And(notice) ?? Of(notice.Incident);

    public bool HasCauseAfter(Digest next) => next.HasCause || (HasCause && !next.RefutesCause);

    /// <summary>Adds that summary to the next state of the incident, as far as its verdict lacks it.</summary>
    public Incident Remember(Incident next)
    {
        var digest = new Digest(next);
        var hasFewer = next.Code is VerdictCode.ReplicationBroken && digest.Subjects.Count < MostSubjects;
        return next with
        {
            HadCause = HasCauseAfter(digest) && !digest.HasCause,
            MostSubjects = hasFewer ? MostSubjects : 0,
        };
    }

    Told And(Notice notice)
    {
        var next = new Digest(notice.Incident);
        return new(next)
        {
            Count = Count + 1,
            Pages = Pages + (notice.IsPage ? 1 : 0),
            Endangered = [.. Endangered.Union(next.Endangered)],
            MostSubjects = Math.Max(MostSubjects, next.Subjects.Count),
            HasCause = HasCauseAfter(next),
            LastCompared = next.IsCompared ? next : LastCompared,
            LastRepair = next.Repair ?? LastRepair,
        };
    }
}
