using System.Globalization;
using Primacy.Bench.Repairs;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rescues;

/// <summary>One failover from db1 to db2 under pgbench, with <c>hooks install --catch-up</c> and no merge.</summary>
internal sealed class CatchUpRound : IAsyncDisposable
{
    const string Old = "db1";
    const string New = "db2";
    const double LagSeconds = 2;
    const double MissingSecondsMax = 0.1;
    const double HookSecondsMax = 1;
    const double DeadServiceSecondsMax = 2;

    const string Heading = """
        | run | missing | of the last, s | hook, s | failover, s | commit, ms | synchronous, ms | result |
        | --- | --- | --- | --- | --- | --- | --- | --- |
        """;

    readonly Timeline _timeline = new();
    readonly StackHosts _hosts;
    readonly ManagedStack _stack;
    readonly PrimacyService _service;
    readonly RescueClients _clients;

    CatchUpRound(PeerKind manager, int timeoutSeconds)
    {
        var options = new StackOptions(manager)
        {
            Nodes = 2,
            Rejoin = RejoinSetup.Missing,
            TimeoutSeconds = timeoutSeconds,
        };
        _hosts = new(CancellationToken.None);
        _stack = manager is PeerKind.Patroni ? new PatroniStack(_hosts, options) : new RepmgrStack(_hosts, options);
        _service = new(Executable, _stack, _timeline);
        _clients = new(_stack, RescueLoad.Pgbench);
    }

    /// <summary>The standby falls behind in each case. The primary then crashes, unless it is only cut off.</summary>
    enum Case
    {
        Crash,
        CutOff,
        WithoutHook,

        /// <summary>The service's host drops all packets of the standby, which is the slowest way to fail.</summary>
        DeadService,
    }

    static string Executable => Path.GetFullPath(CampaignService.Executable);

    /// <summary>Runs one case at a time, because times are its result. Returns true if all meet their goals.</summary>
    public static async Task<bool> RunAllAsync(PeerKind[] managers, int timeoutSeconds, string output)
    {
        BenchSettings.PrintLimit($"at most the last {MissingSecondsMax} s of commits is missing");
        BenchSettings.PrintLimit(
            $"the hook takes at most {HookSecondsMax} s, and {DeadServiceSecondsMax} s with a dead service"
        );
        Console.WriteLine(Heading);
        var isMet = true;
        foreach (var one in Enum.GetValues<Case>())
        foreach (var manager in managers)
        {
            await using var round = new CatchUpRound(manager, timeoutSeconds);
            var name = $"{manager}-{one}-CatchUp";
            isMet &= await LoggedRun.RunAsync(
                name,
                round._timeline,
                round._hosts,
                output,
                () => round.RunAsync(name, one)
            );
        }
        return isMet;
    }

    public async ValueTask DisposeAsync()
    {
        _service.Dispose();
        await _hosts.DisposeAsync();
    }

    async Task<bool> RunAsync(string name, Case one)
    {
        await StartAsync();
        var (synchronous, asynchronous) = (
            await MeasureCommitAsync("*", "sync"),
            await MeasureCommitAsync("", "async")
        );
        await _service.StartWithDefaultsAsync(_hosts);
        if (one is not Case.WithoutHook)
            await InstallAsync();
        var failover = await FailOverAsync(one);
        var missing = await _clients.FindMissingAsync(New);
        var (began, ended) =
            one is Case.WithoutHook ? (double.MaxValue, double.MaxValue) : (Read("began"), Read("ended"));
        // Commits after the start of the promotion belong to a split.
        var seconds = missing is [] ? 0 : Math.Max(0, Math.Min(began, missing.Max()) - missing.Min());
        var failure = one switch
        {
            _ when !await _clients.IsBalancedAsync(New) => "the sums of pgbench differ",
            Case.WithoutHook => missing is [] ? "the fault has lost nothing" : null,
            Case.DeadService => ended - began > DeadServiceSecondsMax ? "the hook took too long" : null,
            _ when seconds > MissingSecondsMax => $"more than the last {MissingSecondsMax} s is missing",
            _ => ended - began > HookSecondsMax ? "the hook took too long" : null,
        };
        Console.WriteLine(
            $"| {name} | {missing.Length} | {seconds:F2} | {ended - began:F2} | {failover:F1} "
                + $"| {asynchronous:F2} | {synchronous:F2} | {failure ?? "ok"} |"
        );
        return failure is null;
    }

    async Task StartAsync()
    {
        await _hosts.CreateAsync();
        await _hosts.LinkProgramsAsync();
        await _stack.StartAsync();
        await _clients.PrepareAsync(Old, megabytes: 15);
    }

    /// <summary>Returns the mean milliseconds of one client's commits, with these synchronous standbys.</summary>
    async Task<double> MeasureCommitAsync(string standbys, string state)
    {
        await _stack.QueryAsync(Old, "CREATE TABLE IF NOT EXISTS latency (n int)");
        await _stack.QueryAsync(Old, $"ALTER SYSTEM SET synchronous_standby_names = '{standbys}'");
        await _stack.QueryAsync(Old, "SELECT pg_reload_conf()::text");
        const string Sql = "SELECT sync_state FROM pg_stat_replication WHERE replay_lsn >= pg_current_wal_lsn()";
        await _hosts.UntilAsync(async () => (await _stack.QueryAsync(Old, Sql)).Contains(state), $"{New} is {state}");
        await _hosts.RunAsync(
            New,
            $"echo 'INSERT INTO latency VALUES (1)' | pgbench -n -f - -t 2000 -h {_hosts.Home(Old)} "
                + "-U postgres postgres | grep 'latency average' | cut -d' ' -f4 >latency"
        );
        return Read("latency");
    }

    /// <summary>Follows the manual, and then has the installed script note its times.</summary>
    async Task InstallAsync()
    {
        var file = _stack is PatroniStack ? "patroni.yml" : "repmgr.conf";
        await _service.InstallCatchUpAsync(New, $"--manager-config {file}");
        var script = $"{file}.hooks/before-promotion";
        _hosts.Write(New, "timed", "#!/bin/sh\ncd; date +%s.%N >began; ./hook >>hook.log; date +%s.%N >ended\n");
        await _hosts.RunAsync(New, $"cp {script} hook && cat timed >{script}");
    }

    /// <summary>Returns the seconds from the start of the lag until the new primary is ready.</summary>
    async Task<double> FailOverAsync(Case one)
    {
        var writing = _clients.RunAsync(Old, int.MaxValue);
        await _hosts.UntilAsync(
            async () =>
                await _stack.QueryAsync(New, "SELECT mark FROM commits", _stack.Options.Database) is { Count: > 200 },
            "the clients commit"
        );
        if (one is Case.DeadService)
            await _hosts.CutAsync(StackHosts.Monitor, [New]);
        var failed = Timeline.Now;
        await _hosts.CutAsync(Old, [New, StackHosts.Etcd]);
        await _hosts.DelayUntilAsync(Timeline.Now + LagSeconds);
        if (one is not Case.CutOff)
            await _hosts.PowerOffAsync(Old);
        await _hosts.UntilAsync(() => _stack.Starts().Any(IsPromotion), $"{New} is promoted");
        await _hosts.PowerOffAsync(Old);
        await writing;
        await _clients.RunAsync(New, transactions: 10);
        return _stack.Starts().First(IsPromotion).At - failed;

        static bool IsPromotion(ServerStart start) => start is { Node: New, Kind: StartKind.Promotion };
    }

    double Read(string file) => double.Parse(_hosts.Read(New, file), CultureInfo.InvariantCulture);
}
