using System.Globalization;
using Primacy.Lab.Servers;
using Primacy.Peers;
using Primacy.Topology;
using Xunit;
using static Primacy.Tests.Saving.CatchUp.CatchUpLab;

namespace Primacy.Tests.Saving.CatchUp;

/// <summary>Tries to make a catch-up corrupt a standby. PRIMACY_PROPERTY_SEED selects other attempts.</summary>
public sealed class CatchUpCampaignTests
{
    /// <summary>After the others, the promotion is cancelled, and the primary returns.</summary>
    const int AttemptsPerFailover = 4;

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Standby_AfterEachFault_HasAPrefixOfThePrimarysCommits(int? major)
    {
        var seed = int.Parse(
            Environment.GetEnvironmentVariable("PRIMACY_PROPERTY_SEED") ?? "0",
            CultureInfo.InvariantCulture
        );
        var (random, mebibytes) = (new Random((100 * seed) + major!.Value), 1 << ((major.Value / 2 + seed) % 2));
        await using var lab = await StartAsync(major, instances: 3, mebibytes);
        var faults = Enum.GetValues<CatchUpFault>();
        random.Shuffle(faults);
        foreach (var (index, fault) in faults.Index())
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"{fault}");
            var attempt = new CatchUpAttempt(lab, fault, random, (ulong)mebibytes << 20);
            await attempt.RunAsync(isPromoted: (index + 1) % AttemptsPerFailover == 0);
        }
    }
}

enum CatchUpFault
{
    StillStreams,
    AheadOfRecording,
    OtherStandbyAhead,
    TwinTimeline,
    OtherCluster,
    Hole,
    Damage,
    RestoreCommand,
    Restartpoint,
    FullDisk,
    HookKilled,
    ServiceKilled,
}

/// <summary>The standbys fall behind by several segments, the primary crashes, and the hook meets one fault.</summary>
sealed class CatchUpAttempt(CatchUpLab lab, CatchUpFault fault, Random random, ulong segmentBytes)
{
    const int Third = 3;
    const string Refusing = "--refuse-incomplete";

    /// <summary>The orders that the standby must have afterwards.</summary>
    long _least;

    /// <summary>A segment that lies within one record.</summary>
    string _middle = "";

    bool ReplacesThird => fault is CatchUpFault.TwinTimeline or CatchUpFault.OtherCluster;

    public async Task RunAsync(bool isPromoted)
    {
        // A standby that follows again needs the WAL since it was detached.
        await lab.Servers.KeepWalAsync();
        await lab.UntilApiHasAsync("clusters/orders", $"\"primaries\":[\"node-{lab.Primary}\"]");
        var start = await lab.ReadEndAsync();
        await FallBehindAsync();
        if (fault is not CatchUpFault.StillStreams)
            await lab.CrashAsync();
        await RunHookAsync();
        await lab.UntilAsync(lab.Standby, $"SELECT count(*) >= {_least} FROM orders");
        await lab.CountAsync(lab.Standby);
        await AssertSameWalAsync(start);
        if (isPromoted)
        {
            Assert.True(await lab.PromoteAsync() >= _least);
            await lab.Servers.RejoinAsync(lab.Standby, lab.Primary, Cancellation);
        }
        else
        {
            await lab.Servers.StartAsync(lab.Primary, Cancellation);
            await lab.Servers.FollowAsync(lab.Standby, lab.Primary, Cancellation);
        }
        await (
            ReplacesThird
                ? lab.Servers.RejoinAsync(Third, lab.Primary, Cancellation)
                : lab.Servers.FollowAsync(Third, lab.Primary, Cancellation)
        );
        await lab.WriteAsync(1);
        foreach (var standby in (int[])[lab.Standby, Third])
            await lab.UntilAsync(standby, $"SELECT count(*) = {lab.Orders} FROM orders");
    }

