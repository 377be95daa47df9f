using CliWrap.Buffered;
using Primacy.DataDirectory;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Peers;
using Primacy.Tests.Documentation;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>Makes real former primaries standbys again, by the command that an operator runs.</summary>
public sealed class RejoinTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Rejoin_StandbyDivergedAfterItsLastCheckpoint_IsRewound()
    {
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName() },
            cancellationToken: Cancellation
        );
        var server = new RejoinedServer(lab);
        Assert.SkipUnless(server.HasPrograms, "the programs of this version do not include pg_rewind");
        await lab.PromoteAsync(2, Cancellation);
        await lab.ExecuteAsync(1, "CREATE TABLE lost ()", Cancellation);
        const string HasTable = "SELECT to_regclass('lost') IS NOT NULL";
        await LabPolling.UntilAsync(() => lab.QueryScalarAsync<bool>(3, HasTable, Cancellation));

        Assert.Contains("pg_rewind undoes that", await server.RunAsync(3, 2, 0), StringComparison.Ordinal);

        Assert.False(await lab.QueryScalarAsync<bool>(3, HasTable, Cancellation));
    }

    [Fact]
    public async Task Rejoin_ForkOnSameTimelineIsStartedAtAnyPoint_KeepsItsWalAndFollows()
    {
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName(), Instances = 2 },
            cancellationToken: Cancellation
        );
        var server = new RejoinedServer(lab);
        Assert.SkipUnless(server.HasPrograms, "the programs of this version do not include pg_rewind");
        await lab.StopAsync(2, Cancellation);
        File.Delete(Path.Combine(lab.Instances[1].DataDirectory, "standby.signal"));
        await lab.StartAsync(2, Cancellation);
        await lab.ExecuteAsync(2, "CREATE TABLE lost AS SELECT 'only on the loser' AS mark", Cancellation);
        // As a standby, the server would now replace all of its own WAL with that of the primary.
        await lab.ExecuteAsync(1, "CREATE TABLE marks AS SELECT 0 AS x FROM generate_series(1, 20000)", Cancellation);
        var start = server.StartCommand(2);

        // Both commands fail, as if a supervisor had been faster. The start after the stop must be refused.
        var output = await server.RunAsync(
            2,
            1,
            0,
            "--stop-command",
            server.StopAnd(2, start),
            "--start-command",
            $"{start} && false"
        );

        Assert.Contains("new copy of the primary is necessary", output, StringComparison.Ordinal);
        await server.AssertFollowsAsync(2, 1);
        Assert.Contains(
            Directory.GetFiles(Path.Combine(Assert.Single(server.ListCopies(2)), "pg_wal")),
            file => File.ReadAllBytes(file).AsSpan().IndexOf("only on the loser"u8) >= 0
        );

        // A signal file alone does not make a former primary a standby that may be started.
        await lab.PromoteAsync(2, Cancellation);
        await lab.StopAsync(2, Cancellation);
        ServerConfiguration.MakeStandby(lab.Instances[1], ServerAccount.Choose());
        Assert.DoesNotContain(
            "would be started",
            await server.RunAsync(2, 1, 0, "--dry-run"),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void DataDirectory_BelowLink_IsThePathOfTheRunningServer()
    {
        using var directory = new TemporaryDirectory();
        Directory.CreateDirectory(directory["volume/data"]);
        Directory.CreateSymbolicLink(directory["link"], "volume");

        using var directories = new RejoinDirectories(directory["link/data/"], _ => { }, TimeProvider.System);

        Assert.EndsWith("/volume/data", directories.Data, StringComparison.Ordinal);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.WithRewind), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Rejoin_AfterSplit_KeepsOldDirectoryAndFollowsThePrimary(int? major)
    {
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName(), PostgresMajor = major },
            cancellationToken: Cancellation
        );
        var server = new RejoinedServer(lab);
        Assert.SkipUnless(server.HasPrograms, "the programs of this version do not include pg_rewind");
        await lab.ExecuteAsync(1, "CREATE TABLE sold (x int)", Cancellation);
        await server.WaitForTableAsync(2, "sold");
        await server.WaitForTableAsync(3, "sold");
        await server.MoveConfigurationAsync(3);
        await lab.PromoteAsync(2, Cancellation);
        await lab.PromoteAsync(3, Cancellation);
        var tablespace = await server.CreateTablespaceAsync(1);
        await lab.ExecuteAsync(1, "CREATE TABLE lost TABLESPACE outside AS SELECT 1", Cancellation);
        foreach (var number in (int[])[1, 2, 3])
            await lab.ExecuteAsync(number, "INSERT INTO sold SELECT generate_series(1, 1000)", Cancellation);

        // The old primary is rewound, after a whole copy was made.
        Assert.Contains("pg_rewind undoes that", await server.RunAsync(1, 2, 0, "--dry-run"), StringComparison.Ordinal);
        Assert.True(await lab.QueryScalarAsync<bool>(1, "SELECT NOT pg_is_in_recovery()", Cancellation));
        // Killed during the stop, it leaves a server that cannot become a primary. The next run also deletes what an
        // earlier one has left.
        await server.RunAsync(1, 2, 137, "--stop-command", server.StopAnd(1, "kill -9 $PPID"));
        await Assert.ThrowsAsync<LabException>(() => lab.StartAsync(1, Cancellation));
        var partial = server.CreatePartialCopy(1);
        // A failure before the start leaves a server that the next run completes.
        var failed = await server.RunAsync(1, 2, 1, "--start-command", "echo 'not now' >&2; exit 1");
        Assert.Contains("pg_rewind undoes that", failed, StringComparison.Ordinal);
        Assert.Contains("not now", failed, StringComparison.Ordinal);
        Assert.Contains("starts as a standby", failed, StringComparison.Ordinal);
        Assert.False(Directory.Exists(partial));
        Assert.Contains("replays its WAL", await server.RunAsync(1, 2, 0), StringComparison.Ordinal);
        await server.AssertFollowsAsync(1, 2);
        Assert.False(File.Exists(Path.Combine(Assert.Single(server.ListCopies(1)), StartGuard.FileName)));
        Assert.NotEmpty(
            Directory.GetFiles(
                tablespace + Path.GetExtension(server.ListCopies(1)[0]),
                "*",
                SearchOption.AllDirectories
            )
        );

        // Servers that were promoted independently have equal timelines, and pg_rewind would find nothing to do. This
        // one has its configuration outside of the data directory, as on Debian.
        Assert.Contains(
            "new copy of the primary is necessary",
            await server.RunAsync(3, 2, 0),
            StringComparison.Ordinal
        );
        await server.AssertFollowsAsync(3, 2);
        Assert.Single(server.ListCopies(3));

        // After a switchover there is nothing to undo.
        await lab.StopAsync(2, Cancellation);
        await lab.PromoteAsync(1, Cancellation);
        Assert.Contains(
            "no WAL that the primary does not have",
            await server.RunAsync(2, 1, 0),
            StringComparison.Ordinal
        );
        await server.AssertFollowsAsync(2, 1);
        Assert.Empty(server.ListCopies(2));
    }

    [Fact]
    public async Task Rejoin_RepmgrdMonitorsTheServer_IsRefused()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Repmgr);
        await using var repmgr = await RepmgrCluster.StartAsync(Cancellation);
        await repmgr.PromoteWithoutManagerAsync(2, Cancellation);
        var data =
            await PeerEnvironment.ScalarAsync<string>(repmgr.Ports[0], "SHOW data_directory", Cancellation) ?? "";
        var primary = $"host=127.0.0.1 port={repmgr.Ports[1]} user=repmgr";

        var result = await ServerAccount
            .Choose()
            .Command(TestedProgram.Path, ["rejoin", "--dry-run", "-D", data, "--primary", primary], data)
            .ExecuteBufferedAsync(Cancellation);

        Assert.Contains("repmgrd manages the server", result.StandardError, StringComparison.Ordinal);
        Assert.Contains("Stop repmgrd on this host", result.StandardError, StringComparison.Ordinal);
        Assert.Equal(1, result.ExitCode);
    }

    [Fact]
    public async Task Rejoin_WrongServer_IsRefusedAndLeftRunning()
    {
        await using var lab = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName(), Instances = 2 },
            cancellationToken: Cancellation
        );
        await using var other = await LabCluster.StartAsync(
            new LabOptions { Name = LabFixture.UniqueName(), Instances = 1 },
            cancellationToken: Cancellation
        );
        var server = new RejoinedServer(lab);
        Assert.SkipUnless(server.HasPrograms, "the programs of this version do not include pg_rewind");
        Assert.Contains("not of the same cluster", await server.RunAsync(1, other, 1, 1), StringComparison.Ordinal);
        // The dry runs of other releases recognise exactly these two texts.
        Assert.Contains(" is not a primary", await server.RunAsync(1, 2, 1), StringComparison.Ordinal);
        Assert.Contains(
            "the server in this data directory itself",
            await server.RunAsync(1, 1, 1),
            StringComparison.Ordinal
        );
        Assert.True(await lab.QueryScalarAsync<bool>(1, "SELECT NOT pg_is_in_recovery()", Cancellation));
    }
}

