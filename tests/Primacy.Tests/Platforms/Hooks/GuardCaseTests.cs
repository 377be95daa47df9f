using System.Text.RegularExpressions;
using CliWrap.Buffered;
using Primacy.Peers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Tidy;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>
/// One table of cases for the guard on hosts and the guard in pods, on real servers under repmgr. They decide alike,
/// unless a case gives the reason for a difference. To save time, each case continues from the state of the one before.
/// </summary>
public sealed partial class GuardCaseTests
{
    const string Start = "starts in its former role";
    const string Join = "joins node-2";
    const string Refuse = "stays stopped";

    const string NoRefusal = "A pod is never kept from starting: Bitnami's script decides, and the fence remains.";
    const string TrustsRepmgr = "A pod follows repmgr's table, because its WAL is saved and it starts unattended.";

    static readonly Case[] Cases =
    [
        new("a standby", Start) { Server = 3, Before = lab => lab.StopAsync(3) },
        new("a single server", Start) { Members = [1], Before = lab => lab.StopPrimaryAsync() },
        new("no member responds", Start) { Members = [1, Lab.Silent] },
        new("the standbys wait for it, and repmgrd is paused", Start),
        new("the standbys wait for it, and hold no election", Start) { Before = lab => lab.UnpauseAsync() },
        new("the members belong to another cluster", Refuse) { Server = Lab.Foreign, InPod = (Start, NoRefusal) },
        new("a new primary appears during the wait", Join) { During = lab => lab.FailOverAsync() },
        new("a new primary exists", Join),
        new("no standby follows the new primary", Refuse)
        {
            Members = [1, 2, Lab.LeftBehind],
            Before = lab => lab.StartLeftBehindAsync(),
            InPod = (Join, TrustsRepmgr),
        },
        new("only a standby of the new primary responds", Refuse) { Members = [1, 3], InPod = (Join, TrustsRepmgr) },
        new("the new primary is fenced", Start) { Before = lab => lab.SetAsync(Lab.Fence.SetStatements) },
        new("the new primary is read-only without a fence", Join)
        {
            Before = lab => lab.SetAsync(["ALTER SYSTEM RESET synchronous_standby_names"]),
        },
        new("the new primary is fenced by closing its databases", Start)
        {
            Before = lab => lab.SetAsync([.. Lab.Fence.LiftStatements, .. Lab.Close]),
        },
        new("two other primaries", Refuse) { Before = lab => lab.SplitAsync(), InPod = (Join, TrustsRepmgr) },
        new("another primary on an earlier timeline", Refuse)
        {
            Server = 3,
            Before = lab => lab.StopAsync(3),
            InPod = (Start, NoRefusal),
        },
        new("only the new primary responds", Join),
    ];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Guards_OnHostsAndInPods_DecideEachCaseAsListed()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
        // repmgrd never gives its primary up, so that only the test promotes.
        await using var cluster = await RepmgrCluster.StartAsync("reconnect_attempts = 1000\n", Cancellation);
        var lab = new Lab(cluster);
        await lab.PrepareAsync();

        var wrong = new List<string>();
        foreach (var one in Cases)
        {
            var (onHost, inPod) = await lab.DecideAsync(one);
            var expected = one.InPod?.Decision ?? one.Decision;
            if (onHost != one.Decision)
                wrong.Add($"{one.Name}: on a host, expected '{one.Decision}', got '{onHost}'");
            if (inPod != expected)
                wrong.Add($"{one.Name}: in a pod, expected '{expected}', got '{inPod}'");
        }