    async Task FallBehindAsync()
    {
        // The lab would clone a follower of the former primary together with it.
        await lab.Servers.FollowAsync(Third, lab.Standby, Cancellation);
        await lab.DetachAsync(Third);
        await lab.WriteAsync(random.Next(1, 30));
        if (fault is not CatchUpFault.AheadOfRecording)
            await lab.DetachAsync(lab.Standby);
        if (fault is CatchUpFault.OtherStandbyAhead)
            await lab.Servers.FollowAsync(Third, lab.Primary, Cancellation);
        _least = lab.Orders;
        await lab.WriteAsync(random.Next(1, 100));
        await lab.Host.SqlAsync(lab.Primary, "CHECKPOINT", random.Next(2) == 0 ? "SELECT pg_switch_wal()" : "SELECT");
        if (fault is CatchUpFault.Hole or CatchUpFault.Damage)
            _least = lab.Orders;
        var record =
            $"pg_logical_emit_message(true, 'test', repeat('x', {2 * segmentBytes + (ulong)random.Next(99_999)}))";
        var end = Lsn.Parse(
            await lab.Servers.QueryScalarAsync<string>(lab.Primary, $"SELECT {record}::text", Cancellation)
        );
        _middle = (
            await lab.Servers.QueryScalarAsync<string>(
                lab.Primary,
                $"SELECT pg_walfile_name('{new Lsn(end.Value - segmentBytes)}')",
                Cancellation
            )
        )!;
        await lab.WriteAsync(random.Next(1, 100));
        if (fault is CatchUpFault.OtherStandbyAhead or CatchUpFault.AheadOfRecording)
            await lab.DetachAsync(fault is CatchUpFault.OtherStandbyAhead ? Third : lab.Standby);
    }

    async Task RunHookAsync()
    {
        switch (fault)
        {
            case CatchUpFault.Hole or CatchUpFault.Damage:
                await BreakRecordingAsync();
                await lab.AssertHookAsync(2, "lacks at least .* refused", Refusing);
                return;
            case CatchUpFault.FullDisk when Environment.IsPrivilegedProcess:
                await RunOnFullDiskAsync();
                return;
            case CatchUpFault.HookKilled:
                await InterruptAsync(hook => Task.FromResult(LibC.Kill(hook, (int)UnixSignal.Kill)));
                return;
            case CatchUpFault.ServiceKilled:
                Assert.Equal(0, await InterruptAsync(_ => Task.Run(lab.Service.Kill, Cancellation)));
                await lab.StartServiceAsync();
                return;
            case CatchUpFault.Restartpoint:
                Assert.Equal(0, await InterruptAsync(MakeRestartpointAsync));
                break;
            case CatchUpFault.StillStreams:
                Assert.Equal(0, await InterruptAsync(StreamAsync));
                await lab.Servers.KillAsync(lab.Primary, Cancellation);
                break;
            case CatchUpFault.TwinTimeline:
                await MakeTwinAsync();
                await lab.AssertHookAsync(0, "node-3: its WAL differs");
                break;
            default:
                await PrepareAsync();
                var received = fault is CatchUpFault.AheadOfRecording ? "" : @"received \d+ transactions.*";
                var restarted = fault is CatchUpFault.RestoreCommand ? " --restarted" : "";
                await lab.AssertHookAsync(0, $"{received}is not known to lack any", Refusing + restarted);
                break;
        }
        _least = lab.Orders;
    }

    async Task PrepareAsync()
    {
        if (fault is CatchUpFault.AheadOfRecording or CatchUpFault.OtherStandbyAhead)
            await BreakRecordingAsync();
        if (fault is CatchUpFault.OtherCluster)
        {
            await lab.Servers.InitializeAsync(Third, Cancellation);
            await lab.Host.ShellAsync("touch node-3/standby.signal");
            await lab.ConfigureAsync(Third, "");
        }
        if (fault is CatchUpFault.RestoreCommand)
        {
            await lab.Host.ShellAsync($"mkdir archive; cp node-{lab.Primary}/pg_wal/{_middle} archive");
            await lab.ConfigureAsync(lab.Standby, "restore_command = 'test -f ../archive/%f && cp ../archive/%f %p'");
        }
    }

