using System.Globalization;
using Primacy.Bench.Repairs;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rescues;

/// <summary>One failover of a busy shop from db1 to db2 under Patroni, and <c>primacy recover</c>.</summary>
internal sealed class BusyRound : IAsyncDisposable
{
    const string Old = "db1";
    const string New = "db2";
    const int NewOrders = 500;

    /// <summary>PostgreSQL's defaults, except that its checkpoints are far enough apart for the WAL of a run.</summary>
    static readonly Dictionary<string, string> Settings = new()
    {
        ["shared_buffers"] = "128MB",
        ["fsync"] = "on",
        ["wal_retrieve_retry_interval"] = "5s",
        ["max_wal_size"] = "16GB",
        ["checkpoint_timeout"] = "1h",
    };

    readonly BusyCase _case;
    readonly Timeline _timeline = new();
    readonly double _origin = Timeline.Now;
    readonly StackHosts _hosts = new(CancellationToken.None) { DeadlineSeconds = 900 };
    readonly PatroniStack _stack;
    readonly PrimacyService _service;
    readonly BusyShop _shop;
    readonly MemoryPeaks _peaks;

    public BusyRound(BusyCase one, int timeoutSeconds)
    {
        var options = new StackOptions(PeerKind.Patroni)
        {
            Nodes = 2,
            Settings = Settings,
            Rejoin = RejoinSetup.Missing,
            TimeoutSeconds = timeoutSeconds,
        };
        _case = one;
        _stack = new(_hosts, options);
        _service = new(Path.GetFullPath(CampaignService.Executable), _stack, _timeline) { HasLimitsOfChart = true };
        _shop = new(_stack, one);
        _peaks = new(_hosts.Root);
    }

    bool HasHook => _case.Route is BusyRoute.Hook;

    string[] CutHosts => HasHook ? [New, StackHosts.Monitor] : [New];

    public async Task<BusyOutcome> RunAsync()
    {
        await StartAsync();
        var megabytes = await TradeAsync();
        await LoseOrdersAsync();
        await _hosts.UntilAsync(() => _stack.Starts().Any(IsPromotion), $"{New} is promoted");
        var since = _stack.Starts().First(IsPromotion).At;
        await _shop.OrderAsync(New, NewOrders);
        await MaintainAsync("CHECKPOINT");
        if (await _shop.CountAsync(Old, New) > 0)
            throw new LabException("The failover has not lost all of the orders.");
        if (HasHook)
        {
            await OutliveWalAsync();
            since = Note($"{Old} returns");
            await RejoinAsync();
        }
        await _hosts.UntilAsync(_service.HasExportAsync, "the service has saved rows");
        var saved = Note("the rows are saved");
        _hosts.Write(StackHosts.Monitor, "decisions", BusyShop.Decisions);
        var decisions = $"{_hosts.Home(StackHosts.Monitor)}/decisions";
        var code = await _service.RunCommandAsync("recover", "orders", "--yes", "--decisions", decisions);
        var recovered = Timeline.Now;
        var damage = await _shop.FindDamageAsync(New);
        if (await _shop.CountAsync(New, New) != NewOrders)
            damage.Add("orders of the new primary are missing");
        return new(_case, await _shop.CountAsync(Old, New), damage, code)
        {
            WalMegabytes = megabytes,
            SavingSeconds = saved - since,
            RecoverSeconds = recovered - saved,
            Peaks = _peaks.Read(),
        };

        static bool IsPromotion(ServerStart start) => start is { Node: New, Kind: StartKind.Promotion };
    }

    public void SaveLogs(string directory) =>
        new RunResult { Timeline = _timeline.Format(_origin, []), Logs = _hosts.Logs() }.Save(directory);

    public async ValueTask DisposeAsync()
    {
        _peaks.Dispose();
        _service.Dispose();
        await _hosts.DisposeAsync();
    }

    async Task StartAsync()
    {
        await _hosts.CreateAsync();
        await _hosts.LinkProgramsAsync();
        await _stack.StartAsync();
        // An autovacuum beside the lost orders can exceed the default, and Patroni would then promote no member.
        await _hosts.RunAsync(
            Old,
            "patronictl -c patroni.yml edit-config --force --quiet --set maximum_lag_on_failover=1000000000"
        );
        foreach (var node in HasHook ? _stack.Nodes : [])
            await _service.InstallHookAsync(node);
        Note("the shop is created");
        await _shop.CreateAsync(Old);
        await CheckpointAsync();
        await _service.StartWithDefaultsAsync(_hosts);
    }

