using System.Globalization;
using Primacy.Topology;

namespace Primacy.Scenarios;

/// <summary>
/// Parses evidence lines of scenarios: "lineage c tl=2 from=1@0/5000 written=62m", "compare b c forked=0/5000 b=12/3
/// c=40/40", "claim Patroni quorum a=primary b=standby", "address vip a". Each line is valid until another one replaces
/// it. "reload" drops the comparisons, as a new watcher does.
/// </summary>
sealed class EvidenceLines(ScenarioCluster cluster)
{
    static readonly MissingPrivilege Replication = new("timeline histories and WAL", "ALTER ROLE looker REPLICATION;");

    readonly Dictionary<string, TimelineHistory> _histories = [];
    readonly Dictionary<string, WalComparison> _comparisons = [];
    readonly Dictionary<string, (ManagerReport Report, TimeSpan? Age)> _reports = [];
    readonly Dictionary<string, ScenarioAddress> _addresses = [];
    DateTimeOffset? _reloadedAt;

    public static bool IsEvidence(string line) =>
        line.Trim().Split(' ')[0] is "lineage" or "compare" or "claim" or "address" or "reload";

    public SupplementaryEvidence At(DateTimeOffset now) =>
        new()
        {
            TimelineHistories = _histories.Values.ToEquatableArray(),
            WalComparisons = _comparisons.Values.ToEquatableArray(),
            ManagerReports = _reports
                .Values.Select(c => c.Report with { At = now - (c.Age ?? default) })
                .ToEquatableArray(),
            Addresses = [.. _addresses.Values.Select(address => address.At(now))],
            CollectedSince = _reloadedAt,
        };

    public void Apply(string line, DateTimeOffset now)
    {
        var words = line.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        switch (words)
        {
            case ["lineage", var name, .. var rest]:
                _histories[name] = rest.Aggregate(HistoryOf(name, now), With);
                break;
            case ["compare", var one, var other, .. var rest]:
                _comparisons[$"{one} {other}"] = rest.Aggregate(ComparisonOf(one, other, now), With);
                break;
            case ["claim", var manager, .. var rest]:
                _reports[manager] = rest.Aggregate((ReportOf(manager, now), (TimeSpan?)null), With);
                break;
            case ["address", var name, var targets, .. var rest]:
                _addresses.TryAdd(name, new(name));
                _addresses[name].LeadTo(targets.Split(',').Select(target => rest.Aggregate(Reach(target), With)));
                break;
            case ["reload"]:
                _comparisons.Clear();
                _reloadedAt = now;
                break;
            default:
                throw new ScenarioException($"'{line}' is incomplete.");
        }
    }

    /// <summary>
    /// Returns the server that a login finds, which is a primary unless Primacy sees a standby. Its start identifies
    /// it, so the members need different ones.
    /// </summary>
    ReachedServer? Reach(string target) =>
        target is "timed-out"
            ? null
            : new(ObservationBuilder.Started + cluster[target].Started, cluster[target].Kind is MemberLine.Standby);

    static ReachedServer? With(ReachedServer? server, string word) =>
        word.Split('=', 2) switch
        {
            ["fenced"] => server! with { IsFenced = true, IsSynchronous = true },
            ["synchronous"] => server! with { IsSynchronous = true },
            ["started", var after] => server! with
            {
                StartedAt = ObservationBuilder.Started + ScenarioDuration.Parse(after),
            },
            _ => throw new ScenarioException($"address: unknown setting '{word}'."),
        };

    TimelineHistory HistoryOf(string name, DateTimeOffset now) =>
        new()
        {
            Instance = new(name),
            At = now,
            StartedAt = ObservationBuilder.Started + cluster[name].Started,
            Timeline = cluster[name].Timeline is { } timeline ? new(timeline) : null,
            Switches = [],
        };

    static TimelineHistory With(TimelineHistory history, string word) =>
        word.Split('=', 2) switch
        {
            ["tl", var number] => history with { Timeline = Number(number) },
            ["from", var switches] => history with { Switches = [.. switches.Split(',').Select(Switch)] },
            ["written", var after] => history with
            {
                HistoryWrittenAt = ObservationBuilder.Started + ScenarioDuration.Parse(after),
            },
            ["wal", var files] => history with { WalFiles = Files(history, files) },
            ["clock", var ahead] => history with { WalFiles = Ahead(history.WalFiles!, ScenarioDuration.Parse(ahead)) },
            ["hidden"] => history with { Switches = null, HistoryWrittenAt = null, MissingPrivileges = [Replication] },
            _ => throw new ScenarioException($"lineage: unknown setting '{word}'."),
        };

