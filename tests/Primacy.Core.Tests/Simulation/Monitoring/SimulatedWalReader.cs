using Primacy.Scenarios;
using Primacy.Simulation.Model;
using Primacy.Topology;

namespace Primacy.Simulation.Monitoring;

/// <summary>
/// Reads timeline histories and WAL, as over the replication protocol: only what the servers still have, and only with
/// the REPLICATION privilege.
/// </summary>
sealed class SimulatedWalReader(SimulatedCluster cluster)
{
    static readonly TimelineSwitch[] InitialSwitches = [new(new(1), new(0x1000), ""), new(new(2), new(0x3000), "")];

    static readonly MissingPrivilege Replication = new("WAL and histories", "ALTER ROLE looker REPLICATION;");

    public static bool Answers(SimulatedServer server) =>
        server is { IsUnreachable: false, IsFrozen: false, Mode: ServerMode.Primary or ServerMode.Standby };

    public TimelineHistory HistoryOf(SimulatedServer server, DateTimeOffset at) =>
        new()
        {
            Instance = new(server.Name),
            At = at,
            StartedAt = ObservationBuilder.ServerTime(server.StartedAtMilliseconds),
            Timeline =
                cluster.HasReplicationRight || server.Mode is ServerMode.Primary ? new(server.Branch.Timeline) : null,
            Switches = cluster.HasReplicationRight ? [.. Switches(server)] : null,
            HistoryWrittenAt = server.HistoryWrittenAtMilliseconds is { } written
                ? ObservationBuilder.ServerTime(written)
                : null,
            WalFiles = cluster.ListsWalFiles ? WalFilesOf(server) : null,
            MissingPrivileges = cluster.HasReplicationRight ? [] : [Replication],
        };

    /// <summary>A base backup begins with a new segment, after all earlier WAL.</summary>
    static WalDirectoryState WalFilesOf(SimulatedServer server) =>
        new(
            ObservationBuilder.ServerTime(server.ClockMilliseconds),
            ObservationBuilder.ServerTime(server.CopiedAtMilliseconds),
            new(server.WalFrom + 1)
        );

    public WalComparison Compare(SimulatedServer one, SimulatedServer other, DateTimeOffset at)
    {
        var known = new WalComparison
        {
            One = new(one.Name),
            Other = new(other.Name),
            At = at,
            OneStartedAt = ObservationBuilder.ServerTime(one.StartedAtMilliseconds),
            OtherStartedAt = ObservationBuilder.ServerTime(other.StartedAtMilliseconds),
            Relation = WalRelation.Unknown,
        };
        if (!cluster.HasReplicationRight)
            return known with { UnknownReason = "the role may not read WAL", MissingPrivileges = [Replication] };
        if (one.System != other.System)
            return known with { UnknownReason = "they are different database systems" };
        var to = Math.Min(one.Lsn, other.Lsn);
        // Starts at the oldest WAL that both servers have.
        var from = Math.Max(one.WalFrom, other.WalFrom);
        if (
            other.Branch is { IsOfPromotion: true, Fork: var fork } successor
            && successor.Parent == one.Branch
            && one.Leftover is null
            && other.Leftover is null
            && fork <= one.Lsn
            && fork < from
        )
            return known with
            {
                IsForkRecycled = true,
                Relation = WalRelation.Forked,
                Fork = new(fork),
                OneWrote = Count(one, Math.Max(fork, one.WalFrom)),
                OtherWrote = other.WalFrom <= fork ? Count(other, fork) : null,
                OlderTransactionIds =
                    one.WalFrom > fork && other.WalFrom <= fork && Count(other, fork).Commits > 0
                        ? Count(one, fork).Commits
                        : null,
                UnknownReason = "the WAL of the promotion has been removed",
            };
        return from >= to
            ? known with
            {
                UnknownReason = "the WAL to compare has been removed",
            }
            : Compare(known with { From = new(from), To = new(to) }, one, other);
    }

    WalComparison Compare(WalComparison known, SimulatedServer one, SimulatedServer other)
    {
        var (from, to) = (known.From!.Value.Value, known.To!.Value.Value);
        var common = WalBranch.CommonEnd(WalOf(one, from), one.Lsn, WalOf(other, from), other.Lsn) ?? 0;
        var isCounted = one.Leftover is null && other.Leftover is null;
        if (common >= to)
            return known with { Relation = WalRelation.Same };
        return common > from
            ? known with
            {
                Relation = WalRelation.Forked,
                Fork = new(common),
                OneWrote = isCounted ? Count(one, common) : null,
                OtherWrote = isCounted ? Count(other, common) : null,
            }
            : known with
            {
                Relation = WalRelation.Apart,
                Fork = new(from),
                UnknownReason = "the WAL in which they parted has been removed",
            };
    }

    /// <summary>
    /// Returns the branch that the WAL shows from a position on. For a server with leftover data, this is its own
    /// branch until streaming has overwritten it.
    /// </summary>
    static WalBranch WalOf(SimulatedServer server, ulong from) =>
        server.Leftover is { } leftover && from < leftover.End && leftover.WalFrom > from
            ? new WalBranch(leftover.Branch, leftover.End, server.Branch.Timeline)
            : server.Branch;

    TransactionCounts Count(SimulatedServer server, ulong fork)
    {
        var commits = server.Branch.Commits(fork, server.Lsn).ToArray();
        var clients = commits
            .Where(c => c.IsOfClient)
            .Select(c => ObservationBuilder.ServerTime(c.ClockMilliseconds))
            .ToArray();
        var pause = clients
            .Zip(clients.Skip(1), (later, earlier) => (Length: later - earlier, End: (DateTimeOffset?)later))
            .DefaultIfEmpty()
            .Max();
        return new(
            new(fork),
            new(server.Lsn),
            commits.Length,
            clients.Length,
            clients.Length > 0 ? clients[^1] : null,
            clients.Length > 0 ? clients[0] : null
        )
        {
            LongestPause = pause.Length,
            ResumedAt = pause.End,
            Newest = cluster.IsSynchronous
                ?
                [
                    .. commits
                        .Where(c => c.IsOfClient)
                        .Zip(clients, (c, at) => new ClientCommit((uint)c.End, at))
                        .Reverse(),
                ]
                : [],
        };
    }

    /// <summary>Returns the content of the history file, which does not contain branches without a promotion.</summary>
    static IEnumerable<TimelineSwitch> Switches(SimulatedServer server)
    {
        var switches = new Stack<TimelineSwitch>();
        var branch = server.Branch;
        for (; branch.Parent is { } parent; branch = parent)
        {
            if (parent.Timeline != branch.Timeline)
                switches.Push(
                    new(new(parent.Timeline), new(branch.Fork), branch.IsAtTarget ? "before transaction 735" : "")
                );
        }
        return branch.Timeline > 1 ? InitialSwitches.Concat(switches) : switches;
    }
}
