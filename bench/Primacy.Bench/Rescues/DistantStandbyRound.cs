using Primacy.Bench.Rejoins;
using Primacy.Bench.Repairs;
using Primacy.Bench.SplitBrain;
using Primacy.Lab.Servers;
using Primacy.Peers;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rescues;

/// <summary>
/// One sudden crash under pgbench with a distant standby. The service and pg_receivewal stream to the same host, and
/// are compared by their cost to the primary and by the commits that they lack.
/// </summary>
internal sealed class DistantStandbyRound : IAsyncDisposable
{
    const string Old = "db1";
    const string New = "db2";
    const double LoadSeconds = 15;

    const string Heading = """
        | delay, ms | the standby lacks | after the catch-up | pg_receivewal lacks | sender for Primacy, % of a core | for pg_receivewal | result |
        | --- | --- | --- | --- | --- | --- | --- |
        """;

    readonly Timeline _timeline = new();
    readonly StackHosts _hosts = new(CancellationToken.None);
    readonly ManualStack _stack;
    readonly PrimacyService _service;
    readonly RescueClients _clients;

    DistantStandbyRound()
    {
        _stack = new(
            _hosts,
            new(PeerKind.ByHand)
            {
                Nodes = 2,
                Rejoin = RejoinSetup.Missing,
                // The distant standby has no slot, and lags by many segments.
                KeepsWal = true,
            }
        );
        _service = new(Executable, _stack, _timeline);
        _clients = new(_stack, RescueLoad.Pgbench);
    }

    static string Executable => Path.GetFullPath(CampaignService.Executable);

    /// <summary>Returns true if no catch-up has left more commits missing than pg_receivewal lacked.</summary>
    public static async Task<bool> RunAllAsync(string[] arguments)
    {
        var (delays, rounds, output) = BenchSettings.Read(
            arguments,
            settings =>
                (
                    settings.Numbers("--delays", "20,100"),
                    settings.Number("--rounds", 3, least: 1),
                    settings.Text("--output", "artifacts/rescue")
                )
        );
        BenchSettings.PrintLimit("a catch-up leaves no more commits missing than pg_receivewal lacks");
        Console.WriteLine(Heading);
        var isMet = true;
        foreach (var milliseconds in delays)
        foreach (var repetition in Enumerable.Range(1, rounds))
        {
            await using var round = new DistantStandbyRound();
            var name = $"Distant-{milliseconds}-{repetition}";
            isMet &= await LoggedRun.RunAsync(
                name,
                round._timeline,
                round._hosts,
                output,
                () => round.RunAsync(milliseconds)
            );
        }
        return isMet;
    }

    public async ValueTask DisposeAsync()
    {
        _service.Dispose();
        await _hosts.DisposeAsync();
    }

    async Task<bool> RunAsync(int milliseconds)
    {
        await _hosts.CreateAsync();
        using var relay = new DelayingRelay(
            _hosts.Outside,
            _hosts.Address(Old),
            TimeSpan.FromMilliseconds(milliseconds)
        );
        await StartAsync(relay.Start());
        var writing = _clients.RunAsync(Old, int.MaxValue);
        await _hosts.DelayUntilAsync(Timeline.Now + 3);
        var costs = await Task.WhenAll(MeasureSenderAsync("primacy%"), MeasureSenderAsync("pg_receivewal"));
        await CrashAsync(relay);
        await writing;
        const string Replaying = "SELECT '' WHERE pg_last_wal_replay_lsn() < pg_last_wal_receive_lsn() - 8192";
        await _hosts.UntilAsync(
            async () => await _stack.QueryAsync(New, Replaying) is [],
            $"{New} has replayed its WAL"
        );
        await _hosts.DelayUntilAsync(Timeline.Now + 2);
        var before = await _clients.FindMissingAsync(New);
        await _hosts.RunAsync(New, $"{Executable} hooks catch-up -D data --token-file member.token >hook.log 2>&1");
        await _stack.QueryAsync(New, "SELECT pg_promote()::text");
        var (after, lacked) = ((await _clients.FindMissingAsync(New)).Length, await CountLackedByReceiverAsync());
        var failure =
            !await _clients.IsBalancedAsync(New) ? "the sums of pgbench differ"
            : after > lacked ? "more is missing than pg_receivewal lacks"
            : null;
        Console.WriteLine(
            $"| {milliseconds} | {before.Length} | {after} | {lacked} | {costs[0]:F2} | {costs[1]:F2} | {failure ?? "ok"} |"
        );
        return failure is null;
    }