    /// <summary>Suspends the hook after one of its first writes, acts, and returns its exit code.</summary>
    async Task<int> InterruptAsync(Func<int, Task> act)
    {
        using var watcher = new FileSystemWatcher($"{lab.Host.DirectoryOf(lab.Standby)}/pg_wal", "0*");
        var (written, left) = (new TaskCompletionSource(), random.Next(1, 3));
        watcher.Changed += (_, _) => _ = --left == 0 && written.TrySetResult();
        watcher.EnableRaisingEvents = true;
        var hook = lab.StartHook(Refusing);
        await Task.WhenAny(written.Task, hook.Task);
        _ = LibC.Kill(hook.ProcessId, (int)UnixSignal.Freeze);
        await act(hook.ProcessId);
        _ = LibC.Kill(hook.ProcessId, (int)UnixSignal.Thaw);
        TestContext.Current.TestOutputHelper?.Write((await hook).StandardOutput);
        await Eventually.Holds(() => written.Task.IsCompleted, "the hook has written");
        return (await hook).ExitCode;
    }

    async Task MakeRestartpointAsync(int hook)
    {
        await lab.UntilAsync(lab.Standby, $"SELECT count(*) > {_least} FROM orders");
        await lab.Host.SqlAsync(lab.Standby, "CHECKPOINT");
    }

    /// <summary>The WAL receiver overtakes the hook, which then writes into files that have newer commits.</summary>
    async Task StreamAsync(int hook)
    {
        await lab.Servers.FollowAsync(lab.Standby, lab.Primary, Cancellation);
        await lab.WriteAsync(10);
        await lab.Host.WaitForReplayAsync(lab.Standby, lab.Primary);
    }

    /// <summary>The third server writes other WAL on the same timeline, unobserved, and is a standby again.</summary>
    async Task MakeTwinAsync()
    {
        await lab.Servers.StopAsync(Third, Cancellation);
        await lab.Host.ShellAsync(
            $"""
            rm node-3/standby.signal
            echo "UPDATE orders SET note = 'twin'; SELECT pg_logical_emit_message(true, '', repeat('y', {5
                * segmentBytes}))" |
                {lab.Host.Programs}/postgres --single -D node-3 postgres
            touch node-3/standby.signal
            """
        );
        await lab.Servers.StartAsync(Third, Cancellation);
    }

    async Task BreakRecordingAsync()
    {
        await Eventually.Holds(
            () => Find().All(file => Path.GetExtension(file) is ".zst"),
            "the segment is compressed"
        );
        Assert.NotEmpty(Find());
        foreach (var file in Find())
        {
            var bytes = await File.ReadAllBytesAsync(file, Cancellation);
            random.NextBytes(bytes.AsSpan(random.Next(bytes.Length / 2), 32));
            await File.WriteAllBytesAsync(file, bytes, Cancellation);
            if (fault is not CatchUpFault.Damage)
                File.Delete(file);
        }

        string[] Find() => lab.FindRecorded(_middle);
    }

    /// <summary>The hook gets the data directory on a small volume, in a mount namespace that ends with it.</summary>
    async Task RunOnFullDiskAsync()
    {
        await lab.Host.ShellAsync("mkdir small");
        var script =
            $"mount -t tmpfs -o size={(ulong)random.Next(5, 8) * segmentBytes} none small "
            + $"&& ln -s {lab.Host.DirectoryOf(lab.Standby)}/* small && exec \"$0\" \"$@\"";
        await AssertHookAsync(0, "MiB free", lab.StartHook("", ["unshare", "-m", "sh", "-c", script], "small"));
    }

    /// <summary>Checks that the WAL which the standby has replayed is that of the primary, byte by byte.</summary>
    async Task AssertSameWalAsync(Lsn start)
    {
        var end = Lsn.Parse(
            await lab.Servers.QueryScalarAsync<string>(
                lab.Standby,
                "SELECT pg_last_wal_replay_lsn()::text",
                Cancellation
            )
        );
        var timeline = new TimelineId(Convert.ToUInt32(_middle[..8], 16));
        for (var at = start.SegmentStart(segmentBytes); at < end; at = new(at.Value + segmentBytes))
        {
            var name = Primacy.Saving.Copies.WalSegmentWriter.GetFileName(timeline, at, segmentBytes);
            await lab.Host.ShellAsync($"cmp -n {end.BytesSince(at)} node-1/pg_wal/{name} node-2/pg_wal/{name}");
        }
    }
}
