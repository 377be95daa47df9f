using System.Net;
using System.Net.Sockets;
using Primacy.Lab;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>The start of a container in Bitnami's chart, on the data of a crashed primary.</summary>
public sealed class PodStartTests : IAsyncLifetime
{
    const string Start = "bash ./keep-wal run";

    LabCluster _lab = null!;

    RejoinedServer Server => new(_lab);

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _lab = await RejoinedServer.StartLabAsync();
        foreach (var script in (string[])["keep-wal", "guard", "probe"])
            File.Copy($"{Repository.Root}/deploy/rescue/{script}", $"{_lab.Directory}/{script}");
        await Server.SqlAsync(1, "ALTER SYSTEM SET autovacuum = off", "SELECT pg_reload_conf()");
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    /// <summary>The C library rejects a name with an empty label without asking DNS.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData("has no name", "the guard may not wait longer")]
    [InlineData("is silent", "the guard may not wait longer")]
    [InlineData("refuses", "no other pod responds")]
    public async Task Guard_TakesAMemberForDown_OnlyIfItRefusesTheConnection(string member, string reason)
    {
        await _lab.KillAsync(1, Cancellation);
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        var address = member switch
        {
            "has no name" => "no..name",
            "is silent" => $"{silent.LocalEndpoint}",
            _ => "127.0.0.1:1",
        };

        var output = await RunAsync(
            $"""
            sed -i 's/^limit_seconds=.*/limit_seconds={(member is "refuses" ? 300 : 15)}/' guard
            REPMGR_RECONNECT_ATTEMPTS=1 REPMGR_PARTNER_NODES={address} {Start} true
            """
        );

        Assert.Contains($"because {reason}", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Guard_OfAFirstPodThatWasAStandby_WaitsTwoMinutesAcrossContainers()
    {
        await _lab.KillAsync(1, Cancellation);

        var output = await RunAsync(
            $"""
            touch $PGDATA/standby.signal
            mkdir primacy-hook && echo $(($(date +%s) - 117)) >primacy-hook/guard-began
            REPMGR_PRIMARY_HOST=pod.localhost REPMGR_PARTNER_NODES=127.0.0.1:1,127.0.0.1:2 {Start} ls primacy-hook
            """
        );

        Assert.Matches(@"starting after 1[2-9]\d s, because the guard may not wait longer", output);
        Assert.DoesNotContain("guard-began", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Start_CopyFails_ContinuesIfTheSuccessorLacksNoCommit()
    {
        await Server.PromoteAsync(2, 1);
        await _lab.KillAsync(1, Cancellation);
        var successor = _lab.Instances[1];

        var output = await RunAsync(
            $"""
            stub cp 'exit 1'
            stub sleep '[ $1 != 5 ] || touch primacy-hook/discard; exec /bin/sleep 0.1'
            sed -i 's/timeout [0-9] /timeout 60 /' keep-wal && rm guard
            REPMGR_PARTNER_NODES={successor.SocketDirectory}:{successor.RealPort} {Start} echo started
            """
        );

        Assert.Matches("(?s)not all WAL could be saved.*started", output);
        Assert.DoesNotContain("not replaced", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Start_AfterAKilledContainer_RemovesThePidFileOfRepmgrd()
    {
        var output = await RunAsync($"echo 1 >repmgrd.pid; {Start} sh -c 'test -e repmgrd.pid || echo removed'");

        Assert.EndsWith("removed\n", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("bitnami", "started with OPT/bitnami/scripts/run.sh")]
    [InlineData("iamguarded", "started with OPT/iamguarded/scripts/run.sh")]
    [InlineData("other/layout", "this image has no OPT/bitnami/scripts/entrypoint.sh. Set postgresql.args")]
    public async Task Start_FindsTheEntryPointOfTheImage_OrNamesTheValueToChange(string directory, string expected)
    {
        var output = await RunAsync(
            $"""
            stub entrypoint.sh 'echo started with "$@"'
            install -D -t opt/{directory}/scripts stubs/entrypoint.sh && touch opt/{directory}/scripts/run.sh
            sed -i "s,/opt/,$PWD/opt/,g" keep-wal
            {Start} $PWD/opt/bitnami/scripts/entrypoint.sh $PWD/opt/bitnami/scripts/run.sh 2>&1 | sed "s,$PWD/opt,OPT,"
            """
        );

        Assert.Contains(expected, output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Probe_IsThatOfTheChart_UnlessTheServiceWatches()
    {
        var server = _lab.Instances[0];

        var output = await RunAsync(
            $$"""
            stub liveness-probe.sh 'exit 7'
            sed -i "s,\"/\$1-probe,\"$PWD/stubs/\$1-probe,g; s,127.0.0.1,{{server.SocketDirectory}}," probe
            export POSTGRESQL_PORT_NUMBER={{server.RealPort}} REPMGR_DATABASE=postgres
            mkdir primacy-hook
            probe() { sh probe liveness >/dev/null && echo "$1: alive" || echo "$1: $?"; }
            probe 'without the service'
            touch primacy-hook/waiting && probe 'while the hook waits' && rm primacy-hook/waiting
            PGAPPNAME=primacy psql -X -o /dev/null -h {{server.SocketDirectory}} -p {{server.RealPort}} -U postgres \
                -c 'SELECT pg_sleep(3)' -c '\! PGAPPNAME= sh probe liveness >/dev/null'
            probe 'after a session of the service'
            (POSTGRESQL_PORT_NUMBER=1 && probe 'without a server')
            touch -d -61min primacy-hook/has-service && probe 'an hour later'
            """
        );

        Assert.Equal(
            """
            without the service: 7
            while the hook waits: alive
            after a session of the service: alive
            without a server: 2
            an hour later: 7

            """,
            output
        );
    }

    [Theory]
    [InlineData(0, "1")]
    [InlineData(41, "0")]
    public async Task Probe_ReportsANewPodAsReady_OnlyWhenDnsKnowsIt(int age, string exitCode)
    {
        var server = _lab.Instances[0];

        var output = await RunAsync(
            $"""
            mkdir primacy-hook && touch -d -{age}sec primacy-hook/proof
            sed -i s,127.0.0.1,{server.SocketDirectory}, probe
            POSTGRESQL_PORT_NUMBER={server.RealPort} sh probe readiness >/dev/null && echo 0 || echo $?
            """
        );

        Assert.Equal(exitCode, output.Trim());
    }

    Task<string> RunAsync(string script) =>
        Server.ShellAsync(
            $$"""
            exec 2>&1
            export PGDATA={{Server.DirectoryOf(1)}} TMPDIR=$PWD PATH=$PWD/stubs:{{Server.Programs}}:$PATH
            export REPMGR_USERNAME=postgres REPMGR_NODE_NETWORK_NAME=pod.localhost
            mkdir stubs
            stub() { printf '#!/bin/sh\n%s\n' "$2" >stubs/$1 && chmod +x stubs/$1; }
            {{script}}
            """
        );
}
