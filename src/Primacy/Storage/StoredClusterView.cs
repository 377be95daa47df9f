using System.Text.Json;
using Primacy.Topology;

namespace Primacy.Storage;

/// <summary>
/// Stored form of a cluster view, which includes all inputs of the analysis, so that it can be repeated.
/// </summary>
internal sealed record StoredClusterView
{
    public string? System { get; init; }

    public required IReadOnlyList<StoredMember> Members { get; init; }

    public StoredSupplementaryEvidence? Testimony { get; init; }

    public IReadOnlyList<StoredDivergedMember>? Strays { get; init; }

    public IReadOnlyList<StoredAlias>? Aliases { get; init; }

    public static string Write(ClusterView view) =>
        JsonSerializer.Serialize(
            new StoredClusterView
            {
                System = view.System?.ToString(),
                Members = [.. view.Members.Select(StoredMember.Of)],
                Testimony =
                    view.Evidence == Primacy.Topology.SupplementaryEvidence.None
                        ? null
                        : StoredSupplementaryEvidence.Of(view.Evidence),
                Strays =
                    view.DivergedMembers.Count == 0 ? null : [.. view.DivergedMembers.Select(StoredDivergedMember.Of)],
                Aliases =
                    view.Aliases.Count == 0
                        ? null
                        : [.. view.Aliases.Select(alias => new StoredAlias(alias.Name.Name, alias.Server.Name))],
            },
            ClusterViewJson.Default.StoredClusterView
        );

    public static ClusterView Read(string cluster, DateTimeOffset at, string json)
    {
        var stored =
            JsonSerializer.Deserialize(json, ClusterViewJson.Default.StoredClusterView)
            ?? throw new FormatException("a cluster view is null");
        return new ClusterView(
            cluster,
            at,
            stored.System is { } system ? new SystemIdentifier(StoredNumber.Read(system)) : null,
            stored.Members.Select(member => member.ToMember()).ToEquatableArray(),
            stored.Testimony?.ToEvidence() ?? Primacy.Topology.SupplementaryEvidence.None,
            (stored.Strays ?? []).Select(diverged => diverged.ToDivergedMember()).ToEquatableArray()
        )
        {
            Aliases = (stored.Aliases ?? [])
                .Select(alias => new ServerAlias(new(alias.Name), new(alias.Server)))
                .ToEquatableArray(),
        };
    }
}

/// <summary>Stored form of a declared name that leads to the server of another member.</summary>
internal sealed record StoredAlias(string Name, string Server);

/// <summary>Stored form of a cluster member.</summary>
internal sealed record StoredMember
{
    public required string Name { get; init; }

    public required string Host { get; init; }

    public required int Port { get; init; }

    public StoredObservation? Newest { get; init; }

    public StoredLastKnownState? Remembered { get; init; }

    public static StoredMember Of(Member member) =>
        new()
        {
            Name = member.Id.Name,
            Host = member.Instance.Host,
            Port = member.Instance.Port,
            Newest = member.Newest is { } newest ? StoredObservation.Of(newest) : null,
            Remembered = member.LastKnown is { } lastKnown ? StoredLastKnownState.Of(lastKnown) : null,
        };

    public Member ToMember()
    {
        var id = new InstanceId(Name);
        return new Member(new Instance(id, Host, Port), Newest?.ToObservation(id), Remembered?.ToState(id));
    }
}

/// <summary>Stored form of an observation: the server's state, or the reason for which it is unknown.</summary>
internal sealed record StoredObservation
{
    public required DateTimeOffset At { get; init; }

    public required TimeSpan Took { get; init; }

    public ProbeFailure? Failure { get; init; }

    public string? Detail { get; init; }

    public StoredServerState? State { get; init; }

    public static StoredObservation Of(Observation observation) =>
        new()
        {
            At = observation.At,
            Took = observation.Took,
            Failure = observation.Failure,
            Detail = (observation.Outcome as ProbeOutcome.Failed)?.Detail,
            State = observation.State is { } state ? StoredServerState.Of(state) : null,
        };

    public Observation ToObservation(InstanceId instance) =>
        new(
            instance,
            At,
            Took,
            (State, Failure) switch
            {
                ({ } state, _) => new ProbeOutcome.Answered(state.ToState()),
                (_, { } failure) => new ProbeOutcome.Failed(failure, Detail ?? ""),
                _ => throw new FormatException("an observation has neither a state nor a failure"),
            }
        );
}