    /// <summary>
    /// Parses "62m@0/8000000": the oldest file was written 62 minutes after the start, and the WAL begins at this
    /// position.
    /// </summary>
    static WalDirectoryState Files(TimelineHistory history, string text) =>
        text.Split('@') is [var after, var begin]
            ? new(history.At, ObservationBuilder.Started + ScenarioDuration.Parse(after), Lsn.Parse(begin))
            : throw new ScenarioException($"'{text}' is not an oldest file such as 62m@0/8000000.");

    static WalDirectoryState Ahead(WalDirectoryState files, TimeSpan ahead) =>
        files with
        {
            ReadAt = files.ReadAt + ahead,
        };

    WalComparison ComparisonOf(string one, string other, DateTimeOffset now) =>
        new()
        {
            One = new(one),
            Other = new(other),
            At = now,
            OneStartedAt = ObservationBuilder.Started + cluster[one].Started,
            OtherStartedAt = ObservationBuilder.Started + cluster[other].Started,
            Relation = WalRelation.Unknown,
        };

    WalComparison With(WalComparison read, string word) =>
        word.Split('=', 2) switch
        {
            ["commits", var list] => read with
            {
                OneWrote = read.OneWrote! with { Newest = [.. list.Split(',').Select(one => Commit(one, read.At))] },
            },
            ["forked", var at] => read with { Relation = WalRelation.Forked, Fork = Lsn.Parse(at) },
            ["apart"] => read with { Relation = WalRelation.Apart },
            ["apart", var at] => read with { Relation = WalRelation.Apart, Fork = Lsn.Parse(at) },
            ["same", var to] => read with { Relation = WalRelation.Same, To = Lsn.Parse(to) },
            ["hidden"] => read with { Relation = WalRelation.Unknown, MissingPrivileges = [Replication] },
            ["from", var from] => read with { From = Lsn.Parse(from) },
            ["to", var to] => read with { To = Lsn.Parse(to) },
            ["refused"] => read with { UnknownReason = "the WAL at 0/5000 is not understood" },
            [var name, var counts] when name == read.One.Name => read with { OneWrote = Counts(read, name, counts) },
            [var name, var counts] when name == read.Other.Name => read with
            {
                OtherWrote = Counts(read, name, counts),
            },
            _ => throw new ScenarioException($"compare: unknown setting '{word}'."),
        };

    /// <summary>
    /// Parses "12/3": 12 commits, 3 of them by clients, up to the current position. "12/3@0/6000" gives another end,
    /// and "12/3@0/6000@61m..62m" the times of the first and last client commit, relative to the start.
    /// </summary>
    TransactionCounts Counts(WalComparison read, string name, string text)
    {
        var parts = text.Split('@');
        var counts = parts[0].Split('/');
        var to = parts.Length > 1 ? Lsn.Parse(parts[1]) : cluster[name].Lsn!.Value;
        // Without a fork, the count starts at the end of the member that is behind.
        var from = (read.Fork ?? read.To)!.Value;
        DateTimeOffset[] commits = parts.Length > 2 ? [.. parts[2].Split("..").Select(After)] : [];
        return new(
            from,
            to,
            Number(0),
            Number(1),
            commits is [var first, ..] ? first : null,
            commits is [.., var last] ? last : null
        );

        DateTimeOffset After(string time) => ObservationBuilder.Started + ScenarioDuration.Parse(time);

        long Number(int part) => long.Parse(counts[part], CultureInfo.InvariantCulture);
    }

    /// <summary>Reads an ID and an age: "7@2s". The sessions of "waiting=2" have the IDs 1 and 2.</summary>
    static ClientCommit Commit(string text, DateTimeOffset now)
    {
        var parts = text.Split('@');
        return new(uint.Parse(parts[0], CultureInfo.InvariantCulture), now - ScenarioDuration.Parse(parts[1]));
    }

