using System.Runtime.Versioning;
using System.Text.Json;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Programs;
using Primacy.Tests.Cli;
using Primacy.Tests.Configuration;
using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>The requirements of a repair that are tried on real servers.</summary>
[SupportedOSPlatform("linux")]
public sealed class RepairReadinessTests : IAsyncLifetime
{
    LabCluster _lab = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _lab = await LabCluster.StartAsync(new LabOptions { Name = $"ready-{Guid.NewGuid().ToString("N")[..12]}" });
        await _lab.CreateShopAsync(1, Cancellation);
        await _lab.RunInitAsync([TestedProgram.Path], LabCluster.MonitorRole, Cancellation);
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task DryRun_PrimacyRejoin_ChangesNothingAndFindsWrongLogin()
    {
        const string Started = "SELECT pg_postmaster_start_time()::text || pg_is_in_recovery()";
        string[] program = [TestedProgram.Path];
        Assert.SkipWhen(
            await LabRejoinCommand.FindObstacleAsync(_lab, program, Cancellation) is not null,
            "'primacy rejoin' cannot run here"
        );
        Task<string?[]> ReadStartsAsync() =>
            Task.WhenAll(
                _lab.Instances.Select(one => _lab.QueryScalarAsync<string>(one.Number, Started, Cancellation))
            );
        var command = JsonSerializer.Serialize(LabRejoinCommand.Create(_lab, program));
        var before = await ReadStartsAsync();
        await using var service = await ConfiguredRepairService.StartAsync(
            _lab,
            $"mode: propose, rejoinCommand: {command}"
        );

        await service.PlanShowsAsync("It checks no more while node-1 is the primary.", "--readiness");
        Assert.Equal(
            2,
            (await service.PlanAsync("--readiness")).Out.Split("The dry run against node-1 has passed.").Length - 1
        );
        Assert.Equal(before, await ReadStartsAsync());

        service.Configure($"mode: propose, rejoinCommand: {command.Replace("user=postgres", "user=other")}");
        await service.PlanShowsAsync("with --dry-run failed", "--readiness");
        var failed = await service.PlanAsync("--readiness");
        Assert.Equal(2, failed.Exit);
        Assert.Equal(3, failed.Out.Split("with --dry-run failed").Length - 1);
    }

    [Fact]
    public async Task Rescue_ByModeAndRights_StatesWhetherTheServiceWouldSaveCommits()
    {
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: observe");
        await service.PlanShowsAsync("set 'exportRows: true' and a 'maxMiB' above 0", "--readiness");

        service.Configure("mode: propose");
        await service.PlanShowsAsync("The service records commits", "--readiness");
        Assert.DoesNotMatch("ok +rescue", (await service.PlanAsync("--readiness")).Out);

        await _lab.ExecuteAsync(1, "CREATE TABLE notes (); ALTER TABLE notes ENABLE ROW LEVEL SECURITY", Cancellation);
        await _lab.ExecuteAsync(1, $"ALTER ROLE {LabCluster.MonitorRole} NOBYPASSRLS", Cancellation);
        await service.PlanShowsAsync("before a rewind: see 'rows'", "--readiness");
    }

