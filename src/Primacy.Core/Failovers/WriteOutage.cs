using Primacy.Analysis;
using Primacy.Incidents;

namespace Primacy.Failovers;

/// <summary>
/// The time of an event in which writes failed. Around a promotion, it runs from the last commit of a client to the
/// next one. Otherwise it is the time for which the outage was observed, which is a lower bound.
/// </summary>
/// <param name="Periods">Its separate parts, in order.</param>
internal sealed record WriteOutage(IReadOnlyList<Period> Periods, OutageBound Bound)
{
    /// <summary>Clients that had stopped writing earlier than this before a failover were idle.</summary>
    static TimeSpan IdleTime => TimeSpan.FromMinutes(1);

    /// <summary>The time by which polls and clients may be behind a server.</summary>
    static TimeSpan Delay => TimeSpan.FromSeconds(10);

    /// <summary>The time within its periods in which writes may have worked, as at an address that flaps.</summary>
    public TimeSpan PausedFor { get; private init; }

    public TimeSpan Length => new(Math.Max(0, Periods.Sum(one => one.Length.Ticks) - PausedFor.Ticks));

    /// <summary>Returns null if no outage was observed.</summary>
    public static WriteOutage? Of(IncidentGroup group, EventObservations observed, DateTimeOffset now)
    {
        var parts = group.FailoversWithoutSplit.Select(one => OfFailover(one, group, observed)).ToList();
        var promotions = group
            .Failovers.Select(observed.Find)
            .Except(group.FailoversWithoutSplit.Select(observed.Find));
        parts.AddRange(promotions.OfType<Promotion>().Select(one => BeforeSplit(one, group)).OfType<WriteOutage>());
        var measured = parts.Where(one => one.Bound is not OutageBound.AtLeast).SelectMany(one => one.Periods).ToList();
        foreach (var outage in group.Outages)
        {
            var period = EndAtFirstCommit(new(outage.Since, FindEnd(outage, now)), observed);
            if (measured.Exists(one => Includes(one, period, outage)))
                continue;
            var watched = AtLeast(period, observed);
            var length = outage.ResolvedAt is null ? outage.Duration + (now - outage.LastSeen) : outage.Duration;
            parts.Add(watched with { PausedFor = watched.Length > length ? watched.Length - length : default });
        }
        return parts is []
            ? null
            : new(Period.Unite(parts.SelectMany(one => one.Periods)), parts.Max(one => one.Bound))
            {
                PausedFor = new(parts.Sum(one => one.PausedFor.Ticks)),
            };
    }

    /// <summary>
    /// An incident that has not fired stays open while its condition cannot be ruled out, as for a minute after an
    /// address has failed for two seconds. Only the time in which it was observed is an outage.
    /// </summary>
    static DateTimeOffset FindEnd(Incident outage, DateTimeOffset now) =>
        outage switch
        {
            { FiredAt: null } => outage.Since + outage.ObservedFor,
            { ResolvedAt: not null } or { ObservedFor.Ticks: > 0 } => outage.LastSeen,
            _ => now,
        };

    /// <summary>
    /// Primacy sees the end of an outage late if it was down, or could not reach the new primary. A commit of a client
    /// before its first answer shows the real end.
    /// </summary>
    static Period EndAtFirstCommit(Period period, EventObservations observed) =>
        observed
            .Promotions.Where(one => one.FirstCommit < one.SeenAt && period.Until <= one.SeenAt + Delay)
            .Where(one => period.From <= one.FirstCommit && one.FirstCommit < period.Until)
            .Min(one => one.FirstCommit)
            is { } first
            ? period with
            {
                Until = first,
            }
            : period;

    /// <summary>
    /// Checks whether the commits of clients explain an alert that began before the last of them. A primary that
    /// Primacy cannot reach may serve clients, and a commit that waits is in the WAL. But the commits beside a failing
    /// address are those of other clients.
    /// </summary>
    static bool Includes(Period measured, Period alert, Incident outage) =>
        measured.Overlaps(alert)
        && alert.Until <= measured.Until + Delay
        && (
            outage.Verdict.Has(CauseCode.AddressFails)
                ? alert.From >= measured.From
                : outage.Code is VerdictCode.NoPrimary || alert.From >= measured.From - Delay
        );

