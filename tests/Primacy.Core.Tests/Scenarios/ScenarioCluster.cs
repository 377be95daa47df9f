using Primacy.Topology;

namespace Primacy.Scenarios;

/// <summary>The current state of all members of a scenario, and the observations that probes would return.</summary>
sealed class ScenarioCluster(EquatableArray<Instance> declared)
{
    readonly Dictionary<string, int> _rollbacks = [];
    readonly Dictionary<string, int> _writes = [];
    readonly Dictionary<string, MemberLine> _lines = [];

    public EquatableArray<Instance> Declared { get; } = declared;

    /// <summary>Returns the state of a member.</summary>
    public MemberLine this[string name] =>
        _lines.GetValueOrDefault(name) ?? throw new ScenarioException($"'{name}' has no state yet.");

    public void Apply(MemberLine line)
    {
        if (!Declared.Any(i => i.Id.Name == line.Name))
            throw new ScenarioException($"'{line.Name}' is not a member of the cluster.");
        _lines[line.Name] = WithDefaults(line);
    }

    public IReadOnlyCollection<Observation> Observe(DateTimeOffset now) =>
        [
            .. Declared
                .Select(i => _lines.GetValueOrDefault(i.Id.Name))
                .OfType<MemberLine>()
                .Where(line => line.Kind != MemberLine.Silent)
                .Select(line => ObservationBuilder.By(WithTotals(line), StandbysOf(line), now - line.Age)),
        ];

    /// <summary>
    /// Without a setting, a member has the timeline and position of its upstream, or its previous position.
    /// </summary>
    MemberLine WithDefaults(MemberLine line)
    {
        var upstream = line.Of is { } of ? _lines.GetValueOrDefault(of) : null;
        return line with
        {
            Timeline = line.Timeline ?? upstream?.Timeline,
            Lsn = line.Lsn ?? upstream?.Lsn ?? _lines.GetValueOrDefault(line.Name)?.Lsn,
        };
    }

    MemberLine WithTotals(MemberLine line)
    {
        _rollbacks[line.Name] = _rollbacks.GetValueOrDefault(line.Name) + line.Rollbacks;
        _writes[line.Name] = _writes.GetValueOrDefault(line.Name) + line.Writes;
        return line with { Rollbacks = _rollbacks[line.Name], Writes = _writes[line.Name] };
    }

    EquatableArray<StandbyLink> StandbysOf(MemberLine upstream)
    {
        var standbys = upstream.Lists is { } lists
            ? lists.Select(name => _lines.GetValueOrDefault(name) ?? new() { Name = name, Kind = MemberLine.Silent })
            : _lines.Values.Where(line => line.Of == upstream.Name && line.Kind != MemberLine.Primary);
        return
        [
            .. standbys.OrderBy(line => line.Name, StringComparer.Ordinal).Select(line => Link(line)),
            .. upstream.Others.Select(other => new StandbyLink(
                other.Split('@')[0],
                other.Split('@').ElementAtOrDefault(1),
                "streaming",
                "async",
                upstream.Lsn
            )),
        ];
    }

    static StandbyLink Link(MemberLine standby) =>
        new(
            standby.As ?? standby.Name,
            standby.Address,
            standby.Status,
            standby.SyncState,
            standby.Lsn,
            standby.Replied.TotalSeconds
        );
}

/// <summary>Creates the observation that a probe of a member returns.</summary>
static class ObservationBuilder
{
    /// <summary>Start time of the first postmaster in every scenario.</summary>
    public static readonly DateTimeOffset Started = new(2026, 1, 1, 11, 0, 0, TimeSpan.Zero);

    /// <summary>Converts a time relative to the first start, as used in member lines.</summary>
    public static DateTimeOffset ServerTime(long milliseconds) => Started.AddMilliseconds(milliseconds);

    public static Observation By(MemberLine line, EquatableArray<StandbyLink> standbys, DateTimeOffset at) =>
        new(
            new(line.Name),
            at,
            TimeSpan.FromMilliseconds(1),
            ProbeFailureNames.Find(line.Kind) is { } failure
                ? new ProbeOutcome.Failed(failure, "")
                : new ProbeOutcome.Answered(StateOf(line, standbys))
        );

    static ServerState StateOf(MemberLine line, EquatableArray<StandbyLink> standbys) =>
        new()
        {
            Role = line.Kind == MemberLine.Primary ? ServerRole.Primary : ServerRole.Standby,
            IsReadOnly = line.IsReadOnly,
            ClosedDatabases = line.IsFenced ? "shop" : null,
            IsFenceChosen = line.IsFenceChosen,
            System = new(line.System),
            Timeline = line.Timeline is { } timeline ? new(timeline) : null,
            Lsn = line.Lsn ?? default,
            EndedTransactions = line.Writes,
            RecoveryEnd = line.RecoveryEnd,
            WasStreaming = line.WasStreaming,
            StartedAt = Started + line.Started,
            Version = line.Major * 10_000 + 4,
            Address = line.Address,
            Clients = line.Clients,
            AreLoginsFailing = line.AreLoginsFailing,
            Managers = line.HasPatroni ? HaManagers.Patroni : HaManagers.None,
            HasArchive = line.HasArchive,
            Setup = line.HasArchiver ? new() { Archiver = new(IsAlways: false, null, null) } : null,
            Usage = line.IsHidden
                ? null
                : new(line.Free, line.Waiting, line.Waited.TotalSeconds, line.IsDiskFull)
                {
                    WaitingTransactions = [.. Enumerable.Range(1, line.Waiting).Select(id => (uint)id)],
                    Rollbacks = line.Rollbacks,
                    ActiveHosts = line.ActiveHosts,
                },
            Sessions = Sessions(line),
            NameAddresses = line.Addresses,
            IsBehindProxy = line.IsBehindProxy,
            SynchronousStandbyNames = line.SynchronousNames,
            ReplayDelaySeconds = line.Delay.TotalSeconds,
            IsReplayPaused = line.Pause is { },
            IsPausedByLimit = line.Pause is "" or "limit" ? line.Pause is "limit" : null,
            RecoveryTarget = line.Target,
            ReplayWait = line.ReplayWait,
            HasPrimaryConninfo = line.HasConninfo,
            CommitsWaitForStandbys = !line.CommitsLocally,
            ClockOffset = line.Clock,
            ReceivedLsn = line.Received,
            ReceiverProcess = line.Receiver,
            LagSeconds = line.Lag?.TotalSeconds,
            Upstream = line is { Kind: MemberLine.Standby, IsHidden: false, Of: { } of }
                ? new(
                    line.Status,
                    line.IsOnSocket ? null : line.Via ?? of,
                    5432,
                    line.As ?? line.Name,
                    null,
                    line.Heard?.TotalSeconds
                )
                : null,
            Standbys = line.IsHidden ? [] : standbys,
            MissingPrivileges = line.IsHidden ? [new("who streams", "GRANT pg_monitor TO looker;")] : [],
        };

    /// <summary>Each name has a session of its own, and sees that of another name for the same server.</summary>
    static ProbeSessions Sessions(MemberLine line) =>
        new(line.Name, line.SameAs is { } other ? [line.Name, other] : [line.Name]);
}