/// <summary>Stored form of a missing privilege.</summary>
internal sealed record StoredMissingPrivilege(string What, string Grant)
{
    public static IReadOnlyList<StoredMissingPrivilege>? Of(EquatableArray<MissingPrivilege> missing) =>
        missing.Count == 0
            ? null
            : [.. missing.Select(right => new StoredMissingPrivilege(right.Description, right.Grant))];

    public static EquatableArray<MissingPrivilege> Read(IReadOnlyList<StoredMissingPrivilege>? missing) =>
        (missing ?? []).Select(right => new MissingPrivilege(right.What, right.Grant)).ToEquatableArray();
}

/// <summary>Stored form of a server's state.</summary>
internal sealed record StoredServerState
{
    public required ServerRole Role { get; init; }

    public bool? ReadOnly { get; init; }

    public required string System { get; init; }

    public uint? Timeline { get; init; }

    public required string Lsn { get; init; }

    public string? ReceivedLsn { get; init; }

    public string? RecoveryEnd { get; init; }

    public bool? WasStreaming { get; init; }

    public required DateTimeOffset StartedAt { get; init; }

    public required int Version { get; init; }

    public string? ClusterName { get; init; }

    public string? Address { get; init; }

    public int? Clients { get; init; }

    public double? LagSeconds { get; init; }

    public bool? HasArchive { get; init; }

    public StoredUpstream? Upstream { get; init; }

    public StoredConnectionUsage? Usage { get; init; }

    public IReadOnlyList<string>? NameAddresses { get; init; }

    public bool? BehindProxy { get; init; }

    public string? SynchronousStandbyNames { get; init; }

    public string? ClosedDatabases { get; init; }

    public bool? MarkedDatabases { get; init; }

    public int? Managers { get; init; }

    public double? ReplayDelaySeconds { get; init; }

    public bool? ReplayPaused { get; init; }

    public bool? PausedByLimit { get; init; }

    public string? RecoveryTarget { get; init; }

    public int? ReplayWait { get; init; }

    public bool? HasPrimaryConninfo { get; init; }

    public bool? CommitsWait { get; init; }

    public long? ClockOffsetTicks { get; init; }

    public IReadOnlyList<StoredStandby>? Standbys { get; init; }

    public IReadOnlyList<StoredMissingPrivilege>? Missing { get; init; }

    public static StoredServerState Of(ServerState state) =>
        new()
        {
            Role = state.Role,
            ReadOnly = NullIfFalse(state.IsReadOnly),
            System = state.System.ToString(),
            Timeline = state.Timeline?.Value,
            Lsn = state.Lsn.ToString(),
            ReceivedLsn = state.ReceivedLsn?.ToString(),
            RecoveryEnd = state.RecoveryEnd?.ToString(),
            WasStreaming = NullIfFalse(state.WasStreaming),
            StartedAt = state.StartedAt,
            Version = state.Version,
            ClusterName = state.ClusterName.Length == 0 ? null : state.ClusterName,
            Address = state.Address,
            Clients = state.Clients,
            LagSeconds = state.LagSeconds,
            HasArchive = NullIfFalse(state.HasArchive),
            Upstream = state.Upstream is { } upstream ? StoredUpstream.Of(upstream) : null,
            Usage = state.Usage is { } usage
                ? new(
                    usage.Free,
                    usage.WaitingForStandbys,
                    usage.LongestWaitSeconds,
                    usage.IsDiskFull,
                    usage.WrappedDatabase,
                    usage.ReadOnlyDatabases
                )
                : null,
            NameAddresses = state.NameAddresses.Count == 0 ? null : [.. state.NameAddresses],
            BehindProxy = NullIfFalse(state.IsBehindProxy),
            SynchronousStandbyNames = state.SynchronousStandbyNames.Length == 0 ? null : state.SynchronousStandbyNames,
            ClosedDatabases = state.ClosedDatabases,
            MarkedDatabases = NullIfFalse(state.HasMarkedDatabases),
            Managers = state.Managers is HaManagers.None ? null : (int)state.Managers,
            ReplayDelaySeconds = state.ReplayDelaySeconds == 0 ? null : state.ReplayDelaySeconds,
            ReplayPaused = NullIfFalse(state.IsReplayPaused),
            PausedByLimit = state.IsPausedByLimit,
            RecoveryTarget = state.RecoveryTarget,
            ReplayWait = state.ReplayWait is Topology.ReplayWait.None ? null : (int)state.ReplayWait,
            HasPrimaryConninfo = NullIfFalse(state.HasPrimaryConninfo),
            CommitsWait = NullIfFalse(state.CommitsWaitForStandbys),
            ClockOffsetTicks = state.ClockOffset == TimeSpan.Zero ? null : state.ClockOffset.Ticks,
            Standbys = state.Standbys.Count == 0 ? null : [.. state.Standbys.Select(StoredStandby.Of)],
            Missing = StoredMissingPrivilege.Of(state.MissingPrivileges),
        };

