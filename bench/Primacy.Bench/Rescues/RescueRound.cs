using System.Text.RegularExpressions;
using Primacy.Bench.Repairs;
using Primacy.Peers;
using Primacy.Peers.Stacks;
using Primacy.Saving.Copies;

namespace Primacy.Bench.Rescues;

/// <summary>One failover from db1 to db2 that loses commits, the manager's rewind, and the merge.</summary>
internal sealed partial class RescueRound : IAsyncDisposable
{
    const string Old = "db1";
    const string New = "db2";

    /// <summary>Longer than the second that the service may miss, and shorter than the managers' timeout.</summary>
    const double LagSeconds = 2;

    readonly RescueCase _case;
    readonly Timeline _timeline = new();
    readonly double _origin = Timeline.Now;
    readonly StackHosts _hosts;
    readonly ManagedStack _stack;
    readonly PrimacyService _service;
    readonly RescueClients _clients;
    bool _endsInForkSegment;

    public RescueRound(RescueCase one, int timeoutSeconds, CancellationToken cancellation)
    {
        var options = new StackOptions(one.Manager)
        {
            Nodes = 2,
            Archives = one.Arm is RescueArm.Archive,
            Rejoin = RejoinSetup.Missing,
            TimeoutSeconds = timeoutSeconds,
        };
        _case = one;
        _hosts = new(cancellation) { DeadlineSeconds = (20 * timeoutSeconds) + (one.Megabytes / 10) };
        _stack = one.Manager is PeerKind.Patroni ? new PatroniStack(_hosts, options) : new RepmgrStack(_hosts, options);
        _service = new(Executable, _stack, _timeline);
        _clients = new(_stack, one.Load);
    }

    static string Executable => Path.GetFullPath(CampaignService.Executable);

    bool EndsWithRecover => _case.Arm is RescueArm.Archive or RescueArm.Hook;

    /// <summary>The hosts from which the fault separates the primary.</summary>
    string[] CutHosts =>
        _case.Fault switch
        {
            RescueFault.Demotion => [],
            RescueFault.FarSide => [New, StackHosts.Etcd, StackHosts.Monitor],
            _ => [New, StackHosts.Etcd],
        };

    public async Task<RescueOutcome> RunAsync()
    {
        await StartAsync();
        var writing = _clients.RunAsync(Old, int.MaxValue);
        await _hosts.UntilAsync(
            async () =>
                await _stack.QueryAsync(New, "SELECT mark FROM commits", _stack.Options.Database) is { Count: > 20 },
            "the clients commit"
        );
        var failed = Note("the fault begins");
        await FailAsync();
        var promoted = await WaitForStartAsync(New, StartKind.Promotion);
        await _clients.RunAsync(New, transactions: 10);
        // Before the first checkpoint since the promotion, pg_rewind would find nothing to do.
        await _stack.QueryAsync(New, "CHECKPOINT");
        if (_stack is RepmgrStack)
            await _hosts.UntilAsync(
                async () =>
                    await _stack.QueryAsync(
                        New,
                        "SELECT node_name FROM repmgr.nodes WHERE type = 'primary' AND active",
                        "repmgr"
                    )
                        is [New],
                "repmgr has registered the promotion"
            );
        var returned = Note("the rejoin begins");
        await RejoinAsync();
        var rejoined = _stack.Starts().Last(one => one.Node == Old).At;
        await writing;

        var lost = await _clients.FindMissingAsync(New);
        var isHandled = _case.Arm is not RescueArm.Alone && lost is not [];
        var isNotified = isHandled && await _hosts.WithinAsync(_stack.Options.ReactionSeconds, IsNotifiedAsync);
        if (isHandled)
            await (EndsWithRecover ? RecoverAsync() : MergeAsync());
        var missing = await _clients.FindMissingAsync(New);
        return new(_case, lost.Length, missing.Length, missing is [] ? 0 : lost.Max() - missing.Min())
        {
            IsNotified = isNotified,
            EndsInForkSegment = _endsInForkSegment,
            IsBalanced = await _clients.IsBalancedAsync(New),
            FailoverSeconds = promoted - failed,
            RejoinSeconds = rejoined - returned,
        };
    }

    public void SaveLogs(string directory) =>
        new RunResult { Timeline = _timeline.Format(_origin, []), Logs = _hosts.Logs() }.Save(directory);

    public async ValueTask DisposeAsync()
    {
        _service.Dispose();
        await _hosts.DisposeAsync();
    }

    async Task StartAsync()
    {
        if (!EndsWithRecover)
            _hosts.Variables =
                $"PRIMACY_URL={_service.Url} PRIMACY_TOKEN_FILE={_hosts.Home(StackHosts.Monitor)}/operator.token";
        await _hosts.CreateAsync();
        if (_case.Arm is RescueArm.Hook)
            await _hosts.LinkProgramsAsync();
        await _stack.StartAsync();
        foreach (var node in _case.Arm is RescueArm.Hook ? _stack.Nodes : [])
            await _hosts.RunAsync(node, $"{Executable} hooks install --yes >hooks.log 2>&1");
        await _clients.PrepareAsync(Old, _case.Megabytes);
        if (_case.Arm is RescueArm.Archive)
            await _stack.QueryAsync(Old, "SELECT pg_switch_wal()::text");
        await _stack.QueryAsync(Old, "CHECKPOINT");
        await WaitForReplayAsync(New, Old);
        if (_case.Arm is not RescueArm.Alone)
            await _service.StartWithDefaultsAsync(_hosts);
    }

