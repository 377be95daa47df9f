using System.Text.Json.Nodes;
using Primacy.Peers;
using Primacy.Peers.Stacks;
using Xunit;
using static Primacy.Tests.Hooks.HostShell;

namespace Primacy.Tests.Hooks;

/// <summary>The unit of the running guard under real repmgr and Patroni. A script stands for systemd.</summary>
public sealed class WatchHookTests
{
    const string Marker = "data.rescue/hooks/watch";
    const string RemovalNote = "data.rescue/rescue-hook-removed-watch";

    /// <summary>Runs the unit's command as its user. None of its words has a character that systemd escapes.</summary>
    const string Systemctl = """
        #!/bin/sh
        cd "${0%/*}"
        for unit; do :; done
        stop() { [ ! -e guard.pid ] || kill "$(cat guard.pid)"; rm -f guard.pid; }
        case $1 in
        is-active) [ -e guard.pid ] && kill -0 "$(cat guard.pid)" ;;
        stop) stop ;;
        restart)
            stop
            user=$(sed -n 's/^User=//p' "units/$unit")
            eval "set -- $(sed -n 's/^ExecStart=//p' "units/$unit")"
            env -i HOME="$PWD" setsid setpriv --reuid "$user" --regid "$(id -g "$user")" --clear-groups "$@" \
                >>guard.log 2>&1 </dev/null &
            echo $! >guard.pid
            ;;
        esac
        """;

