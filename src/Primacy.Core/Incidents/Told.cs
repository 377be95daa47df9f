using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>What a receiver, the journal or a person who has acknowledged an incident knows of it.</summary>
/// <param name="Last">The newest notification.</param>
internal sealed record Told(Digest Last)
{
    public int Count { get; private init; }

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
    public static Told Of(Incident incident)
    {
        var digest = new Digest(incident);
        return new Told(digest) { HasCause = incident.HadCause, MostSubjects = incident.MostSubjects }.And(digest);
    }

    /// <param name="sent">The incident in each notification, oldest first.</param>
    /// <returns>Null if there was none.</returns>
    public static Told? Of(IEnumerable<Incident> sent) =>
        sent.Aggregate((Told?)null, (told, next) => told?.And(new(next)) ?? Of(next));

    /// <summary>Adds that summary to the next state of the incident, as far as its verdict lacks it.</summary>
    public Incident Remember(Incident next)
    {
        var digest = new Digest(next);
        var hasFewer = next.Code is VerdictCode.ReplicationBroken && digest.Subjects.Count < MostSubjects;
        return next with
        {
            HadCause = And(digest).HasCause && !digest.HasCause,
            MostSubjects = hasFewer ? MostSubjects : 0,
        };
    }

    public Told And(Digest next) =>
        new(next)
        {
            Count = Count + 1,
            Endangered = [.. Endangered.Union(next.Endangered)],
            MostSubjects = Math.Max(MostSubjects, next.Subjects.Count),
            HasCause = next.HasCause || (HasCause && !next.RefutesCause),
            LastCompared = next.IsCompared ? next : LastCompared,
            LastRepair = next.Repair ?? LastRepair,
        };
}
