using CliWrap;
using CliWrap.Buffered;
using Microsoft.Extensions.DependencyInjection;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Readiness;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The service beside a real pgpool on a host, judged by a client that commits through it.</summary>
[Trait("Category", "Long")]
public sealed class HostPgpoolTests : IAsyncDisposable
{
    LabCluster? _lab;
    PgpoolServer? _pgpool;
    ConfiguredRepairService? _service;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    LabCluster Lab => _lab!;

    [Fact]
    public async Task Pgpool_MissesASwitchover_IsMoved_AndGetsTheOldPrimaryAsAStandby()
    {
        await StartAsync("protect", noticesShutdowns: false);

        await SwitchOverAsync();

        await CommitsOnAsync(2);
        await AttachedAsync(1);
        await CommitsOnAsync(2);
        Assert.Empty(_pgpool!.Commands);
    }

    [Fact]
    public async Task Pgpool_MissesASwitchover_AndHasAScriptThatMayRewind_IsLeftToAPerson()
    {
        await StartAsync("protect", noticesShutdowns: false, hasFollowCommand: true);
        await AwaitLoginAsync();

        await SwitchOverAsync();

        await _service!.NotifiedAsync($"Clients cannot write through pgpool (127.0.0.1:{_pgpool!.Port})");
        await _service.PageShowsAsync("/api/v1/audit", "follow_primary_command may overwrite");
        Assert.Empty(_pgpool.Commands);
    }

    [Fact]
    public async Task Pgpool_MissesASwitchoverWithoutPcp_IsNamedInThePage()
    {
        await StartAsync("protect", noticesShutdowns: false, hasPcp: false);
        await AwaitLoginAsync();

        await SwitchOverAsync();

        await _service!.NotifiedAsync($"Clients cannot write through pgpool (127.0.0.1:{_pgpool!.Port})");
        Assert.Null(await TryCommitAsync());
    }

    [Fact]
    public async Task Standby_IsDetachedAfterARestart_IsAttached_AndServesClientsAfterAFailover()
    {
        await StartAsync("protect");
        await RestartStandbyAsync();

        await AttachedAsync(2);

        await Lab.KillAsync(1, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await CommitsOnAsync(2);
    }

    [Fact]
    public async Task Standby_StaysDetached_IsReportedWithACommandThatAttachesIt()
    {
        await StartAsync("propose");
        await RestartStandbyAsync();

        var (monitor, advice) = (_service!.Services.GetRequiredService<ProtectionMonitor>(), (string?)null);
        await Eventually.Holds(() => (advice = FindGap()) is not null, "the standby is reported");

        Assert.Contains("has detached the streaming standby node-2", advice, StringComparison.Ordinal);
        var words = advice!.Split("Attach it: ")[1].Split(' ');
        var passwords = Path.Combine(Lab.Directory, "pcppass");
        await WriteSecretAsync(passwords, $"*:*:*:{Lab.Password}");
        await new Command(Path.Combine(Path.GetDirectoryName(PeerPrograms.Pgpool)!, words[0]))
            .WithArguments([.. words[1..], "--no-password"])
            .WithEnvironmentVariables(variables => variables.Set("PCPPASSFILE", passwords))
            .ExecuteBufferedAsync(Cancellation);
        await AttachedAsync(2);
        await Eventually.Holds(() => FindGap() is null, "the report has ended");

        string? FindGap() =>
            monitor.Find("orders")?.State?.Gaps.FirstOrDefault(gap => gap.Name is ProtectionGaps.Attached)?.Detail;
    }

    public async ValueTask DisposeAsync()
    {
        if (_service is not null)
            await _service.DisposeAsync();
        if (_pgpool is not null)
            await _pgpool.DisposeAsync();
        if (_lab is not null)
            await _lab.DisposeAsync();
    }

    internal static async Task WriteSecretAsync(string path, string text)
    {
        await File.WriteAllTextAsync(path, $"{text}\n", Cancellation);
        if (!OperatingSystem.IsWindows())
            File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite);
    }

    async Task StartAsync(string mode, bool noticesShutdowns = true, bool hasPcp = true, bool hasFollowCommand = false)
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        _lab = await LabCluster.StartAsync(
            new LabOptions { Name = $"pool-{Guid.NewGuid().ToString("N")[..12]}", Instances = 2 }
        );
        _pgpool = await PgpoolServer.StartAsync(Lab, Cancellation, detachesServers: true);
        if (!noticesShutdowns)
            await _pgpool.RestartWithoutFailoversAsync(Cancellation);
        if (hasFollowCommand)
            await _pgpool.RestartWithFollowCommandAsync(Cancellation);
        var file = Path.Combine(Lab.Directory, "pcp.password");
        await WriteSecretAsync(file, Lab.Password);
        var pcp = hasPcp
            ? $", pcp: {{ port: {_pgpool.PcpPort}, user: {PgpoolServer.PcpUser}, passwordFile: {file} }}"
            : "";
        _service = await ConfiguredRepairService.StartAsync(
            Lab.Instances.Select(one => one.Port),
            Lab.Password,
            $"mode: {mode}",
            $"managers: {{ pgpool: [\"host=127.0.0.1 port={_pgpool.Port}\"]{pcp} }}"
        );
        await CommitsOnAsync(1);
    }

    Task AwaitLoginAsync()
    {
        var feed = _service!.Services.GetRequiredService<SnapshotFeed>();
        return Eventually.Holds(
            () => feed.Newest["orders"].View.Evidence.Addresses.Any(one => one.HasWorked),
            "the service has logged in through pgpool"
        );
    }

    async Task SwitchOverAsync()
    {
        await Lab.StopAsync(1, Cancellation);
        await Lab.PromoteAsync(2, Cancellation);
        await Lab.RejoinAsync(1, primaryNumber: 2, Cancellation);
    }

    async Task RestartStandbyAsync()
    {
        await Lab.StopAsync(2, Cancellation);
        await Eventually.Holds(() => _pgpool!.Commands.Length > 0, "pgpool has detached the standby");
        await Lab.StartAsync(2, Cancellation);
    }

    Task CommitsOnAsync(int number) =>
        Eventually.Holds(
            async () => await TryCommitAsync() == $"{Lab.Instances[number - 1].RealPort}",
            $"a client commits on server {number}"
        );

    Task AttachedAsync(int number) =>
        Eventually.Holds(
            async () =>
                (await TryReadAsync("SHOW POOL_NODES", column: 3)).ElementAtOrDefault(number - 1) is "up" or "waiting",
            $"pgpool has attached server {number}"
        );

    /// <summary>Returns the port of the server that has committed; null if the client has failed.</summary>
    async Task<string?> TryCommitAsync() =>
        (await TryReadAsync("SELECT current_setting('port'), lo_create(0)", column: 0)).FirstOrDefault();

    async Task<string?[]> TryReadAsync(string sql, int column)
    {
        var login = ProbeExtensions.Settings(_pgpool!.Port) with { Password = Lab.Password, IsRouter = true };
        await using var client = new ReconnectingConnection(login, ManagerLabs.Timeout, TimeProvider.System);
        try
        {
            return [.. (await client.QueryAsync(sql, Cancellation)).Rows.Select(row => row[column])];
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault) || ConnectionErrors.IsTimeout(fault))
        {
            return [];
        }
    }
}
