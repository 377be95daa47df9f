using Primacy.Lab;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary><c>primacy prune -D DIR</c> on a former primary.</summary>
public sealed class MemberPruningTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Prune_OnAMember_DeletesOldWal_AndTheOnlyCopyNotWhileALossIsOpen()
    {
        await using var lab = await RejoinedServer.StartLabAsync();
        var server = new RejoinedServer(lab);
        var data = server.DirectoryOf(1);
        await lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
        await server.WaitForReplayAsync(2, 1);
        await using var service = await ConfiguredRepairService.StartAsync(lab, "mode: protect");
        await service.StopAsync();
        await lab.DetachAsync(2, Cancellation);
        await server.SqlAsync(1, "CREATE TABLE lost ()");
        await lab.KillAsync(1, Cancellation);
        await lab.PromoteAsync(2, Cancellation);
        await service.RestartAsync();
        await service.PageShowsAsync("/api/v1/losses", "node-1");
        var token = await File.ReadAllTextAsync($"{Path.GetDirectoryName(service.ConfigFile)}/token", Cancellation);
        var prune = $"PRIMACY_TOKEN={token.Trim()} {TestedProgram.Path} prune -D {data} --older-than 30d";
        var forced = $"{prune} orders --force --url {service.Address}";
        await server.ShellAsync(
            $"""
            mkdir {data}.rescue && cd {data}.rescue
            for one in rows failed recent; do mkdir -p rescue-$one/pg_wal rescue-$one/rows; done
            touch -d '31 days ago' rescue-rows/log rescue-rows/exported rescue-failed/log
            touch -d '29 days ago' rescue-recent/log rescue-recent/exported
            """
        );

        Assert.Contains("has an open loss", await server.ShellAsync($"! {forced} 2>&1"), StringComparison.Ordinal);
        var young = await server.ShellAsync($"! {prune.Replace(" 30d", " 1d", StringComparison.Ordinal)} 2>&1");
        Assert.Contains("name the cluster", young, StringComparison.Ordinal);
        Assert.Equal("failed/pg_wal failed/rows recent/pg_wal recent/rows rows/rows\n", await ListAfterAsync(prune));
        Assert.Equal(0, (await service.CommandAsync("dismiss", "--comment", "entered again")).Exit);
        await server.ShellAsync("mkdir -p other/global && echo 12345678 >other/global/pg_control");
        var foreign = await server.ShellAsync($"! {forced.Replace(data, "other", StringComparison.Ordinal)} 2>&1");
        Assert.Contains("another database system", foreign, StringComparison.Ordinal);
        Assert.Equal("recent/pg_wal recent/rows\n", await ListAfterAsync(forced));

        await service.StopAsync();
        await server.ShellAsync($"echo WAL >{data}.rescue/rescue-recent/pg_wal/segment");
        var alone = $"{TestedProgram.Path} prune -D {data} --force --older-than 0";
        var inTerminal = $"TERM=dumb SHELL=/bin/sh script -qec '{alone}' /dev/null";
        Assert.Equal("recent/pg_wal recent/rows\n", await ListAfterAsync($"! echo y | {alone} 2>/dev/null"));
        Assert.Equal("recent/pg_wal recent/rows\n", await ListAfterAsync($"! echo n | {inTerminal}"));
        var withService = inTerminal.Replace("--force", "--force --url http://127.0.0.1:1", StringComparison.Ordinal);
        Assert.Equal("recent/pg_wal recent/rows\n", await ListAfterAsync($"! echo y | {withService}"));
        Assert.Equal("*/*\n", await ListAfterAsync($"echo y | {inTerminal}"));

        Task<string> ListAfterAsync(string command) =>
            server.ShellAsync(
                $"{command} >/dev/null; cd {data}.rescue; echo rescue-*/*/ | sed 's/rescue-//g; s,/ , ,g; s,/$,,'"
            );
    }
}
