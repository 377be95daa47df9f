using Primacy.Analysis;
using Primacy.Losses;
using Primacy.Wal;

namespace Primacy.Incidents;

/// <summary>Follows each loss as an incident. It is pure.</summary>
internal static class LossTracker
{
    /// <summary>The time in which a recording is decoded, so that the first notification has the export.</summary>
    public static readonly TimeSpan KnownDelay = TimeSpan.FromSeconds(3);

    /// <summary>The time for a proof that nothing was lost, which may need the former primary.</summary>
    public static readonly TimeSpan UnknownDelay = TimeSpan.FromSeconds(30);

    /// <summary>The time after a split in which the recording of a stopped side is decoded, with retries.</summary>
    static readonly TimeSpan DecodingTime = TimeSpan.FromMinutes(5);

    /// <summary>
    /// Checks for a side that had no commit when it was last counted. Without a fence, clients may have committed
    /// afterwards, which only its recording shows.
    /// </summary>
    public static bool AwaitsRecording(EquatableArray<Incident> known, Incident incident, DateTimeOffset now) =>
        incident is { ResolvedAt: { } at, Loss: { Split: not null, Commits: null or 0, IsExact: false } loss }
        && (now - at).Duration() < DecodingTime
        && Find(known, loss)?.Key == incident.Key;

    /// <summary>Returns such a loss as open if its export has rows of clients; otherwise null.</summary>
    public static Loss? Reopen(Loss exported, EquatableArray<TablePattern> bookkeeping) =>
        exported.Tables.Any(table => !bookkeeping.Any(pattern => pattern.Matches(table.Database, table.Name)))
            ? exported with
            {
                Outcome = null,
                IsQuiet = false,
            }
            : null;

    /// <summary>Returns the newest incident about a branch, open or closed; null if there is none.</summary>
    public static Incident? Find(EquatableArray<Incident> known, Loss loss) =>
        known.LastOrDefault(one =>
            one.Loss is { } other
            && other.Timeline == loss.Timeline
            && (other.Fork is null || loss.Fork is null ? other.Outcome is null : other.Fork == loss.Fork)
            // A rescue names no member and no position. Two members on one timeline can have a branch each.
            && (other.Instance == loss.Instance || other.Reached is null || loss.Reached is null)
        );

    /// <summary>Adds an account of a branch to its incident, or opens one. Returns null if nothing changes.</summary>
    /// <param name="known">The losses of the cluster, oldest first.</param>
    public static LossChange? Add(EquatableArray<Incident> known, string cluster, Loss loss, DateTimeOffset now)
    {
        var incident = Find(known, loss);
        if (incident is { Loss: { Outcome: null } open })
        {
            var isQuiet = incident.Phase is IncidentPhase.Pending ? loss.IsQuiet : open.IsQuiet;
            return Update(incident, open.With(loss) with { IsQuiet = isQuiet }, now, mayFire: isQuiet);
        }
        // A closed loss returns only with more commits or WAL than were merged or accepted, or with another split.
        if (
            incident?.Loss is { } closed
            && !(loss.Commits > (closed.Commits ?? 0))
            && !(loss.Reached > closed.Reached)
            && (loss.Split ?? closed.Split) == closed.Split
        )
            return null;
        var since = now;
        while (known.Any(one => one.Key == Incident.KeyOf(cluster, VerdictCode.LostCommits, since)))
            since += TimeSpan.FromMilliseconds(1);
        var opened = new Incident
        {
            Key = Incident.KeyOf(cluster, VerdictCode.LostCommits, since),
            Cluster = cluster,
            Verdict = LossDescription.VerdictOf(loss),
            Loss = loss,
            Phase = IncidentPhase.Pending,
            Since = since,
            LastSeen = now,
        };
        return Update(opened, loss, now, mayFire: loss.IsQuiet) ?? new(opened, IncidentEventKind.Opened);
    }

    /// <summary>Returns an open incident with a newer state of its loss; null if nothing changes.</summary>
    /// <param name="mayFire">False while evidence is still being read, or a split decides which branch is lost.</param>
    public static LossChange? Update(Incident incident, Loss loss, DateTimeOffset now, bool mayFire)
    {
        if (incident is not { Phase: not IncidentPhase.Resolved, Loss: { } before })
            return null;
        var isPending = incident.Phase is IncidentPhase.Pending;
        var next = incident with { Loss = loss, Verdict = LossDescription.VerdictOf(loss), LastSeen = now };
        if (loss.Outcome is not null)
            return new(
                next with
                {
                    Phase = IncidentPhase.Resolved,
                    ResolvedAt = now,
                },
                isPending ? IncidentEventKind.Withdrawn : IncidentEventKind.Resolved
            );
        // The resolution of the split could not state an amount, so the first count is news.
        if (before is { IsQuiet: true, Commits: null or 0 } && loss.Commits > 0)
            return new(next with { Loss = loss with { IsQuiet = false }, FiredAt = now }, IncidentEventKind.Fired);
        var isDue = loss.IsQuiet || (now - incident.Since).Duration() >= (loss.IsCertain ? KnownDelay : UnknownDelay);
        if (isPending && mayFire && isDue)
            return new(next with { Phase = IncidentPhase.Firing, FiredAt = now }, IncidentEventKind.Fired);
        return loss == before
            ? null
            : new(next, !isPending && loss.News != before.News ? IncidentEventKind.Changed : null);
    }
}

/// <summary>A newer state of the incident of a loss.</summary>
/// <param name="Kind">Its event; null if it is only stored.</param>
internal sealed record LossChange(Incident Incident, IncidentEventKind? Kind)
{
    public IncidentEvent? Event => Kind is { } kind ? new(kind, Incident.LastSeen, Incident) : null;
}
