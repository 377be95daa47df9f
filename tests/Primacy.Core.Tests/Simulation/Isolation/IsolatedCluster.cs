using Primacy.Guarding;
using Primacy.Topology;

namespace Primacy.Simulation.Isolation;

/// <summary>
/// The actual state of a cluster with guards: its members, the network between them, and a client on each primary. A
/// partition has two sides, and <see cref="IsolatedMember.IsApart"/> puts a host on the smaller one.
/// </summary>
sealed class IsolatedCluster
{
    const int TickMilliseconds = 100;

    readonly EventScheduler _scheduler;

    public IsolatedCluster(EventScheduler scheduler, int members, string? ownNames)
    {
        _scheduler = scheduler;
        Members = [.. Enumerable.Range(1, members).Select(number => new IsolatedMember($"db{number}", ownNames))];
        foreach (var standby in Members.Skip(1))
            standby.Upstream = Members[0];
        scheduler.Every(TickMilliseconds, Tick);
    }

    public IsolatedMember[] Members { get; }

    /// <summary>The host of the service, which is not a member.</summary>
    public IsolatedMember Service { get; } = new("service", null);

    public bool ServiceReachesAll { get; set; }

    /// <summary>The witness of repmgr; null without one.</summary>
    public IsolatedMember? Witness { get; set; }

    /// <summary>The time between two commits of a client.</summary>
    public int CommitMilliseconds { get; init; } = TickMilliseconds;

    /// <summary>True if the clients have turned synchronous_commit off.</summary>
    public bool ClientsBypass { get; init; }

    public IEnumerable<IsolatedMember> Primaries => Members.Where(one => one is { IsRunning: true, Upstream: null });

    long Now => _scheduler.NowMilliseconds;

    public static bool Reaches(IsolatedMember from, IsolatedMember to) =>
        from == to || (from.IsApart == to.IsApart && !from.IsDead && !to.IsDead);

    /// <summary>A connection outlasts a partition. Its packets are repeated at intervals that double.</summary>
    public bool Streams(IsolatedMember standby) =>
        standby is { IsRunning: true, Upstream: { IsRunning: true } upstream }
        && Reaches(standby, upstream)
        && Now >= standby.RetransmitsAt;

    /// <summary>Puts hosts on the smaller side, and returns the action that ends the partition.</summary>
    public Action Separate(params IsolatedMember[] hosts)
    {
        var start = Now;
        Array.ForEach(hosts, host => host.IsApart = true);
        return () =>
        {
            Array.ForEach(hosts, host => host.IsApart = false);
            foreach (var member in Members)
                member.RetransmitsAt = Now + _scheduler.Random.NextInt64(Math.Min(Now - start, 30_000));
        };
    }

    /// <summary>The service compares the timelines of the former probes, so its first probe reports nothing.</summary>
    void Probe(IsolatedMember primary)
    {
        var hasSuccessor = Primaries.Any(one => one.Timeline > primary.Timeline && one.Restraint is Restraint.None);
        primary.IsNotified = hasSuccessor && primary.ProbedAt == Now - TickMilliseconds;
        primary.ProbedAt = Now;
    }

    void Tick()
    {
        foreach (var primary in Primaries)
        {
            if (Service.IsRunning && (ServiceReachesAll || Reaches(Service, primary)))
                Probe(primary);
            if (primary.Restraint is Restraint.None or Restraint.Hold && Now % CommitMilliseconds == 0)
                (primary.WaitingSince, primary.WrittenAt) = (
                    primary.WaitingSince ?? Now,
                    primary.WaitingSince is null ? Now : primary.WrittenAt
                );
            var replying = Members.Where(one => one.Upstream == primary && Streams(one)).ToArray();
            // An idle standby replies every wal_receiver_status_interval.
            foreach (
                var standby in replying.Where(one => one.RepliedAt < primary.WrittenAt || Now - one.RepliedAt >= 10_000)
            )
                (standby.RepliedAt, primary.ReplyAt) = (Now, Now);
            var awaited = SynchronousStandbys.Parse(primary.StandbyNames);
            var isConfirmed = replying.Count(one => awaited.Includes(one.Name)) >= awaited.Required;
            if (primary.WaitingSince is not { } since || !(isConfirmed || ClientsBypass))
                continue;
            primary.LongestWait = Math.Max(primary.LongestWait, Now - since);
            (primary.WaitingSince, primary.AcknowledgedAt) = (null, Now);
        }
    }
}

/// <summary>A host of <see cref="IsolatedCluster"/>.</summary>
/// <param name="ownNames">The user's synchronous_standby_names in postgresql.auto.conf.</param>
sealed class IsolatedMember(string name, string? ownNames)
{
    public string Name => name;

    /// <summary>False while its port refuses connections.</summary>
    public bool IsRunning { get; set; } = true;

    /// <summary>True while the host responds to nothing.</summary>
    public bool IsDead { get; set; }

    public bool IsApart { get; set; }

    /// <summary>Null for a primary.</summary>
    public IsolatedMember? Upstream { get; set; }

    public uint Timeline { get; set; } = 1;

    /// <summary>The value in postgresql.auto.conf.</summary>
    public string? Setting { get; set; } = ownNames;

    public string StandbyNames => Setting ?? "";

    public Restraint Restraint => Restraints.Of(StandbyNames);

    public long RetransmitsAt { get; set; }

    public long RepliedAt { get; set; }

    /// <summary>The time at which it has last got a reply of a standby.</summary>
    public long ReplyAt { get; set; }

    public long WrittenAt { get; set; }

    public long? ProbedAt { get; set; }

    /// <summary>True if the last probe has reported a successor; false if it has reported none.</summary>
    public bool IsNotified { get; set; }

    /// <summary>The start of its client's present commit; null between two commits.</summary>
    public long? WaitingSince { get; set; }

    public long AcknowledgedAt { get; set; }

    public long LongestWait { get; set; }

    /// <summary>The number of fences, each of which has ended its client's session.</summary>
    public int Fences { get; private set; }

    public void Fence(bool isOfGuard)
    {
        var former = HoldSettings.Parse(StandbyNames) is { } hold ? hold.StandbyNames : Setting;
        Apply(new FenceSettings(null, former) { IsOfGuard = isOfGuard }.SetStatements.First());
        (WaitingSince, Fences) = (null, Fences + 1);
    }

    /// <summary>Runs ALTER SYSTEM.</summary>
    public void Apply(string statement) => Setting = statement.Split('\'') is [_, var value, _] ? value : null;
}
