using Microsoft.Extensions.DependencyInjection;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Saving.Recording;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Repair;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>A primary that is started from a snapshot, on the same timeline.</summary>
public sealed class RevertTests : IAsyncLifetime
{
    const string LostUpdate = "UPDATE orders SET note = 'paid'";
    const string LostInsert = "INSERT INTO orders VALUES (2, 'lost')";
    const string NewInsert = "INSERT INTO orders VALUES (3, 'new')";

    /// <summary>Writes one record that goes across all lost WAL.</summary>
    const string Overtake = "SELECT pg_logical_emit_message(false, 'test', repeat('x', 100000))";

    LabCluster _lab = null!;

    RejoinedServer Server => field ??= new(_lab);

    string Data => Server.DirectoryOf(1);

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _lab = await RejoinedServer.StartLabAsync(keepsWal: false);
        await Server.SqlAsync(
            1,
            "CREATE TABLE orders (id int PRIMARY KEY, note text)",
            "SELECT pg_switch_wal()",
            "INSERT INTO orders VALUES (1, 'open')"
        );
    }

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    public async Task Revert_OnlyTheStandbyHasTheLaterCommits_ItIsNamedAndTheyComeBack()
    {
        await WriteAfterSnapshotAsync(LostUpdate, "SELECT pg_switch_wal()", LostInsert);
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: protect");

        await service.StopAsync();
        await _lab.KillAsync(1, Cancellation);
        await _lab.DetachAsync(2, Cancellation);
        await StartSnapshotAsync(NewInsert);
        await service.RestartAsync();

        await AssertRowsComeBackAsync(service);
    }

    [Fact]
    public async Task Revert_ToASnapshotThatEndsWithItsSegment_TheCommitsComeBack()
    {
        await Server.SqlAsync(1, "CHECKPOINT", "SELECT pg_switch_wal()");
        await Server.WaitForReplayAsync(2, 1);
        _lab.Freeze(1);
        await Server.ShellAsync($"cp -a {Data} snapshot && rm snapshot/postmaster.pid");
        _lab.Thaw(1);
        await Server.SqlAsync(1, LostUpdate, "SELECT pg_switch_wal()", LostInsert);
        await Server.WaitForReplayAsync(2, 1);
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: protect");

        await _lab.KillAsync(1, Cancellation);
        await StartSnapshotAsync(NewInsert);

        await AssertRowsComeBackAsync(service);
    }

    [Fact]
    public async Task Revert_OvertakesAndOverwritesTheStandbyBeforeItIsSeen_TheCommitsComeBack()
    {
        await WriteAfterSnapshotAsync(LostUpdate, LostInsert);
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: protect");
        var view = service.Services.GetRequiredService<SnapshotFeed>().Newest[service.Cluster].View;
        var standby = RepairCaseFinder.TargetOnAnyTimeline(view, view.Standbys[0]);
        var segments = service.Services.GetRequiredService<SegmentKeeper>();

        await _lab.KillAsync(1, Cancellation);
        await Eventually.Holds(() => segments.Find(standby) is not null, "the last segment is kept");
        await Server.ShellAsync("sed -i '1i host all primacy all reject' snapshot/pg_hba.conf");
        await StartSnapshotAsync(Overtake, NewInsert);
        await Eventually.Holds(
            () =>
                _lab.QueryScalarAsync<bool>(
                    2,
                    "SELECT pg_last_wal_receive_lsn() > pg_last_wal_replay_lsn()",
                    Cancellation
                ),
            "the standby has the new WAL"
        );
        await Server.ShellAsync($"sed -i 1d {Data}/pg_hba.conf");
        await Server.SqlAsync(1, "SELECT pg_reload_conf()");

        await AssertRowsComeBackAsync(service);
    }

    [Fact]
    public async Task Revert_AndItsSnapshotDuringAnOutage_TheStandbyShowsIt()
    {
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: protect");

        await service.StopAsync();
        await WriteAfterSnapshotAsync(LostUpdate, LostInsert);
        await _lab.KillAsync(1, Cancellation);
        await StartSnapshotAsync(Overtake, NewInsert, "CHECKPOINT");
        await service.RestartAsync();

        await service.NotifiedAsync("Do not clone or rewind node-2");
    }

    [Fact]
    public async Task Revert_StandbyHasOverwrittenTheFork_TheRestOfItsWalIsKeptAsAPart()
    {
        await WriteAfterSnapshotAsync("INSERT INTO orders SELECT generate_series(2, 4000)");
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: protect");

        await service.StopAsync();
        await _lab.KillAsync(1, Cancellation);
        await StartSnapshotAsync("CREATE TABLE other ()");
        const string Overwritten = "SELECT count(*) FROM pg_stat_replication WHERE sent_lsn = pg_current_wal_lsn()";
        await Eventually.Holds(
            async () => await _lab.QueryScalarAsync<long>(1, Overwritten, Cancellation) > 0,
            "the standby has the new WAL"
        );
        await service.RestartAsync();

        await service.NotifiedAsync("A part of its WAL is saved");
        await service.NotifiedAsync("Do not clone or rewind node-2");
    }

    async Task WriteAfterSnapshotAsync(params string[] statements)
    {
        await _lab.StopAsync(1, Cancellation);
        await Server.ShellAsync($"cp -a {Data} snapshot");
        await _lab.StartAsync(1, Cancellation);
        await Server.SqlAsync(1, statements);
        await Server.WaitForReplayAsync(2, 1);
    }

    async Task StartSnapshotAsync(params string[] statements)
    {
        await Server.ShellAsync($"rm -r {Data} && mv snapshot {Data}");
        await _lab.StartAsync(1, Cancellation);
        await Server.SqlAsync(1, statements);
    }

    async Task AssertRowsComeBackAsync(ConfiguredRepairService service)
    {
        await service.NotifiedAsync("Do not clone or rewind node-2");
        var primary =
            $"host=127.0.0.1 port={_lab.Instances[0].RealPort} user=postgres password={_lab.Password} sslmode=disable";
        var run = await service.CommandAsync("recover", "--yes", "--primary", primary);
        Assert.True(run.Exit == 0, run.Out + run.Error);
        Assert.Equal("1|paid\n2|lost\n3|new\n", await Server.ShellAsync(Server.Psql(1, "TABLE orders ORDER BY id")));
    }
}
