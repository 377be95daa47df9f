using Primacy.Lab;
using Primacy.Tests.Cli;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>What the hooks on hosts and in pods promise. Each case gets a copy of a crashed primary.</summary>
public sealed class HookContractTests(HookContractTests.Crash crash) : IClassFixture<HookContractTests.Crash>
{
    const int Orders = 6;
    const string Continued = "the manager continues";

    /// <summary>A volume that takes four segments, and reports twice as much as free.</summary>
    const string SmallVolume = """
        stub df 'echo volume 0 0 $((9000 - $(du -sk $PGDATA.rescue | cut -f 1)))'
        stub cp '[ $(find $PGDATA.rescue $TMPDIR -size +900k | wc -l) -lt 4 ] && exec /bin/cp "$@"'
        """;

    /// <summary>While a pod waits, a person allows it to continue without a complete copy.</summary>
    const string Discard = "stub sleep '[ $1 != 5 ] && exec /bin/sleep $1; touch $TMPDIR/primacy-hook/discard'";

    const string TightVolume = $"{SmallVolume}\n{Discard}";

    const string HangingCopy = """
        stub cp 'exec tail --pid $SHELL_ID --follow /dev/null'
        sed -i 's/^restart_seconds=.*/restart_seconds=2/; s/$rewind_seconds rewind/2 rewind/' pod/*
        """;

    const string Rewind = """pg_rewind -N -D $PGDATA --source-server "$PRIMARY" """;

    static readonly Dictionary<string, string> Calls = new()
    {
        ["host"] = $"host/{Rewind}",
        ["rewind in a pod"] = $"pod/{Rewind}",
        ["start of a pod"] = "bash pod/keep-wal run true",
        ["reinit in a pod"] = """
            touch data/standby.signal
            echo "primary_conninfo = '$PRIMARY'" >>data/postgresql.auto.conf
            pod/keep-wal stop
            """,
    };

    readonly string _home = $"{crash.Lab.Directory}/case-{Guid.NewGuid():N}";

    public static TheoryData<string> All => [.. Calls.Keys];

    public static TheoryData<string> InPods => [.. Calls.Keys.Where(hook => hook is not "host")];

    /// <summary>Gives the WAL the names of timeline 3, which begins where the other server's timeline 2 does.</summary>
    string SecondPromotion =>
        $$"""
            cp {{crash.Server.DirectoryOf(2)}}/pg_wal/00000002.history data/pg_wal/00000003.history
            for file in data/pg_wal/00000001*; do mv $file data/pg_wal/00000003${file#*/00000001}; done
            """;

    [Theory]
    [MemberData(nameof(All))]
    public async Task Hook_WithRoom_KeepsEveryCommit(string hook)
    {
        Assert.Contains(Continued, await RunAsync(hook, ""), StringComparison.Ordinal);
        Assert.Equal(Enumerable.Range(1, Orders), ListKept());
    }

    [Theory]
    [MemberData(nameof(All))]
    public async Task Hook_OnATightVolume_BeginsAtTheFork_AndRefusesOrShowsTheGap(string hook)
    {
        var output = await RunAsync(hook, TightVolume);

        Assert.Equal(hook is not "host", output.Contains(Continued, StringComparison.Ordinal));
        Assert.Equal([1, 2, 3, hook is "host" ? 4 : Orders], ListKept());
    }

    [Theory]
    [InlineData("host", 0)]
    [InlineData("host", 100)]
    [InlineData("rewind in a pod", 0)]
    [InlineData("rewind in a pod", 100)]
    public async Task Hook_BeforeARewindThatFillsTheVolume_KeepsNoWalFromBeforeTheFork(string hook, int fetched)
    {
        // Recycled segments have the names of future ones, and a rewind fetches them, too.
        var recycled = $"{crash.Server.DirectoryOf(2)}/pg_wal/000000020000000F";
        var before = $"""
            stub df 'echo volume 0 0 102400'
            stub stat '[ $1 != -f ] || exec echo 104857600; exec /bin/stat "$@"'
            for number in $(seq {fetched}); do touch {recycled}$(printf %08X $number); done
            """;

        var output = await RunAsync(hook, before, after: $"rm -f {recycled}*");

        Assert.Contains(Continued, output, StringComparison.Ordinal);
        Assert.Equal(Enumerable.Range(1, Orders), ListKept());
        var segments = Directory.GetFiles($"{_home}/data.rescue", "00000001*", SearchOption.AllDirectories);
        Assert.Equal(fetched == 0, segments.Length > Orders);
    }

