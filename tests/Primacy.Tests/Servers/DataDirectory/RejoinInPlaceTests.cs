using System.Diagnostics;
using CliWrap.Buffered;
using Primacy.Lab;
using Primacy.Lab.Servers;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>Rejoins real servers as they are found in production: crashed, with an archive, on a full volume.</summary>
public sealed class RejoinInPlaceTests
{
    const string Lost = "only on the loser";
    const string Rewound = "pg_rewind undoes that in place";
    const string Reload = "SELECT pg_reload_conf()";
    const string Switch = "SELECT pg_switch_wal()";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.WithRewind), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Rejoin_CrashedWithEveryKindOfChange_CanBeUndoneAndEndsWithThePrimarysTables(int? major)
    {
        await using var lab = await RejoinedServer.StartLabAsync(major: major);
        var server = new RejoinedServer(lab);
        var data = server.DirectoryOf(1);
        await SplitWithEveryKindOfChangeAsync(lab, server);
        var own = await server.DigestAsync(1);
        await lab.KillAsync(1, Cancellation);

        // The recovery neither recycles the branch nor loses the unlogged table, and a killed run can be undone.
        var killing = await server.WrapRewindAsync("$REAL \"$@\"; kill -9 $PPID");
        Assert.Contains(
            Rewound,
            await server.RunAsync(1, 2, 137, "--no-copy", "--bin", killing),
            StringComparison.Ordinal
        );
        await server.UndoAsync(1, 0);
        Assert.True(RejoinedServer.Keeps(Assert.Single(server.ListWorkspaces(1)), "an unlogged row"));
        var files = server.HashFiles(1);

        // So can a complete one whose standby has not started.
        var failed = await server.RunAsync(1, 2, 1, "--no-copy", "--start-command", "exit 1");
        Assert.Contains("--undo restores it", failed, StringComparison.Ordinal);
        Assert.NotEqual(files, server.HashFiles(1));
        await server.UndoAsync(1, 0);
        Assert.Equal(files, server.HashFiles(1));
        await lab.StartAsync(1, Cancellation);
        Assert.Equal(own, await server.DigestAsync(1));

        // Without the rejoin's slot, the primary would recycle the WAL since the fork.
        await server.SqlAsync(1, "INSERT INTO scratch VALUES ('a second unlogged row')");
        string[] recycle = ["UPDATE orders SET note = 'busy' WHERE id = 1", Switch, "CHECKPOINT"];
        var busy = await server.WrapRewindAsync(
            $"{server.Psql(2, ["ALTER SYSTEM SET wal_keep_size = 0", Reload, .. recycle, .. recycle])}\nexec $REAL \"$@\""
        );
        var output = await server.RunAsync(1, 2, 0, "--no-copy", "--bin", busy);

        Assert.DoesNotContain("pg_basebackup", output, StringComparison.Ordinal);
        Assert.Contains("max_connections, so it is raised from 100 to 110", output, StringComparison.Ordinal);
        await server.AssertSameTablesAsync(1, 2);
        Assert.Empty(server.ListCopies(1));
        var kept = server.ListWorkspaces(1).Max()!;
        Assert.True(RejoinedServer.Keeps(Assert.Single(Directory.GetDirectories(kept, "rows-*")), Lost));
        Assert.True(RejoinedServer.Keeps($"{kept}/old/pg_wal", Lost));
        Assert.True(RejoinedServer.Keeps($"{kept}/old/base", "a second unlogged row"));
        Assert.Equal("node-1\n", await File.ReadAllTextAsync($"{data}/server.key", Cancellation));
        Assert.Equal($"{data}-logs", new DirectoryInfo($"{data}/log").LinkTarget);
        Assert.Equal("0", await lab.QueryScalarAsync<string>(1, "SHOW wal_keep_size", Cancellation));
        await LabPolling.UntilAsync(() =>
            lab.QueryScalarAsync<bool>(2, "SELECT count(*) = 0 FROM pg_replication_slots", Cancellation)
        );
        Assert.Contains("cannot be undone", await server.UndoAsync(1, 1), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rejoin_SlotIsCreatedOnTheNewStandby_AdvisesToDropOnlyTheOlderSlots()
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        var server = new RejoinedServer(lab);
        await server.SqlAsync(1, "SELECT pg_create_physical_replication_slot('forgotten', true)");
        await lab.StopAsync(1, Cancellation);
        await lab.PromoteAsync(2, Cancellation);
        // Primacy's service creates a slot of its own on a standby that lags, as this one does after its start.
        var create = server.Psql(1, "SELECT pg_create_physical_replication_slot('newer')");

        var output = await server.RunAsync(1, 2, 0, "--start-command", $"{server.StartCommand(1)} && {create}");

        Assert.Contains("still has the replication slots forgotten, which", output, StringComparison.Ordinal);
        Assert.Equal(
            "forgotten newer",
            await lab.QueryScalarAsync<string>(
                1,
                "SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots",
                Cancellation
            )
        );
        await server.AssertFollowsAsync(1, 2);
    }

    [Fact]
    public async Task Rejoin_SharedArchive_IsReadButNeitherWrittenNorFollowed()
    {
        await using var lab = await RejoinedServer.StartLabAsync(3);
        var server = new RejoinedServer(lab);
        var archive = Path.Combine(lab.Directory, "archive");
        await server.ShellAsync("mkdir archive");
        foreach (var number in (int[])[1, 2, 3])
        {
            await server.SqlAsync(
                number,
                "ALTER SYSTEM SET archive_mode = on",
                $"ALTER SYSTEM SET archive_command = 'test ! -f {archive}-cut && cp -n %p {archive}/%f'",
                $"ALTER SYSTEM SET restore_command = 'cp {archive}/%f %p'"
            );
            await lab.StopAsync(number, Cancellation);
            await lab.StartAsync(number, Cancellation);
        }

        // A standby that was promoted by mistake has archived its timeline, and recycled its WAL at the fork.
        await server.SqlAsync(1, "CREATE TABLE orders (note text)", "CHECKPOINT");
        await server.PromoteAsync(3, 1);
        var first = await SegmentAsync(3);
        await server.SqlAsync(3, "ALTER SYSTEM SET wal_keep_size = 0", Reload, "CREATE TABLE lost ()", Switch);
        await LabPolling.UntilAsync(async () =>
        {
            await server.SqlAsync(3, "CHECKPOINT");
            return !File.Exists($"{server.DirectoryOf(3)}/pg_wal/{first}");
        });
        var output = await server.RunAsync(3, 1, 0, "--no-copy");
        Assert.DoesNotContain("pg_basebackup", output, StringComparison.Ordinal);
        Assert.Contains("The archive has 00000002.history", output, StringComparison.Ordinal);
        await server.AssertSameTablesAsync(3, 1);

        // The old primary could not archive a segment from before the fork, which nothing else will do.
        await server.ShellAsync("touch archive-cut");
        var common = await SegmentAsync(1);
        await server.SqlAsync(
            1,
            "INSERT INTO orders VALUES ('common')",
            Switch,
            "INSERT INTO orders VALUES ('common')"
        );
        await server.PromoteAsync(2, 1);
        output = await server.RunAsync(
            1,
            2,
            0,
            "--no-copy",
            "--stop-command",
            $"rm archive-cut; {server.StopAnd(1, "true")}"
        );
        Assert.Contains($"The archive lacks WAL from before the fork: {common}", output, StringComparison.Ordinal);
        Assert.True(File.Exists($"{Assert.Single(server.ListWorkspaces(1))}/old/pg_wal/{common}"));
        // A stop with the former settings would have archived it, and the last segment of the branch.
        Assert.DoesNotContain(
            Directory.GetFiles(archive, "00000001*"),
            file => Path.GetFileName(file).Length == 24 && string.CompareOrdinal(Path.GetFileName(file), common) >= 0
        );
        await server.AssertSameTablesAsync(1, 2);
        Assert.Contains(
            "cp -n",
            await lab.QueryScalarAsync<string>(1, "SHOW archive_command", Cancellation),
            StringComparison.Ordinal
        );

        Task<string?> SegmentAsync(int number) =>
            lab.QueryScalarAsync<string>(number, "SELECT pg_walfile_name(pg_current_wal_insert_lsn())", Cancellation);
    }

    [Fact]
    public async Task Rejoin_MountPointsThatAreNinetyPercentFull_NeedsNoCopy()
    {
        NetworkNamespaces.OrSkip();
        await using var lab = await RejoinedServer.StartLabAsync();
        var server = new RejoinedServer(lab);
        var data = server.DirectoryOf(1);
        await server.SqlAsync(
            1,
            "CREATE TABLE orders WITH (fillfactor = 10) AS SELECT repeat('x', 500) AS note FROM generate_series(1, 4000)",
            "VACUUM FREEZE orders",
            "CHECKPOINT"
        );
        await server.PromoteAsync(2, 1);
        await server.SqlAsync(1, $"INSERT INTO orders VALUES ('{Lost}')");
        await lab.StopAsync(1, Cancellation);
        using var holder = Process.Start(
            new ProcessStartInfo("unshare", ["--mount", "sh", "-c", "echo; read _"])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
        await holder.StandardOutput.ReadLineAsync(Cancellation);
        server.Entrance = ["nsenter", $"--mount=/proc/{holder.Id}/ns/mnt"];
        var account = ServerAccount.Choose();
        await CliWrap
            .Cli.Wrap("nsenter")
            .WithArguments([
                server.Entrance[1],
                "sh",
                "-ec",
                $"""
                cd {data}
                options=mode=700,uid={account.UserId},gid={account.GroupId}
                mount -t tmpfs -o size=$(($(du -sk --exclude=pg_wal . | cut -f1) * 100 / 90))k,$options data {data}
                mkdir {data}/pg_wal
                mount -t tmpfs -o size=200m,$options wal {data}/pg_wal
                cp -a . {data}
                mkdir -m 700 {data}/pg_wal/lost+found
                """,
            ])
            .ExecuteBufferedAsync(Cancellation);
        try
        {
            var refusal = await server.RunAsync(1, 2, 1, "--new-copy");
            Assert.Matches("are free.*\nNothing was changed", refusal);

            Assert.Contains(Rewound, await server.RunAsync(1, 2, 0, "--no-copy"), StringComparison.Ordinal);

            await server.AssertSameTablesAsync(1, 2);
            await server.ShellAsync($"mountpoint {data}/pg_wal && grep -rq '{Lost}' {data}/pg_wal/pgsql_tmp.rejoin-*");
        }
        finally
        {
            await server.ShellAsync($"{server.Programs}/pg_ctl stop -m immediate -D {data} || true");
            holder.StandardInput.Close();
        }
    }

    [Fact]
    public async Task Rejoin_PlainReplicationUser_CopiesThePrimaryAndSeesItsSuccess()
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        var server = new RejoinedServer(lab) { Login = "user=plain require_auth=scram-sha-256" };
        var (account, passwords) = (ServerAccount.Choose(), Path.Combine(lab.Directory, ".pgpass"));
        await server.SqlAsync(1, @"CREATE ROLE plain LOGIN REPLICATION PASSWORD 'it''s a\b'", "CREATE TABLE orders ()");
        await server.PromoteAsync(2, 1);
        await server.SqlAsync(1, $"CREATE TABLE lost AS SELECT '{Lost}' AS note");

        account.WriteFile(passwords, @"*:*:postgres:plain:it's a\\b");
        Assert.Contains(":replication:plain:PASSWORD in", await server.RunAsync(1, 2, 1), StringComparison.Ordinal);

        // The user may connect to a database, but does not see the state of standbys there.
        account.WriteFile(passwords, @"*:*:replication:plain:it's a\\b");
        var output = await server.RunAsync(1, 2, 0);
        Assert.Contains("permission denied for function", output, StringComparison.Ordinal);
        await server.AssertSameTablesAsync(1, 2);
        var old = Assert.Single(server.ListCopies(1));
        await server.ShellAsync(
            $"echo 'SELECT note FROM lost' | {server.Programs}/postgres --single -D {old} postgres | grep '{Lost}'"
        );

        // It may not connect to any database, and the password is in the connection string.
        File.Delete(passwords);
        account.WriteFile(
            $"{server.DirectoryOf(2)}/pg_hba.conf",
            "local all postgres trust\nhost all postgres all scram-sha-256\nhost replication plain all scram-sha-256\n"
        );
        await server.SqlAsync(2, Reload);
        await lab.StopAsync(1, Cancellation);
        await server.ShellAsync($"echo \"primary_conninfo = ''\" >>{server.DirectoryOf(1)}/postgresql.auto.conf");
        server.Login += @" password='it\'s a\\b'";
        Assert.Contains("Only its configuration", await server.RunAsync(1, 2, 0), StringComparison.Ordinal);
        Assert.Contains(
            "require_auth=scram-sha-256",
            await lab.QueryScalarAsync<string>(1, "SHOW primary_conninfo", Cancellation),
            StringComparison.Ordinal
        );
        await server.SqlAsync(2, "INSERT INTO orders DEFAULT VALUES");
        await server.WaitForReplayAsync(1, 2);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Rejoin_NewDirectoryOfAnEarlierRelease_IsUsed(bool isOldOneRenamed)
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        var server = new RejoinedServer(lab);
        var (data, primary) = (server.DirectoryOf(1), lab.Instances[1]);
        await server.PromoteAsync(2, 1);
        await server.SqlAsync(1, "CREATE TABLE lost ()");
        await lab.StopAsync(1, Cancellation);
        var conninfo = $"host={primary.Host} port={primary.RealPort} user=postgres password={lab.Password}";
        await server.ShellAsync(
            $"""
            {server.Programs}/pg_basebackup -N -c fast -D {data}.rejoin-ready -d '{conninfo}'
            cp {data}/*.conf {data}/postmaster.opts {data}.rejoin-ready
            echo "primary_conninfo = '{conninfo}'" >{data}.rejoin-ready/postgresql.auto.conf
            touch {data}.rejoin-ready/standby.signal {data}/recovery.conf
            {(isOldOneRenamed ? $"mv {data} {data}.rejoin-20260101-000000" : "")}
            """
        );

        Assert.DoesNotContain("Running", await server.RunAsync(1, 2, 0), StringComparison.Ordinal);

        await server.AssertFollowsAsync(1, 2);
        Assert.Matches(@"rejoin-\d", Assert.Single(server.ListCopies(1)));
    }

    /// <summary>Makes both servers primaries, each with its own tablespace directory, key and log directory.</summary>
    static async Task SplitWithEveryKindOfChangeAsync(LabCluster lab, RejoinedServer server)
    {
        await server.SqlAsync(2, "ALTER SYSTEM SET max_connections = 110");
        await lab.StopAsync(2, Cancellation);
        var (data, tablespace) = (server.DirectoryOf(1), await server.CreateTablespaceAsync(1));
        // Only a shutdown writes it to its file.
        await server.SqlAsync(1, "CREATE UNLOGGED TABLE scratch AS SELECT 'an unlogged row' AS note");
        await lab.StopAsync(1, Cancellation);
        await server.ShellAsync(
            $"""
            mv {tablespace} {tablespace}-1 && mkdir -m 700 {tablespace} && ln -sfn {tablespace}-1 {data}/pg_tblspc/*
            for n in node-1 node-2; do mkdir $n-logs; ln -s $PWD/$n-logs $n/log; echo $n >$n/server.key; chmod 400 $n/server.key; done
            """
        );
        await lab.StartAsync(1, Cancellation);
        await lab.StartAsync(2, Cancellation);
        string[] tables = ["orders", "far", "shrinks_1", "shrinks_2", "dropped_1", "dropped_2", "untouched"];
        await server.SqlAsync(
            1,
            [
                .. tables.Select(name =>
                    $"""
                        CREATE TABLE {name} (id int PRIMARY KEY, note text) {(
                            name is "far" ? "TABLESPACE outside" : ""
                        )};
                        INSERT INTO {name} SELECT generate_series(1, 3000), 'common'
                        """
                ),
                "CHECKPOINT",
            ]
        );
        await server.PromoteAsync(2, 1);
        foreach (var (side, note, grown) in new[] { (1, Lost, "orders"), (2, "kept", "far") })
            await server.SqlAsync(
                side,
                $"UPDATE orders SET note = '{note}' WHERE id % 500 = {side}",
                $"UPDATE far SET note = '{note}' WHERE id % 700 = {side}",
                $"INSERT INTO {grown} SELECT generate_series(3001, 9000), '{note}'",
                $"DELETE FROM shrinks_{side} WHERE id > 100",
                $"VACUUM shrinks_{side}",
                $"DROP TABLE dropped_{side}",
                $"CREATE TABLE created_{side} AS SELECT generate_series(1, 1000 * {side}) AS id",
                Switch
            );
        await server.SqlAsync(1, "ALTER SYSTEM SET wal_keep_size = 0", "CREATE TABLE lost ()");
        await server.SqlAsync(2, "CREATE DATABASE added");
    }
}
