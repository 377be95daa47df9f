using System.Collections.Concurrent;
using Primacy.Analysis.Detectors;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair.Fencing;
using Primacy.Repair.Routers;
using Primacy.Saving.Recording;
using Primacy.Topology;

namespace Primacy.Repair.Readiness;

/// <summary>Checks for each member whether it could be repaired if it lost a split. It changes nothing.</summary>
internal sealed class RepairReadinessCheck(
    ServerLookup lookup,
    RepairPolicy policy,
    AvailableActionsProvider actions,
    SqlFence fence,
    PgpoolRouter router,
    RepairTimeouts timeouts,
    TimeProvider time,
    FindSavingPolicy saving
)
{
    const string Sql = """
        SELECT (current_setting('wal_log_hints') = 'on' OR current_setting('data_checksums') = 'on')::text,
               current_setting('wal_keep_size'), current_setting('full_page_writes'),
               (pg_size_bytes(current_setting('max_slot_wal_keep_size'))
                    NOT BETWEEN 0 AND pg_size_bytes(current_setting('max_wal_size')) - 1)::text
        """;

    readonly RejoinDryRun _dryRun = new(lookup, time);
    readonly HookCheck _hooks = new(lookup, timeouts.Observation, time);

    /// <summary>The last results of the configured commands.</summary>
    readonly ConcurrentDictionary<(string Cluster, InstanceId), CommandResults> _commands = new();

    public Task<RepairReadiness> RunAsync(ClusterView view, bool runsCommands, CancellationToken cancellation) =>
        RunAsync(view, policy.ReadContext(view.Cluster), runsCommands, cancellation);

    /// <param name="runsCommands">False to repeat the last results of the configured commands instead.</param>
    public async Task<RepairReadiness> RunAsync(
        ClusterView view,
        RepairContext context,
        bool runsCommands,
        CancellationToken cancellation
    )
    {
        var routing = CheckRouterAsync(view, cancellation);
        var members = await Task.WhenAll(
            view.Members.Select(one => CheckAsync(view, one, routing, runsCommands, cancellation))
        );
        return new(view.Cluster, time.GetUtcNow(), [.. members])
        {
            Outlook = new AutomationOutlook(context, view, members).Describe(),
        };
    }

    /// <summary>Checks whether the service may export the rows of a cluster.</summary>
    public bool SavesRows(string cluster) => saving(cluster).SavesRows;

    /// <summary>
    /// Returns whether the members, or the logins or hooks of half of them, differ from a complete check. A login costs
    /// a server as much as dozens of probes, and a changed role shows on every member, so they take turns.
    /// </summary>
    public async Task<bool> HasChangedAsync(
        ClusterView view,
        RepairReadiness last,
        int turn,
        CancellationToken cancellation
    )
    {
        var known = last.Members.Where(one => one.WasChecked).ToDictionary(one => one.Instance);
        RepairTarget[] targets =
        [
            .. view.Members.Select(one => RepairCaseFinder.Target(view, one)).OfType<RepairTarget>(),
        ];
        if (targets is [])
            return false;
        if (!targets.All(one => known.ContainsKey(one.Instance)))
            return true;
        foreach (var target in SelectDue(targets, turn))
        {
            if (await HasChangedAsync(target, known[target.Instance], cancellation))
                return true;
        }
        return false;
    }

    /// <summary>Two turns cover a cluster of any size, so that an operator soon sees a new hook.</summary>
    internal static IEnumerable<T> SelectDue<T>(T[] members, int turn) =>
        members.Where((_, index) => members.Length == 1 || index % 2 == turn % 2);

    async Task<bool> HasChangedAsync(RepairTarget target, MemberRepairReadiness before, CancellationToken cancellation)
    {
        var showsHooks = !before.RejectsLogin && before.Hooks?.Rewind is not HookState.Unknown;
        var hooks = showsHooks ? await _hooks.RunAsync(target, cancellation) : null;
        if (hooks is not null && hooks != before.Hooks)
            return true;
        var rejectsLogin = await CheckLoginAsync(target, cancellation, isOwnVerified: hooks is not null) is not [];
        return rejectsLogin != before.RejectsLogin;
    }

    /// <summary>The other requirements report a server that is busy or down.</summary>
    async Task<RepairRequirement[]> CheckLoginAsync(
        RepairTarget member,
        CancellationToken cancellation,
        bool isOwnVerified = false
    ) =>
        lookup.FindCluster(member.Cluster) is { } cluster
        && lookup.FindConnection(member) is { } own
        && await LoginCheck.RunAsync(cluster, own, cancellation, isOwnVerified) is { IsRejected: true } failure
            ? [new(RepairRequirement.Login, false, $"A new login fails: {failure.Detail.Replace('\n', ' ')}")]
            : [];

    async Task<MemberRepairReadiness> CheckAsync(
        ClusterView view,
        Member member,
        Task<RepairRequirement[]> routing,
        bool runsCommands,
        CancellationToken cancellation
    )
    {
        if (RepairCaseFinder.Target(view, member) is not { } target)
        {
            var reason = member.State switch
            {
                null => member.NoAnswerReason,
                { IsReplicationHidden: true } => "hides its replication from Primacy's role, which lacks pg_monitor",
                _ => "does not stream",
            };
            return new(member.Id, [new("server", false, $"{member.Id} {reason}.")]) { WasChecked = false };
        }
        var others = view.Primaries.Concat(view.Standbys).Where(one => one.Id != member.Id);
        var keep =
            others.Select(one => RepairCaseFinder.Target(view, one)).FirstOrDefault(one => one is not null) ?? target;
        var mode = lookup.ModeOf(view.Cluster);
        var login = await CheckLoginAsync(target, cancellation);
        var available = actions.CheckAllAsync(target, keep, fork: null, cancellation);
        var gaps = fence.FindGapsAsync(target, cancellation);
        var settings = CheckSettingsAsync(target, view.Members.Count, cancellation);
        var commands = runsCommands ? RunCommandsAsync() : Task.CompletedTask;
        var rows = RowAccessCheck.RunAsync(lookup.FindConnection(target), timeouts.Catalog, time, cancellation);
        var sequences = login is [] ? CheckGapAsync(target, cancellation) : Task.FromResult<RepairRequirement[]>([]);
        var ways = MemberRepairReadiness.Judge(await available, mode, view.FindLockManager()).ToArray();
        // Under protect, a repair waits for the rows of its loser even if the service saves no others.
        var needsRows = mode is RepairMode.Protect || saving(view.Cluster).ReadsRows;
        var hooks = await _hooks.RunAsync(target, cancellation);
        await commands;
        var (dryRun, host) = GetCommandResults(target);
        return new(
            member.Id,
            [
                .. login,
                .. CheckName(target),
                .. ways,
                .. await gaps,
                .. dryRun,
                .. (await rows).Select(one => one with { IsOptional = !needsRows }),
                .. await sequences,
                .. await routing,
                .. CheckManager(view, member, mode),
                .. await settings,
                CheckRescue(view, target, hooks, [.. ways, .. await rows, .. await settings]),
                .. host,
                .. CheckSpace(view.Cluster),
                .. CheckDeclaration(view, member),
            ]
        )
        {
            Hooks = hooks,
        };

        async Task RunCommandsAsync()
        {
            var check = CheckHostAsync(target, cancellation);
            var tried = await _dryRun.CheckAsync(view, target, keep, cancellation);
            _commands[(view.Cluster, target.Instance)] = new(tried, await check);
        }
    }

    CommandResults GetCommandResults(RepairTarget member) =>
        _commands.TryGetValue((member.Cluster, member.Instance), out var results) ? results
        : lookup.OptionsOf(member.Cluster) is { CheckCommand.Count: 0, RejoinCommand.Count: 0 } ? new([], [])
        : new([], [Advice("host", "The configured commands are not tried without a login, or with 'repair: off'.")]);

    RepairRequirement CheckRescue(ClusterView view, RepairTarget member, MemberHooks? hooks, RepairRequirement[] others)
    {
        var managers = lookup.ManagersOf(view.Cluster).Listed | ManagerStatement.FindEvident(view);
        var isPod = lookup.FindPod(member) is not null;
        return new RescueOutlook(SavesRows(view.Cluster), managers, isPod, hooks?.Rewind).Judge(others);
    }

    async Task<RepairRequirement[]> CheckGapAsync(RepairTarget member, CancellationToken cancellation)
    {
        const string Name = "gap";
        var isWanted =
            lookup.OptionsOf(member.Cluster).SequenceGap > 0 && lookup.ModeOf(member.Cluster) is not RepairMode.Observe;
        if (!isWanted || actions.Tools.Sequences is not { } mover)
            return [];
        using var deadline = new Deadline(timeouts.Catalog, time, cancellation);
        return await mover.TryGapAsync(member, deadline.Token) switch
        {
            ([], _) => [new(Name, true, "Primacy can leave a gap in the sequences after a failover.")],
            (_, true) when deadline.HasExpired =>
            [
                new(Name, false, "The sequences could not be checked in time.") { IsUnknown = true },
            ],
            var (omissions, isUnknown) => [new(Name, false, string.Join(" ", omissions)) { IsUnknown = isUnknown }],
        };
    }

    RepairRequirement[] CheckName(RepairTarget member) =>
        lookup.FindConnection(member) is { } own && KnownAddresses.Shared.FindFailure(own.Host) is { } failure
            ? [Advice("dns", $"{failure}. Primacy uses its last address. Repair DNS before Primacy restarts.")]
            : [];

    RepairRequirement[] CheckSpace(string cluster) =>
        actions.Tools.Saved?.FindShortage(cluster) is { } shortage ? [new("space", false, shortage)] : [];

    IEnumerable<RepairRequirement> CheckDeclaration(ClusterView view, Member member) =>
        from fault in ConfigurationFaults.Find(view, lookup.FindCluster(view.Cluster)?.Policy.Analysis ?? new())
        where fault.Instance == member.Id
        select new RepairRequirement("members", false, fault.Text);

    RepairRequirement[] CheckManager(ClusterView view, Member member, RepairMode mode)
    {
        var obstacle =
            lookup.ManagersOf(view.Cluster).Check(view, mode)?.Reason
            ?? ProtectionGaps.DescribeSilentPatroni(view, member);
        return mode is RepairMode.Protect && obstacle is not null ? [new("manager", false, obstacle)] : [];
    }

    async Task<RepairRequirement[]> CheckRouterAsync(ClusterView view, CancellationToken cancellation)
    {
        var name = view.Cluster;
        if (lookup.FindCluster(name) is not { Managers.Pgpools.Count: > 0 } cluster)
            return [];
        if (cluster.Managers.IsDiscovered)
            return [await CheckPodRoutersAsync(view, cluster, cancellation)];
        var (obstacle, isSlow) = await router.TryLoginsAsync(name, cancellation);
        var isOptional = cluster is { Managers.Pcp: null, Repair: RepairMode.Observe or RepairMode.Propose };
        var detail = obstacle ?? "The pcp login works at every pgpool.";
        if (obstacle is not null)
            detail +=
                " Unless it is moved first, pgpool may run failover_command when a fence ends its sessions: from version 4.3 "
                + "on, set failover_on_backend_shutdown = off.";
        return [new("router", obstacle is null, detail) { IsOptional = isOptional, IsUnknown = isSlow }];
    }

    /// <summary>Without pcp a repair still works, so that is a gap of protection and not a failed check.</summary>
    async Task<RepairRequirement> CheckPodRoutersAsync(
        ClusterView view,
        ClusterOptions cluster,
        CancellationToken cancellation
    )
    {
        if (
            view.Evidence.ManagerReports.FirstOrDefault(one => one is { IsRouter: true, Error: not null }) is { } silent
        )
            return Advice(
                "router",
                $"{silent.DisplayName} {silent.Error}. A repair is only verified when it responds."
            );
        if (cluster.Managers.Pcp is null)
            return new("router", true, "A plan that deletes pods also restarts each pgpool that does not follow.");
        var (obstacle, isSlow) = await router.TryLoginsAsync(cluster.Name, cancellation);
        return new("router", obstacle is null, obstacle ?? "The pcp login works at every pgpool.")
        {
            IsUnknown = isSlow,
        };
    }

    async Task<RepairRequirement[]> CheckSettingsAsync(RepairTarget member, int members, CancellationToken cancellation)
    {
        if (lookup.FindConnection(member) is not { } settings)
            return [];
        var timeout = timeouts.Availability;
        using var deadline = new Deadline(timeout, time, cancellation);
        try
        {
            await using var session = await PostgresConnection.OpenAsync(settings, timeout, deadline.Token);
            var row = await session.QueryRowAsync($"{Sql}, {WalRetainer.HasSpareSlot(members)}::text");
            return
            [
                row[0] == "true"
                    ? new("rewind", true, "It has checksums or wal_log_hints.")
                    : Advice(
                        "rewind",
                        "A rejoin needs a new copy. For pg_rewind, set wal_log_hints = on and restart the server."
                    ),
                row[1] != "0"
                    ? new("retention", true, $"It keeps {row[1]} of WAL.")
                    : Advice("retention", "A checkpoint may remove WAL before it is saved. Set wal_keep_size."),
                .. members > 1 && SavesRows(member.Cluster) ? CheckImages(row) : [],
            ];
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            return
            [
                new("server", false, $"{member.Instance} cannot be queried: {ConnectionErrors.Describe(fault)}.")
                {
                    IsUnknown = deadline.HasExpired || ConnectionErrors.IsTimeout(fault),
                },
            ];
        }
    }

    /// <summary>Lost updates are decoded with the page images since the last checkpoint.</summary>
    static RepairRequirement[] CheckImages(string?[] settings)
    {
        var remedy = settings switch
        {
            [_, _, "off", ..] => "Set full_page_writes = on.",
            [.., "false", _] => "Set max_slot_wal_keep_size to at least max_wal_size.",
            [.., "false"] => "Raise max_replication_slots, so that one is free beside those of the members.",
            _ => null,
        };
        return remedy is null
            ? []
            :
            [
                new(
                    "images",
                    false,
                    $"Lost updates may not come back without the page images since the last checkpoint. {remedy}"
                ),
            ];
    }

    /// <summary>SQL shows neither the free space on a host nor whether the configured commands can reach it.</summary>
    async Task<RepairRequirement[]> CheckHostAsync(RepairTarget member, CancellationToken cancellation)
    {
        var options = lookup.OptionsOf(member.Cluster);
        if (options.CheckCommand.Count == 0)
        {
            const string Untested =
                "Only 'checkCommand' under 'repair' can test what a dry run leaves out, such as room for a copy.";
            return options.StopCommand.Count + options.RejoinCommand.Count > 0 ? [Advice("host", Untested)] : [];
        }
        var command = lookup.GetCommand(one => one.CheckCommand, member.Cluster, member.ToInstance());
        var result = await command.RunAsync(timeouts.Observation, time, cancellation);
        return [new("host", result.IsDone, result.Outcome) { IsUnknown = result.HasTimedOut }];
    }

    static RepairRequirement Advice(string name, string detail) => new(name, false, detail) { IsOptional = true };

    sealed record CommandResults(RepairRequirement[] DryRun, RepairRequirement[] Host);
}