    async Task StartAsync(int relayPort)
    {
        await _stack.StartAsync();
        await _clients.PrepareAsync(Old, megabytes: 15);
        await _service.StartWithDefaultsAsync(_hosts);
        await _service.AllowCatchUpAsync(New);
        var source = $"host={_hosts.Outside} port={relayPort} user=postgres";
        await _stack.QueryAsync(New, $"ALTER SYSTEM SET primary_conninfo = '{source}'");
        await _stack.QueryAsync(New, "SELECT pg_reload_conf()::text");
        await _hosts.RunAsync(StackHosts.Monitor, "mkdir received");
        await _hosts.StartAsync(
            StackHosts.Monitor,
            "pg_receivewal",
            $"env PGPASSWORD={ManagedStack.PasswordOf("postgres")} pg_receivewal --no-loop -D received "
                + $"-h {_hosts.Address(Old)} -U postgres"
        );
        var senders = $"""
            SELECT '' FROM pg_stat_replication
             WHERE state = 'streaming' AND (application_name <> '{New}' OR client_addr = '{_hosts.Outside}')
            """;
        await _hosts.UntilAsync(async () => await _stack.QueryAsync(Old, senders) is [_, _, _], "all three stream");
    }

    /// <summary>The relay must fail in the same moment, or it would deliver the last commits.</summary>
    async Task CrashAsync(DelayingRelay relay)
    {
        var processes = (await _stack.QueryAsync(Old, "SELECT pid::text FROM pg_stat_activity")).ConvertAll(
            RejoinBench.Number
        );
        relay.Fail();
        processes.ForEach(id => _ = LibC.Kill(id, (int)HostSignal.Stop));
        await _hosts.PowerOffAsync(Old);
    }

    /// <summary>Returns the processor time of a WAL sender, in percent of a core.</summary>
    async Task<double> MeasureSenderAsync(string name)
    {
        var sql = $"SELECT pid::text FROM pg_stat_replication WHERE application_name LIKE '{name}'";
        var process = RejoinBench.Number((await _stack.QueryAsync(Old, sql)).Single());
        var (start, used) = (Timeline.Now, CpuClock.Read(process));
        await _hosts.DelayUntilAsync(start + LoadSeconds);
        return 100 * (CpuClock.Read(process) - used).TotalSeconds / (Timeline.Now - start);
    }

    /// <summary>The failed primary is started again, to name the transaction of each acknowledged mark.</summary>
    async Task<int> CountLackedByReceiverAsync()
    {
        await _service.KillAsync();
        await _hosts.RunAsync(
            StackHosts.Monitor,
            """
            cd received
            for file in *.partial; do mv "$file" "${file%.partial}"; done
            pg_waldump -r Transaction $(ls | head -n 1) $(ls | tail -n 1) 2>/dev/null |
                sed -n 's/.* tx: *\([0-9]*\), .* desc: COMMIT .*/\1/p' >../commits
            """
        );
        await _stack.BootAsync(Old);
        var received = string.Join(
            ',',
            _hosts.Read(StackHosts.Monitor, "commits").Split('\n', StringSplitOptions.RemoveEmptyEntries)
        );
        return (await _clients.FindMissingAsync(Old, $"xmin::text::bigint = ANY ('{{{received}}}')")).Length;
    }
}
