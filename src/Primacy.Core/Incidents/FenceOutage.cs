using Primacy.Analysis;
using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>Follows whether clients fail on a fenced primary while none commits on the open one.</summary>
/// <remarks>
/// PostgreSQL counts a refused write, and a login to a closed database, as a rollback, however short the session is.
/// Monitors may roll back too, but they do so on every member.
/// </remarks>
/// <param name="Open">The only side that accepts writes, at the start of this observation.</param>
/// <param name="Since">The start of this observation; during an outage, the time of its last failure.</param>
internal sealed record FenceOutage(SplitSide Open, DateTimeOffset Since)
{
    /// <summary>With <see cref="FailureDistance"/>, more than the move of a router causes.</summary>
    const int FailuresMin = 5;

    static readonly TimeSpan FailureDistance = TimeSpan.FromSeconds(2);

    static readonly TimeSpan Window = TimeSpan.FromMinutes(1);

    static readonly TimeSpan CountAgeMax = TimeSpan.FromSeconds(10);

    /// <summary>The counts when those of the fenced primaries last changed; null until they are read.</summary>
    public RollbackCounts? Last { get; init; }

    /// <summary>Rises when mainly the fenced primaries have new rollbacks, and falls when all have.</summary>
    public int Failures { get; init; }

    public bool IsConfirmed { get; init; }

    /// <summary>Returns the state after a poll; null unless exactly one primary of a split accepts writes.</summary>
    public static FenceOutage? Update(
        FenceOutage? known,
        Assessment assessment,
        EquatableArray<Incident> incidents,
        ClusterView view
    )
    {
        if (assessment.Split?.Split is not { OnlyWriter: { } open } split)
            return null;
        known ??= Resume(incidents, view.At);
        if (known is null || known.HasEnded(open, IsCountCurrent(view, split, open.Instance), view.At))
            known = new(open, view.At);
        return RollbackCounts.Of(view, split, open.Instance) is { } counts ? known.After(counts) : known;
    }

    /// <summary>Reports the outage, unless clients could not write to the open primary either.</summary>
    public Assessment Apply(Assessment assessment, ClusterView view)
    {
        if (
            !IsConfirmed
            || assessment.Split is not { Split: { } details } split
            || assessment.Of(VerdictCode.WritesBlocked) is Detection.Present { Verdict.IsBlockedAtAddress: false }
        )
            return assessment;
        return assessment
            .WithSplit(split with { Split = details with { AreClientsCutOff = true } })
            .With(VerdictCode.WritesBlocked, WritesBlocked.DescribeCutOff(view, split));
    }

    /// <summary>An outage outlasts a lost probe and a restart of Primacy.</summary>
    static FenceOutage? Resume(EquatableArray<Incident> incidents, DateTimeOffset now) =>
        incidents.FirstOrDefault(one => one.IsFiringSplit)?.Verdict.Split
            is { AreClientsCutOff: true, OnlyWriter: { } open }
            ? new(open, now) { IsConfirmed = true }
            : null;

    /// <summary>A comparison keeps its last count when the WAL can no longer be read.</summary>
    static bool IsCountCurrent(ClusterView view, SplitDetails split, InstanceId open) =>
        split.Fenced.All(fenced =>
            (view[open], view[fenced]) is ({ } one, { } other)
            && view.WalComparisonOf(one, other) is { UnknownReason: null } comparison
            && view.At - comparison.At < CountAgeMax
        );

    /// <summary>Without a current count of transactions, any new WAL may be a commit.</summary>
    bool HasEnded(SplitSide open, bool isCountCurrent, DateTimeOffset now) =>
        open.Instance != Open.Instance
        || (now - Since).Duration() > Window
        || (isCountCurrent && open.ClientCommits - Open.ClientCommits is { } added ? added != 0 : open.Lsn != Open.Lsn);

    FenceOutage After(RollbackCounts now)
    {
        // A count starts again after a crash or on a new connection.
        if (Last is null || now.Fenced < Last.Fenced || now.Open < Last.Open)
            return this with { Last = now };
        if (now.Fenced == Last.Fenced || (now.At - Last.At).Duration() < FailureDistance)
            return this;
        var isOneSided = now.Fenced - Last.Fenced > 1.5 * (now.Open - Last.Open);
        var next = this with { Last = now, Failures = Math.Clamp(Failures + (isOneSided ? 1 : -1), 0, FailuresMin) };
        return next.Failures == FailuresMin ? next with { IsConfirmed = true, Since = now.At } : next;
    }
}

/// <summary>The <see cref="ConnectionUsage.Rollbacks"/> of all fenced primaries, and those of the open one.</summary>
internal sealed record RollbackCounts(long Fenced, long Open, DateTimeOffset At)
{
    /// <summary>Returns null if a count is missing.</summary>
    public static RollbackCounts? Of(ClusterView view, SplitDetails split, InstanceId open)
    {
        var fenced = split.Fenced.Select(Read).Aggregate((sum, count) => sum + count);
        return (fenced, Read(open)) is ({ } refused, { } usual) ? new(refused, usual, view.At) : null;

        long? Read(InstanceId primary) => view[primary]?.State?.Usage?.Rollbacks;
    }
}