    static WriteOutage OfFailover(Incident failover, IncidentGroup group, EventObservations observed)
    {
        var promotion = observed.Find(failover);
        var roles = new Period(failover.Since, Later(failover.Since, promotion?.Time.From ?? failover.LastSeen));
        roles = EndAtFirstCommit(roles, observed);
        var isWatched = !observed.Unwatched.Any(roles.Overlaps);
        if (promotion is not null && FindStart(failover, group, promotion, isWatched) is var (start, bound))
        {
            if (promotion.FirstCommit is { } first)
                return new([new(start, Later(start, first))], bound);
            if (isWatched && promotion.UnusedUntil > start)
                return new([new(start, promotion.UnusedUntil.Value)], OutageBound.AtLeast);
        }
        // A later commit of clients that write only now and then does not show when they could have written.
        if (isWatched && promotion?.FirstCommit is { } soon && soon - roles.Until <= Delay)
            return new([new(roles.From, Later(roles.From, soon))], OutageBound.UpTo);
        return AtLeast(roles, observed);
    }

    /// <summary>
    /// Measures a promotion beside a running primary, which a load balancer may have given up earlier. Returns null
    /// unless that primary is known to have had no commit of a client after the first one on the new primary.
    /// </summary>
    static WriteOutage? BeforeSplit(Promotion promotion, IncidentGroup group)
    {
        var others = group
            .Splits.SelectMany(split => split.Verdict.Split?.Sides ?? [])
            .Where(side => side.Instance != promotion.Instance)
            .ToList();
        if (
            promotion is not { LastSteadyCommit: { } replicated, FirstCommit: { } first }
            || others.Exists(side => !side.HasNoCommits && side.LastCommitAt is null)
        )
            return null;
        var last = Later(replicated, others.Max(side => side.LastCommitAt) ?? replicated);
        return last < first && promotion.Time.From - last <= IdleTime
            ? new([new(last, first)], OutageBound.Exact)
            : null;
    }

    /// <summary>Returns the last commit on the old primary; null unless clients were writing steadily.</summary>
    static (DateTimeOffset At, OutageBound Bound)? FindStart(
        Incident failover,
        IncidentGroup group,
        Promotion promotion,
        bool isWatched
    )
    {
        if (promotion.LastSteadyCommit is not { } replicated)
            return null;
        var loss = group
            .Losses.Select(one => one.Loss!)
            .FirstOrDefault(one =>
                one.Branch.SeenAt >= failover.Since && failover.Verdict.Subjects.Contains(one.Instance)
            );
        var last = Later(replicated, loss?.Count.Period?.Last ?? replicated);
        // The last lost commit is unknown, or the old primary has had more after its return.
        if (loss is { IsCertain: true, Count.Period: null } || last > promotion.FirstCommit)
            return isWatched ? (Later(replicated, failover.Since), OutageBound.UpTo) : null;
        if (failover.Since - last > IdleTime)
            return null;
        return (last, loss is { Outcome: null, IsExact: false } ? OutageBound.UpTo : OutageBound.Exact);
    }

    /// <summary>Writes may have worked while Primacy was not watching.</summary>
    static WriteOutage AtLeast(Period period, EventObservations observed)
    {
        var watched = period.Without(observed.Unwatched).Where(one => one.Length > TimeSpan.Zero);
        return new([.. watched.DefaultIfEmpty(period with { Until = period.From })], OutageBound.AtLeast);
    }

    static DateTimeOffset Later(DateTimeOffset one, DateTimeOffset other) => one > other ? one : other;
}

/// <summary>The relation of a measured outage to the real one. A sum has the last kind of its parts.</summary>
internal enum OutageBound
{
    Exact,

    /// <summary>It ends with an observed commit, but the last commit before it may be later than is known.</summary>
    UpTo,

    /// <summary>The first commit after it was not observed.</summary>
    AtLeast,
}
