using System.Diagnostics;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.DataDirectory;

/// <summary>A rescue damages no other server, and the last copy of commits is kept and reported.</summary>
public sealed class RescueSafetyTests
{
    const string Hurried = "PRIMACY_RESCUE_SECONDS=0.001";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Rescue_CopySharesFilesWithTheOriginal_IsRefusedAndChangesNothing()
    {
        const string Copy = "cp -a node-1 copy";
        const string OwnSpace = "cp -a node-1-outside copy/space; ln -sfn $PWD/copy/space copy/pg_tblspc/*";
        const string OwnWal = "rm copy/pg_wal; cp -a wal copy/pg_wal";
        const string NoOrigin = "rm copy/postmaster.opts copy/postmaster.pid";
        const string Unseen = "sed -i s/node-1/unseen/ copy/postmaster.opts copy/postmaster.pid";
        const string Configured = "echo \"data_directory = '$PWD/node-1'\" >>copy/postgresql.conf";
        (string Commands, string Refusal)[] copies =
        [
            ($"{Copy}; {OwnWal}", "shares pg_tblspc/"),
            ($"{Copy}; {OwnSpace}", "shares pg_wal"),
            ($"cp -al node-1 copy; {OwnSpace}; {OwnWal}", "with the server in"),
            ($"{Copy}; {OwnSpace}; {OwnWal}; ln -sf $PWD/node-1/pg_xact/0000 copy/pg_xact", "shares pg_xact/0000"),
            ($"{Copy}; {OwnSpace}; {OwnWal}; cp -al copy backup", "by a hard link"),
            ($"{Copy}; {Unseen}; {OwnWal}", "leads outside"),
            ($"{Copy}; {Unseen}; {OwnSpace}", "pg_wal leads outside"),
            ($"{Copy}; {NoOrigin}", "Set PGDATA"),
            ($"{Copy}; {NoOrigin}; {Configured}", "with the server in"),
        ];
        await using var failover = await LossyFailover.StartAsync();
        var server = failover.Server;
        string[] target = ["-D", "copy", "--primary", failover.Primary(), "--bin", server.Programs];
        string[] rescue = ["rescue", .. target, "--export", "rows"];
        await server.CreateTablespaceAsync(1);
        await failover.Lab.KillAsync(1, Cancellation);
        await server.ShellAsync($"{Copy}; {OwnSpace}");
        Assert.Contains("creates a tablespace", await server.PrimacyAsync(1, rescue), StringComparison.Ordinal);
        await server.ShellAsync("rm -r copy");
        await failover.Lab.StartAsync(1, Cancellation);
        await server.SqlAsync(1, "CHECKPOINT", "CREATE TABLE far TABLESPACE outside AS SELECT 1");
        await failover.Lab.KillAsync(1, Cancellation);
        await server.ShellAsync("mv node-1/pg_wal wal; ln -s $PWD/wal node-1/pg_wal");
        var original = server.HashFiles(1);

        foreach (var (commands, refusal) in copies)
        {
            await server.ShellAsync(commands);
            var output = await server.PrimacyAsync(1, rescue);
            Assert.Contains(refusal, output, StringComparison.Ordinal);
            await server.ShellAsync("rm -rf copy backup");
        }
        await server.ShellAsync(Copy);
        Assert.Contains("shares pg_wal", await server.PrimacyAsync(1, ["rejoin", .. target]), StringComparison.Ordinal);
        await server.ShellAsync($"{OwnSpace}; {OwnWal}; {Configured}");
        await server.PrimacyAsync(0, rescue);

        Assert.Equal(original, server.HashFiles(1));
        await failover.AssertMergesAsync("rows");
        await server.ShellAsync("cp -al node-1 backup");
        await failover.RescueAsync(1, 0, "rows-of-original");
    }