    [Theory]
    [InlineData("host")]
    [InlineData("rewind in a pod")]
    public async Task Hook_BeforeARewindThatFillsAnotherVolume_KeepsWalFromBeforeTheFork(string hook)
    {
        var recycled = $"{crash.Server.DirectoryOf(2)}/pg_wal/000000020000000F";
        var before = $"""
            stub df 'echo volume 0 0 102400'
            stub stat 'case "$*" in -f*) echo 104857600 ;; *%d*/data/pg_wal/) echo 0 ;; *) /bin/stat "$@" ;; esac'
            for number in $(seq 100); do touch {recycled}$(printf %08X $number); done
            """;

        var output = await RunAsync(hook, before, after: $"rm -f {recycled}*");

        var segments = Directory.GetFiles($"{_home}/data.rescue", "00000001*", SearchOption.AllDirectories);
        Assert.True(segments.Length > Orders, output);
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("absent", false)]
    public async Task Host_WhileCommitsWaitForAStandby_KeepsOnlyTheWal(string standbys, bool exports)
    {
        var before = $$"""
            mkdir -p data.rescue/hooks && touch data.rescue/hooks/rewind
            stub primacy 'echo the export runs; exit 1'
            wait_for() {
                psql -Xq -d "$PRIMARY" -c "ALTER SYSTEM SET synchronous_standby_names = '$1'" -c 'SELECT pg_reload_conf()'
            }
            wait_for '{{standbys}}'
            waiting="SELECT 1 FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
            for attempt in $(seq 100); do
                [ -n '{{standbys}}' ] && [ -z "$(psql -XAt -d "$PRIMARY" -c "$waiting")" ] || break
                timeout 1 psql -Xq -d "$PRIMARY" -c "SELECT pg_logical_emit_message(true, 'a', 'b')" || true
            done
            """;

        var output = await RunAsync("host", before, after: "wait_for ''");

        Assert.Contains(Continued, output, StringComparison.Ordinal);
        Assert.Equal(exports, output.Contains("the export runs", StringComparison.Ordinal));
        Assert.Equal(!exports, output.Contains("primacy recover CLUSTER", StringComparison.Ordinal));
        Assert.Equal(Enumerable.Range(1, Orders), ListKept());
    }

    [Theory]
    [MemberData(nameof(InPods))]
    public async Task Pod_WhoseCopyHangs_ContinuesIfAPersonAllowsIt(string hook)
    {
        var output = await RunAsync(hook, $"{HangingCopy}\n{Discard}");

        Assert.Matches($"(?s)took too long.*primacy recover.*{Continued}", output);
    }

    /// <summary>The stub of sleep stands for the person who mends the volume while the hook waits.</summary>
    [Theory]
    [InlineData("rewind in a pod", SmallVolume)]
    [InlineData("start of a pod", SmallVolume)]
    [InlineData("start of a pod", HangingCopy)]
    [InlineData("start of a pod", "touch data.rescue")]
    public async Task Pod_WhoseCopyFails_KeepsItsDataUntilEveryCommitIsSaved(string hook, string fault)
    {
        const string Mend = """
            mkdir tmp/primacy-hook && echo 'from an earlier wait' >tmp/primacy-hook/discard
            stub sleep '[ $1 != 5 ] && exec /bin/sleep $1
                cd $PGDATA/.. && rm -f stubs/df stubs/cp && { [ -d data.rescue ] || rm data.rescue; }
                echo the volume is mended'
            """;

        var output = await RunAsync(hook, $"{fault}\n{Mend}");

        Assert.Matches($"(?s)the data is not replaced.*touch \\S+/discard.*the volume is mended.*{Continued}", output);
        Assert.Equal(Enumerable.Range(1, Orders), ListKept());
    }

