using Primacy.Scenarios;
using Primacy.Simulation.Model;
using Primacy.Topology;

namespace Primacy.Simulation.Monitoring;

/// <summary>The result of a probe, with the actual state of the server at that time.</summary>
sealed record ProbeSample(MemberLine Line, Observation Observation, SimulatedServer Server, long AtMilliseconds)
{
    public WalBranch Branch { get; } = Server.Branch;

    public ulong Lsn { get; } = Server.Lsn;

    public ulong System { get; } = Server.System;

    public LeftoverBranch? Leftover { get; } = Server.Leftover;

    public static ProbeSample Of(
        SimulatedCluster cluster,
        SimulatedServer server,
        (long Milliseconds, DateTimeOffset Clock) at,
        bool isLost
    )
    {
        var line = isLost ? Failure(server, ProbeFailure.TimedOut) : Show(cluster, server);
        var links = line.IsAnswer
            ? cluster.ListedBy(server).Select(listed => Link(server, listed)).ToEquatableArray()
            : [];
        var observation = ObservationBuilder.By(line, links, at.Clock);
        if (observation.State is { } state && server.Sessions is not null)
            observation = observation with
            {
                Outcome = new ProbeOutcome.Answered(WithApplication(state, server, at.Clock)),
            };
        if (cluster.IsSynchronous && observation.State is { IsFenced: false } open)
            observation = observation with { Outcome = new ProbeOutcome.Answered(WithWaits(open, server, at.Clock)) };
        return new(line, observation, server, at.Milliseconds);
    }

    /// <summary>Adds what only the simulation of protection has.</summary>
    static ServerState WithApplication(ServerState state, SimulatedServer server, DateTimeOffset now) =>
        state with
        {
            Clients = server.Sessions,
            EndedTransactions = server.EndedTransactions,
            Usage = state.Usage! with { ActiveHosts = [SimulatedLogin.Router] },
            ClockOffset = ObservationBuilder.ServerTime(server.ClockMilliseconds) - now,
            IsReadOnly = server.Fence is not SimulatedFence.None,
            SynchronousStandbyNames = server.Fence is SimulatedFence.None ? "" : FenceSettings.Mark,
            ClosedDatabases = server.Fence is SimulatedFence.Closed || server.HasReplayedFence ? "shop" : null,
            HasMarkedDatabases = server.Fence is SimulatedFence.Closed || server.HasReplayedFence,
            IsFenceChosen = server.IsFenceChosen,
            Setup = new() { IsDelayed = server.HasDelaySetting },
        };

    /// <summary>The end of a commit serves as the ID of its transaction.</summary>
    static ServerState WithWaits(ServerState state, SimulatedServer server, DateTimeOffset now)
    {
        var waiting = server.WaitingCommits;
        var longest = waiting is [var oldest, ..] ? server.ClockMilliseconds - oldest.ClockMilliseconds : 0;
        return state with
        {
            SynchronousStandbyNames = "ANY 1 (*)",
            Standbys = [.. state.Standbys.Select(link => link with { SyncState = "quorum" })],
            Usage = new(state.Usage!.Free, waiting.Count, longest / 1000.0, CountedAt: now)
            {
                WaitingTransactions = [.. waiting.Select(commit => (uint)commit.End)],
            },
        };
    }

    /// <summary>A standby acknowledges what it has in common with its upstream.</summary>
    static StandbyLink Link(SimulatedServer upstream, (SimulatedServer Standby, long SilentMilliseconds) listed)
    {
        var (standby, silent) = listed;
        var acknowledged = WalBranch.CommonEnd(upstream.Branch, upstream.Lsn, standby.Branch, standby.Lsn);
        return new(standby.Name, null, "streaming", "async", acknowledged is { } at ? new(at) : null, silent / 1000.0);
    }

    static MemberLine Show(SimulatedCluster cluster, SimulatedServer server) =>
        server switch
        {
            { IsUnreachable: true } or { IsFrozen: true } => Failure(server, ProbeFailure.TimedOut),
            { Mode: ServerMode.Down } => Failure(server, ProbeFailure.Refused),
            { Mode: ServerMode.StartingUp } => Failure(server, ProbeFailure.StartingUp),
            { Mode: ServerMode.ShuttingDown } => Failure(server, ProbeFailure.ShuttingDown),
            _ => Answer(cluster, server),
        };

    static MemberLine Answer(SimulatedCluster cluster, SimulatedServer server)
    {
        var isPrimary = server.Mode is ServerMode.Primary;
        var isStreaming = cluster.ReportsStreaming(server);
        return new MemberLine
        {
            Name = server.Name,
            Kind = isPrimary ? MemberLine.Primary : MemberLine.Standby,
            Timeline = isPrimary || isStreaming ? server.Branch.Timeline : null,
            Lsn = new(server.Delay is { Replayed: > 0 } delay ? delay.Replayed : server.Lsn),
            RecoveryEnd = isPrimary && server.RecoveryEnd is { } end ? new(end) : null,
            WasStreaming = server.WasStreaming,
            Of = isStreaming ? server.Upstream!.Name : null,
            System = server.System,
            Started = TimeSpan.FromMilliseconds(server.StartedAtMilliseconds),
            Clients = isPrimary && server.HasClients ? 3 : 0,
        };
    }

    static MemberLine Failure(SimulatedServer server, ProbeFailure failure) =>
        new() { Name = server.Name, Kind = ProbeFailureNames.Write(failure) };

    /// <summary>Returns the fork point; null for another database system.</summary>
    public ulong? CommonEnd(ProbeSample other) => WalBranch.CommonEnd(Branch, Lsn, other.Branch, other.Lsn);

    /// <summary>Checks whether the server recently received a reply from a standby.</summary>
    public bool HasRecentReplyOf(string standby)
    {
        foreach (var link in Observation.State?.Standbys ?? [])
        {
            if (link.ApplicationName == standby && link.HasRecentReplyAt(Observation.State!.Lsn))
                return true;
        }
        return false;
    }

    /// <summary>Returns the number of client transactions that the other server lacked.</summary>
    public int ClientCommitsNotIn(ProbeSample other) =>
        Branch.Commits(CommonEnd(other) ?? 0, Lsn).Count(commit => commit.IsOfClient);
}

/// <summary>All input of a step of the watcher, with the actual state behind it.</summary>
/// <param name="Samples">The newest sample of every server.</param>
/// <param name="Evidence">Evidence beyond the probes.</param>
/// <param name="ReportedAt">Simulated time of each manager report, by source.</param>
/// <param name="ClockSetAt">Simulated time of the last change of the watcher's clock.</param>
/// <param name="HasReliableEvidence">True if no evidence request fails randomly.</param>
/// <param name="At">Time by the watcher's clock.</param>
sealed record WatcherInput(
    IReadOnlyDictionary<string, ProbeSample> Samples,
    SupplementaryEvidence Evidence,
    IReadOnlyDictionary<string, long> ReportedAt,
    long ClockSetAt,
    bool HasReliableEvidence,
    DateTimeOffset At
);
