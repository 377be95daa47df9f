using System.Buffers.Binary;
using System.Security.Cryptography;
using System.Text;
using static Primacy.Peers.Stacks.EventKind;

namespace Primacy.Peers.Stacks;

/// <summary>A stack and the events that happen to it. Each event begins and ends with a whole cluster.</summary>
internal sealed record Scenario(StackOptions Options, params StackEvent[] Events)
{
    /// <summary>From this seed on, scenarios follow up on losses. Lower seeds keep their measured scenarios.</summary>
    public const int FirstSeedWithLosses = 100_000;

    /// <summary>From this seed on, most managed clusters have hooks, and some databases two sites.</summary>
    public const int FirstSeedWithHooks = 200_000;

    /// <summary>From this seed on, clients pass the default limit on lost transactions within seconds.</summary>
    public const int FirstSeedWithTraffic = 300_000;

    /// <summary>From this seed on, no server keeps extra WAL, and losses cross the end of a segment.</summary>
    public const int FirstSeedWithRecycling = 400_000;

    public static Scenario Draw(int seed)
    {
        // Neighbouring seeds of Random give similar sequences.
        var hash = SHA256.HashData(Encoding.ASCII.GetBytes($"{seed}"));
        var random = new Random(BinaryPrimitives.ReadInt32LittleEndian(hash));
        var options = DrawOptions(random) with { FollowsUpLosses = seed >= FirstSeedWithLosses };
        if (seed >= FirstSeedWithHooks)
        {
            options = random.Next(4) == 0 ? AtTwoSites(options) : options;
            options = options with { HasHooks = options.Manager is not PeerKind.ByHand && random.Next(4) > 0 };
        }
        if (seed >= FirstSeedWithTraffic)
            options = WithTraffic(options, random);
        if (seed >= FirstSeedWithRecycling)
            options = options with { KeepsWal = false, LosesAcrossSegments = true };
        var possible = Enum.GetValues<EventKind>().Where(kind => IsPossible(kind, options)).ToArray();
        var harmful = Array.FindAll(possible, kind => !new StackEvent(kind).IsHarmless);
        var fault = possible.Contains(LossyChain) && random.Next(3) == 0 ? LossyChain : Pick(random, harmful);
        EventKind[] kinds = [fault, .. random.GetItems(possible, Pick(random, 1, 1, 2))];
        random.Shuffle(kinds);
        return new(options, [.. kinds.Select(kind => new StackEvent(kind, Pick(random, VariantsOf(kind, options))))]);
    }

    public override string ToString() => $"{Options}; {string.Join(", ", Events)}";

    static StackOptions DrawOptions(Random random)
    {
        var manager = Pick(random, PeerKind.ByHand, PeerKind.Repmgr, PeerKind.Patroni);
        var nodes = Pick(random, 2, 3);
        var reconnects = random.Next(3) == 0;
        return new(manager)
        {
            Nodes = nodes,
            Database = Pick(random, "orders", "orders", "postgres"),
            // With two members, no commit would be possible after a failover.
            IsSynchronous = nodes == 3 && random.Next(4) == 0,
            KeepsWal = random.Next(4) == 0,
            MaxLostTransactions = Pick(random, 0, 100_000, 100_000),
            Rejoin =
                manager is PeerKind.Patroni
                    ? RejoinSetup.Missing
                    : Pick(random, [RejoinSetup.Working, RejoinSetup.Working, .. Enum.GetValues<RejoinSetup>()]),
            RoutedClient = new(
                Pick(random, ClientRoute.Router, ClientRoute.Router, ClientRoute.Checked),
                Pick(random, CommitStyle.Plain, CommitStyle.ReadWrite, CommitStyle.Asynchronous),
                Pick(random, 2, 5, 25)
            ),
            DirectClient = new(
                Pick(random, ClientRoute.Fixed, ClientRoute.Fixed, ClientRoute.MultiHost),
                Pick(random, Enum.GetValues<CommitStyle>()),
                reconnects ? 5 : Pick(random, 10, 15),
                reconnects
            ),
        };
    }

    /// <summary>A reconnecting client keeps its rate, because each of its commits costs the server a process.</summary>
    static StackOptions WithTraffic(StackOptions options, Random random) =>
        options with
        {
            MaxLostTransactions = Pick(random, 100, options.MaxLostTransactions),
            RoutedClient = options.RoutedClient with { CommitsPerSecond = Pick(random, 100, 100, 300) },
            DirectClient = options.DirectClient.Reconnects
                ? options.DirectClient
                : options.DirectClient with
                {
                    CommitsPerSecond = Pick(random, 10, 100),
                },
        };