    async Task FailAsync()
    {
        await _hosts.CutAsync(Old, CutHosts);
        switch (_case.Fault)
        {
            case RescueFault.Crash:
                await _hosts.DelayUntilAsync(Timeline.Now + LagSeconds);
                await _hosts.PowerOffAsync(Old);
                break;
            case RescueFault.Demotion when _stack is PatroniStack:
                await _hosts.SignalAsync(Old, HostSignal.Stop, "patroni");
                break;
            case RescueFault.Demotion:
                // repmgr promotes only a standby that cannot reach the primary.
                await _hosts.CutAsync(Old, [New]);
                await _hosts.RunAsync(New, "repmgr -f ~/repmgr.conf standby promote");
                await _hosts.HealAsync(Old, [New]);
                break;
        }
    }

    /// <summary>Ends the fault. Patroni rewinds by itself, and repmgr on the operator's command.</summary>
    async Task RejoinAsync()
    {
        _hosts.PowerOn(Old);
        if (_stack is RepmgrStack && _case.Fault is not RescueFault.Crash)
            await _hosts.RunAsync(Old, "sh ctl -m immediate stop");
        _endsInForkSegment = _case.Arm is RescueArm.Archive && EndsInForkSegment();
        await _hosts.HealAsync(Old, CutHosts);
        if (_stack is RepmgrStack)
            await _hosts.RunAsync(
                Old,
                "repmgr -f ~/repmgr.conf node rejoin --force-rewind --no-wait --config-archive-dir ~ "
                    + $"-d postgresql://repmgr@{_hosts.Address(New)}/repmgr >rejoin.log 2>&1"
            );
        else if (_case.Fault is RescueFault.Crash)
            await _stack.BootAsync(Old);
        else
            await _hosts.SignalAsync(Old, HostSignal.Continue, "patroni");
        await WaitForReplayAsync(Old, New);
    }

    /// <summary>Looks for the marks of the clients in the segment after that of the fork.</summary>
    bool EndsInForkSegment()
    {
        var fork = Topology.Lsn.Parse(_hosts.Read(New, "data/pg_wal/00000002.history").Split('\t')[1]);
        var segment = (fork.Value >> 24) + 1;
        var next = $"{_hosts.Home(Old)}/data/pg_wal/00000001{segment >> 8:X8}{segment & 0xFF:X8}";
        return !File.Exists(next) || File.ReadAllBytes(next).AsSpan().IndexOf("db1-0-"u8) < 0;
    }

    /// <summary>Runs the one command of the alert. The service fetches nothing if it has the whole branch.</summary>
    async Task RecoverAsync()
    {
        await _hosts.WithinAsync(
            _stack.Options.ReactionSeconds,
            () => Task.FromResult(_service.HasDecodedFetchedWal())
        );
        _hosts.Write(StackHosts.Monitor, "decisions", _clients.Decisions);
        await _service.RunCommandAsync(
            "recover",
            "orders",
            "--yes",
            "--decisions",
            $"{_hosts.Home(StackHosts.Monitor)}/decisions"
        );
    }

    async Task MergeAsync()
    {
        Note("the merge begins");
        await _hosts.WithinAsync(_stack.Options.ReactionSeconds, FetchAsync);
        await ApplyAsync(FindExport("fetched", Old));
    }

    async Task ApplyAsync(string? export)
    {
        if (export is null)
            return;
        _hosts.Write(New, "decisions", _clients.Decisions);
        var options = $"--primary 'host={_hosts.Home(New)} user=postgres' --yes --decisions decisions";
        // The exit code 3 means that something is still missing, which the clients then count.
        await _hosts.RunAsync(New, $"{Executable} recover --from {export} {options} >>merge.log 2>&1 || test $? = 3");
    }

    async Task<bool> FetchAsync()
    {
        await _hosts.RunAsync(
            Old,
            $"rm -rf fetched; {Executable} divergence orders --export fetched >>fetch.log 2>&1 || true"
        );
        return FindExport("fetched", Old) is not null;
    }

    /// <summary>Returns the newest export of a side below a folder of the old primary.</summary>
    string? FindExport(string folder, string side)
    {
        var exports = new DirectoryInfo(Path.Combine(_hosts.Home(Old), folder));
        var copies = exports.Exists ? CopyCatalog.FindExports(exports.FullName) : [];
        return copies
            .Where(one => one.Side == side)
            .SelectMany(one => one.Files)
            .Where(one => one.Directory?.Name == _stack.Options.Database)
            .MaxBy(one => one.LastWriteTimeUtc)
            ?.FullName;
    }

    Task<bool> IsNotifiedAsync() => Task.FromResult(_service.Notifications.Any(one => LossNotice().IsMatch(one.Text)));

    /// <summary>Waits for a new row. The position of a diverged standby would prove nothing.</summary>
    async Task WaitForReplayAsync(string standby, string primary)
    {
        var database = _stack.Options.Database;
        await _stack.QueryAsync(primary, $"INSERT INTO commits VALUES ('{primary}')", database);
        await _hosts.UntilAsync(
            async () =>
                await _stack.QueryAsync(standby, $"SELECT mark FROM commits WHERE mark = '{primary}'", database) is [_],
            $"{standby} follows {primary}"
        );
    }

    async Task<double> WaitForStartAsync(string node, StartKind kind)
    {
        await _hosts.UntilAsync(() => _stack.Starts().Any(IsWanted), $"{node} is ready ({kind})");
        return _stack.Starts().First(IsWanted).At;

        bool IsWanted(ServerStart start) => start.Node == node && start.Kind == kind;
    }

    double Note(string text)
    {
        _timeline.Add("LAB", text);
        return Timeline.Now;
    }

    /// <summary>After a split, its resolution announces the loss.</summary>
    [GeneratedRegex("^firing LostCommits|^resolved MultiplePrimaries.* (missing|lost|not on) ")]
    private static partial Regex LossNotice();
}