        Assert.True(wrong is [], string.Join('\n', wrong));
        await lab.AssertFirstPodNeverBecomesAPrimaryAsync();
        await lab.AssertOnePrimaryCommitsAsync();
    }

    [GeneratedRegex(@"^(?<name>(limit|answer)_seconds)=\d+$", RegexOptions.Multiline)]
    private static partial Regex TimeLimit();

    /// <param name="Decision">The decision of both guards, except for <see cref="InPod"/>.</param>
    sealed record Case(string Name, string Decision)
    {
        /// <summary>The stopped server whose guard runs.</summary>
        public int Server { get; init; } = 1;

        /// <summary>The members that the guard can reach.</summary>
        public int[] Members { get; init; } = [1, 2, 3];

        public Func<Lab, Task>? Before { get; init; }

        /// <summary>A change while both guards wait. The guard on a host only waits with --wait.</summary>
        public Func<Lab, Task>? During { get; init; }

        public (string Decision, string Reason)? InPod { get; init; }
    }

    sealed class Lab(RepmgrCluster cluster)
    {
        /// <summary>A member whose port has no server.</summary>
        public const int Silent = 4;

        /// <summary>A data directory that was initialized again.</summary>
        public const int Foreign = 5;

        /// <summary>A copy of a standby, which still waits for node-1 after the failover.</summary>
        public const int LeftBehind = 6;

        const string Programs = PeerPrograms.PostgresDirectory;

        readonly int[] _ports = [.. cluster.Ports, .. PeerEnvironment.Ports(3)];

        public static FenceSettings Fence => new(null, null);

        public static string[] Close =>
            [
                $"ALTER DATABASE shop SET application_name = '{FenceSettings.Mark}'",
                "ALTER DATABASE shop ALLOW_CONNECTIONS false",
            ];

        PeerEnvironment Files => cluster.Environment;

        public async Task PrepareAsync()
        {
            foreach (var name in (string[])["keep-wal", "guard"])
            {
                var script = await File.ReadAllTextAsync($"{Repository.Root}/deploy/rescue/{name}", Cancellation);
                // On a busy machine, an answer or the test's promotion can take longer than the guard allows.
                Files.Write(name, TimeLimit().Replace(script, "${name}=120"));
            }
            await ShellAsync($"initdb -N -D data-{Foreign} >/dev/null");
            await cluster.ExecuteAsync(1, "CREATE DATABASE shop", Cancellation);
            await SetAsync(["ALTER SYSTEM SET log_connections = on"]);
        }

        public Task StopAsync(int number) => cluster.StopWithoutManagerAsync(number, Cancellation);

        public async Task StopPrimaryAsync()
        {
            await ShellAsync($"cp -a data-3 data-{LeftBehind}");
            await cluster.StartWithoutManagerAsync(3, Cancellation);
            await Files.WaitForStandbysAsync(_ports[0], 2, Cancellation);
            await PauseAsync(isPaused: true);
            await StopAsync(1);
            await ShellAsync("cp -a data-1 stopped-1");
        }

        public Task UnpauseAsync() => PauseAsync(isPaused: false);

        public async Task StartLeftBehindAsync() =>
            await ShellAsync($"pg_ctl start -s -D \"$PWD/data-{LeftBehind}\" -l left.log -o '-p {PortOf(LeftBehind)}'");

        public async Task FailOverAsync()
        {
            await cluster.RepmgrAsync(2, ["standby", "promote"], Cancellation);
            await cluster.RepmgrAsync(3, ["standby", "follow", "--upstream-node-id=2"], Cancellation);
            await HoldsAsync(3, "SELECT type = 'primary' FROM repmgr.nodes WHERE node_id = 2");
        }

        public async Task SplitAsync()
        {
            await SetAsync(["ALTER DATABASE shop ALLOW_CONNECTIONS true", "ALTER DATABASE shop RESET ALL"]);
            await cluster.PromoteWithoutManagerAsync(3, Cancellation);
        }

        /// <summary>Runs statements on node-2, and waits until new sessions have its new settings.</summary>
        public async Task SetAsync(IEnumerable<string> statements)
        {
            const string Writable = "-c default_transaction_read_only=off -c synchronous_commit=local";
            const string Loaded = "SELECT pg_conf_load_time()::text";
            var before = await PeerEnvironment.ScalarAsync<string>(_ports[1], Loaded, Cancellation);
            var commands = statements.Append("SELECT pg_reload_conf()").Select(sql => $"-c \"{sql}\"");
            await ShellAsync(
                $"PGOPTIONS='{Writable}' psql -Xq -v ON_ERROR_STOP=1 -h 127.0.0.1 -p {_ports[1]} -U postgres "
                    + string.Join(' ', commands)
            );
            await HoldsAsync(2, $"SELECT pg_conf_load_time() > '{before}'");
        }

        public async Task<(string OnHost, string InPod)> DecideAsync(Case one)
        {
            await (one.Before?.Invoke(this) ?? Task.CompletedTask);
            // A rejoin changes the directory, and a refusal is stored in it.
            if (one.Server is 1 && File.Exists(Files["data-1/standby.signal"]))
                await ShellAsync("rm -r data-1; cp -a stopped-1 data-1");
            File.Delete(Files[$"data-{one.Server}/pgsql_tmp.guard-refusal"]);
            var logged = (await cluster.ReadLogAsync(2, Cancellation)).Length;
            var (onHost, inPod) = (RunOnHostAsync(one), RunInPodAsync(one));
            if (one.During is { } change)
            {
                // Without a reason to wait, a guard asks at most twice.
                await Eventually.Holds(
                    async () =>
                        (await cluster.ReadLogAsync(2, Cancellation))[logged..] is var log
                        && log.AsSpan().Count("application_name=primacy-guard") > 2
                        && log.AsSpan().Count("application_name=primacy\n") > 2,
                    "both guards wait"
                );
                await change(this);
            }
            return (await onHost, await inPod);
        }

        /// <summary>
        /// Bitnami's script makes the first pod a primary if no partner answers. Here one answers only after a while.
        /// </summary>
        public async Task AssertFirstPodNeverBecomesAPrimaryAsync()
        {
            const string Script = """
                export PGDATA=$PWD/first TMPDIR=$PWD POSTGRESQL_VOLUME_DIR=$PWD REPMGR_NODE_NAME=node-1
                export REPMGR_NODE_NETWORK_NAME=first.localhost REPMGR_PRIMARY_HOST=first.localhost REPMGR_PORT_NUMBER=1
                export REPMGR_PARTNER_NODES=first.localhost,$PARTNER PATH=$PWD/late:$PATH
                start() { rm -f asked; sh "$PWD/keep-wal" run printenv REPMGR_PRIMARY_HOST 2>/dev/null; }
                start
                cp -a data-1 first
                start
                rm -r first/*
                start
                """;
            await ShellAsync(
                $$"""
                mkdir late
                cat >late/psql <<'END'
                #!/bin/sh
                echo >>asked
                [ "$(wc -l <asked)" -gt 12 ] && exec {{Programs}}/psql "$@"
                END
                chmod +x late/psql
                """
            );

            var primaries = await ShellAsync($"PARTNER=127.0.0.1:{PortOf(2)}\n{Script}");

            // A first installation does not wait. A standby does, and so does a pod whose clone has failed.
            Assert.Equal(["first.localhost", "node-2.localhost", "node-2.localhost"], primaries.Trim().Split('\n'));
        }

        /// <summary>Starts the server that the last case has rejoined.</summary>
        public async Task AssertOnePrimaryCommitsAsync()
        {
            await cluster.StartWithoutManagerAsync(1, Cancellation);
            await cluster.ExecuteAsync(2, "CREATE TABLE orders AS SELECT 1 AS id", Cancellation);
            await HoldsAsync(1, "SELECT pg_is_in_recovery() AND count(*) = 1 FROM orders");
        }

        async Task<string> RunOnHostAsync(Case one)
        {
            var members =
                $"host={string.Join(',', one.Members.Select(_ => "127.0.0.1"))} user=repmgr dbname=repmgr "
                + $"port={string.Join(',', one.Members.Select(PortOf))}";
            string[] options = ["--bin", Programs, "--timeout", "1m", "--wait", one.During is null ? "0s" : "2m"];
            var run = await RunAsync(
                one,
                TestedProgram.Path,
                ["guard", "-D", Files[$"data-{one.Server}"], members, "--rejoin", .. options]
            );
            var joins = $"127.0.0.1:{PortOf(2)} is a primary on timeline 2, so this server becomes its standby";
            return run.ExitCode switch
            {
                0 when run.StandardOutput.Contains(joins, StringComparison.Ordinal) => Join,
                0 when !run.StandardOutput.Contains("becomes its standby", StringComparison.Ordinal) => Start,
                2 => Refuse,
                _ => $"exit code {run.ExitCode}",
            };
        }

        async Task<string> RunInPodAsync(Case one)
        {
            var partners = string.Join(',', one.Members.Select(number => $"127.0.0.1:{PortOf(number)}"));
            string[] variables =
            [
                $"PATH={Programs}:/usr/bin:/bin",
                $"TMPDIR={Files.Directory}",
                $"PGDATA={Files[one.Server is 1 ? "stopped-1" : $"data-{one.Server}"]}",
                $"REPMGR_PARTNER_NODES={partners}",
                $"REPMGR_NODE_NAME={RepmgrCluster.NameOf(one.Server)}",
                // The headless Service then leads only to the stopped server.
                "REPMGR_NODE_NETWORK_NAME=pod.localhost",
                $"REPMGR_PORT_NUMBER={PortOf(one.Server)}",
                $"REPMGR_MOUNTED_CONF_DIR={Files.Directory}",
                $"POSTGRESQL_VOLUME_DIR={Files.Directory}",
                // An election is overdue after nine seconds, unless the case waits for one.
                "REPMGR_RECONNECT_ATTEMPTS=1",
                $"REPMGR_CONNECT_TIMEOUT={(one.During is null ? 1 : 1000)}",
            ];
            var run = await RunAsync(
                one,
                "env",
                ["-i", .. variables, "sh", Files["keep-wal"], "run", "printenv", "REPMGR_PARTNER_NODES"]
            );
            var line = Assert.Single(
                run.StandardError.Split('\n'),
                line => line.StartsWith("primacy: guard: ", StringComparison.Ordinal)
            );
            var asked = run.StandardOutput.Trim();
            // Bitnami's script follows the primary that these partners name.
            var isJoining =
                line.Contains("joining the new primary node-2,", StringComparison.Ordinal)
                && asked.Split(',', StringSplitOptions.RemoveEmptyEntries) is [_, ..] hosts
                && hosts.All(host => host == $"127.0.0.1:{PortOf(2)}" || host == $"127.0.0.1:{PortOf(3)}");
            return isJoining ? Join
                : asked == partners && !line.Contains("may not wait longer", StringComparison.Ordinal) ? Start
                : $"{line}, with the partners {asked}";
        }

        async Task<BufferedCommandResult> RunAsync(Case one, string program, string[] arguments)
        {
            var run = await Files
                .Account.Command(program, arguments, Files.Directory)
                .ExecuteBufferedAsync(Cancellation);
            TestContext.Current.TestOutputHelper!.WriteLine(
                $"== {one.Name}, after {run.RunTime.TotalSeconds:0.0} s\n{run.StandardOutput}{run.StandardError}"
            );
            return run;
        }

        async Task PauseAsync(bool isPaused)
        {
            foreach (var number in (int[])[2, 3])
                await cluster.ExecuteAsync(number, $"SELECT repmgr.repmgrd_pause({isPaused})", Cancellation);
        }

        Task HoldsAsync(int number, string sql) =>
            Files.UntilAsync(
                () => PeerEnvironment.ScalarAsync<bool>(PortOf(number), sql, Cancellation, RepmgrCluster.Database),
                sql,
                Cancellation
            );

        Task<string> ShellAsync(string command) => Files.RunAsync("sh", ["-ec", command], Cancellation);

        int PortOf(int number) => _ports[number - 1];
    }
}
