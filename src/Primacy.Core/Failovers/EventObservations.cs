using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>
/// The facts of stored views that date an event: promotions, the commits around them, and the periods in which Primacy
/// was not watching. All times are by Primacy's clock.
/// </summary>
internal sealed record EventObservations(EquatableArray<Promotion> Promotions, EquatableArray<Period> Unwatched)
{
    /// <summary>The journal stores a view at least this often.</summary>
    public static TimeSpan StoredEvery => TimeSpan.FromSeconds(45);

    public static EventObservations None { get; } = new([], []);

    /// <summary>Adds a view.</summary>
    /// <param name="previous">The view that was stored before it; null if that was not read.</param>
    public EventObservations With(ClusterView view, ClusterView? previous)
    {
        var found = view.Primaries.Select(one => Promotion.Of(view, one)).OfType<Promotion>().ToEquatableArray();
        var gaps = view.Primaries.Select(one => Promotion.FindUnwatched(one.LastKnown)).OfType<Period>();
        if (view.At - previous?.At > StoredEvery)
            gaps = gaps.Append(new(previous!.At, view.At));
        return With(new(found, [.. gaps]));
    }

    public EventObservations With(EventObservations other) =>
        new(
            [
                .. Promotions
                    .Concat(other.Promotions)
                    .GroupBy(one => (one.Instance, one.SeenAt))
                    .Select(same => same.Aggregate((one, next) => one.With(next))),
            ],
            [.. Period.Unite(Unwatched.Concat(other.Unwatched))]
        );

    /// <summary>Returns the promotion that a failover records; null if no view of it is stored.</summary>
    public Promotion? Find(Incident failover) =>
        Promotions
            .Where(one => failover.Verdict.Primaries.Contains(one.Instance) && one.SeenAt <= failover.LastSeen)
            .MaxBy(one => one.SeenAt);
}

/// <summary>A promotion, with the commits of clients around it.</summary>
/// <param name="SeenAt">The first answer as a primary.</param>
/// <param name="Time">The time in which it has happened, which is a moment if that is known.</param>
internal sealed record Promotion(InstanceId Instance, DateTimeOffset SeenAt, Period Time)
{
    /// <summary>A longer time between two answers, without a failed probe, is an outage of Primacy.</summary>
    static TimeSpan PollGapMax => TimeSpan.FromSeconds(10);

    /// <summary>The last replicated commit, if clients were writing steadily; otherwise null.</summary>
    public DateTimeOffset? LastSteadyCommit { get; init; }

    public DateTimeOffset? FirstCommit { get; init; }

    /// <summary>The time until which no client is proven to have committed; null without a proof.</summary>
    public DateTimeOffset? UnusedUntil { get; init; }

    /// <summary>Returns null unless Primacy has seen this primary as a standby.</summary>
    public static Promotion? Of(ClusterView view, Member primary)
    {
        if (primary is not { State: { } state, LastKnown: { RoleChanged: true, RoleSince: var seen } known })
            return null;
        var earliest = known.OtherRoleSeenAt is { } standby && seen - standby > PollGapMax ? standby : seen;
        var history = view.HistoryOf(primary);
        // The times of files have whole seconds. One that contradicts the answers is that of a copied file.
        var time =
            history?.HistoryWrittenAt - state.ClockOffset is { } written
            && written > earliest.AddSeconds(-1)
            && written <= seen
            && earliest < seen
                ? new Period(written, written)
                : new Period(earliest, seen);
        var promotion = new Promotion(primary.Id, seen, time);
        if (
            view.Evidence.CommitPause is not { IsUnreadable: false } pause
            || history?.Switches is not [.., var fork]
            || (pause.Instance, pause.Fork) != (primary.Id, fork.At)
        )
            return promotion;
        return promotion with
        {
            LastSteadyCommit = pause.WasSteady ? pause.LastBefore - state.ClockOffset : null,
            FirstCommit = pause.FirstAfter - state.ClockOffset,
            UnusedUntil = state.Lsn <= pause.To ? view.At : pause.At,
        };
    }

    /// <summary>Returns the outage of Primacy in which a server was promoted; null if there was none.</summary>
    public static Period? FindUnwatched(LastKnownState? primary) =>
        primary is { RoleChanged: true, OtherRoleSeenAt: { } before, RoleSince: var seen }
        && seen - before > PollGapMax
        && primary.ReachableSince <= before
            ? new(before, seen)
            : null;

    /// <summary>Combines two accounts of one promotion.</summary>
    public Promotion With(Promotion other) =>
        this with
        {
            Time = other.Time.Length < Time.Length ? other.Time : Time,
            LastSteadyCommit = LastSteadyCommit ?? other.LastSteadyCommit,
            FirstCommit = FirstCommit ?? other.FirstCommit,
            UnusedUntil = UnusedUntil > other.UnusedUntil ? UnusedUntil : other.UnusedUntil ?? UnusedUntil,
        };
}

/// <summary>The time between two moments, which may be the same.</summary>
internal sealed record Period(DateTimeOffset From, DateTimeOffset Until)
{
    public TimeSpan Length => Until - From;

    public bool Overlaps(Period other) => From <= other.Until && other.From <= Until;

    /// <summary>Returns the parts outside of other periods, which are separate and in order.</summary>
    public IEnumerable<Period> Without(IEnumerable<Period> others)
    {
        var from = From;
        foreach (var other in others.Where(Overlaps))
        {
            if (other.From > from)
                yield return new(from, other.From);
            from = other.Until;
        }
        if (from <= Until)
            yield return new(from, Until);
    }

    /// <summary>Joins the periods that overlap, and returns all in order.</summary>
    public static List<Period> Unite(IEnumerable<Period> periods)
    {
        List<Period> united = [];
        foreach (var period in periods.OrderBy(one => one.From))
        {
            if (united is not [.., var last] || last.Until < period.From)
                united.Add(period);
            else if (period.Until > last.Until)
                united[^1] = last with { Until = period.Until };
        }
        return united;
    }
}
