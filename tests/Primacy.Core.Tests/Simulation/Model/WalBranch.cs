namespace Primacy.Simulation.Model;

/// <summary>
/// A branch of the actual WAL history with its transactions. Two promotions at one position create two branches with
/// the same timeline number, which only the simulation can distinguish.
/// </summary>
sealed class WalBranch(WalBranch? parent, ulong fork, uint timeline)
{
    readonly List<BranchCommit> _commits = [];

    public WalBranch? Parent { get; } = parent;

    /// <summary>The position at which it left its parent.</summary>
    public ulong Fork { get; } = fork;

    public uint Timeline { get; } = timeline;

    /// <summary>Start time; null for the initial branch.</summary>
    public long? BornAt { get; init; }

    /// <summary>The primary registered in repmgr on this branch; null if unchanged.</summary>
    public string? Registered { get; set; }

    /// <summary>True if it started with a promotion, not with a missing standby.signal.</summary>
    public bool IsOfPromotion => Parent is { } left && left.Timeline != Timeline;

    /// <summary>True if it started where a recovery had reached its target.</summary>
    public bool IsAtTarget { get; set; }

    public void Add(BranchCommit commit) => _commits.Add(commit);

    /// <summary>Returns the last common position of two histories; null if they have nothing in common.</summary>
    public static ulong? CommonEnd(WalBranch left, ulong leftEnd, WalBranch right, ulong rightEnd)
    {
        // Called frequently, therefore without an iterator.
        for (var branch = left; branch is not null; branch = branch.Parent)
        {
            if (right.EndOn(branch, rightEnd) is { } other)
                return Math.Min(leftEnd, other);
            leftEnd = Math.Min(leftEnd, branch.Fork);
        }
        return null;
    }

    /// <summary>Returns the transactions between two positions, newest first.</summary>
    public IEnumerable<BranchCommit> Commits(ulong from, ulong to)
    {
        foreach (var (branch, end) in Path(to))
        {
            for (var i = branch._commits.Count - 1; i >= 0 && branch._commits[i].End > from; i--)
            {
                if (branch._commits[i].End <= end)
                    yield return branch._commits[i];
            }
            if (branch.Fork <= from)
                yield break;
        }
    }

    /// <summary>
    /// Returns the branches from this one to the root, each with the position at which the history left it.
    /// </summary>
    public IEnumerable<(WalBranch Branch, ulong End)> Path(ulong end)
    {
        for (var branch = this; branch is not null; branch = branch.Parent)
        {
            yield return (branch, end);
            end = Math.Min(end, branch.Fork);
        }
    }

    ulong? EndOn(WalBranch wanted, ulong end)
    {
        for (var branch = this; branch is not null; branch = branch.Parent)
        {
            if (branch == wanted)
                return end;
            end = Math.Min(end, branch.Fork);
        }
        return null;
    }
}

/// <summary>A committed transaction.</summary>
/// <param name="End">End of its commit record.</param>
/// <param name="IsOfClient">True for a client transaction; false for background activity such as autovacuum.</param>
/// <param name="ClockMilliseconds">Commit time by the server's clock.</param>
readonly record struct BranchCommit(ulong End, bool IsOfClient, long ClockMilliseconds);