    public ServerState ToState() =>
        new()
        {
            Role = Role,
            IsReadOnly = ReadOnly ?? false,
            System = new SystemIdentifier(StoredNumber.Read(System)),
            Timeline = Timeline is { } timeline ? new TimelineId(timeline) : null,
            Lsn = Primacy.Topology.Lsn.Parse(Lsn),
            ReceivedLsn = StoredLsn.Read(ReceivedLsn),
            RecoveryEnd = StoredLsn.Read(RecoveryEnd),
            WasStreaming = WasStreaming ?? false,
            StartedAt = StartedAt,
            Version = Version,
            ClusterName = ClusterName ?? "",
            Address = Address,
            Clients = Clients,
            LagSeconds = LagSeconds,
            HasArchive = HasArchive ?? false,
            Upstream = Upstream?.ToLink(),
            Usage = Usage is { } usage
                ? new(usage.Free, usage.Waiting, usage.LongestSeconds, usage.DiskFull, usage.Wrapped, usage.ReadOnly)
                : null,
            NameAddresses = (NameAddresses ?? []).ToEquatableArray(),
            IsBehindProxy = BehindProxy ?? false,
            SynchronousStandbyNames = SynchronousStandbyNames ?? "",
            ClosedDatabases = ClosedDatabases,
            HasMarkedDatabases = MarkedDatabases ?? false,
            Managers = (HaManagers)(Managers ?? 0),
            ReplayDelaySeconds = ReplayDelaySeconds ?? 0,
            IsReplayPaused = ReplayPaused ?? false,
            IsPausedByLimit = PausedByLimit,
            RecoveryTarget = RecoveryTarget,
            ReplayWait = (ReplayWait)(ReplayWait ?? 0),
            HasPrimaryConninfo = HasPrimaryConninfo ?? false,
            CommitsWaitForStandbys = CommitsWait ?? false,
            ClockOffset = new(ClockOffsetTicks ?? 0),
            Standbys = (Standbys ?? []).Select(standby => standby.ToLink()).ToEquatableArray(),
            MissingPrivileges = StoredMissingPrivilege.Read(Missing),
        };

    static bool? NullIfFalse(bool value) => value ? true : null;
}

/// <summary>Stored form of the use of a server's connections.</summary>
internal sealed record StoredConnectionUsage(
    int Free,
    int Waiting,
    double LongestSeconds,
    bool DiskFull = false,
    string? Wrapped = null,
    string? ReadOnly = null
);

/// <summary>Stored form of a standby in its upstream's pg_stat_replication.</summary>
internal sealed record StoredStandby(
    string ApplicationName,
    string State,
    string SyncState,
    string? ClientAddress = null,
    string? ReplayLsn = null,
    double? SilentSeconds = null,
    bool? Logical = null
)
{
    public static StoredStandby Of(StandbyLink link) =>
        new(
            link.ApplicationName,
            link.State,
            link.SyncState,
            link.ClientAddress,
            link.ReplayLsn?.ToString(),
            link.SecondsSinceReply,
            link.IsLogical ? true : null
        );

    public StandbyLink ToLink() =>
        new(ApplicationName, ClientAddress, State, SyncState, StoredLsn.Read(ReplayLsn), SilentSeconds)
        {
            IsLogical = Logical ?? false,
        };
}

/// <summary>Stored form of a standby's WAL receiver.</summary>
internal sealed record StoredUpstream(
    string Status,
    string? Host = null,
    int? Port = null,
    string? ApplicationName = null,
    string? SlotName = null,
    double? SilentSeconds = null
)
{
    public static StoredUpstream Of(UpstreamLink link) =>
        new(link.Status, link.Host, link.Port, link.ApplicationName, link.SlotName, link.SecondsSinceMessage);

    public UpstreamLink ToLink() => new(Status, Host, Port, ApplicationName, SlotName, SilentSeconds);
}