    /// <summary>The standby, too, keeps only the WAL since this checkpoint.</summary>
    async Task CheckpointAsync()
    {
        await _hosts.RunAsync(Old, "psql -Xq -h ~ -U postgres -c CHECKPOINT");
        await WaitForReplayAsync();
        await MaintainAsync("CHECKPOINT");
    }

    /// <summary>Returns the WAL since the last checkpoint, in MB.</summary>
    async Task<long> TradeAsync()
    {
        const string Distance =
            "SELECT round((pg_current_wal_lsn() - redo_lsn) / 1e6)::text FROM pg_control_checkpoint()";
        // The first orders move the stocks to their lasting pages.
        await _shop.TradeAsync(Old, 30);
        await CheckpointAsync();
        Note("the traffic begins");
        await _shop.TradeAsync(Old, _case.WalMegabytes);
        await WaitForReplayAsync();
        var megabytes = long.Parse((await _stack.QueryAsync(Old, Distance))[0], CultureInfo.InvariantCulture);
        return megabytes >= _case.WalMegabytes ? megabytes : throw new LabException("A checkpoint has interfered.");
    }

    async Task LoseOrdersAsync()
    {
        Note($"{Old} is cut off");
        await _hosts.CutAsync(Old, CutHosts);
        await _shop.OrderAsync(Old, BusyShop.LostOrders);
        if (!HasHook)
            await WaitForWalAsync(Old, "write_lsn", "application_name LIKE 'primacy%'", "the orders are recorded");
        Note($"{Old} fails");
        await _hosts.PowerOffAsync(Old);
    }

    /// <summary>A lower max_wal_size ends Primacy's slot, as more traffic or 15 minutes would.</summary>
    async Task OutliveWalAsync()
    {
        var segment = (await _stack.QueryAsync(New, "SELECT pg_walfile_name(pg_current_wal_lsn())"))[0];
        await MaintainAsync("ALTER SYSTEM SET max_wal_size = '128MB'", "SELECT pg_reload_conf()");
        await _shop.TradeAsync(New, 70);
        await MaintainAsync("VACUUM products, orders, order_items", "VACUUM FULL products");
        await _hosts.UntilAsync(
            async () =>
            {
                await _stack.RecycleWalAsync(New);
                var old = $"SELECT name FROM pg_ls_waldir() WHERE length(name) = 24 AND name <= '{segment}'";
                return await _stack.QueryAsync(New, old) is [];
            },
            $"{New} has recycled its WAL"
        );
    }

    /// <summary>Patroni rewinds the old primary. That cannot start without the recycled WAL, and is cloned.</summary>
    async Task RejoinAsync()
    {
        await _hosts.HealAsync(Old, CutHosts);
        await _stack.BootAsync(Old);
        await _hosts.UntilAsync(
            () => _hosts.Read(Old, "server.log").Contains("pg_rewind exit code=", StringComparison.Ordinal),
            $"Patroni has run pg_rewind on {Old}"
        );
        Note($"{Old} is cloned");
        await _hosts.UntilAsync(
            async () =>
            {
                await _hosts.RunAsync(
                    Old,
                    $"patronictl -c patroni.yml reinit orders {Old} --force >>reinit.log 2>&1 || true"
                );
                return _hosts.Read(Old, "reinit.log").Contains("Success", StringComparison.Ordinal);
            },
            $"Patroni clones {Old}"
        );
    }

    /// <summary>Runs statements on db2 that may take longer than a query of the stack.</summary>
    Task MaintainAsync(params string[] statements) =>
        _hosts.RunAsync(
            New,
            $"psql -Xq -h ~ -U postgres {_stack.Options.Database} -v ON_ERROR_STOP=1 "
                + string.Join(' ', statements.Select(statement => $"-c \"{statement}\""))
        );

    Task WaitForReplayAsync() =>
        WaitForWalAsync(Old, "replay_lsn", $"application_name = '{New}'", $"{New} has caught up");

    async Task WaitForWalAsync(string primary, string position, string receiver, string what)
    {
        var end = (await _stack.QueryAsync(primary, "SELECT pg_current_wal_flush_lsn()::text"))[0];
        var sql = $"SELECT application_name FROM pg_stat_replication WHERE {receiver} AND {position} >= '{end}'";
        await _hosts.UntilAsync(async () => await _stack.QueryAsync(primary, sql) is [_, ..], what);
    }

    double Note(string text)
    {
        _timeline.Add("LAB", text);
        return Timeline.Now;
    }
}