/// <summary>Finds the systemd unit of a server, whose stop by pg_ctl would not last.</summary>
public sealed class ServerUnitTests
{
    [Theory]
    [InlineData("0::/system.slice/system-postgresql.slice/postgresql@17-main.service\n", "postgresql@17-main.service")]
    [InlineData("1:name=systemd:/system.slice/postgresql-16.service\n0::/\n", "postgresql-16.service")]
    [InlineData("0::/system.slice/patroni.service\n", "patroni.service")]
    [InlineData("0::/user.slice/user-1000.slice/session-3.scope\n", null)]
    [InlineData("0::/system.slice/ssh.service\n", null)]
    public void FindUnit_ReturnsOnlyUnitsOfDatabaseServers(string groups, string? unit) =>
        Assert.Equal(unit, LocalServer.FindUnit(groups));

    /// <summary>sudo compares arguments as text, so 'UNIT.service' does not match a rule for 'UNIT'.</summary>
    [Theory]
    [InlineData("stop")]
    [InlineData("start")]
    public void Advice_ForAUnit_HasTheCommandsOfTheManualsRuleForSudo(string verb)
    {
        var manual = ManualText.Section("guides/rejoin", "Under systemd").Split('\n');
        var rule = Assert.Single(manual, line => line.Contains("NOPASSWD:", StringComparison.Ordinal));
        var allowed = Assert.Single(
            rule.Split("/usr/bin/").Select(command => command.TrimEnd(',', ' ')),
            command => command.StartsWith($"systemctl {verb} ", StringComparison.Ordinal)
        );

        Assert.Contains(
            $"--{verb}-command 'sudo {allowed}'",
            ServerStop.AdviseFor("postgresql@15-orders.service"),
            StringComparison.Ordinal
        );
    }
}
