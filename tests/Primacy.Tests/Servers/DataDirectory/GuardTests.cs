using Primacy.Hooks;
using Primacy.Programs;
using Primacy.Tests.Cli;
using Primacy.Tests.Lab;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>Runs <c>primacy guard</c> on a primary that has crashed, at each stage of a failover.</summary>
public sealed class GuardTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Guard_DuringAFailover_LetsOnlyOnePrimaryStart()
    {
        await using var lab = await RejoinedServer.StartLabAsync(3);
        var server = new RejoinedServer(lab);
        await server.SqlAsync(1, "CREATE TABLE orders AS SELECT 1 AS id");
        await server.WaitForReplayAsync(2, 1);
        await server.WaitForReplayAsync(3, 1);
        await lab.KillAsync(1, Cancellation);
        await lab.StopAsync(3, Cancellation);

        Assert.Equal(new(0, "The server is a standby.\n", ""), await GuardAsync(3, [1, 2, 3]));
        Assert.Equal(
            new(0, $"No other primary has replaced the server.\n  {Name(2)} is a standby\n", ""),
            await GuardAsync(1, [1, 2])
        );
        await AssertAsync(0, "may have replaced it", GuardAsync(1, [1, 2, 3]));
        await AssertAsync(0, "warning: no other member responds", GuardAsync(1, [1, 3]));
        await AssertAsync(3, $"{Name(3)} does not respond", GuardAsync(1, [1, 3], "--if-alone", "refuse"));
        Assert.Equal(0, (await GuardAsync(1, [1, 2], "--wait", "300ms")).Exit);

        var waiting = GuardAsync(1, [1, 2, 3], "--wait", "5m");
        await LabPolling.StaysSilentAsync(waiting);
        await lab.PromoteAsync(2, Cancellation);
        await AssertAsync(2, $"{Name(2)} is a primary on timeline 2", waiting);

        // The promotion may be a mistake, as long as the other standby follows the first server.
        await lab.StartAsync(3, Cancellation);
        await AssertAsync(2, "not all members support the new primary", GuardAsync(1, [1, 2, 3], "--rejoin"));
        await lab.StopAsync(3, Cancellation);

        // A standby shows the successor, too.
        await lab.FollowAsync(3, 2, Cancellation);
        await lab.StartAsync(3, Cancellation);
        await server.SqlAsync(2, "UPDATE orders SET id = 2", "CHECKPOINT");
        await server.WaitForReplayAsync(3, 2);
        await server.SqlAsync(3, "CHECKPOINT");
        await AssertAsync(2, $"{Name(3)} follows a primary on timeline 2", GuardAsync(1, [1, 3]));

        // A fenced primary has lost, and must not keep the other one from starting.
        await server.SqlAsync(
            2,
            "ALTER SYSTEM SET synchronous_standby_names = 'primacy_fence'",
            "SELECT pg_reload_conf()"
        );
        await LabPolling.UntilAsync(async () =>
            (await GuardAsync(1, [2])).Out.Contains("fenced", StringComparison.Ordinal)
        );
        Assert.Equal(0, (await GuardAsync(1, [2, 3])).Exit);
        await server.SqlAsync(2, "ALTER SYSTEM RESET synchronous_standby_names", "SELECT pg_reload_conf()");
        await LabPolling.UntilAsync(async () => (await GuardAsync(1, [2])).Exit == 2);

        // Servers that were promoted to one timeline are no successors of each other.
        await lab.StopAsync(3, Cancellation);
        File.Move($"{server.DirectoryOf(3)}/standby.signal", $"{server.DirectoryOf(3)}/signal");
        await AssertAsync(2, "has not replaced it", GuardAsync(3, [2], "--rejoin"));

        await server.PrimacyAsync(
            0,
            "guard",
            "-D",
            server.DirectoryOf(1),
            Members([1, 2, 3], "postgres"),
            "--rejoin",
            "--timeout",
            "1m"
        );
        await lab.StartAsync(1, Cancellation);
        await server.AssertSameTablesAsync(1, 2);

        string Name(int number) => $"127.0.0.1:{lab.Instances[number - 1].RealPort}";

        string Members(int[] numbers, string user) =>
            $"host={string.Join(',', numbers.Select(_ => "127.0.0.1"))} user={user} password={lab.Password} sslmode=disable "
            + $"port={string.Join(',', numbers.Select(number => lab.Instances[number - 1].RealPort))}";

        Task<CliRun> GuardAsync(int number, int[] members, params string[] options) =>
            CliRun.Of([
                "guard",
                "-D",
                server.DirectoryOf(number),
                Members(members, "replicator"),
                "--timeout",
                "1m",
                .. options,
            ]);

        static async Task AssertAsync(int exit, string error, Task<CliRun> guard)
        {
            var run = await guard;
            Assert.Contains(error, run.Error, StringComparison.Ordinal);
            Assert.Equal(exit, run.Exit);
        }
    }

    [Theory]
    [InlineData("debian", "/var/lib/postgresql/%I")]
    [InlineData("rpm", "/${PGDATA}")]
    public async Task DropIn_OfSystemd_HasAValidCommandLine(string name, string directory)
    {
        var unit = await File.ReadAllTextAsync(
            Path.Combine(Repository.Root, $"deploy/systemd/guard-{name}.conf"),
            Cancellation
        );
        var line = unit.Replace("\\\n", "")
            .Split('\n')
            .Single(one => one.StartsWith("ExecStartPre=", StringComparison.Ordinal));

        var run = await CliRun.Of(
            line.Split("primacy ")[^1].Replace("$PRIMACY_GUARD_OPTIONS", "").Replace("${PRIMACY_MEMBERS}", "host=db1")
        );

        Assert.Contains($"{directory} is not the data directory", run.Error, StringComparison.Ordinal);
        Assert.Contains(GuardDropIn.RunGuard, unit, StringComparison.Ordinal);
        // systemd reads $$ as $. The guard's exit code counts only while Primacy is installed.
        string[] shell = ["-c", line.Split('\'')[1].Replace("$$", "$"), "sh", "/bin/false"];
        Assert.Equal(1, await RunShellAsync(AppContext.BaseDirectory));
        Assert.Equal(0, await RunShellAsync("/nowhere"));

        async Task<int> RunShellAsync(string path) =>
            (
                await new ProgramCall("/bin/sh", shell) { Variables = { ["PATH"] = path } }.RunAsync(Cancellation)
            ).ExitCode;
    }

    [Theory]
    [InlineData("guard -D /nowhere host=a", "/nowhere is not the data directory")]
    [InlineData("guard -D /nowhere host=a --wait 90", "--wait must be a duration")]
    [InlineData("guard -D /nowhere host=a --if-alone stop", "--if-alone must be start or refuse")]
    [InlineData("rejoin -D /nowhere", "'--primary' is required")]
    [InlineData("rejoin -D /nowhere --undo --dry-run", "cannot be combined")]
    public async Task Command_InvalidArgument_FailsAndNamesIt(string command, string error)
    {
        var run = await CliRun.Of(command);

        Assert.Equal(1, run.Exit);
        Assert.Contains(error, run.Error, StringComparison.Ordinal);
    }
}