    [Fact]
    public async Task Watch_UnderPatroni_HoldsWithItsLogin_AndIsRemovedOnlyWithoutAHold()
    {
        await using var hosts = CreateHosts(PeerKind.Patroni);
        var stack = new PatroniStack(hosts, new(PeerKind.Patroni) { Nodes = 2, TimeoutSeconds = 9 });
        await StartAsync(stack);
        const string Config = "--manager-config patroni.yml";

        Assert.Contains(
            "hooks install --watch",
            await HooksAsync(hosts, $"install {Config} --yes"),
            StringComparison.Ordinal
        );
        Assert.True(await ChangesAsync(hosts, $"install {Config} --watch --dry-run"));
        Assert.Empty(UnitsOf(hosts));
        Assert.Contains(
            "The watch hook works, and runs as",
            await HooksAsync(hosts, $"install {Config} --watch --yes"),
            StringComparison.Ordinal
        );
        Assert.False(await ChangesAsync(hosts, $"install {Config} --yes"));

        var unit = await File.ReadAllTextAsync(Assert.Single(UnitsOf(hosts)), hosts.Cancellation);
        Assert.Contains(
            $"\"--patroni\" \"http://{hosts.Address("db1")}:{PatroniStack.ApiPort}\"",
            unit,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain(
            hosts.Read("db1", "patroni.yml.hooks/watch.pgpass").Trim().Split(':')[^1],
            unit,
            StringComparison.Ordinal
        );
        await hosts.RunAsync("db1", $"[ $(stat -c %a patroni.yml.hooks/watch.pgpass) = 600 ] && [ -e {Marker} ]");

        await stack.KillManagerAsync("db2");
        await hosts.RunAsync(
            "db1",
            "timeout 60 sh -c 'while patronictl -c patroni.yml list | grep -q db2; do sleep 0.2; done'"
        );
        Assert.False(await ChangesAsync(hosts, $"install {Config} --yes"));

        await stack.KillManagerAsync("db1");
        Assert.Contains(
            "The running guard keeps its settings",
            await HooksAsync(hosts, $"install {Config} --dry-run"),
            StringComparison.Ordinal
        );
        await hosts.CutAsync("db1", ["db2"]);
        await hosts.UntilAsync(() => Holds(hosts), "the guard holds");
        Assert.Contains(
            "--release",
            await HooksAsync(hosts, $"remove {Config} --yes", succeeds: false),
            StringComparison.Ordinal
        );
        Assert.True(Holds(hosts));
        await hosts.RunAsync("db1", $"{TestedProgram.Path} guard -D data --release");
        await HooksAsync(hosts, $"remove {Config} --yes");

        await stack.QueryAsync("db1", "INSERT INTO commits VALUES ('released')", "orders");
        await hosts.RunAsync(
            "db1",
            $"[ ! -e guard.pid -a ! -e patroni.yml.hooks -a ! -e {Marker} -a -e {RemovalNote} ]"
        );
        Assert.Empty(Directory.GetFiles($"{hosts.Home("db1")}/units", "*", SearchOption.AllDirectories));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Watch_UnderRepmgr_NeedsConsentAndALogin_AndFollowsTheNodes()
    {
        await using var hosts = CreateHosts(PeerKind.Repmgr);
        var stack = new RepmgrStack(hosts, new(PeerKind.Repmgr) { Nodes = 2, TimeoutSeconds = 20 });
        await StartAsync(stack);
        await Task.WhenAll(stack.Nodes.Select(stack.KillManagerAsync));
        await hosts.RunAsync("db1", """sed -i "s|user=repmgr|& passfile=$HOME/.pgpass|" repmgr.conf""");
        const string Config = "--manager-config repmgr.conf";
        var install = $"{TestedProgram.Path} hooks install {Config}";

        await SetNodesAsync("type = 'witness' WHERE node_id = 2");
        Assert.Contains(
            "a single member needs no",
            await HooksAsync(hosts, $"install {Config} --watch --yes"),
            StringComparison.Ordinal
        );
        await SetNodesAsync("type = CASE node_id WHEN 1 THEN 'witness' ELSE 'standby' END");
        Assert.Contains(
            "A witness needs no",
            await HooksAsync(hosts, $"install {Config} --watch --yes"),
            StringComparison.Ordinal
        );
        await SetNodesAsync("type = 'primary' WHERE node_id = 1");
        await hosts.RunAsync("db2", "sed -i '1i host repmgr all all reject' data/pg_hba.conf; sh ctl reload");
        Assert.Contains(
            "the guard does not work",
            await WithSystemdAsync(hosts, $"! {install} --watch --yes"),
            StringComparison.Ordinal
        );
        await hosts.RunAsync("db2", "sed -i 1d data/pg_hba.conf; sh ctl reload");
        await WithSystemdAsync(hosts, $"rm repmgr.conf.hooks/rewind; {InTerminal(install, "y", "n")}");
        Assert.Empty(UnitsOf(hosts));

        // The guard for the start is not asked about, because this host has no unit for PostgreSQL.
        var dialogue = await WithSystemdAsync(hosts, $"rm repmgr.conf.hooks/rewind; {InTerminal(install, "y", "y")}");
        Assert.Contains("The watch hook works", dialogue, StringComparison.Ordinal);
        await WithSystemdAsync(hosts, "systemctl stop guard");
        Assert.Contains(
            "is not running",
            await HooksAsync(hosts, $"check {Config}", succeeds: false),
            StringComparison.Ordinal
        );
        await hosts.RunAsync("db1", "setsid sleep 120 >/dev/null 2>&1 </dev/null & echo $! >guard.pid");
        Assert.Contains(
            "does not watch the server",
            await HooksAsync(hosts, $"check {Config}", succeeds: false),
            StringComparison.Ordinal
        );
        await WithSystemdAsync(hosts, "systemctl stop guard");
        Assert.True(await ChangesAsync(hosts, $"install {Config} --yes"));
        await HooksAsync(hosts, $"check {Config}");

        await stack.QueryAsync(
            "db1",
            $"""
            INSERT INTO repmgr.nodes (node_id, node_name, type, conninfo, repluser, config_file)
            VALUES (3, 'witness', 'witness', 'host={hosts.Address("db2")} port=5499', 'repmgr', '')
            """,
            "repmgr"
        );
        Assert.Contains(
            "have changed",
            await HooksAsync(hosts, $"check {Config}", succeeds: false),
            StringComparison.Ordinal
        );
        await HooksAsync(hosts, $"install {Config} --yes");
        Assert.Contains(
            ",5499 ",
            await File.ReadAllTextAsync(Assert.Single(UnitsOf(hosts)), hosts.Cancellation),
            StringComparison.Ordinal
        );

        await stack.QueryAsync("db1", "DELETE FROM repmgr.nodes WHERE node_id = 2", "repmgr");
        await HooksAsync(hosts, $"install {Config} --yes");
        Assert.DoesNotContain(
            $"X-Member=5432 {hosts.Address("db2")}",
            await File.ReadAllTextAsync(Assert.Single(UnitsOf(hosts)), hosts.Cancellation),
            StringComparison.Ordinal
        );

        Task SetNodesAsync(string change) => stack.QueryAsync("db1", $"UPDATE repmgr.nodes SET {change}", "repmgr");
    }

    static StackHosts CreateHosts(PeerKind kind)
    {
        if (StackRun.Obstacle(kind) is { } reason)
            Assert.Skip(reason);
        return new(TestContext.Current.CancellationToken);
    }

    static async Task StartAsync(ManagedStack stack)
    {
        await stack.Hosts.CreateAsync();
        await stack.StartAsync();
        stack.Hosts.Write("db1", "systemctl", Systemctl);
        await stack.Hosts.RunAsync("db1", "mkdir units; chmod +x systemctl");
    }

    static string[] UnitsOf(StackHosts hosts) => Directory.GetFiles($"{hosts.Home("db1")}/units");

    static bool Holds(StackHosts hosts) =>
        hosts.Read("db1", "data/postgresql.auto.conf").Contains("primacy_hold", StringComparison.Ordinal);

    static async Task<bool> ChangesAsync(StackHosts hosts, string arguments) =>
        (bool)JsonNode.Parse(await HooksAsync(hosts, $"{arguments} --output json 2>/dev/null"))!["changed"]!;

    static Task<string> HooksAsync(StackHosts hosts, string arguments, bool succeeds = true) =>
        WithSystemdAsync(hosts, $"{(succeeds ? "" : "! ")}{TestedProgram.Path} hooks {arguments}");

    static Task<string> WithSystemdAsync(StackHosts hosts, string commands) =>
        AsRootAsync(hosts, $"mount -t tmpfs none /run; mkdir -p /run/systemd/system; PATH=$PWD:$PATH; {commands}");
}