    static ManagerReport ReportOf(string manager, DateTimeOffset now) =>
        new()
        {
            Manager = manager,
            Source = $"{manager.ToLowerInvariant()}.test",
            At = now,
            CanHaveQuorum = manager is "Patroni",
        };

    static (ManagerReport, TimeSpan?) With((ManagerReport Report, TimeSpan? Age) current, string word) =>
        word.Split('=', 2) switch
        {
            ["quorum"] => (current.Report with { HasQuorum = true }, current.Age),
            ["paused"] => (current.Report with { IsPaused = true }, current.Age),
            ["standby-cluster"] => (current.Report with { IsStandbyCluster = true }, current.Age),
            ["partial"] => (current.Report with { IsPartial = true }, current.Age),
            ["silent", var member] => (current.Report with { SilentMembers = [new(member)] }, current.Age),
            ["silent"] => (current.Report with { Error = "does not respond in time" }, current.Age),
            ["no-dcs"] => (
                current.Report with
                {
                    Error = ManagerReports.DcsFault,
                    DcsError = ManagerReports.DcsFault,
                },
                current.Age
            ),
            ["overdue"] => (current.Report with { IsLockOverdue = true }, current.Age),
            ["lock-age", var limit] => (
                current.Report with
                {
                    Rules = new(null, LockAgeMax: ScenarioDuration.Parse(limit)),
                },
                current.Age
            ),
            ["leader-no-dcs"] => (current.Report with { IsLeaderWithoutDcs = true }, current.Age),
            ["sync-mode"] => (current.Report with { Rules = new(0, PromotesOnlySynchronous: true) }, current.Age),
            ["strict-mode"] => (current.Report with { Rules = new(1, PromotesOnlySynchronous: true) }, current.Age),
            ["start-failed"] => (
                current.Report with
                {
                    Members = [.. current.Report.Members.Select(one => one with { HasFailedToStart = true })],
                },
                current.Age
            ),
            ["voters", var names] => (WithVoters(current.Report, names.Split(',')), current.Age),
            ["stopped", var member] => (current.Report with { Source = member, IsStopped = true }, current.Age),
            ["max-lag", var bytes] => (
                current.Report with
                {
                    Rules = new(null, LagBytesMax: ulong.Parse(bytes, CultureInfo.InvariantCulture)),
                },
                current.Age
            ),
            ["never"] => (current.Report with { Error = "rejects the login", HasNeverAnswered = true }, current.Age),
            ["closed"] => (
                current.Report with
                {
                    Error = "refuses connections",
                    IsRouter = true,
                    AcceptsNoClients = true,
                },
                current.Age
            ),
            ["age", var age] => (current.Report, ScenarioDuration.Parse(age)),
            [var name, var state] => (
                current.Report with
                {
                    Members = [.. current.Report.Members, ParseMember(name, state)],
                },
                current.Age
            ),
            _ => throw new ScenarioException($"claim: unknown setting '{word}'."),
        };

    /// <summary>Registers the named servers as direct followers of the reported primary.</summary>
    static ManagerReport WithVoters(ManagerReport report, string[] names)
    {
        var primary = report.Members.Single(one => one.Role is ServerRole.Primary).Name;
        return report with
        {
            Members =
            [
                .. report.Members.Select(one => names.Contains(one.Name) ? one with { Upstream = primary } : one),
            ],
        };
    }

    /// <summary>Parses "node1@a": a server that the manager calls node1, at the address of member a.</summary>
    static ReportedMember ParseMember(string name, string state) =>
        new(
            name.Split('@')[0],
            name.Split('@') is [_, var host] ? host : null,
            name.Contains('@', StringComparison.Ordinal) ? 5432 : null,
            state switch
            {
                "primary" => ServerRole.Primary,
                "standby" => ServerRole.Standby,
                _ => null,
            },
            state
        );

    /// <summary>Parses "3@0/5000", or "3@0/5000@" without a reason.</summary>
    static TimelineSwitch Switch(string text) =>
        text.Split('@') is [var parent, var at, .. var reason]
            ? new(Number(parent), Lsn.Parse(at), reason is [var why] ? why : "no recovery target specified")
            : throw new ScenarioException($"'{text}' is not a timeline switch such as 3@0/5000.");

    static TimelineId Number(string text) => new(uint.Parse(text, CultureInfo.InvariantCulture));
}