    [Fact]
    public async Task Wrapper_DiskIsShort_KeepsTheWalFromTheForkOnAndRewindsOnlyWithAllOfIt()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "needs root");
        await using var failover = await LossyFailover.StartAsync();
        var (server, directory) = (failover.Server, failover.Lab.Directory);
        await failover.ShopAsync(
            1,
            "INSERT INTO orders VALUES (4, 'first of the branch')",
            "SELECT pg_switch_wal()",
            "INSERT INTO orders VALUES (5, 'last of the branch')"
        );
        await failover.Lab.StopAsync(1, Cancellation);
        // The volumes have room for one segment and for two. They end with the holder's input.
        const string Mount = "mkdir one two; mount -t tmpfs -o size=1500k x one; mount -t tmpfs -o size=2500k x two";
        using var holder = Process.Start(
            new ProcessStartInfo("unshare", ["--mount", "sh", "-ec", $"{Mount}; echo; read _"])
            {
                WorkingDirectory = directory,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
            }
        )!;
        await using var input = holder.StandardInput;
        await holder.StandardOutput.ReadLineAsync(Cancellation);
        var mounted = $"/proc/{holder.Id}/root{directory}";
        server.Entrance = ["nsenter", $"--mount=/proc/{holder.Id}/ns/mnt", $"--wd={mounted}"];

        var refusal = await failover.RewindAsync($"{Hurried} PRIMACY_RESCUE_DIR=one TMPDIR=$PWD/one");

        Assert.Matches("(?s)is not rewound, because neither.*exit code 1", refusal);
        Assert.True(RejoinedServer.Keeps($"{mounted}/one", "first of the branch"));
        Assert.False(File.Exists($"{server.DirectoryOf(1)}/backup_label"));

        var output = await failover.RewindAsync($"{Hurried} PRIMACY_RESCUE_DIR=one TMPDIR=$PWD/two");

        Assert.True(output.EndsWith("Done!\nexit code 0\n", StringComparison.Ordinal), output);
        Assert.True(RejoinedServer.Keeps($"{mounted}/two", "first of the branch"));
        Assert.True(RejoinedServer.Keeps($"{mounted}/two", "last of the branch"));
    }

    [Fact]
    public async Task Wrapper_RewindIsRefusedAgain_KeepsOneCopyOfEachBranch()
    {
        const string Refused = $"{Hurried} PRIMACY_RESCUE_REQUIRED=true";
        await using var failover = await LossyFailover.StartAsync();
        var kept = $"{failover.Server.DirectoryOf(1)}.rescue";
        await failover.Lab.StopAsync(1, Cancellation);
        await failover.Server.ShellAsync("cp -a node-1 snapshot");
        await failover.RewindAsync(Refused);
        await failover.RewindAsync(Refused);
        Assert.Single(Directory.GetDirectories(kept));

        await CommitAndRewindAsync("first branch");
        Assert.Single(Directory.GetDirectories(kept));

        await failover.Server.ShellAsync("rm -r node-1; mv snapshot node-1");
        await CommitAndRewindAsync("second branch");
        Assert.True(RejoinedServer.Keeps(kept, "first branch"));
        Assert.True(RejoinedServer.Keeps(kept, "second branch"));

        async Task CommitAndRewindAsync(string text)
        {
            await failover.Lab.StartAsync(1, Cancellation);
            await failover.ShopAsync(1, $"INSERT INTO orders VALUES (4, '{text}')");
            await failover.Lab.StopAsync(1, Cancellation);
            await failover.RewindAsync(Refused);
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Long")]
    public async Task Rejoin_WithUrlAndToken_ReportsItsExport(bool isByGuard)
    {
        await using var failover = await LossyFailover.StartAsync();
        var (lab, server) = (failover.Lab, failover.Server);
        await lab.KillAsync(1, Cancellation);
        await failover.ServeClientAsync();
        await using var service = await ConfiguredRepairService.StartAsync(
            [lab.Instances[1].Port],
            lab.Password,
            "mode: observe"
        );
        await server.ShellAsync($"echo {WatchProcess.Token} >token");
        string[] report = ["--url", $"{service.Address}", "--token-file", "token"];

        if (isByGuard)
            await failover.GuardAsync(1, 0, ["--rejoin", .. report]);
        else
            await server.RunAsync(1, 2, 0, ["--no-copy", .. report]);

        var workspace = Assert.Single(server.ListWorkspaces(1));
        await service.PageShowsAsync("/api/v1/losses", $"{workspace}/rows-");
        await failover.AssertMergesAsync(workspace);
    }
}
