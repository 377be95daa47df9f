using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>Compares the client commits of a branch with the sessions that wait for synchronous standbys.</summary>
/// <remarks>
/// A session waits even after its client has left. A commit without such a session may have been acknowledged: by a
/// standby, or to a client that has switched off or cancelled the wait.
/// </remarks>
internal static class BranchWaits
{
    /// <summary>The time from the timestamp of a commit until its session waits for standbys.</summary>
    static readonly TimeSpan FlushTime = TimeSpan.FromSeconds(1);

    /// <summary>Older commits and counts do not show what a server does now.</summary>
    static readonly TimeSpan RecentTime = TimeSpan.FromSeconds(WaitingCommits.WaitSecondsMax);

    /// <summary>Classifies the client commits of a primary that another one lacks.</summary>
    public static BranchCommits Of(ClusterView view, Member primary, InstanceId other, EquatableArray<Divergence> pairs)
    {
        var pair = pairs.FirstOrDefault(one =>
            (one.Older, one.Newer) == (primary.Id, other) || (one.Older, one.Newer) == (other, primary.Id)
        );
        if (pair is not { IsExact: true } || primary.State is not { Usage: { } usage } state)
            return BranchCommits.Uncounted;
        var (bytes, wrote) =
            pair.Older == primary.Id ? (pair.OlderBytes, pair.OlderWrote) : (pair.NewerBytes, pair.NewerWrote);
        if (wrote is null)
            return bytes == 0 ? BranchCommits.OnlyWaiting : BranchCommits.Uncounted;
        var comparison = view.WalComparisonOf(primary, view[other]!);
        if (FindNotWaiting(wrote, usage) is [_, ..] passed)
            return Classify(passed, state, usage, comparison?.At ?? view.At);
        // While clients keep arriving, no count ever reaches the end of the WAL.
        var isCurrent =
            wrote.ClientCommits > 0 && comparison is { UnknownReason: null } && view.At - comparison.At < RecentTime;
        return isCurrent || wrote.Bytes >= bytes ? BranchCommits.OnlyWaiting : BranchCommits.OnlyWaitingSoFar;
    }

    /// <summary>Checks for a waiting commit of a client, and not only of a manager or from before the fork.</summary>
    public static bool HasHangingClient(Member primary, Divergence pair) =>
        (
            pair.Older == primary.Id ? pair.OlderWrote
            : pair.Newer == primary.Id ? pair.NewerWrote
            : null
        )
            is { } wrote
        && FindNotWaiting(wrote, primary.State!.Usage!).Sum(one => one.Count) < wrote.ClientCommits;

    /// <summary>Checks whether the newer primary is outdated even without the commits that hang or have hung.</summary>
    public static bool IsOutdated(ClusterView view, Divergence pair)
    {
        if (pair.OlderWrote is not { } wrote || view[pair.Older]?.State?.Usage is not { } usage)
            return ReturnedPrimary.IsOutdated(pair);
        var served = FindNotWaiting(wrote, usage).Where(one => !one.HasHung).Sum(one => one.Count);
        return ReturnedPrimary.IsOutdated(pair with { OlderWrote = wrote with { ClientCommits = served } });
    }

    /// <summary>Returns the commits without a waiting session. Unlisted ones are compared by number.</summary>
    static List<CommitGroup> FindNotWaiting(TransactionCounts wrote, ConnectionUsage usage)
    {
        var sessions = usage.WaitingTransactions.CountBy(id => id).ToDictionary();
        var (passed, otherSessions) = (new List<CommitGroup>(), usage.WaitingForStandbys);
        var hung = usage.EndedWaits.ToHashSet();
        foreach (var (id, at) in wrote.Newest)
        {
            if (sessions.GetValueOrDefault(id) == 0)
            {
                passed.Add(new(1, at, hung.Contains(id)));
                continue;
            }
            sessions[id]--;
            otherSessions--;
        }
        if (wrote.ClientCommits - wrote.Newest.Count - otherSessions is > 0 and var older)
            passed.Add(new(older, wrote.Newest is [var next, ..] ? next.At : wrote.LastCommitAt));
        return passed;
    }

    static BranchCommits Classify(
        List<CommitGroup> passed,
        ServerState state,
        ConnectionUsage usage,
        DateTimeOffset comparedAt
    )
    {
        var couldAllWait = passed.Sum(one => one.Count) <= usage.Free + state.Clients;
        var areSessionsOlder = couldAllWait && usage.CountedAt < comparedAt;
        var knownUntil = (areSessionsOlder ? usage.CountedAt - FlushTime : comparedAt) + state.ClockOffset;
        var certain = areSessionsOlder ? passed.FindAll(one => one.Until < knownUntil) : passed;
        return certain
            .Where(one => !one.HasHung && (knownUntil - RecentTime).MayBeAtMost(one.Until))
            .Sum(one => one.Count) switch
        {
            > 1 => BranchCommits.Passing,
            0 when certain.Count == passed.Count => BranchCommits.PassedEarlier,
            _ when certain.Count == 0 => BranchCommits.NewerThanSessions,
            _ => BranchCommits.MayBePassing,
        };
    }

    /// <summary>Commits that were written up to a time of the server's clock; null if that is unknown.</summary>
    readonly record struct CommitGroup(long Count, DateTimeOffset? Until, bool HasHung = false);
}

/// <summary>The client commits of a branch, ordered by the risk of giving it up.</summary>
internal enum BranchCommits
{
    OnlyWaiting,

    /// <summary>The count is far from the end of the WAL.</summary>
    OnlyWaitingSoFar,

    /// <summary>Some have no waiting session, but the sessions were counted before them.</summary>
    NewerThanSessions,

    /// <summary>Some may have been acknowledged, but none lately, as after waits that were cancelled.</summary>
    PassedEarlier,

    /// <summary>The next seconds show whether a wait was cancelled, or a client bypasses it.</summary>
    MayBePassing,
    Uncounted,

    /// <summary>Clients keep committing without a long wait.</summary>
    Passing,
}
