using System.Text.Json.Nodes;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Hooks.Pods;
using Primacy.Peers;
using Primacy.Peers.Stacks;
using Primacy.Saving.Fetching;
using Primacy.Tests.Cli;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>The hook of pods under a real Patroni. db1 is started as in Spilo, and db2 is set as by PGO.</summary>
public sealed class PatroniPodHookTests
{
    static readonly string? Patroni = Environment.GetEnvironmentVariable("PRIMACY_PATRONI");

    [Fact]
    [Trait("Category", "Repetition")]
    public async Task Patroni_RewindsEachMemberAfterItsCrash_EveryCommitComesBack()
    {
        if (StackRun.Obstacle(PeerKind.Patroni) is { } reason)
            Assert.Skip(reason);
        Assert.SkipWhen(Patroni is null, "PRIMACY_PATRONI names no Patroni (see eng/install/patroni)");
        await using var hosts = new StackHosts(TestContext.Current.CancellationToken);
        var stack = new PodStack(hosts);
        await hosts.CreateAsync();
        await stack.StartAsync();
        await stack.PatchAsync();

        foreach (var (lost, kept) in new[] { ("db1", "db2"), ("db2", "db1") })
        {
            var state = WalFunctions.Hook.CallWith([".rescue/hooks/rewind"], isSuperuser: true);
            await hosts.UntilAsync(async () => await stack.QueryAsync(lost, state) is ["installed"], "the hook shows");
            await CrashAsync(stack, lost, kept);
            var copy = Assert.Single(Directory.GetDirectories($"{hosts.Home(lost)}/data.rescue", "rescue-*"));
            var primary = $"host={hosts.Home(kept)} user=postgres";
            var run = await CliRun.Of(["recover", "--yes", "--from", $"{copy}/pg_wal", "--primary", primary]);
            // Without the service, it is unknown whether the server wrote more than these files.
            Assert.True(run.Exit == 3, run.Out + run.Error);
            await hosts.UntilAsync(
                async () => (await MarksAsync(lost)).Contains($"{lost}b"),
                "the standby has the rows"
            );
        }

        Assert.Equal(["db1a", "db1b", "db2a", "db2b"], await MarksAsync("db1"));
        Assert.Contains("on_role_change primary", hosts.Read("db2", "callbacks"), StringComparison.Ordinal);

        async Task<string[]> MarksAsync(string node) =>
            [.. await stack.QueryAsync(node, "SELECT mark FROM commits ORDER BY 1", "orders")];
    }

    [Fact]
    public async Task Patroni_RunByHandWithAnOption_GetsItsArguments_AndLeavesTheRunningSettingsAlone()
    {
        Assert.SkipWhen(Patroni is null, "PRIMACY_PATRONI names no Patroni (see eng/install/patroni)");
        var cancellation = TestContext.Current.CancellationToken;
        using var home = new TemporaryDirectory();
        await File.WriteAllTextAsync(home["script"], EmbeddedFiles.ReadText("hooks/keep-wal"), cancellation);
        await File.WriteAllTextAsync(home["new.yml"], $"postgresql:\n  data_dir: {home["data"]}\n", cancellation);

        var run = await new Command("sh")
            .WithArguments(["-c", $"install -D script hook/patroni && hook/patroni {home["new.yml"]} --version"])
            .WithWorkingDirectory(home.Path)
            .WithEnvironmentVariables(variables =>
                variables
                    .Set("TMPDIR", home.Path)
                    .Set("PYTHONPATH", $"{Patroni}/lib/python3/dist-packages")
                    .Set("PATH", $"{Patroni}/bin:/usr/bin:/bin")
            )
            .WithValidation(CommandResultValidation.None)
            .ExecuteBufferedAsync(cancellation);

        Assert.False(Path.Exists(home["primacy-hook"]));
        Assert.StartsWith("patroni 4.", run.StandardOutput, StringComparison.Ordinal);
    }

    static async Task CrashAsync(PodStack stack, string lost, string kept)
    {
        var hosts = stack.Hosts;
        await hosts.CutAsync(lost, [kept]);
        await stack.QueryAsync(lost, $"INSERT INTO commits VALUES ('{lost}a')", "orders");
        await stack.QueryAsync(lost, "SELECT pg_switch_wal()::text");
        await stack.QueryAsync(lost, $"INSERT INTO commits VALUES ('{lost}b')", "orders");
        await hosts.PowerOffAsync(lost);
        await hosts.UntilAsync(async () => (await stack.StateAsync(kept)).Role is NodeRole.Primary, "the failover");
        await stack.QueryAsync(kept, "CHECKPOINT");
        await hosts.HealAsync(lost, [kept]);
        await stack.BootAsync(lost);
        await stack.PrepareAsync(kept);
    }

    sealed class PodStack(StackHosts hosts)
        : PatroniStack(
            hosts,
            new(PeerKind.Patroni)
            {
                Nodes = 2,
                TimeoutSeconds = 20,
                Rejoin = RejoinSetup.Missing,
            }
        )
    {
        public override async Task BootAsync(string node)
        {
            var home = Hosts.Home(node);
            Hosts.PowerOn(node);
            Hosts.Write(node, "script", EmbeddedFiles.ReadText("hooks/keep-wal"));
            var (names, data) = node is "db1" ? ("patroni", "") : ("pg_rewind keep-wal", $"PGDATA={home}/data");
            await Hosts.RunAsync(node, $"rm -rf tmp; for name in {names}; do install -D script hook/$name; done");
            await Hosts.StartAsync(
                node,
                "server",
                $"env {data} TMPDIR={home}/tmp PYTHONPATH={Patroni}/lib/python3/dist-packages "
                    + $"PATH={home}/hook:{Patroni}/bin:{Hosts.ProgramDirectory}:$PATH patroni {home}/patroni.yml"
            );
        }

        /// <summary>Does what PGO does with the patch. The local settings of db1 have precedence.</summary>
        public Task PatchAsync()
        {
            const string Dynamic = "patroni.dynamicConfiguration";
            var spec = new ResourceSpec([])
            {
                [$"{Dynamic}.maximum_lag_on_failover"] = int.MaxValue,
                [$"{Dynamic}.postgresql.callbacks.on_role_change"] = """sh -c 'echo "$@" >>callbacks' own""",
            };
            new CrunchyPatch().AddHook(spec);
            var settings = $"{spec[Dynamic]}".Replace(
                CrunchyPatch.Directory,
                $"{Hosts.Home("db2")}/hook",
                StringComparison.Ordinal
            );
            return SendAsync(HttpMethod.Patch, "db1", "config", JsonNode.Parse(settings)!);
        }
    }
}
