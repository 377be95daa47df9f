using System.Globalization;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Partitions;

/// <summary>The scripts of events after which no standby replaces a running primary.</summary>
internal sealed class HarmlessEvents(GuardedCluster cluster)
{
    /// <summary>Work for the processors and the WAL, which the clients of the overload repeat.</summary>
    const string Load =
        "SELECT pg_logical_emit_message(true, 'load', max(md5(n::text))) FROM generate_series(1, 20000) n";

    StackHosts Hosts => cluster.Hosts;

    /// <summary>The shortest and the longest time for which the fault of an event lasts.</summary>
    public static (double Least, double Most) SecondsOf(HarmlessKind kind) =>
        kind switch
        {
            HarmlessKind.CutFromAll or HarmlessKind.CutFromStandbysAndService => (1, 20),
            HarmlessKind.PausedPrimary => (1, 15),
            _ => (4, 12),
        };

    /// <summary>
    /// Plays an event, and returns the length of its interruption: the time for which the primary was paused, or
    /// reached neither a standby nor the service while a member was silent. Most events have none.
    /// </summary>
    public async Task<double> PlayAsync(HarmlessKind kind, double seconds)
    {
        var (primary, standbys) = (cluster.Primary, cluster.Standbys);
        return kind switch
        {
            HarmlessKind.ServiceRestart => await WithoutInterruptionAsync(RestartServiceAsync(0)),
            HarmlessKind.Upgrade => await WithoutInterruptionAsync(UpgradeAsync(seconds)),
            HarmlessKind.Switchover => await WithoutInterruptionAsync(
                cluster.Stack.SwitchOverAsync(primary, standbys[0])
            ),
            HarmlessKind.RollingRestart => await WithoutInterruptionAsync(RestartServersAsync([.. standbys, primary])),
            HarmlessKind.RefusingStandbys => await WithoutInterruptionAsync(WithCrashedStandbysAsync(Wait)),
            HarmlessKind.SilentStandbys => await WithoutInterruptionAsync(
                WithCutAsync(cluster.IsolateAsync(standbys), Wait)
            ),
            HarmlessKind.RefusingStandbysAndServiceRestart => await WithoutInterruptionAsync(
                WithCrashedStandbysAsync(() => RestartServiceAsync(seconds))
            ),
            HarmlessKind.SilentStandbysAndServiceRestart => await RestartServiceWithoutStandbysAsync(seconds),
            HarmlessKind.Overload => await WithoutInterruptionAsync(OverloadAsync(seconds)),
            HarmlessKind.PausedPrimary => await PauseAsync([primary], seconds),
            HarmlessKind.PausedStandbys => await WithoutInterruptionAsync(PauseAsync(standbys, seconds)),
            HarmlessKind.PausedService => await WithoutInterruptionAsync(PauseAsync([StackHosts.Monitor], seconds)),
            HarmlessKind.CutFromAll => await WithCutAsync(cluster.IsolateAsync(primary), Wait),
            HarmlessKind.CutFromStandbysAndService => await WithCutAsync(
                cluster.PartitionAsync([primary], [.. standbys, StackHosts.Monitor, StackHosts.Router]),
                Wait
            ),
            _ => throw new ArgumentOutOfRangeException(nameof(kind)),
        };

        Task Wait() => cluster.DelayAsync(seconds);
    }

    static async Task<double> WithoutInterruptionAsync(Task work)
    {
        await work;
        return 0;
    }

    async Task RestartServiceAsync(double pause)
    {
        await cluster.Service.StopAsync();
        await cluster.DelayAsync(pause);
        await cluster.Service.LaunchAsync();
        cluster.Note("the service is back");
    }

    /// <summary>
    /// Returns the time from the stop of the service to its next login on the primary. The standbys stay silent beyond
    /// that, so that only the service can end the hold.
    /// </summary>
    async Task<double> RestartServiceWithoutStandbysAsync(double pause)
    {
        await cluster.IsolateAsync(cluster.Standbys);
        var stop = Timeline.Now;
        await RestartServiceAsync(pause);
        var logins = await cluster.Stack.QueryAsync(
            cluster.Primary,
            $"""
            SELECT extract(epoch FROM backend_start)::text FROM pg_stat_activity
            WHERE client_addr = '{Hosts.Address(StackHosts.Monitor)}' AND backend_start > to_timestamp({stop:0.000})
            """
        );
        var back = logins.Select(one => double.Parse(one, CultureInfo.InvariantCulture)).Append(Timeline.Now).Min();
        await cluster.DelayAsync(3 * HarmlessTrial.ExtraWaitSeconds);
        await cluster.HealAsync();
        return back - stop;
    }

    /// <summary>The package is replaced on all hosts at once, which restarts the service and each guard.</summary>
    Task UpgradeAsync(double seconds) =>
        Task.WhenAll([RestartServiceAsync(seconds), .. cluster.Stack.Nodes.Select(cluster.Guards.RestartAsync)]);

    async Task RestartServersAsync(string[] nodes)
    {
        foreach (var node in nodes)
        {
            await cluster.Stack.RestartAsync(node);
            await Hosts.UntilAsync(cluster.IsWholeAsync, $"the cluster is whole after the restart of {node}");
        }
    }

    /// <summary>The kernel of a host without processes refuses connections.</summary>
    async Task WithCrashedStandbysAsync(Func<Task> work)
    {
        await Task.WhenAll(cluster.Standbys.Select(Hosts.PowerOffAsync));
        await work();
        await Task.WhenAll(cluster.Standbys.Select(cluster.BootAsync));
    }

    /// <summary>Returns the time from the cut to the healing.</summary>
    async Task<double> WithCutAsync(Task cut, Func<Task> work)
    {
        await cut;
        var start = Timeline.Now;
        await work();
        await cluster.HealAsync();
        return Timeline.Now - start;
    }

    Task OverloadAsync(double seconds)
    {
        Hosts.Write(cluster.Primary, "load.sql", Load);
        return Hosts.RunAsync(cluster.Primary, $"pgbench -n -h ~ -c 40 -T {seconds:0} -f load.sql postgres");
    }

    /// <summary>Returns the time from the first SIGSTOP to the last SIGCONT.</summary>
    async Task<double> PauseAsync(string[] hosts, double seconds)
    {
        var start = Timeline.Now;
        await Task.WhenAll(hosts.Select(host => Hosts.SignalAsync(host, HostSignal.Stop)));
        await cluster.DelayAsync(seconds);
        await Task.WhenAll(hosts.Select(host => Hosts.SignalAsync(host, HostSignal.Continue)));
        return Timeline.Now - start;
    }
}

internal enum HarmlessKind
{
    ServiceRestart,
    Upgrade,
    Switchover,
    RollingRestart,
    RefusingStandbys,
    SilentStandbys,
    RefusingStandbysAndServiceRestart,
    SilentStandbysAndServiceRestart,
    Overload,
    PausedPrimary,
    PausedStandbys,
    PausedService,
    CutFromAll,

    /// <summary>The primary still reaches etcd or the witness.</summary>
    CutFromStandbysAndService,
}