    /// <summary>A site may have one member, so no commit waits for a standby. A person moves the router.</summary>
    static StackOptions AtTwoSites(StackOptions options) =>
        options with
        {
            Manager = PeerKind.Patroni,
            HasSites = true,
            IsSynchronous = false,
            Rejoin = RejoinSetup.Missing,
            RoutedClient = options.RoutedClient with { Route = ClientRoute.Router },
        };

    static bool IsPossible(EventKind kind, StackOptions options) =>
        kind switch
        {
            Restart or PrimacyRestart => true,
            _ when options.HasSites != new StackEvent(kind).IsBetweenSites => false,
            // A manager's own sessions would hold the shutdown.
            SmartRestart => options.Manager is PeerKind.ByHand,
            // repmgr would need ssh.
            Switchover => options.Manager is not PeerKind.Repmgr,
            KilledManager or FrozenManager => options.Manager is PeerKind.Patroni,
            Crash or LossyChain => options.FollowsUpLosses,
            _ => true,
        };

    static EventVariant[] VariantsOf(EventKind kind, StackOptions options)
    {
        if (kind is Drill or Recovery)
            return [EventVariant.Plain, EventVariant.Quiet];
        if (kind is LossyChain && options.RoutedClient.Route is not ClientRoute.Checked)
            return [EventVariant.Plain, EventVariant.Plain, EventVariant.PrimacyAway];
        if (kind is not (Return or LateReturn or FrozenHost or KilledManager))
            return [EventVariant.Plain];
        List<EventVariant> variants = [EventVariant.Plain, EventVariant.Plain, EventVariant.PrimacyKilled];
        if (options.RoutedClient.Route is not ClientRoute.Checked)
            variants.Add(EventVariant.PrimacyAway);
        if (options is { IsSynchronous: false, Manager: not PeerKind.Patroni })
            variants.Add(EventVariant.OthersFail);
        return [.. variants];
    }

    static T Pick<T>(Random random, params T[] choices) => choices[random.Next(choices.Length)];
}

internal sealed record StackEvent(EventKind Kind, EventVariant Variant = EventVariant.Plain)
{
    public bool IsHarmless =>
        Kind is Restart or SmartRestart or StandbyCrash or PrimacyRestart or Switchover or SiteSwitch;

    public bool IsBetweenSites => Kind is SiteSwitch or SiteDrill or SiteLoss or SiteReturn;

    public override string ToString() => Variant is EventVariant.Plain ? $"{Kind}" : $"{Kind} ({Variant})";
}

internal enum EventKind
{
    /// <summary>The primary is restarted.</summary>
    Restart,

    /// <summary>The clients leave, and the primary is restarted with a smart shutdown.</summary>
    SmartRestart,

    StandbyCrash,
    PrimacyRestart,
    Switchover,

    /// <summary>A standby is promoted beside the primary, and gets one test row.</summary>
    Drill,

    /// <summary>A standby is recovered to the moment before a DROP TABLE, and promoted.</summary>
    Recovery,

    /// <summary>The primary fails with commits that no standby has, and returns as a standby.</summary>
    LossyFailover,

    /// <summary>The primary's host fails, and PostgreSQL starts as a primary after the failover.</summary>
    Return,

    /// <summary>The same after the successor has written enough to recycle the WAL of the fork.</summary>
    LateReturn,

    /// <summary>The primary's host is suspended until after the failover.</summary>
    FrozenHost,

    /// <summary>The primary is cut from its standbys and etcd, but not from clients and Primacy.</summary>
    Partition,

    /// <summary>Patroni is killed on the leader, whose server continues.</summary>
    KilledManager,

    /// <summary>Patroni is suspended on the leader, whose server continues.</summary>
    FrozenManager,

    /// <summary>The primary fails while its standbys have every commit, and returns as a standby.</summary>
    Crash,

    /// <summary>Lossy failovers in a row, before any rows are recovered. Two members fail over and back.</summary>
    LossyChain,

    /// <summary>The serving site is shut down, the other one is promoted, and the first one follows it.</summary>
    SiteSwitch,

    /// <summary>The standby cluster is promoted beside the serving site, and gets one test row.</summary>
    SiteDrill,

    /// <summary>The serving site fails with commits that the other one lacks, and returns as a standby.</summary>
    SiteLoss,

    /// <summary>The same, but it returns unchanged, so that both sites accept writes.</summary>
    SiteReturn,
}

internal enum EventVariant
{
    Plain,

    /// <summary>The clients commit nothing meanwhile.</summary>
    Quiet,

    /// <summary>Primacy is killed and started again a second after the split has begun.</summary>
    PrimacyKilled,

    /// <summary>Primacy is down from before the failover until the split has begun, or the chain has ended.</summary>
    PrimacyAway,

    /// <summary>All other hosts fail during the split, so that the loser has to be the primary again.</summary>
    OthersFail,
}