    [Fact]
    public async Task DryRun_RequestedRepeatedly_RunsOnceAndNeverAnUnknownCommand()
    {
        using var files = new TemporaryDirectory();
        foreach (var name in (string[])["repmgr", "script"])
        {
            await File.WriteAllTextAsync(
                files[name],
                $"#!/bin/sh\necho \"$@\" >> {files["calls"]}\nexit 1\n",
                Cancellation
            );
            File.SetUnixFileMode(files[name], UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }
        string Settings(string program, string check) =>
            $"mode: propose, rejoinCommand: [{files[program]}, node, rejoin, '{{instance}}'], "
            + $"checkCommand: [echo, '{check} {{host}}']";
        await using var service = await ConfiguredRepairService.StartAsync(_lab, Settings("script", "first"));
        await service.PlanShowsAsync("'rejoinCommand' is not tried", "--readiness");

        foreach (var check in (string[])["second", "third"])
        {
            service.Configure(Settings("repmgr", check));
            await service.PlanShowsAsync($"{check} 127.0.0.1", "--readiness");
        }

        Assert.Equal(
            _lab.Instances.Select(one => $"--dry-run node rejoin {one.Name}"),
            (await File.ReadAllLinesAsync(files["calls"], Cancellation)).Order()
        );
    }

    [Fact]
    public async Task CheckCommand_WithoutLoginOrFromOtherSiteOrRepairOff_IsNotRun()
    {
        const string NotTried = "are not tried without a login";
        using var files = new TemporaryDirectory();
        var instances = string.Join(", ", _lab.Instances.Select(one => $"'127.0.0.1:{one.Port}'"));
        await File.WriteAllTextAsync(files["token"], WatchProcess.Token, Cancellation);
        foreach (var isOff in (bool[])[true, false])
        {
            await File.WriteAllTextAsync(
                files["primacy.yaml"],
                $$"""
                {{(isOff ? "repair: off" : "")}}
                listen: 127.0.0.1:0
                state: state
                web: { tokens: [{ name: tester, file: token }] }
                clusters:
                  - name: orders
                    instances: [{{instances}}]
                    user: primacy
                    password: '{{_lab.Password}}'
                    repair: { checkCommand: [sh, -c, 'touch {{files["ran"]}}', '{host}'] }
                """,
                Cancellation
            );
            await using var host = await TestService.StartAsync(files["primacy.yaml"]);
            await Eventually.Holds(
                () => host.Feed.Newest.GetValueOrDefault("orders") is { IsComplete: true },
                "it has probed"
            );
            using var http = new HttpClient { BaseAddress = host.Address };
            Task<string> CheckAsync() => http.GetStringAsync("/api/v1/clusters/orders/repair/readiness", Cancellation);

            Assert.Contains(NotTried, await CheckAsync(), StringComparison.Ordinal);
            http.DefaultRequestHeaders.Authorization = new("Bearer", WatchProcess.Token);
            http.DefaultRequestHeaders.Add("Sec-Fetch-Site", "cross-site");
            Assert.Contains(NotTried, await CheckAsync(), StringComparison.Ordinal);
            Assert.False(File.Exists(files["ran"]));

            http.DefaultRequestHeaders.Remove("Sec-Fetch-Site");
            Assert.Equal(isOff, (await CheckAsync()).Contains(NotTried, StringComparison.Ordinal));
            Assert.Equal(!isOff, File.Exists(files["ran"]));
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Rows_AccessIsMissing_NamesEachRemedy()
    {
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: propose");
        await _lab.ExecuteAsync(1, "CREATE DATABASE \"Other\"", Cancellation);
        await _lab.ExecuteAsync(1, "REVOKE CONNECT ON DATABASE \"Other\" FROM PUBLIC", Cancellation);
        await AssertRemedyAsync("GRANT CONNECT ON DATABASE \"Other\" TO primacy;");

        var isOld = _lab.PostgresMajor < 14;
        await _lab.ExecuteAsync(1, isOld ? "SELECT" : "REVOKE pg_read_all_data FROM primacy", Cancellation);
        await _lab.ExecuteAsync(1, "CREATE SCHEMA s; CREATE TABLE s.t ()", Cancellation);
        await AssertRemedyAsync(
            isOld
                ? "GRANT USAGE ON SCHEMA s TO primacy; GRANT SELECT ON ALL TABLES IN SCHEMA s TO primacy;"
                : "GRANT pg_read_all_data TO primacy;"
        );

        await _lab.ExecuteAsync(1, "ALTER TABLE s.t ENABLE ROW LEVEL SECURITY", Cancellation);
        await AssertRemedyAsync("ALTER ROLE primacy BYPASSRLS;");
        await service.PlanShowsAsync("The tables of all databases can be read.", "--readiness");

        var rules = (await _lab.QueryScalarAsync<string>(3, "SHOW hba_file", Cancellation))!;
        var former = await File.ReadAllTextAsync(rules, Cancellation);
        await File.WriteAllTextAsync(rules, $"host Other primacy all reject\n{former}", Cancellation);
        await _lab.ExecuteAsync(3, "SELECT pg_reload_conf()", Cancellation);
        await service.PlanShowsAsync("host all primacy 127.0.0.1/32 scram-sha-256", "--readiness");
        Assert.Matches("missing +rows", (await service.PlanAsync("--readiness")).Out);

        async Task AssertRemedyAsync(string sql)
        {
            await service.PlanShowsAsync(sql, "--readiness");
            await _lab.ExecuteAsync(1, sql, Cancellation);
        }
    }

    [Fact]
    public async Task Commands_RootChecksTheDirectoryOfAService_RunAsItsUser()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "this needs root");
        await using var service = await ConfiguredRepairService.StartAsync(
            _lab,
            """mode: propose, checkCommand: [sh, -c, 'echo "I am $(id -un), in $HOME"', '{host}']"""
        );
        var group = new ProgramCall("chgrp", ["daemon", Path.GetDirectoryName(service.ConfigFile)!]);
        Assert.True((await group.RunAsync(Cancellation)).IsSuccess);

        var run = await CliRun.Of(["config", "check", "--connect", service.ConfigFile]);

        Assert.Contains("I am daemon, in /usr/sbin", run.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Router_PcpMissingOrWrong_IsNotReady()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        await using var pgpool = await PgpoolServer.StartAsync(_lab, Cancellation);
        using var files = new TemporaryDirectory();
        var pools = $"pgpool: [host=127.0.0.1 port={pgpool.Port}]";
        var pcp = $"pcp: {{ port: {pgpool.PcpPort}, user: {PgpoolServer.PcpUser}, passwordFile: {files["pcp"]} }}";
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: propose");

        await AssertAsync("propose", pools, 0, "under 'managers: pcp'");
        await AssertAsync("protect", pools, 1, "under 'managers: pcp'");
        await File.WriteAllTextAsync(files["pcp"], "wrong", Cancellation);
        await AssertAsync("propose", $"{pools}, {pcp}", 1, "pcp.conf");
        await File.WriteAllTextAsync(files["pcp"], _lab.Password, Cancellation);
        await AssertAsync("protect", $"{pools}, {pcp}", 0, "The pcp login works at every pgpool.");

        Task AssertAsync(string mode, string managers, int exit, string text)
        {
            service.Configure($"mode: {mode}", $"managers: {{ {managers} }}");
            return Eventually.Holds(
                async () =>
                    await CliRun.Of(["config", "check", "--connect", service.ConfigFile]) is var run
                    && run.Exit == exit
                    && run.Out.Contains(text, StringComparison.Ordinal),
                $"the check of mode {mode} shows: {text}"
            );
        }
    }
}