    [Fact]
    public async Task Pod_WhoseCopyFails_StartsIfNoSuccessorWouldReplaceItsData()
    {
        var output = await RunAsync("start of a pod", $"{SmallVolume}\nREPMGR_PARTNER_NODES=$PWD/down:1");

        Assert.Matches($"(?s)not all WAL could be saved.*{Continued}", output);
        Assert.DoesNotContain("not replaced", output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Pod_WhoseFirstRewindReachesNoPrimary_CopiesFromTheForkAtTheSecond()
    {
        const string Attempt =
            "touch -d -1min data/pg_wal/*; ! pod/pg_rewind -D $PGDATA --source-server host=$PWD/down";

        await RunAsync("rewind in a pod", $"{TightVolume}\nrm stubs/cp\n{Attempt}");

        Assert.Equal([1, 2, 3, Orders], ListKept());
    }

    [Fact]
    public async Task Pod_ThatLearnsTheForkAtALaterStart_MakesRoomForIt_AndItsRowsComeBack()
    {
        const string Alone = "REPMGR_PARTNER_NODES= pod/keep-wal run true";
        await RunAsync("start of a pod", $"{TightVolume}\nrm stubs/cp\n{Alone}", after: Alone);

        var copy = Assert.Single(Directory.GetDirectories($"{_home}/data.rescue", "rescue-*"));
        var run = await CliRun.Of(["recover", "--yes", "--from", $"{copy}/pg_wal", "--primary", crash.Primary]);

        Assert.True(run.Exit == 3, run.Out + run.Error);
        Assert.Equal(
            "1\n2\n3\n",
            await crash.Server.ShellAsync(crash.Server.Psql(2, "SELECT id FROM orders ORDER BY 1"))
        );
    }

    [Theory]
    [InlineData("456", new[] { 3, 4, 5, Orders })]
    [InlineData("6", new[] { 1, 2, 3, Orders })]
    public async Task Pod_WhoseStandbyIsBeyondAnEarlierFork_ForgetsItOnlyIfThatHasLaterWrites(string later, int[] kept)
    {
        const string Alone = "REPMGR_PARTNER_NODES= pod/keep-wal run true";
        var before = $$"""
            {{TightVolume}}
            rm stubs/cp
            mkdir later && mv $(grep -rl 'lost order [{{later}}]' data/pg_wal) later
            pod/keep-wal run true
            mv later/* data/pg_wal
            segment=$(grep -rl 'lost order 4' data/pg_wal)
            {{Alone}}
            system=$(psql -XAt -d "$PRIMARY" -c 'SELECT system_identifier FROM pg_control_system()')
            stub psql "echo '$system|1|0/$(echo $segment | tail -c 4)00000|'"
            sed -i s,/usr/lib/postgresql,/missing, pod/*
            """;

        await RunAsync("start of a pod", before, after: Alone);

        Assert.Equal(kept, ListKept());
    }

    [Theory]
    [MemberData(nameof(All))]
    public async Task Hook_AfterTwoPromotionsAtOnePosition_BeginsThere(string hook)
    {
        const string Advance = """
            for n in 1 2; do
                psql -Xq -d "$PRIMARY" -c "SELECT pg_logical_emit_message(true, 'a', 'b'), pg_switch_wal()"
            done
            """;

        await RunAsync(hook, $"{Advance}\n{SecondPromotion}\n{TightVolume}");

        Assert.Equal([1, 2, 3, hook is "host" ? 4 : Orders], ListKept());
    }

    [Theory]
    [MemberData(nameof(InPods))]
    public async Task Pod_ThatAloneHasLeftTheTimeline_BeginsAtItsPromotion(string hook)
    {
        const string Upstream = """
            system=$(psql -XAt -d "$PRIMARY" -c 'SELECT system_identifier FROM pg_control_system()')
            stub psql "echo '$system|1|1/0|'"
            sed -i s,/usr/lib/postgresql,/missing, pod/*
            """;

        await RunAsync(hook, $"{SecondPromotion}\n{Upstream}\n{TightVolume}");

        Assert.Equal([1, 2, 3, Orders], ListKept());
    }

    [Theory]
    [InlineData("projected/primacy", "PATH")]
    [InlineData("tmp/primacy-hook", "the version")]
    [InlineData("etc/postgres/primacy", "the version")]
    public async Task Pod_PrefersPathToTheDirectoryOfItsVersion_OnlyUnderCloudNativePg(string mount, string expected)
    {
        var after = $"""
            stub pg_rewind 'echo found by the version'
            install -D stubs/pg_rewind versions/$(cat data/PG_VERSION)/bin/pg_rewind
            stub pg_rewind 'echo found by PATH'
            sed -i s,/usr/lib/postgresql,$PWD/versions, pod/pg_rewind
            install -D pod/pg_rewind {mount}/pg_rewind
            PATH=$PWD/{mount}:$PATH pg_rewind --version
            """;

        Assert.Contains($"found by {expected}", await RunAsync("start of a pod", "", after), StringComparison.Ordinal);
    }

    int[] ListKept() =>
        [.. Enumerable.Range(1, Orders).Where(id => RejoinedServer.Keeps($"{_home}/data.rescue", $"lost order {id}"))];

    /// <summary>Primacy fails on the host, so that only the copy of the WAL counts.</summary>
    Task<string> RunAsync(string hook, string before, string after = "") =>
        crash.Server.ShellAsync(
            $$"""
            exec 2>&1
            mkdir {{_home}} && cd {{_home}} && mkdir stubs tmp
            trap 'rm -r data' EXIT
            cp -a {{crash.Server.DirectoryOf(1)}} data && rm -f data/postmaster.pid
            install -D ../pg_rewind host/pg_rewind
            install -D ../keep-wal pod/pg_rewind
            install -D ../keep-wal pod/keep-wal
            export PGDATA=$PWD/data TMPDIR=$PWD/tmp PATH=$PWD/stubs:{{crash.Server.Programs}}:$PATH SHELL_ID=$$
            export PRIMARY='{{crash.Primary}}' REPMGR_USERNAME=postgres
            export REPMGR_PARTNER_NODES=$PWD/down:1,{{crash.Second.SocketDirectory}}:{{crash.Second.RealPort}}
            stub() { printf '#!/bin/sh\n%s\n' "$2" >stubs/$1 && chmod +x stubs/$1; }
            stub primacy 'exit 1'
            {{before}}
            if {{Calls[hook]}}; then echo {{Continued}}; fi
            {{after}}
            """
        );

    /// <summary>A primary that has crashed with one lost order in each of several segments.</summary>
    public sealed class Crash : IAsyncLifetime
    {
        internal LabCluster Lab { get; private set; } = null!;

        internal RejoinedServer Server => new(Lab);

        internal LabInstance Second => Lab.Instances[1];

        public string Primary => $"host={Second.SocketDirectory} port={Second.RealPort} user=postgres";

        public async ValueTask InitializeAsync()
        {
            const string Switch = "SELECT pg_switch_wal()";
            Lab = await RejoinedServer.StartLabAsync();
            foreach (var script in (string[])["pg_rewind", "keep-wal"])
                File.Copy($"{Repository.Root}/deploy/rescue/{script}", $"{Lab.Directory}/{script}");
            await Server.SqlAsync(1, "CREATE TABLE orders (id int PRIMARY KEY, note text)", Switch, "CHECKPOINT");
            await Server.PromoteAsync(2, 1);
            await Server.SqlAsync(1, Insert(1));
            foreach (var id in Enumerable.Range(2, Orders - 1))
                await Server.SqlAsync(1, Switch, Insert(id));
            await Lab.KillAsync(1, TestContext.Current.CancellationToken);
            await Server.SqlAsync(2, "CHECKPOINT");

            static string Insert(int id) => $"INSERT INTO orders VALUES ({id}, 'lost order {id}')";
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
