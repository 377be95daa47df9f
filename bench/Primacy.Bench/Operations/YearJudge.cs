using System.Text.Json.Nodes;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>Asks the servers and their neighbours after each step. A violation begins with its rule's name.</summary>
internal sealed class YearJudge(Site site)
{
    /// <summary>Three of the service's checks of the hooks.</summary>
    public const int StatusSeconds = 90;

    readonly List<Footprint> _footprints = [];

    /// <summary>The last time at which the primary lacked an acknowledged commit after a failover.</summary>
    double _lostAt = double.MinValue;

    /// <summary>The unanswered orders that the primary lacked before this step's merge.</summary>
    string[] _inDoubt = [];

    public List<string> Violations { get; } = [];

    /// <summary>The acknowledged commits that were missing after failovers, before the last merge of each.</summary>
    public int Lost { get; private set; }

    public Footprint? LastFootprint => _footprints.LastOrDefault();

    /// <summary>
    /// Every step must end with a cluster that is called protected with both hooks. So every failover begins with one,
    /// and no commit may stay missing.
    /// </summary>
    public async Task CheckAsync(YearStep step, double start)
    {
        await site.Hosts.UntilAsync(site.IsWholeAsync, "all members follow one primary");
        await site.Shop.WaitForCustomersAsync();
        Require(await site.Subscriber.IsCurrentAsync(), "subscriber: its rows are not those of the primary");
        if (Violations is [] && site.Manager.KeepsLogicalSlots)
            await site.Subscriber.WaitForSlotCopiesAsync();
        if (site.Installation.IsInstalled)
            await CheckStatusAsync();
        if (site.Installation is { IsInstalled: true, IsCurrent: true })
            await site.Outages.CheckAsync(start);
        await CheckRowsAsync(site.Primary);
        Require(
            await site.Hosts.WithinAsync(60, () => Task.FromResult(site.Reports.LastFinishedAt > start)),
            "reports: none has finished"
        );
        Violations.AddRange(site.Reports.Imbalances.Distinct().Select(line => $"reports: {line}"));
        Require(await site.Backups.IsArchivingAsync(), "archive: WAL does not reach it");
        var dump = await site.Backups.DumpAsync();
        Require(dump.ExitCode == 0, $"dump: {dump.Output}");
        if (step.IsFault && !await HasLostACommitAsync(start))
            site.Alerts.CheckNoLossIsPaged(start);
        _inDoubt = [];
        if (site.Installation.IsCurrent)
            site.Alerts.CheckPagesAreFew(start);
        // The first alert is the test of init, and the only one that planned work may cause.
        foreach (var alert in site.Receiver.Alerts.Where(one => one.IsFiring).Skip(1))
            site.Alerts.Require(step.IsFault || alert.At <= start, $"quiet: planned work has caused {alert.Name}");
        if (site.Installation is { IsInstalled: true, IsCurrent: true })
            _footprints.Add(await Footprint.MeasureAsync(site));
    }

    /// <summary>If Primacy could stream until a crash, the catch-up must supply all but the last moment.</summary>
    public async Task CheckPromotionAsync(double crashed, bool isStreamed)
    {
        var missing = await FindLostAsync();
        if (isStreamed)
            Require(!missing.Any(one => one.At < crashed - 1), $"catch-up: {site.Primary} lacks {Describe(missing)}");
        else
            Require(missing is not [], "lab: the crash has lost nothing");
    }

    /// <summary>Before the merge, an open loss must list each acknowledged commit that the primary lacks.</summary>
    public async Task CheckLossIsNamedAsync()
    {
        var missing = await FindLostAsync();
        site.Note($"{missing.Length} acknowledged commits are missing");
        Lost += missing.Length;
        _inDoubt = await site.Shop.FindAbsentAsync(site.Primary, [.. site.Shop.Unanswered]);
        var isNamed =
            missing is []
            || await site.Hosts.WithinAsync(
                site.Hosts.DeadlineSeconds,
                async () =>
                {
                    await site.DelayAsync(3);
                    const string List = "primacy recover orders --dry-run --output csv | grep -v ,earlier, || true";
                    var rows = await site.Systems.RunQuietlyAsync(Site.Watcher, List);
                    missing = Array.FindAll(missing, one => !rows.Contains(one.Mark, StringComparison.Ordinal));
                    return missing is [];
                }
            );
        Require(isNamed, $"named: no open loss has {Describe(missing)}");
    }

    /// <summary>Returns null if the cluster is called healthy and protected, with both hooks on each member.</summary>
    public async Task<string?> FindFaultOfStatusAsync()
    {
        if (await site.Installation.ReadStatusAsync() is not { } status)
            return "the service does not respond";
        if ($"{status["verdict"]}" != "healthy" || $"{status["primaries"]?.AsArray().FirstOrDefault()}" != site.Primary)
            return $"{status["verdict"]}: {status["summary"]}";
        return LevelOf(status) == "protected" && FindMembers(status, "installed").SetEquals(site.Stack.Nodes)
            ? null
            : status["protection"]?.ToJsonString() ?? "the status lacks the field 'protection'";
    }

    /// <summary>Call it outside a maintenance window, which lowers the state by itself.</summary>
    public async Task CheckHooksAreMissedAsync(IReadOnlyList<string> members)
    {
        JsonNode? status = null;
        var isLowered = await site.Hosts.WithinAsync(
            StatusSeconds,
            async () =>
            {
                await site.DelayAsync(2);
                status = await site.Installation.ReadStatusAsync();
                return status is not null
                    && LevelOf(status) == "partly"
                    && FindMembers(status, "missing").IsSupersetOf(members);
            }
        );
        site.Note($"without the hooks, the protection is {status?["protection"]?.ToJsonString()}");
        Require(isLowered, $"hooks: the state does not show that {string.Join(", ", members)} lost them");
    }

    /// <summary>Compares the service with its start, once it has deleted what it no longer needs.</summary>
    public async Task CheckGrowthAsync()
    {
        await site.Installation.RunAsync("primacy prune");
        string[] growth = ["it was not measured"];
        // The temporary slots of a promotion outlast it.
        await site.Hosts.WithinAsync(
            site.Hosts.DeadlineSeconds,
            async () =>
            {
                await site.DelayAsync(2);
                _footprints.Add(await Footprint.MeasureAsync(site));
                // The memory must also have stayed low after every step in between.
                var last = _footprints[^1] with
                {
                    MemoryMiB = _footprints.Max(one => one.MemoryMiB),
                };
                return (growth = [.. last.FindGrowthSince(_footprints[0])]) is [];
            }
        );
        await site.Installation.RunAsync("du -ak /var/lib/primacy | sort -n | tail -n 20");
        Violations.AddRange(growth.Select(line => $"growth: {line}"));
    }

    public async Task CheckRemovalAsync()
    {
        foreach (var node in site.Stack.Nodes)
        {
            var file = site.Manager.FileName;
            var traces = await site.Systems.RunQuietlyAsync(
                node,
                $"grep -E 'primacy |hooks' {file} || true; ls -d {file}.hooks {site.Data}.rescue 2>/dev/null || true"
            );
            Require(traces is "", $"removal: {node} still has {traces}");
            var objects = await site.Stack.QueryAsync(
                node,
                """
                SELECT nspname::text FROM pg_namespace WHERE nspname ~ 'primacy'
                UNION ALL SELECT slot_name::text FROM pg_replication_slots WHERE slot_name ~ 'primacy'
                UNION ALL SELECT name FROM pg_file_settings WHERE setting ~ 'primacy_'
                """,
                Site.Database
            );
            Require(objects is [], $"removal: {node} still has {string.Join(", ", objects)}");
        }
    }

    /// <summary>
    /// Restores the newest backup through all later timelines. Call it before each new backup, which would hide a hole
    /// in the archive.
    /// </summary>
    public async Task CheckBackupAsync()
    {
        await site.Shop.CloseAsync();
        Require(await site.Backups.IsArchivingAsync(), "archive: WAL does not reach it");
        await site.Backups.RestoreInWarehouseAsync();
        await CheckRowsAsync(Site.Warehouse);
        await site.Backups.DiscardRestoredAsync();
        site.Shop.Open();
    }

    static string LevelOf(JsonNode status) => $"{status["protection"]?["level"]}";

    /// <summary>Returns the members on which both hooks have a state.</summary>
    static HashSet<string> FindMembers(JsonNode status, string state) =>
        [
            .. from one in status["protection"]?["hooks"]?.AsArray() ?? []
            where $"{one["rewind"]}" == state && $"{one["catchUp"]}" == state
            select $"{one["instance"]}",
        ];

    static string Describe(Receipt[] receipts) =>
        $"{receipts.Length} commits, such as {string.Join(", ", receipts.Take(3).Select(one => $"{one.Mark} of {one.Server}"))}";

    async Task<Receipt[]> FindLostAsync()
    {
        var missing = await site.Shop.FindMissingAsync(site.Primary);
        if (missing is not [])
            _lostAt = Timeline.Now;
        return missing;
    }

    /// <summary>
    /// A payment that was made again stays missing for good. An order that the merge has brought back was committed,
    /// even if its answer never reached the customer.
    /// </summary>
    async Task<bool> HasLostACommitAsync(double start) =>
        _lostAt >= start
        || await site.Shop.LacksPaymentSinceAsync(site.Primary, start)
        || (await site.Shop.FindAbsentAsync(site.Primary, _inDoubt)).Length < _inDoubt.Length;

    async Task CheckStatusAsync()
    {
        string? fault = "it was not read";
        await site.Hosts.WithinAsync(
            StatusSeconds,
            async () =>
            {
                fault = await FindFaultOfStatusAsync() ?? site.Receiver.Firing.FirstOrDefault()?.Name;
                await site.DelayAsync(fault is null ? 0 : 1);
                return fault is null;
            }
        );
        Require(fault is null, $"status: {fault}");
        if (fault is not null)
            await site.Systems.TryRootAsync(Site.Watcher, "primacy status; primacy explain orders");
    }

    async Task CheckRowsAsync(string server)
    {
        const string Addresses = "SELECT 'addresses are missing' FROM addresses HAVING count(*) <> 500";
        var missing = await site.Shop.FindMissingAsync(server);
        Require(missing is [], $"payments: {server} lacks {Describe(missing)}");
        var imbalances = await site.Stack.QueryAsync(server, $"{Shop.Imbalances} UNION {Addresses}", Site.Database);
        Violations.AddRange(imbalances.Select(line => $"books: on {server}, {line}"));
    }

    void Require(bool holds, string violation)
    {
        if (!holds)
            Violations.Add(violation);
    }
}
